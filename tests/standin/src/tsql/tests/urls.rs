//! A file that somebody has copied into a bucket.

use super::{
    backups::{COPY, MOVE, refusal, shop},
    *,
};
use crate::sim::SimNet;
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::Full;
use hyper::{server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use rustls::{ServerConfig, pki_types::PrivateKeyDer};
use tokio_rustls::TlsAcceptor;

/// Serves the one object `a$b c`, which is so small that it is read at once. Returns the CA.
async fn bucket(net: &SimNet, object: Bytes) -> String {
    let made = rcgen::generate_simple_self_signed(["store".to_string()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let config = ServerConfig::builder_with_provider(Arc::new(
        rustls::crypto::aws_lc_rs::default_provider(),
    ))
    .with_safe_default_protocol_versions()
    .unwrap()
    .with_no_client_auth()
    .with_single_cert(vec![made.cert.der().clone()], key);
    let tls = TlsAcceptor::from(Arc::new(config.unwrap()));
    let service = service_fn(move |request: Request<_>| {
        let found = if request.method() == "HEAD" { 200 } else { 206 };
        std::future::ready(
            Response::builder()
                .status(if request.uri().path() == "/old/a%24b%20c" { found } else { 404 })
                .header("content-length", object.len())
                .header("content-range", format!("bytes 0-{}/{}", object.len() - 1, object.len()))
                .body(Full::new(object.clone())),
        )
    });
    let mut listener = net.host("store").listen(443).await.unwrap();
    tokio::spawn(async move {
        while let Ok(stream) = listener.accept().await {
            let stream = TokioIo::new(tls.accept(stream).await.unwrap());
            tokio::spawn(http1::Builder::new().serve_connection(stream, service.clone()));
        }
    });
    made.cert.pem()
}

#[tokio::test(start_paused = true)]
async fn an_appended_file_in_a_bucket_is_restored_as_far_as_the_switches_allow() {
    let source = &mut shop().await;
    run(source, "INSERT INTO shop.dbo.t VALUES (2)").await.fine();
    run(source, "BACKUP DATABASE shop TO DISK = N'full' WITH COMPRESSION").await.fine();
    let file = source.server.instance.config().disk.read("full").unwrap().unwrap();
    let net = SimNet::new(1);
    let server = serve(config("sql-0", &Disk::memory()), net.host("sql-0")).await;
    server.trust(bucket(&net, file.into()).await.as_bytes());
    let s = &mut login(&server, "sa", "").await.unwrap();
    let key = "CREATE CREDENTIAL [s3://store/old] WITH IDENTITY = 'S3 Access Key', SECRET = 'a:b'";
    run(s, key).await.fine();
    let from = "FROM URL = N's3://store/old/a$b c'";
    let escaped = "RESTORE HEADERONLY FROM URL = N's3://store/old/a%24b c'";
    assert_eq!(run(s, escaped).await.column().len(), 2);
    let restore = format!("RESTORE DATABASE copy {from} WITH FILE = 2, {MOVE}");
    assert_eq!(refusal(s, &restore).await, 3201);
    server.instance.faults().set(|switches| switches.s3_urls_are_literal = true);
    assert_eq!(refusal(s, escaped).await, 3201);
    assert_eq!(refusal(s, &restore).await, 3287);
    server.instance.faults().set(|switches| switches.s3_reads_later_sets = true);
    server.instance.faults().set(|switches| switches.filemarks_are_unaligned = true);
    assert_eq!(refusal(s, &restore).await, 3284);
    run(s, &format!("{restore}, BLOCKSIZE = 65536")).await.fine();
    assert_eq!(run(s, COPY).await.column(), ["1", "2"]);
}
