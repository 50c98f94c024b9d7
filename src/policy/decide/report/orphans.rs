//! Users of databases that fit no login, so that nobody gets in as them.

use crate::{
    decide::{diagnose::list, observation::OrphanedUser},
    model::{Message, name::bracket},
};

/// The most orphaned users that one message names.
const MAX_NAMED_USERS: usize = 5;

/// A sentence that names them, with the statement that mends the first one.
pub fn in_words(users: &[OrphanedUser]) -> Option<Message> {
    let OrphanedUser { database, name, sid, login } = users.first()?;
    let quoted = database.quoted();
    let create = |login: &str| format!("CREATE LOGIN {login} WITH PASSWORD = N'..', SID = 0x{sid}");
    let give = |login: &str| {
        format!(
            "ALTER AUTHORIZATION ON DATABASE::{quoted} TO {login}; or, if nobody needs it, TO [sa]"
        )
    };
    let remedy = match (name.as_deref().map(bracket), login.as_deref().map(bracket)) {
        (Some(user), Some(login)) => {
            format!("USE {quoted}; ALTER USER {user} WITH LOGIN = {login}")
        }
        (Some(user), None) => format!("{}; or USE {quoted}; DROP USER {user}", create(&user)),
        (None, Some(login)) => give(&login),
        (None, None) => format!("{}; {}", create("[name]"), give("[name]")),
    };
    let named = users.iter().take(MAX_NAMED_USERS).map(|user| match &user.name {
        Some(name) => format!("user {name} in {}", user.database),
        None => format!("the original owner of {}", user.database),
    });
    let more =
        (users.len() > MAX_NAMED_USERS).then(|| format!("{} more", users.len() - MAX_NAMED_USERS));
    Some(Message::with_remedy(format!("no login gets in as {}", list(named.chain(more))?), remedy))
}
