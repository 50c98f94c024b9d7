//! Drops a copy that an abandoned attempt left on an instance of the stage, so that the next attempt can seed it again.

use super::{
    super::role::{in_turn, refuse_if, refuse_unless},
    Batch, Login, indented,
    mark::only_stage,
    only_where_it_leads,
    session::kill_all,
};
use crate::{decide::upgrade::Instance, model::DatabaseName, sql::error::guard};

/// On a stage that was promoted, the primary's copy is first removed from its group, and all its sessions are ended.
/// Copies on other replicas, and those of a stage that was never promoted, are RESTORING and in no group.
pub(super) fn discard(at: &Instance, database: &DatabaseName, mark: Option<&str>) -> Batch {
    let linked = "EXISTS (SELECT 1 FROM sys.availability_groups AS g WHERE g.is_distributed = 1)";
    let mut lines = vec![refuse_if(linked, guard::TAKEN, "a link is defined here")];
    match mark {
        Some(mark) => lines.extend([
            only_where_it_leads(&at.group),
            only_stage(database, mark),
            format!(
                "IF {}\n    ALTER AVAILABILITY GROUP {} REMOVE DATABASE {};",
                is(database, "d.replica_id IS NOT NULL"),
                at.group.quoted(),
                database.quoted()
            ),
            kill_users(database),
        ]),
        None => lines.push(refuse_unless(
            &is(database, "d.state = 1 AND d.replica_id IS NULL"),
            guard::NOT_A_STAGE,
            &format!("database {database} is not RESTORING outside of any group"),
        )),
    }
    drop_after(lines, database)
}

/// A condition on the database's row `d` of `sys.databases`.
pub(super) fn is(database: &DatabaseName, condition: &str) -> String {
    format!("EXISTS (SELECT 1 FROM sys.databases AS d WHERE d.name = {} AND {condition})", database.literal())
}

/// Ends the sessions of clients in a database.
pub(super) fn kill_users(database: &DatabaseName) -> String {
    let name = database.literal();
    kill_all(&format!("s.is_user_process = 1 AND s.session_id <> @@SPID AND s.database_id = DB_ID({name})"))
}

/// Runs these lines and drops the database, if it exists.
pub(super) fn drop_after(mut lines: Vec<String>, database: &DatabaseName) -> Batch {
    lines.push(format!("DROP DATABASE {};", database.quoted()));
    let text = format!("IF DB_ID({}) IS NOT NULL\nBEGIN\n{}\nEND;", database.literal(), indented(&lines));
    Batch::new(Login::Admin, in_turn(&[text])).within(30)
}
