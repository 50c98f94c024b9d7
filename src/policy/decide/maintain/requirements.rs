//! Checks what the running instances cannot do (docs/design/product.md, "What a spec means"). The
//! schema of the spec cannot know this.

use crate::{
    decide::{
        Observation, Reason, desired,
        observation::{Facts, Probe, Server},
    },
    model::{
        Message, Mode, ReplicaName,
        name::is_same,
        version::{major, parts},
    },
};

/// The first build that supports configuration-only replicas: SQL Server 2017 CU1.
const CONFIGURATION_ONLY: [u32; 3] = [14, 0, 3006];
/// Editions that do not support availability groups. Express may still run a configuration-only
/// replica.
const WITHOUT_GROUPS: [&str; 2] = ["Express", "Web"];

/// The first requirement that an instance does not meet, and what a user can do about it.
pub fn unmet(observation: &Observation) -> Option<(Reason, Message)> {
    let problem = observation.wanted().find_map(|(name, replica)| {
        let server = &replica.facts()?.server;
        alone(name, replica.mode, server)
            .or_else(|| beside_configuration_only(observation, name, server))
            .or_else(|| too_many_synchronous(observation.group.synchronous(), name, server))
    });
    let problem = problem
        .or_else(|| cut(observation))
        .or_else(|| other_version(observation))
        .or_else(|| basic(observation));
    let problem = problem.or_else(|| other_collation(observation, |facts| facts.group.is_none()));
    problem.map(|message| (Reason::Unsupported, message))
}

fn alone(name: &ReplicaName, mode: Mode, server: &Server) -> Option<Message> {
    // Only replicas with data are checked. A configuration-only replica may run Express, and it is
    // not documented what Express reports here.
    if !mode.holds_data() {
        return None;
    }
    if !server.hadr_enabled {
        return Some(Message::with_remedy(
            format!(
                "{name} runs without Always On (IsHadrEnabled is 0): its mssql.conf is not the one \
                 the init container wrote"
            ),
            "delete the pod",
        ));
    }
    let edition = WITHOUT_GROUPS.iter().find(|edition| server.edition.starts_with(**edition))?;
    let cause = format!("{name} runs {edition}, which has no availability groups");
    Some(Message::with_remedy(cause, "set spec.edition, then delete the pod"))
}

/// A message for an image whose SQL Server shortens the name of its host. The replicas of a group
/// may then all have the same name. The limit may be 15 characters (microsoft/mssql-docker issue
/// 503). Other images were observed to keep 24.
fn cut(observation: &Observation) -> Option<Message> {
    let longest = observation.wanted().map(|(name, _)| name.as_str().len()).max()?;
    observation.wanted().find_map(|(name, replica)| {
        let Probe::Silent { server: Some(server), .. } = &replica.probe else { return None };
        let name = name.as_str();
        let server = server.as_str();
        let begins =
            name.get(..server.len()).is_some_and(|begin| begin.eq_ignore_ascii_case(server));
        (begins && !server.is_empty()).then(|| {
            Message::with_remedy(
                format!(
                    "{name} has server name {server}: this image truncates host names to {} \
                     characters, so replica names collide",
                    server.len()
                ),
                format!(
                    "apply the group under a name that is {} characters shorter, or change \
                     spec.image and delete the pods",
                    longest - server.len()
                ),
            )
        })
    })
}

fn beside_configuration_only(
    observation: &Observation,
    name: &ReplicaName,
    server: &Server,
) -> Option<Message> {
    let wanted = observation.group.replicas.values().any(|mode| *mode == Mode::ConfigurationOnly);
    let old = parts(&server.version).is_some_and(|version| version < CONFIGURATION_ONLY);
    (wanted && old).then(|| {
        Message::with_remedy(
            format!(
                "{name} runs {}: configuration-only replicas need 14.0.3006 (2017 CU1) or later on \
                 every replica",
                server.version
            ),
            "set a newer spec.image and delete the pods, or remove spec.configurationOnly",
        )
    })
}

/// SQL Server 2017 allows three synchronous replicas, later versions allow five (SQL Server
/// documentation, "Availability modes"; error 35212).
fn too_many_synchronous(wanted: u32, name: &ReplicaName, server: &Server) -> Option<Message> {
    let major = major(&server.version)?;
    let most = if major < 15 { 3 } else { 5 };
    (wanted > most).then(|| {
        Message::with_remedy(
            format!(
                "{name} runs {}, which allows {most} synchronous replicas, but \
                 spec.synchronous.replicas is {wanted}",
                server.version
            ),
            format!("set it to {most}, and use spec.asynchronous.replicas for more"),
        )
    })
}

/// Edition Standard supports basic groups only, and a basic group stays basic. It holds two
/// replicas with data and one database (errors 35223 and 35200).
fn basic(observation: &Observation) -> Option<Message> {
    let data = observation.group.replicas.values().filter(|mode| mode.holds_data()).count();
    let databases = desired::databases(observation).len();
    if data <= 2 && databases <= 1 {
        return None;
    }
    let wanted = format!("the spec has {data} data replicas and {databases} databases");
    if let Some((name, ..)) = observation.members().find(|(_, _, group)| group.basic) {
        return Some(Message::with_remedy(
            format!(
                "{name} belongs to a basic availability group (created with Standard edition), \
                 permanently limited to two data replicas and one database; {wanted}"
            ),
            "move the database to a new group",
        ));
    }
    let standard = |facts: &Facts| facts.server.edition.starts_with("Standard");
    let mut replicas = observation.data_replicas();
    let (name, _) = replicas.find(|(_, replica)| replica.facts().is_some_and(standard))?;
    Some(Message::with_remedy(
        format!(
            "{name} runs Standard, which allows two data replicas and one database per group; \
             {wanted}"
        ),
        format!("delete the pod, which then runs {}", observation.group.pods.edition),
    ))
}

/// New members must have the same major version as the group. Versions may differ only while
/// existing members are upgraded one after the other.
fn other_version(observation: &Observation) -> Option<Message> {
    let primary = observation.primary_name().or(observation.group.first());
    let own = &observation.facts(primary?)?.server.version;
    let own_major = major(own)?;
    let mut newcomers = answers(observation).filter(|(_, facts)| facts.group.is_none());
    let is_other = |server: &Server| major(&server.version).is_some_and(|other| other != own_major);
    let (name, facts) = newcomers.find(|(_, facts)| is_other(&facts.server))?;
    let other = &facts.server.version;
    let cause = format!(
        "{name} runs {other}, the group {own}: a replica of another major version cannot be added"
    );
    Some(Message::with_remedy(cause, "use one spec.image for all, then delete the pod"))
}

fn answers(observation: &Observation) -> impl Iterator<Item = (&ReplicaName, &Facts)> {
    observation.wanted().filter_map(|(name, replica)| Some((name, replica.facts()?)))
}

/// A message about the first instance in `whose` whose collation differs from the spec. SQL Server
/// sets the collation when it creates its system databases, and an old volume already contains them
/// (SQL Server documentation, "Set or change the server collation").
pub fn other_collation(
    observation: &Observation,
    whose: impl Fn(&Facts) -> bool,
) -> Option<Message> {
    let wanted = &observation.group.pods.collation;
    let is_other =
        |server: &Server| !server.collation.is_empty() && !is_same(&server.collation, wanted);
    let (name, facts) =
        answers(observation).find(|(_, facts)| whose(facts) && is_other(&facts.server))?;
    let own = &facts.server.collation;
    Some(Message::with_remedy(
        format!(
            "{name} has collation {own}, set when its volume was created, but spec.collation is \
             {wanted}"
        ),
        format!(
            "delete the group, keep its volumes, and reapply it with spec.collation: {own}; or, if \
             that volume has no databases yet, delete its PVC and pod"
        ),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(version: &str, edition: &str, hadr_enabled: bool) -> Server {
        Server {
            version: version.into(),
            edition: edition.into(),
            hadr_enabled,
            ..Server::default()
        }
    }

    #[test]
    fn an_instance_without_always_on_or_groups_is_named_with_its_remedy() {
        let name = ReplicaName::new("orders-1").unwrap();
        let table = [
            (server("16.0.4225.2", "Developer Edition (64-bit)", true), Mode::Synchronous, None),
            (
                server("16.0.4225.2", "Developer Edition (64-bit)", false),
                Mode::Synchronous,
                Some("IsHadrEnabled is 0"),
            ),
            (
                server("16.0.4225.2", "Express Edition (64-bit)", true),
                Mode::Asynchronous,
                Some("runs Express"),
            ),
            (
                server("16.0.4225.2", "Web Edition (64-bit)", true),
                Mode::Synchronous,
                Some("runs Web"),
            ),
            (
                server("16.0.4225.2", "Express Edition (64-bit)", false),
                Mode::ConfigurationOnly,
                None,
            ),
        ];
        for (server, mode, wanted) in table {
            let refusal = alone(&name, mode, &server);
            assert_eq!(refusal.is_some(), wanted.is_some(), "{server:?}");
            assert!(
                wanted.is_none_or(|wanted| refusal.unwrap().to_string().contains(wanted)),
                "{server:?}"
            );
        }
    }

    #[test]
    fn a_version_with_fewer_synchronous_replicas_than_asked_for_is_named() {
        let name = ReplicaName::new("orders-1").unwrap();
        let table = [
            ("14.0.3456.2", 3, false),
            ("14.0.3456.2", 4, true),
            ("15.0.4385.2", 5, false),
            ("17.0.1000.7", 6, true),
        ];
        for (version, wanted, refused) in table {
            let refusal = too_many_synchronous(wanted, &name, &server(version, "", true));
            assert_eq!(refusal.is_some(), refused, "{version} {wanted}: {refusal:?}");
        }
    }
}
