//! Groups whose store is Azurite.

use super::*;
use crate::{imports, world::bucket::Azurite};

pub fn store(secret: &str) -> Value {
    let endpoint = format!("https://{}/", Azurite::ENDPOINT);
    json!({ "provider": "AzureBlob", "endpoint": endpoint, "bucket": "backups", "secretName": secret })
}

/// Creates the Secret `azure`.
pub fn give_token(stage: &Stage, token: &str, bucket: &Bucket) {
    let url = format!("https://{}/backups?{token}\n", Azurite::ENDPOINT);
    let data = json!({ "sasToken": url, "ca.crt": bucket.ca_pem() });
    stage.with(("v1", "Secret"), (&stage.namespace, "azure"), ("stringData", data));
}

#[tokio::test(start_paused = true)]
async fn sql_server_2019_is_backed_up_to_azure_drilled_and_restored_after_a_disaster() {
    let stage = Stage::empty(setup(5_720).spec(|spec| {
        spec["image"] = "mcr.microsoft.com/mssql/server:2019-latest".into();
        spec["backup"]["store"] = store("azure");
        spec["backup"]["drill"] = json!({ "schedule": "0 3 * * 0" });
        spec["restoreFrom"] = json!({ "orCreate": true });
    }));
    let bucket = open_bucket(&stage);
    let Some(mut azurite) = Azurite::beside(&bucket) else { return };
    let token = azurite.sign("rwdl", stage.plane.clock.now() + Duration::from_hours(48));
    give_token(&stage, &token, &bucket);
    stage.start("operator");
    stage.apply();
    says(&stage, "Proven", "DrillSucceeded", 400).await;
    assert!(events(&stage, "StoreKeyExpires").await[0].contains("Secret azure"));

    // A second Secret for the container restores nothing, and backups go on.
    let from = json!({ "database": "orders", "store": store("other") });
    stage.change(|spec| {
        spec["databases"] = json!([{ "name": "orders" }, { "name": "copy", "restoreFrom": from }])
    });
    let (_, rows) = write(&stage, 1).await;
    stage.pass(SAVED).await;
    let conditions = stage.group()["status"]["conditions"].to_string();
    assert!(conditions.contains("one credential per container"), "{conditions}");
    assert!(stage.plane.api.find("jobs", "shop", "orders-restore").is_none());

    burn(&stage).await;
    stage.ledger.begins_again();
    stage.change(|spec| spec["databases"] = json!([{ "name": "orders" }]));
    stage.becomes_ready_within(seconds(300)).await;
    assert_eq!(rows_in(&stage, "orders").await, rows);
    says(&stage, "Recoverable", "Continuous", 120).await;
    assert!(!format!("{}{}", stage.group(), stage.plane.history.text()).contains("sig="));
}

#[tokio::test(start_paused = true)]
async fn an_import_from_azure_waits_for_a_blob_that_its_backup_still_leases() {
    let (stage, source) = imports::prepare(imports::setup(5_721).spec(|spec| {
        spec["importFrom"]["store"] = store("azure");
        spec["importFrom"]["store"]["path"] = "SQL1$PROD".into();
        spec["backup"] = json!({ "store": store("azure") });
    }))
    .await;
    let Some(azurite) = Azurite::beside(&source.bucket) else { return };
    give_token(&stage, &azurite.token, &source.bucket);
    let mut last = String::new();
    for kind in ["FULL", "DIFF", "LOG", "TAIL"] {
        let file = source.keep(kind).await;
        last = imports::source::key(&file);
        azurite.put(&last, source.bytes(&file));
    }
    azurite.lease(&last);
    stage.apply();
    let file = last.rsplit('/').next().unwrap();
    stage.until("it is named", seconds(180), |it| it.message("Imported").contains(file)).await;
    assert!(!stage.is_ready());
    azurite.break_lease(&last);
    imports::arrives(&stage).await;
    says(&stage, "Recoverable", "Continuous", 120).await;
}
