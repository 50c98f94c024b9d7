//! The oldest transaction of a client, if it is long.

use super::{
    Error,
    cells::Cells,
    statement::{name::ADMIN, session::foreign},
};
use crate::model::{
    ReplicaName,
    pause::{OPEN_TRANSACTION_MAX_AGE, PauseDelay},
};
use tiberius::Row;

/// People use the administrator's login, too, through `kubectl quorate sql`.
pub fn query() -> String {
    format!(
        "\
SELECT TOP (1) s.session_id, s.original_login_name
FROM sys.dm_tran_session_transactions AS t
JOIN sys.dm_tran_active_transactions AS a ON a.transaction_id = t.transaction_id
JOIN sys.dm_exec_sessions AS s ON s.session_id = t.session_id
WHERE DATEDIFF(second, a.transaction_begin_time, GETDATE()) > {}
    AND ({} OR s.original_login_name = N'{ADMIN}' AND s.program_name NOT LIKE N'quorate%')
ORDER BY a.transaction_begin_time;",
        OPEN_TRANSACTION_MAX_AGE.as_secs(),
        foreign()
    )
}

/// Errors: the answer does not belong to [`query`].
pub fn read(primary: &ReplicaName, answer: &[Vec<Row>]) -> Result<Option<PauseDelay>, Error> {
    let Some(row) = answer.last().and_then(|rows| rows.first()).map(Cells) else { return Ok(None) };
    Ok(Some(PauseDelay::Transaction {
        session: row.number("session_id").map_err(Error::Lost)?.unwrap_or_default(),
        login: row.text("original_login_name").map_err(Error::Lost)?.unwrap_or_default(),
        primary: primary.clone(),
    }))
}
