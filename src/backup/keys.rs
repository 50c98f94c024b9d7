//! The certificates of encrypted databases and backups.

use super::{
    error::{BackupError, BackupResult},
    pod::BackupPod,
};
use crate::{
    model::{
        DatabaseName,
        backup::{BackupFault, KEY_FOLDER, SqlAddress},
    },
    sql::{
        managed::{certificate, key_files},
        statement::managed::certificate as statement,
    },
};

#[derive(Default)]
pub(super) struct BackupKeys {
    /// The instance's name for the certificate that encrypts the backup.
    pub encrypts_with: Option<String>,
    /// The thumbprints of the certificates that a restore of this backup will need.
    pub needed: Vec<String>,
}

fn file(pod: &BackupPod, secret: &str, key: &str) -> Vec<u8> {
    (pod.world.read)(&format!("{KEY_FOLDER}/{secret}/{key}")).unwrap_or_default()
}

/// Finds the certificates for a backup. If the encryption certificate is not installed, the backup
/// fails instead of being written unencrypted.
pub(super) async fn for_backup(
    pod: &BackupPod,
    at: &SqlAddress,
    database: &DatabaseName,
) -> BackupResult<BackupKeys> {
    let mut keys = BackupKeys::default();
    if pod.order.certificates.is_empty() {
        return Ok(keys);
    }
    let mut found = pod.query(at, certificate::QUERY, certificate::read).await?;
    keys.needed.extend(found.encryptors.remove(database));
    if let Some(secret) = &pod.order.encrypts_with {
        let thumbprint =
            key_files::public_thumbprint(|key| file(pod, secret, key)).map_err(|why| {
                BackupError::new(BackupFault::BackupFailed, format!("in Secret {secret}, {why}"))
            })?;
        let Some(installed) = found.certificates.remove(&thumbprint).filter(|key| key.is_granted)
        else {
            return Err(BackupError::transient(format!(
                "the certificate of Secret {secret} is not installed; see condition KeysAvailable"
            )));
        };
        keys.encrypts_with = Some(installed.name);
        keys.needed.push(thumbprint);
        keys.needed.dedup();
    }
    Ok(keys)
}

/// Fails before a restore begins if the instance lacks a needed certificate or its private key.
pub(super) async fn require(
    pod: &BackupPod,
    at: &SqlAddress,
    needed: &[String],
) -> BackupResult<()> {
    if needed.is_empty() {
        return Ok(());
    }
    let found = pod.query(at, certificate::QUERY, certificate::read).await?;
    let Some(missing) = needed.iter().find(|thumbprint| !found.has_private_key(thumbprint)) else {
        return Ok(());
    };
    let what = format!("it needs certificate {missing:.40}");
    let remedy = "list its Secret in spec.encryption.certificates";
    Err(BackupError::with_remedy(BackupFault::KeyNotInBackup, what, remedy))
}

/// The keys that may open the logins and jobs in the store, and words about a Secret that gave none.
pub(super) fn sealing_keys(pod: &BackupPod) -> (Vec<String>, Option<String>) {
    let (mut keys, mut unread) = (Vec::new(), None);
    for secret in &pod.order.certificates {
        match key_files::parse(|key| file(pod, secret, key)) {
            Ok(given) => keys.push(key_files::sealing_key(&given)),
            Err(why) => unread = Some(format!("Secret {secret}, in which {}", why.cause())),
        }
    }
    (keys, unread)
}

/// Installs the certificates on a drill's temporary instance. They come from the Secrets and not
/// from a replica, so the drill proves that the Secrets are enough for a restore.
pub(super) async fn install(pod: &BackupPod, at: &SqlAddress) -> BackupResult<()> {
    for secret in &pod.order.certificates {
        let during = |error: BackupError| error.during(format!("installing Secret {secret}"));
        let given = key_files::parse(|key| file(pod, secret, key))
            .map_err(|why| during(BackupError::new(BackupFault::RestoreFailed, why)))?;
        pod.execute(at, &statement::create_master_key(pod.target(at, "short")?.password.reveal()))
            .await?;
        pod.execute(at, &statement::install(&given, None)).await.map_err(during)?;
    }
    Ok(())
}
