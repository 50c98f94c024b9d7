//! The first start of the group and its writer, and the update of its image.

use crate::{
    api::{condition::find, v1alpha1::AvailabilityGroupStatus},
    cli::selftest::{
        exec::PodCommand,
        objects,
        preflight::parsed,
        running::{RunningTest, StepEnd, Stepped, done_if, holds, refused},
        terminal,
    },
    decide::Reason,
    model::{condition::ConditionType, version},
    resources::CONTAINER,
    selftest::{
        checks::{self, CheckLevel, ClusterCheck},
        pods::{self, WRITER},
        result::{Assumption, EngineKind},
        scratch::DATABASE,
    },
};
use k8s_openapi::api::{apps::v1::StatefulSet, core::v1::Pod};

use serde_json::json;
use std::ops::ControlFlow;

pub async fn bring_up(test: &mut RunningTest<'_>) -> Stepped {
    let scratch = test.scratch.clone();
    test.create(scratch.group(&scratch.name, json!({}))).await?;
    let template = test
        .wait(async || match test.session.get::<StatefulSet>(&scratch.name).await? {
            Some(set) => Ok(ControlFlow::Break(json!(set.spec.unwrap_or_default().template))),
            None => {
                let waits = |status: &AvailabilityGroupStatus| {
                    Ok(ControlFlow::Break(holds(&status.conditions, ConditionType::Ready)))
                };
                let why = test.wait_for_status(&scratch.name, waits).await?;
                Ok(ControlFlow::Continue(why.continue_value().unwrap_or_default()))
            }
        })
        .await?;
    if let Some(store) = &scratch.store {
        let order = json!(PodCommand::Empty(store.clone())).to_string();
        test.create(pods::cleaner(&scratch, store, &template, &order)).await?;
    }
    let order = json!(PodCommand::Write(test.writer(DATABASE))).to_string();
    let owner = objects::owner(&test.session, &scratch).await?;
    test.create(pods::writer(&scratch, &template, &order, &owner)).await?;
    test.healthy().await?;
    test.wait_for(&scratch.named(WRITER), |pod: &Pod| {
        let status = pod.status.clone().unwrap_or_default();
        let state = status.container_statuses.and_then(|mut all| all.pop()?.state);
        let state = state.unwrap_or_default();
        if let Some(ended) = state.terminated {
            let said = ended.message.unwrap_or_default();
            return Err(StepEnd::Error(format!(
                "the writer has ended; is the operator as new as the plugin? It said: {said}"
            )));
        }
        let why = state.waiting.and_then(|it| it.message.or(it.reason)).unwrap_or_default();
        Ok(done_if(state.running.is_some(), format!("the writer's pod does not run yet. {why}")))
    })
    .await?;
    test.check_ledger().await?;
    identify(test).await?;
    let commit = test.result.commit_seconds.unwrap_or_default() * 1000.0;
    let version = test.result.version.clone().unwrap_or_default();
    test.record.writes_stopped_seconds = None;
    test.record.message = Some(format!("version {version}; a commit takes {commit:.1} ms"));
    Ok(())
}

/// Notes what the first replica runs. It needs no group, so it also works after a failed bring-up.
pub async fn identify(test: &mut RunningTest<'_>) -> Stepped {
    let group = &test.group;
    let pod: Pod = test.session.find(&format!("{group}-0")).await?;
    let status = pod.status.unwrap_or_default();
    let digest = |id: &str| Some(id.get(id.find("sha256:")?..)?.to_owned());
    let prepare = status.init_container_statuses.iter().flatten().find(|it| it.name == "prepare");
    test.result.quorate_digest = prepare.and_then(|init| digest(&init.image_id));
    let server = status.container_statuses.iter().flatten().find(|own| own.name == CONTAINER);
    test.result.image_digest = server.and_then(|own| digest(&own.image_id));
    let containers = pod.spec.unwrap_or_default().containers;
    let image = containers.into_iter().find(|own| own.name == CONTAINER).and_then(|own| own.image);
    test.result.image = image.filter(|image| image.starts_with("mcr.microsoft.com/"));
    let server = test.replica(&format!("{group}-0"));
    let banner = test.try_sql(server, "SELECT @@VERSION").await?.map_err(refused)?;
    test.result.engine = EngineKind::of_banner(&banner);
    let mut words = banner.split_whitespace();
    test.result.version = words.find(|word| version::parts(word).is_some()).map(Into::into);
    let (level, message) =
        checks::build(&parsed(&test.scratch)?, banner.lines().next().unwrap_or_default());
    let is_news = |check: &&mut (ClusterCheck, CheckLevel)| {
        *check == &(ClusterCheck::Build, CheckLevel::Unknown) && level != CheckLevel::Unknown
    };
    if let Some(check) =
        test.result.checks.iter_mut().find(is_news).filter(|_| test.next_image.is_none())
    {
        check.1 = level;
        terminal::line(level, check.0, &message);
    }
    Ok(())
}

pub async fn update(test: &mut RunningTest<'_>) -> Stepped {
    let image = test.next_image.take().unwrap_or_default();
    let from = test.result.version.clone().unwrap_or_default();
    test.change_spec(json!({ "image": image })).await?;
    let mut knew_version = false;
    test.wait_for_status(&test.group, |status| {
        // Once a pod has the new image, its own answer tells the version.
        let to = status.update.as_ref().and_then(|update| update.to.as_ref());
        knew_version |= to.is_some() && status.replicas.iter().all(|it| it.version.as_ref() != to);
        let stops = [Reason::ImageUnusable, Reason::UpdateStopped].map(|stop| stop.as_str());
        match find(&status.conditions, ConditionType::Updated) {
            Some(it) if stops.contains(&it.reason.as_str()) => Err(refused(&it.message)),
            _ => Ok(holds(&status.conditions, ConditionType::Updated)),
        }
    })
    .await?;
    // After an update that has failed, a fresh group begins with the old image again.
    if let Some(chosen) = test.scratch.chosen.get_mut("image") {
        *chosen = json!(image);
    }
    test.healthy().await?;
    identify(test).await?;
    let to = test.result.version.clone().unwrap_or_default();
    if from != to {
        test.result.assumptions.insert(Assumption::ImagePrintsVersion, knew_version);
    }
    test.record.message = Some(format!("from {from} to {to}"));
    test.check_ledger().await
}
