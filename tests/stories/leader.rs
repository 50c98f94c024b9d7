//! Leader election: two processes never have a permit at the same time, whatever happens to answers
//! and clocks.

use crate::world::{
    ControlPlane,
    apiserver::link::{Act, Reach},
};
use quorate::leader::{Candidate, End, Permit, Permits, rules};
use std::time::Duration;
use tokio::{
    sync::oneshot,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

struct Process {
    permits: Permits,
    stop: Option<oneshot::Sender<()>>,
    end: JoinHandle<End>,
}

fn process(plane: &ControlPlane, id: &str) -> Process {
    let (candidate, permits) = Candidate::new(plane.api.client(id), "default", "quorate", id);
    let (stop, stopped) = oneshot::channel();
    let end = tokio::spawn(candidate.run(async {
        let _ = stopped.await;
    }));
    Process { permits, stop: Some(stop), end }
}

impl Process {
    async fn leading(&mut self) -> Permit {
        timeout(Duration::from_secs(60), self.permits.leading())
            .await
            .expect("leads within a minute")
            .expect("leads")
    }

    fn leads(&self) -> bool {
        self.permits.permit().is_some()
    }
}

/// Watches two processes for a while. At most one of them may act at any moment.
async fn watch(a: &Process, b: &Process, time: Duration) {
    let end = Instant::now() + time;
    while Instant::now() < end {
        assert!(!(a.leads() && b.leads()), "two leaders");
        sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn one_of_two_leads_and_the_other_waits() {
    let plane = ControlPlane::start(1);
    let mut a = process(&plane, "a");
    let first = a.leading().await;
    let b = process(&plane, "b");
    watch(&a, &b, Duration::from_secs(120)).await;
    assert_eq!(a.permits.permit().unwrap().term, first.term, "renewals keep the term");
}

/// If a new version may not use the Lease, Kubernetes keeps the pods of the previous version.
#[tokio::test(start_paused = true)]
async fn a_process_that_may_not_use_the_lease_says_so() {
    let plane = ControlPlane::start(9);
    plane.api.link("a").expect(u32::MAX, Act::Answer(403), |request| request.plural == "leases");
    let (candidate, _permits) = Candidate::new(plane.api.client("a"), "default", "quorate", "a");
    let (tell, told) = tokio::sync::watch::channel(None);
    let tell = move |allowed| {
        tell.send_replace(Some(allowed));
    };
    tokio::spawn(candidate.on_access(tell).run(std::future::pending()));
    sleep(Duration::from_secs(10)).await;
    assert_eq!(*told.borrow(), Some(false));
    plane.api.link("a").forgive();
    sleep(Duration::from_secs(10)).await;
    assert_eq!(*told.borrow(), Some(true));
}

#[tokio::test(start_paused = true)]
async fn sigterm_hands_over_within_two_seconds() {
    let plane = ControlPlane::start(2);
    let mut a = process(&plane, "a");
    a.leading().await;
    let mut b = process(&plane, "b");
    sleep(Duration::from_secs(5)).await;
    let began = Instant::now();
    a.stop.take().unwrap().send(()).unwrap();
    assert_eq!((&mut a.end).await.unwrap(), End::Released);
    assert!(began.elapsed() < Duration::from_secs(2), "released after {:?}", began.elapsed());
    assert!(!a.leads());
    let permit = b.leading().await;
    assert!(began.elapsed() < Duration::from_secs(2), "taken over after {:?}", began.elapsed());
    assert_eq!(permit.term, 1);
}

#[tokio::test(start_paused = true)]
async fn a_renewal_under_way_at_the_stop_does_not_keep_the_lease() {
    for act in [
        Act::LoseAnswer,
        Act::Delay(Duration::from_millis(900)),
        Act::Late(Duration::from_millis(300)),
    ] {
        let plane = ControlPlane::start(7);
        let mut a = process(&plane, "a");
        a.leading().await;
        let mut b = process(&plane, "b");
        plane.api.link("a").expect(1, act, |request| request.verb.writes());
        sleep(rules::RETRY_PERIOD + Duration::from_millis(50)).await;
        let began = Instant::now();
        a.stop.take().unwrap().send(()).unwrap();
        assert_eq!((&mut a.end).await.unwrap(), End::Released);
        assert!(
            began.elapsed() < Duration::from_secs(2),
            "{act:?}: ended after {:?}",
            began.elapsed()
        );
        b.leading().await;
        assert!(
            began.elapsed() < Duration::from_secs(3),
            "{act:?}: taken over after {:?}",
            began.elapsed()
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_cut_off_from_the_api_server_stops_acting_before_anybody_takes_over() {
    for reach in [Reach::Refused, Reach::Hanging] {
        let plane = ControlPlane::start(3);
        let mut a = process(&plane, "a");
        a.leading().await;
        let mut b = process(&plane, "b");
        sleep(Duration::from_secs(5)).await;
        plane.api.link("a").set_reach(reach);
        let cut = Instant::now();
        while a.leads() {
            assert!(!b.leads());
            sleep(Duration::from_millis(50)).await;
        }
        assert!(cut.elapsed() <= rules::SHORT.permit, "acted for {:?}", cut.elapsed());
        b.leading().await;
        assert!(cut.elapsed() > rules::SHORT.permit);
        assert_eq!(
            timeout(Duration::from_secs(20), &mut a.end).await.unwrap().unwrap(),
            End::Lost,
            "{reach:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_frozen_leader_finds_its_permit_over_when_it_wakes() {
    let plane = ControlPlane::start(4);
    let mut a = process(&plane, "a");
    let permit = a.leading().await;
    // The process is frozen: no code of it runs, but its clock does.
    a.end.abort();
    let mut b = process(&plane, "b");
    let next = b.leading().await;
    assert!(!permit.valid() && next.term == permit.term + 1);
}

#[tokio::test(start_paused = true)]
async fn a_restarted_leader_waits_for_its_own_old_name() {
    let plane = ControlPlane::start(5);
    let mut a = process(&plane, "a");
    a.leading().await;
    a.end.abort();
    let began = Instant::now();
    let mut again = process(&plane, "a");
    again.leading().await;
    assert!(
        began.elapsed() >= rules::LONG.lease - Duration::from_secs(1),
        "its batches may still be under way"
    );
}

#[tokio::test(start_paused = true)]
async fn lost_answers_conflicts_and_late_writes_never_make_two_leaders() {
    for seed in 0..60 {
        let plane = ControlPlane::start(seed);
        let (a, b) = (process(&plane, "a"), process(&plane, "b"));
        let acts = [
            Act::LoseAnswer,
            Act::Late(Duration::from_secs(3)),
            Act::Late(Duration::from_secs(20)),
            Act::Answer(500),
            Act::EffectThenAnswer(504),
            Act::Hang,
            Act::Delay(Duration::from_secs(1)),
        ];
        for round in 0..12u64 {
            let act = acts[((seed * 7 + round * 3) % acts.len() as u64) as usize];
            let who = if (seed + round) % 2 == 0 { "a" } else { "b" };
            plane.api.link(who).expect(1 + (round % 3) as u32, act, |_| true);
            watch(&a, &b, Duration::from_secs(3 + (seed + round) % 9)).await;
        }
        plane.api.link("a").forgive();
        plane.api.link("b").forgive();
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_answer_to_a_renewal_costs_nothing() {
    let plane = ControlPlane::start(6);
    let mut a = process(&plane, "a");
    let first = a.leading().await;
    plane.api.link("a").expect(1, Act::LoseAnswer, |request| request.verb.writes());
    for _ in 0..100 {
        sleep(Duration::from_millis(200)).await;
        assert!(a.leads(), "its own write is recognised");
    }
    assert_eq!(a.permits.permit().unwrap().term, first.term);
}

#[tokio::test(start_paused = true)]
async fn an_api_server_that_is_away_or_slow_for_both_changes_no_leader() {
    let plane = ControlPlane::start(10);
    let mut a = process(&plane, "a");
    a.leading().await;
    let b = process(&plane, "b");
    let links = ["a", "b"].map(|id| plane.api.link(id));
    for (reach, time) in [(Reach::Fine, 5), (Reach::Refused, 6), (Reach::Fine, 60)] {
        links.iter().for_each(|link| link.set_reach(reach));
        watch(&a, &b, Duration::from_secs(time)).await;
    }
    links
        .iter()
        .for_each(|link| link.expect(u32::MAX, Act::Delay(Duration::from_secs(2)), |_| true));
    watch(&a, &b, Duration::from_secs(10)).await;
    for _ in 0..300 {
        sleep(Duration::from_millis(200)).await;
        assert!(a.leads() && !b.leads());
    }
}

/// From Kubernetes 1.38 on, a read waits three seconds for a watch cache that lags.
#[tokio::test(start_paused = true)]
async fn a_standby_takes_over_while_reads_are_slow_and_writes_are_fast() {
    let plane = ControlPlane::start(12);
    let mut a = process(&plane, "a");
    a.leading().await;
    let slow = Act::Delay(Duration::from_millis(3_200));
    plane.api.link("b").expect(u32::MAX, slow, |request| !request.verb.writes());
    let mut b = process(&plane, "b");
    watch(&a, &b, Duration::from_secs(20)).await;
    plane.api.link("a").set_reach(Reach::Hanging);
    b.leading().await;
}
