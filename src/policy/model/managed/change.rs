//! The changes that replicas, stages and twins all get. Each may be sent twice.

use super::{
    GivenCertificate, Hidden, LoginFacts, ObjectKind, PrincipalChange, RoutingList, ServerScript,
    StoredSnapshot, Versioned,
};
use crate::model::{DatabaseName, LoginName, ReplicaName};
use serde::{Deserialize, Serialize};

#[derive(
    Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr, strum::VariantNames,
)]
pub enum ObjectChange {
    /// `existing` names the certificate if the instance has it without a private key.
    InstallCertificate {
        certificate: GivenCertificate,
        existing: Option<String>,
    },
    /// Let the backup login encrypt with the certificate of this name.
    GrantCertificate(String),
    RegisterMasterKey {
        database: DatabaseName,
        password: Versioned<Hidden>,
    },
    /// `sp_configure` and RECONFIGURE
    Configure {
        name: String,
        value: i64,
    },
    /// Create a login with the SID and password hash of its source, or change it. Refused if the
    /// name has another SID, or the SID another name.
    CarryLogin {
        login: LoginName,
        facts: LoginFacts,
        hash: Hidden,
        /// Otherwise it is refused for a login that has a role on the server there.
        even_administrators: bool,
        /// A login that exists keeps its password.
        keeps_password: bool,
    },
    ChangePrincipal {
        change: PrincipalChange,
        even_administrators: bool,
    },
    /// Append production's [`super::FoundObjects::access`] to the stage's list of passwords. The
    /// stage then opens and closes what its spec says, so a repetition does no harm.
    InheritAccess(String),
    /// Create or replace a job, disabled.
    CopyAgentJob {
        name: String,
        definition: Hidden,
        is_held: bool,
    },
    /// Refused unless the job is as it was read.
    SetAgentJob {
        name: String,
        id: String,
        was_enabled: bool,
        to: JobSwitch,
    },
    DropAgentJob {
        name: String,
        id: String,
    },
    /// Refused unless the row still has the serial of this snapshot.
    StoreSnapshot {
        kind: ObjectKind,
        snapshot: StoredSnapshot,
    },
    RunServerScript {
        name: String,
        script: ServerScript,
    },
    SetRoutingUrl {
        replica: ReplicaName,
        url: String,
    },
    SetRoutingList {
        replica: ReplicaName,
        list: RoutingList,
    },
    AddListener,
    RemoveListener,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobSwitch {
    /// Refused unless the instance is primary.
    Enabled,
    /// Disabled until writers are let in here.
    Held,
    Disabled,
}

impl ObjectChange {
    pub fn is_script(&self) -> bool {
        matches!(self, Self::RunServerScript { .. })
    }

    /// What it does, in words that may stand before "fails".
    pub fn title(&self) -> String {
        match self {
            Self::InstallCertificate { certificate, .. } => {
                format!("installing certificate {}", certificate.thumbprint)
            }
            Self::GrantCertificate(name) => format!("letting backups use certificate {name}"),
            Self::RegisterMasterKey { database, .. } => {
                format!("registering the master key password of {database}")
            }
            Self::Configure { name, value } => format!("setting '{name}' to {value}"),
            Self::CarryLogin { login, .. } => format!("copying login {login}"),
            Self::ChangePrincipal { change, .. } => change.title(),
            Self::InheritAccess(_) => {
                "noting the access that production's spec has taken away".into()
            }
            Self::CopyAgentJob { name, .. } => format!("copying job {name}"),
            Self::SetAgentJob { name, to: JobSwitch::Enabled, .. } => {
                format!("enabling job {name}")
            }
            Self::SetAgentJob { name, .. } => format!("disabling job {name}"),
            Self::DropAgentJob { name, .. } => format!("deleting job {name}"),
            Self::StoreSnapshot { kind, .. } => format!("recording the group's {kind}"),
            Self::RunServerScript { name, .. } => format!("running script {name}"),
            Self::SetRoutingUrl { replica, .. } => format!("setting the routing URL of {replica}"),
            Self::SetRoutingList { replica, .. } => {
                format!("setting the routing list of {replica}")
            }
            Self::AddListener => "adding the listener".into(),
            Self::RemoveListener => "removing the listener".into(),
        }
    }
}
