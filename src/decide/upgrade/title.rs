//! What a step does, in words that fit before "fails".

use super::{SqlStep, Step};

impl Step {
    /// A short title. It leaves out everything that differs between attempts.
    pub fn title(&self) -> String {
        let words = match self {
            Self::Sql(step) => return step.title(),
            Self::Record(_) => "writing the record of the upgrade",
            Self::Claim(..) => "writing into a group that it takes part in the upgrade",
            Self::Lead { endpoint, .. } => return format!("leading users to Service {endpoint}"),
            Self::RunScript(_) => "starting the Job of the script",
            Self::ForgetScript => "deleting the Job of the script",
            Self::StartWatchdog { .. } => "creating the Job of the watchdog",
            Self::ForgetWatchdog => "deleting the Job of the watchdog",
            Self::ForgetRehearsal => "deleting the Job of the rehearsal",
            Self::EmitEvent(..) => "telling people",
        };
        words.into()
    }
}

impl SqlStep {
    pub fn title(&self) -> String {
        match self {
            Self::AllowContained { .. } => "allowing contained databases".into(),
            Self::TrustPartner { partner, .. } => format!("importing the certificate of {}", partner.replica),
            Self::ForgetPartner { partner, .. } => format!("removing the certificate of {}", partner.replica),
            Self::CreateLink { .. } => "creating the distributed availability group".into(),
            Self::JoinLink { .. } => "joining the distributed availability group".into(),
            Self::SetLinkMode { mode, .. } => format!("making the distributed availability group {}", mode.keyword()),
            Self::DropLink { .. } => "dropping the distributed availability group".into(),
            Self::Promote { .. } => "failing over the distributed availability group".into(),
            Self::Resume { database, .. } => format!("resuming database {database}"),
            Self::WriteMark { database, .. } => format!("writing an extended property of database {database}"),
            Self::Discard { proof, .. } => format!("dropping the copy of database {}", proof.copy.database),
            Self::TakeOutCopy { database, .. } => format!("taking the copy of database {database} out of the group"),
            Self::DropLentCopy { proof, .. } => {
                format!("dropping the rehearsal's copy of database {}", proof.copy.database)
            }
            Self::CarryLogin { login, .. } => format!("copying login {login} from production"),
            Self::ChangePrincipal { change, .. } => change.title(),
            Self::CreateRunner { .. } | Self::PrepareRunner { .. } => "creating the login of the script".into(),
            Self::DropRunner { .. } => "dropping the login of the script".into(),
            Self::KillSessions { .. } => "ending sessions".into(),
        }
    }
}
