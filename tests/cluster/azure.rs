//! Backups to Azurite, over HTTPS on port 443.

use serde_json::{Value, json};

/// A folder in the container of `lab store --azure`.
pub(crate) fn store(path: Option<&str>) -> Value {
    json!({
        "provider": "AzureBlob",
        "endpoint": "shop.store.svc",
        "bucket": "backups",
        "path": path,
        "secretName": "shop-sas",
    })
}

#[test]
#[ignore = "needs the lab"]
fn what_the_container_has_is_drilled_and_comes_back_after_the_loss_of_every_volume() {
    crate::backup::disaster_with(&["store", "--azure"], store, 10);
}
