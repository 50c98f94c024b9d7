//! Answers HTTP requests, with the faults of the client's link.

use super::{
    ApiServer,
    link::{Act, Link, Reach},
    read::view,
    request::{Request, Verb},
    role,
    status::Failure,
    store::Outcome,
    watch,
};
use crate::world::effects::Verdict;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, StreamBody, combinators::UnsyncBoxBody};
use kube::client::Body;
use serde_json::{Value, json};
use std::{future::pending, io};
use tokio::time::sleep;
use tower::BoxError;

type Answer = http::Response<UnsyncBoxBody<Bytes, BoxError>>;

pub async fn answer(
    server: ApiServer,
    link: Link,
    request: http::Request<Body>,
) -> Result<Answer, BoxError> {
    let (parts, body) = request.into_parts();
    let body = body.collect().await?.to_bytes();
    if link.effects.has_stopped() {
        return pending().await;
    }
    arrive(&link).await?;
    match parts.uri.path() {
        "/apis" => return Ok(respond(200, &server.groups())),
        "/version" => return Ok(respond(200, &version())),
        _ => {}
    }
    let request = match Request::parse(&parts.method, &parts.uri, &parts.headers, &body) {
        Ok(request) => request,
        Err(failure) => return Ok(respond(failure.code, &failure.body())),
    };
    let act = link.act_on(&request).or_else(|| {
        let exists = || server.find(&request.plural, &request.namespace, &request.name).is_some();
        let right = role::right(&request, request.verb != Verb::Apply || exists());
        (link.is_operator() && !role::is_granted(&right)).then_some(Act::Answer(403))
    });
    if let Some(act) = act {
        server.history().note("fault", format!("{}: {request}: {act:?}", link.id));
    }
    match act {
        Some(Act::Refuse) => return Err(io::Error::from(io::ErrorKind::ConnectionRefused).into()),
        Some(Act::Panic) => panic!("a fault of the client"),
        Some(Act::Hang) => return pending().await,
        Some(Act::Delay(extra)) => sleep(extra).await,
        _ => {}
    }
    let verdict = if request.verb.writes() && request.parameter("dryRun") != "All" {
        link.effects.next(request.to_string())
    } else {
        Verdict::Proceed
    };
    if verdict == Verdict::Withhold {
        server.history().note("fault", format!("{} stopped before: {request}", link.id));
        return pending().await;
    }
    sleep(link.draw_latency()).await;
    arrive(&link).await?;
    if let Some(Act::Answer(code)) = act {
        return Ok(respond(code, &Failure::of_code(code).body()));
    }
    if request.verb == Verb::Watch {
        return Ok(match watch::stream(&server, &link, request) {
            Ok(stream) => http::Response::new(StreamBody::new(stream).boxed_unsync()),
            Err(failure) => respond(failure.code, &failure.body()),
        });
    }
    if request.subresource == "log" {
        return Ok(log(&server, &request));
    }
    if let Some(Act::Late(by)) = act {
        tokio::spawn(async move {
            sleep(by).await;
            let _ = server.perform(&link.id, &request);
        });
        return pending().await;
    }
    let outcome = perform(&server, &link, &request);
    if verdict == Verdict::Swallow || act == Some(Act::LoseAnswer) {
        server.history().note("fault", format!("{} gets no answer to: {request}", link.id));
        return pending().await;
    }
    if let Some(Act::EffectThenAnswer(code)) = act {
        return Ok(respond(code, &Failure::of_code(code).body()));
    }
    sleep(link.draw_latency()).await;
    arrive(&link).await?;
    Ok(told(outcome, &request))
}

/// A write waits for a controller that is just changing an object.
fn perform(server: &ApiServer, link: &Link, request: &Request) -> Result<Outcome, Failure> {
    let _alone = request.verb.writes().then(|| server.0.changing.lock().unwrap());
    server.perform(&link.id, request)
}

fn version() -> Value {
    json!({
        "major": "1", "minor": "34", "gitVersion": "v1.34.0", "gitCommit": "", "gitTreeState": "clean", "buildDate": "",
        "goVersion": "go1.24", "compiler": "gc", "platform": "linux/amd64",
    })
}

/// The log of a container, which is one line.
fn log(server: &ApiServer, request: &Request) -> Answer {
    if server.find("pods", &request.namespace, &request.name).is_none() {
        let failure = Failure::not_found(&server.store().kind_named("pods"), &request.name);
        return respond(failure.code, &failure.body());
    }
    let text = format!("log of container {}\n", request.parameter("container"));
    http::Response::new(Full::new(Bytes::from(text)).map_err(|never| match never {}).boxed_unsync())
}

fn told(outcome: Result<Outcome, Failure>, request: &Request) -> Answer {
    match outcome {
        Ok(Outcome { code, body, .. }) if request.metadata_only && request.verb.writes() => {
            respond(code, &view(&body, true))
        }
        Ok(Outcome { code, body, .. }) => respond(code, &body),
        Err(failure) => respond(failure.code, &failure.body()),
    }
}

/// Waits while packets vanish. It is an error if the connection is refused.
async fn arrive(link: &Link) -> Result<(), BoxError> {
    let mut reach = link.watch_reach();
    loop {
        let now = *reach.borrow_and_update();
        match now {
            Reach::Fine => return Ok(()),
            Reach::Refused => return Err(io::Error::from(io::ErrorKind::ConnectionRefused).into()),
            Reach::Hanging => reach.changed().await?,
        }
    }
}

fn respond(code: u16, body: &Value) -> Answer {
    let bytes = Full::new(Bytes::from(serde_json::to_vec(body).unwrap()))
        .map_err(|never| match never {})
        .boxed_unsync();
    let mut response = http::Response::new(bytes);
    *response.status_mut() = http::StatusCode::from_u16(code).unwrap();
    response
        .headers_mut()
        .insert(http::header::CONTENT_TYPE, http::HeaderValue::from_static("application/json"));
    response
}
