//! What the operator does after a user has changed passwords in Secrets.

use super::world::{World, group, name};
use quorate_policy::{
    decide::{
        self, Observation, Plan, Reason, Step,
        observation::{LoginRefusal, Probe},
        report,
    },
    model::condition::ConditionType,
};
use std::{collections::BTreeSet, time::Duration};

/// A healthy group while the Secrets are at version 2. `told` has the password version that each
/// instance has stored.
fn observation(told: [Option<&str>; 3]) -> Observation {
    let mut world = World::new(group(3, false));
    world.healthy();
    let mut observation = Observation { passwords: "operator 2".into(), ..world.observe() };
    for (replica, told) in observation.replicas.values_mut().zip(told) {
        let Probe::Answered(facts) = &mut replica.probe else { panic!("silent") };
        facts.stored.passwords = told.map(|version| format!("operator {version}"));
    }
    observation
}

fn told(plan: &Plan) -> Vec<String> {
    let steps = plan.steps().filter(
        |step| matches!(step, Step::SetPasswords { version, .. } if version == "operator 2"),
    );
    steps.map(|step| step.instance().unwrap().to_string()).collect()
}

fn set_up(plan: &Plan) -> Vec<String> {
    let steps = plan.steps().filter(|step| matches!(step, Step::Provision(_)));
    steps.map(|step| step.instance().unwrap().to_string()).collect()
}

#[test]
fn instances_that_know_others_are_told_the_present_passwords() {
    assert_eq!(
        told(&decide::decide(&observation([Some("2"), Some("1"), None]))),
        ["orders-1", "orders-2"]
    );
    let plan = decide::decide(&observation([Some("2"); 3]));
    assert_eq!((plan.reason, plan.steps().count()), (Reason::Healthy, 0));
    let unread = Observation { passwords: String::new(), ..observation([None; 3]) };
    assert!(told(&decide::decide(&unread)).is_empty(), "nobody is told what is not known");
}

#[test]
fn each_login_has_its_own_step_and_the_operators_step_claims_no_password_of_theirs() {
    for (stored, expected) in [
        ("sa 1; operator 2; app 3; #c3a4 4", vec![]),
        ("sa 1; operator 2; app 1; #c3a4 1", vec!["app 3", "ä 4"]),
        ("sa 1; operator 1; app 1; #c3a4 4", vec!["sa 1; operator 2; app 1; #c3a4 4", "app 3"]),
        (
            "sa 1; operator 2; app 1; #c3a4 4; gone 1; app 3",
            vec!["sa 1; operator 2; app 3; #c3a4 4; gone 1", "disable gone"],
        ),
        ("sa 1; operator 2; app 3; #c3a4 4; gone revoked", vec![]),
        ("", vec!["operator 2", "sa 1", "app 3", "ä 4"]),
    ] {
        let mut observation = observation([None; 3]);
        observation.passwords = "sa 1; operator 2; app 3; #c3a4 4".into();
        let login = |name| quorate_policy::model::Login {
            name: quorate_policy::model::LoginName::new(name).unwrap(),
            password_secret: Default::default(),
            databases: [].into(),
            connection: None,
        };
        observation.group.logins = ["app", "ä"].map(login).into();
        let replica = observation.replicas.get_mut(&name("orders-1")).unwrap();
        let Probe::Answered(facts) = &mut replica.probe else { panic!("silent") };
        facts.stored.passwords = Some(stored.into());
        let plan = decide::decide(&observation);
        let steps = plan.steps().filter(|step| step.instance() == Some(&name("orders-1")));
        let steps = steps.filter(|step| !matches!(step, Step::EnsureLogin { .. }));
        let words = steps.map(|step| match step {
            Step::SetPasswords { version, .. } => version.clone(),
            Step::SetPassword { login, version, .. } => format!("{login} {version}"),
            Step::DisableLogin { login, .. } => format!("disable {login}"),
            other => panic!("{other:?}"),
        });
        // Lanes have no order.
        let expected = BTreeSet::from_iter(expected.into_iter().map(String::from));
        assert_eq!(BTreeSet::from_iter(words), expected, "{stored}");
    }
}

#[test]
fn one_that_goes_on_refusing_sa_needs_a_person_and_is_asked_again_each_minute_only() {
    let mut observation = observation([Some("2"), Some("1"), Some("2")]);
    let table = [
        (1, 1, false, 1),
        (179, 1, false, 1),
        (180, 1, true, 0),
        (239, 59, true, 0),
        (240, 60, true, 1),
    ];
    for (lasting, asked, stalls, steps) in table {
        let (lasting, asked) = (Duration::from_secs(lasting), Duration::from_secs(asked));
        observation.replicas.get_mut(&name("orders-1")).unwrap().admin_refused =
            Some(LoginRefusal { lasting, asked });
        let plan = decide::decide(&observation);
        let report = report::report(&observation, &plan);
        let stalled =
            report.conditions.iter().any(|condition| condition.kind == ConditionType::Stalled);
        assert_eq!(
            (plan.reason == Reason::CredentialsRefused, stalled),
            (stalls, stalls),
            "{lasting:?} {asked:?}"
        );
        assert_eq!(told(&plan).len(), steps, "{lasting:?} {asked:?}");
    }
}

#[test]
fn instances_that_let_none_of_our_logins_in_are_set_up_again_even_without_a_primary() {
    let mut observation = observation([Some("1"); 3]);
    observation.replicas.values_mut().for_each(|replica| replica.probe = Probe::LoginRefused);
    let plan = decide::decide(&observation);
    assert_eq!((plan.reason, set_up(&plan).len()), (Reason::CannotConnect, 3));
    let refusal =
        LoginRefusal { lasting: Duration::from_secs(190), asked: Duration::from_secs(10) };
    observation.replicas.values_mut().for_each(|replica| replica.admin_refused = Some(refusal));
    assert!(set_up(&decide::decide(&observation)).is_empty(), "not while they refuse sa too");
}
