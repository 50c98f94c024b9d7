//! Replaces the generated passwords that a clone has got with its Secrets. The instances get the new
//! ones like any that a user has changed.

use super::{instances::Instances, passwords};
use crate::{
    controller::runtime::keys::Random,
    k8s::{Error, Kube, text},
    resources::{self, PASSWORD, REPLACED_FOR},
};
use std::collections::BTreeMap;

/// The operator's Secret comes last, and says that all are replaced.
pub async fn replace(
    kube: &Kube,
    instances: &Instances,
    cloning: String,
    random: &Random,
) -> Result<(), Error> {
    let group = &*instances.group;
    let access = instances.access().map_err(Error::retry)?;
    let secret = |name: &str| resources::own_secret(group, name);
    let new = |key: &'static str| (key, resources::password(&random()));
    let of_operator = secret(&resources::operator_secret_name(group.name.as_str()));
    let live = kube.own_secret(&of_operator).await?.unwrap_or_default();
    if text(&live, REPLACED_FOR).as_ref() == Some(&cloning) {
        return Ok(());
    }
    // Only the present passwords can pass the new ones on.
    passwords::store(kube, group, access.all_own()).await?;
    let generated = group.logins.iter().filter(|login| login.has_generated_password());
    let names = generated.map(|login| &login.password_secret.0);
    for name in names.chain(group.pods.admin_generated.then_some(&group.pods.admin_secret.0)) {
        kube.set_keys(&secret(name), &BTreeMap::from([new(PASSWORD)])).await?;
    }
    let mut values = BTreeMap::from(["look", "act", "admin"].map(new));
    values.insert(REPLACED_FOR, cloning);
    kube.set_keys(&of_operator, &values).await
}

pub async fn forget(kube: &Kube, instances: &Instances) -> Result<(), Error> {
    let access = instances.access().map_err(Error::retry)?;
    passwords::store(kube, &instances.group, [&access.own].into_iter()).await
}
