//! Reads the routing URLs, the routing lists and the listeners of a group.

use crate::{
    model::{GroupName, ReplicaName, managed::FoundRouting},
    sql::{Answer, cells::rows},
};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn query(group: &GroupName) -> String {
    let group = group.literal();
    format!(
        "\
SELECT r.replica_server_name AS name, r.read_only_routing_url AS url, l.routing_priority, t.replica_server_name AS target
FROM sys.availability_groups AS g
JOIN sys.availability_replicas AS r ON r.group_id = g.group_id
LEFT JOIN sys.availability_read_only_routing_lists AS l ON l.replica_id = r.replica_id
LEFT JOIN sys.availability_replicas AS t ON t.replica_id = l.read_only_replica_id
WHERE g.name = {group};
SELECT l.dns_name FROM sys.availability_groups AS g
JOIN sys.availability_group_listeners AS l ON l.group_id = g.group_id
WHERE g.name = {group};"
    )
}

pub(super) fn read(answer: &Answer) -> Result<FoundRouting, String> {
    let mut found = FoundRouting::default();
    let mut levels: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for row in rows(answer, 0) {
        let Some(name) = row.name::<ReplicaName>("name")? else { continue };
        found.urls.extend(row.text("url")?.map(|url| (name.clone(), url)));
        if let Some(target) = row.name("target")? {
            levels.entry((name, row.number("routing_priority")?)).or_default().insert(target);
        }
    }
    for ((name, _), level) in levels {
        found.lists.entry(name).or_default().push(level);
    }
    found.listeners = rows(answer, 1).map(|row| row.word("dns_name")).collect::<Result<_, _>>()?;
    Ok(found)
}
