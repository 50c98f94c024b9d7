//! Whether read-only routing works behind a Service, where no instance owns the address of a
//! listener.

use crate::{
    instances::{Instances, SHOP, replica, said},
    questions::{Found, Question, answer, moved, questions, yes_or_no},
};
use futures::FutureExt;
use quorate::sql::statement::name::SA;
use tiberius::{AuthMethod, Client, Config, error::Error};
use tokio_util::compat::TokioAsyncWriteCompatExt as _;

questions! { ABOUT_ROUTING;
    "Does a primary route a reader to its own URL if its routing list leads to itself?" either,
        "`primary_keeps_readers`: if so, readers fail while no secondary is there" => own_url;
}

const ANY_ADDRESS: &str = "ALTER AVAILABILITY GROUP [orders] ADD LISTENER N'orders' (WITH IP \
                           ((N'0.0.0.0', N'255.255.255.0')), PORT = 1433);";
/// The address is reserved for documentation (RFC 5737), so no instance has it. Nothing connects to
/// it.
const LISTENER: &str = "ALTER AVAILABILITY GROUP [orders] ADD LISTENER N'readers' (WITH IP \
                        ((N'192.0.2.1', N'255.255.255.0')), PORT = 1433);";

pub async fn readers_are_redirected(instances: &Instances) -> Found {
    route(instances, 0, 1).await?;
    let without = redirected(instances, 0).await?;
    instances.person(0, LISTENER).await.map_err(said)?;
    let with = redirected(instances, 0).await?;
    answer(true, format!("without a listener: {without}; with one that is only metadata: {with}"))
}

pub async fn any_address_routes(instances: &Instances) -> Found {
    route(instances, 0, 1).await?;
    route(instances, 1, 2).await?;
    instances.person(0, ANY_ADDRESS).await.map_err(said)?;
    let before = redirected(instances, 0).await?;
    moved(instances).await?;
    instances.follow(2, 2).await?;
    instances
        .until(2, |state| state.synchronized && state.primary.as_deref() == Some("orders-1"))
        .await?;
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    let after = redirected(instances, 1).await?;
    yes_or_no(
        before.ends_with("orders-1") && after.ends_with("orders-2"),
        format!("before: {before}; after: {after}"),
    )
}

async fn own_url(instances: &Instances) -> Found {
    route(instances, 0, 0).await?;
    instances.person(0, ANY_ADDRESS).await.map_err(said)?;
    answer(true, redirected(instances, 0).await?)
}

/// Makes one replica the whole routing list of another one.
async fn route(instances: &Instances, from: u32, to: u32) -> Result<(), String> {
    for (i, option) in [
        (to, format!("SECONDARY_ROLE (READ_ONLY_ROUTING_URL = N'TCP://orders-{to}:1433')")),
        (from, format!("PRIMARY_ROLE (READ_ONLY_ROUTING_LIST = (N'orders-{to}'))")),
    ] {
        let sql = format!(
            "ALTER AVAILABILITY GROUP [orders] MODIFY REPLICA ON N'orders-{i}' WITH ({option});"
        );
        instances.person(0, &sql).await.map_err(said)?;
    }
    Ok(())
}

/// Logs in to the primary as a reader.
async fn redirected(instances: &Instances, primary: u32) -> Result<String, String> {
    let target = instances.target(&replica(primary), SA, &instances.password);
    let mut config = Config::new();
    config.host(&target.host);
    config.trust_cert_ca_bundle(target.authorities.to_vec());
    config.authentication(AuthMethod::sql_server(SA, &instances.password));
    config.database(SHOP);
    config.readonly(true);
    let stream = instances.dialer.dial(&target.address.unwrap(), target.port).await;
    match Client::connect(config, stream.map_err(|error| error.to_string())?.compat_write()).await {
        Ok(_) => Ok("no".into()),
        Err(Error::Routing { host, .. }) => Ok(format!("yes, to {host}")),
        Err(error) => Err(error.to_string()),
    }
}
