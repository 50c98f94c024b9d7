//! The operator's own passwords. Their Secret may change or vanish while no operator runs, and only
//! the former ones can then pass the new ones on. So each set is stored before it is sent.

use crate::{
    k8s::{Error, Kube, text},
    model::Group,
    resources,
    sql::Secret,
};
use serde_json::Value;

/// So many sets are kept. Each costs a refused login wherever the present one is refused.
const MAX_PASSWORD_SETS: usize = 3;

/// The secrets from which the passwords on each instance are derived, see
/// [`crate::sql::password_on`].
#[derive(Clone, Debug, PartialEq)]
pub struct OwnPasswords {
    /// For `quorate_look`.
    pub look: Secret,
    /// For `quorate_act`.
    pub act: Secret,
    /// For `quorate_admin`. `None`: the Secret has format 1, and the operator has not added it yet.
    pub admin: Option<Secret>,
}

type StoredPasswords = (String, String, Option<String>);

/// The last sets that were known before the present one.
pub fn before(present: &OwnPasswords, known: Vec<OwnPasswords>) -> Vec<OwnPasswords> {
    let is_other = |set: &OwnPasswords| {
        OwnPasswords { admin: set.admin.clone().or(present.admin.clone()), ..set.clone() }
            != *present
    };
    known.into_iter().filter(is_other).take(MAX_PASSWORD_SETS - 1).collect()
}

/// The JSON in a Secret with earlier passwords or certificates. Empty: the group has none.
pub async fn history(kube: &Kube, secret: &Value) -> Result<String, Error> {
    match kube.own_secret(secret).await {
        Ok(kept) => Ok(kept.and_then(|kept| text(&kept, resources::HISTORY)).unwrap_or_default()),
        // The Secret belongs to another owner. Storing the history reports that.
        Err(Error::NameTaken(_)) => Ok(String::new()),
        // The Secret may exist. An operator that went on without it would overwrite it.
        Err(error) => Err(error),
    }
}

/// The sets that another operator has stored, the newest first.
pub async fn read(kube: &Kube, group: &Group) -> Result<Vec<OwnPasswords>, Error> {
    let json = history(kube, &resources::operator_history(group, "")).await?;
    let all: Vec<StoredPasswords> = serde_json::from_str(&json).unwrap_or_default();
    let set = |(look, act, admin): StoredPasswords| OwnPasswords {
        look: Secret::new(look),
        act: Secret::new(act),
        admin: admin.map(Secret::new),
    };
    Ok(all.into_iter().map(set).collect())
}

pub async fn store(
    kube: &Kube,
    group: &Group,
    all: impl Iterator<Item = &OwnPasswords>,
) -> Result<(), Error> {
    let sets = all
        .map(|set| (set.look.reveal(), set.act.reveal(), set.admin.as_ref().map(Secret::reveal)));
    let json = serde_json::to_string(&sets.collect::<Vec<_>>())?;
    kube.apply(&resources::operator_history(group, &json)).await
}
