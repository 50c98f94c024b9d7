//! The folders of other tools, with either provider.

use super::{shop::*, site::*};
use quorate::{
    model::backup::Store,
    store::{Bucket, StoreCredentials},
};

async fn lists(shop: &Shop, put: impl Fn(&str)) {
    let files = ["/twice.bak", "FULL/R&D 1.bak", "LOG/1+ü.trn", "format-99-needs-99"];
    for name in files.into_iter().chain(["", "LOG/"]) {
        put(&format!("SQL1$A/my shop/{name}"));
    }
    put("SQL1$A/my shop2/other.bak");
    let list = async |path: &str, folder, after, most| {
        let store = Store { path: path.into(), ..shop.order(stream(NEVER, INTERVAL)).store };
        let key = StoreCredentials::read(store.provider, |key| {
            (shop.world.read)(&format!("/store/{key}")).unwrap()
        });
        let bucket = Bucket::new(&store, &key.unwrap(), shop.world.dialer.clone()).unwrap();
        let found = bucket.list_foreign(folder, after, most).await.unwrap();
        found.into_iter().map(|it| it.name).collect::<Vec<_>>()
    };
    assert_eq!(list("SQL1$A", "my shop", None, 9).await, files);
    assert_eq!(list("SQL1$A/my shop", "", Some(files[0]), 2).await, files[1..3]);
    assert_eq!(list("", "SQL1$A/my shop", Some(files[3]), 9).await, [""; 0]);
    assert_eq!(list("", "", Some("SQL1$A/my shop/g"), 9).await, ["SQL1$A/my shop2/other.bak"]);
}

#[tokio::test(start_paused = true)]
async fn odd_names_are_listed_as_they_are_in_s3() {
    let shop = Shop::new(1, VERSION).await;
    shop.bucket.set_page(2);
    lists(&shop, |name| shop.bucket.put(name, "")).await;
}

#[tokio::test(start_paused = true)]
async fn odd_names_are_listed_as_they_are_in_azure() {
    let Some((shop, azurite)) = Shop::in_azure().await else { return };
    lists(&shop, |name| azurite.put(&name.replace('ü', "%C3%BC"), "")).await;
}
