//! Writes the Services, Jobs and Secrets of an upgrade. Steps and dry runs both go through here, so
//! they send the same.

use super::observed::ObservedUpgrade;
use crate::{
    controller::group::client_services::hand_over,
    decide::distributed::{self, runner},
    k8s::{Error, Kube},
    model::{
        Group, ReplicaName, Slot,
        transfer::Transfer,
        upgrade::{Script, ScriptOrder},
    },
    resources::{
        transfer,
        upgrade::{self, ScriptRun, watchdog},
    },
};
use serde_json::Value;
use std::collections::BTreeMap;

pub struct ObjectWriter<'a> {
    pub kube: &'a Kube,
    pub observed: &'a ObservedUpgrade,
    pub attempt: u32,
}

impl<'a> ObjectWriter<'a> {
    /// Gives the traffic Service this selector, which leads to an endpoint's pods.
    pub async fn route_traffic(
        &self,
        endpoint: &str,
        selector: &BTreeMap<String, String>,
    ) -> Result<(), Error> {
        let desired = &self.observed.desired;
        let Some(name) = &desired.traffic else { return Ok(()) };
        if self.observed.traffic.as_ref().is_some_and(|traffic| traffic.selector_managers.is_some())
        {
            let fields = upgrade::traffic_selector(desired, name, selector);
            return self.kube.set_selector(&fields).await;
        }
        let ports = self.observed.services.get(endpoint).map(|service| service.ports.as_slice());
        let service = upgrade::traffic_service(desired, name, selector, ports.unwrap_or_default());
        self.kube.apply(&self.labelled(service)).await
    }

    /// Gives the Services of `spec.traffic.database` to the group in a slot.
    pub async fn route_database(
        &self,
        slot: Slot,
        writers: Option<&ReplicaName>,
    ) -> Result<(), Error> {
        let desired = &self.observed.desired;
        let gone = || Error::Retry("its group is gone".into());
        let name = desired.database.as_ref().ok_or_else(gone)?;
        let to = &self.observed.instances.get(&slot).ok_or_else(gone)?.group;
        let other = if slot == Slot::Stage { Slot::Production } else { Slot::Stage };
        hand_over(self.kube, name, (&desired.slot(other).0, to), writers).await
    }

    /// Creates the Secret with the password of the script's login, unless it exists.
    pub async fn create_secret(&self, random: &[u8; 24]) -> Result<(), Error> {
        let secret = upgrade::script_secret(&self.observed.desired, self.attempt, random);
        self.kube.create_if_absent(&self.labelled(secret)).await
    }

    pub fn watchdog_job(&self, until: i64) -> Result<Value, Error> {
        let job = watchdog::job(&self.observed.desired, self.attempt, self.stage()?, until);
        Ok(self.labelled(job))
    }

    pub async fn script_job(&self, order: &ScriptOrder) -> Result<Value, Error> {
        let stage = self.stage()?;
        let desired = &self.observed.desired;
        let login = runner(&distributed::attempt(&desired.name, self.attempt));
        let run = ScriptRun { desired, attempt: self.attempt, stage, login: &login, order };
        let job = match &desired.script {
            Script::Files { config_map, files, variables, baseline, .. } => {
                upgrade::script_job(&run, config_map, files, variables, baseline.as_deref())
            }
            Script::Job(template) => {
                let of_account = match upgrade::own::account_to_read(stage, template) {
                    Some(name) => self.kube.pull_secrets(&desired.namespace, name).await?,
                    None => None,
                };
                upgrade::own::job(&run, template, of_account)
            }
            Script::Nothing => return Err(Error::Retry("the spec has no script".into())),
        };
        Ok(self.labelled(job))
    }

    pub fn transfer_job(&self, order: &Transfer) -> Result<Value, Error> {
        let no_backup = || Error::Retry("production has no spec.backup".into());
        let production =
            &self.observed.instances.get(&Slot::Production).ok_or_else(no_backup)?.group;
        let backup = production.backups.backup.as_ref().ok_or_else(no_backup)?;
        let desired = &self.observed.desired;
        Ok(self.labelled(transfer::job(desired, production, self.stage()?, &backup.store, order)))
    }

    pub fn stage(&self) -> Result<&'a Group, Error> {
        let stage = self.observed.instances.get(&Slot::Stage).map(|instances| &*instances.group);
        stage.ok_or_else(|| Error::Retry("the stage group is gone".into()))
    }

    /// The object with the labels and annotations that production's spec asks for on every object.
    fn labelled(&self, object: Value) -> Value {
        match self.observed.instances.get(&Slot::Production) {
            Some(production) => upgrade::as_of(&production.group, object),
            None => object,
        }
    }
}
