//! What a DBA does where the status asks for it.

use super::{Stage, clients::direct, seconds};

/// A client may still have a session in the copy, which fails the drop with error 3702.
const DROP: &str = "\
DECLARE @kill nvarchar(max) = (
    SELECT STRING_AGG(CONCAT(N'KILL ', s.session_id, N';'), N' ')
    FROM sys.dm_exec_sessions AS s WHERE s.database_id = DB_ID(N'orders'));
IF @kill IS NOT NULL EXEC (@kill);
WAITFOR DELAY '00:00:00.200';
DROP DATABASE [orders];";

/// Follows the advice for a replica that has joined from scratch: nothing proves to Quorate that
/// its old copy may go.
pub async fn drop_blocking_copy(stage: &Stage) {
    let has_rejoined =
        |pod: &str| stage.events("RejoiningFromScratch").iter().any(|event| event.starts_with(pod));
    drop_named_copy(stage, &stage.name(), has_rejoined).await;
}

/// The same for any replica of a group on which the story expects an old copy.
pub async fn drop_named_copy(stage: &Stage, group: &str, is_expected: impl Fn(&str) -> bool) {
    let is_named = |pod: &String| {
        let words = format!("these copies are not in the group: orders on {pod}.");
        stage.message_of(group, "Ready").contains(&words) && is_expected(pod)
    };
    let Some(pod) = stage.names_of("pods", group).into_iter().find(is_named) else { return };
    stage.pass(seconds(120)).await;
    if is_named(&pod) {
        let answer = stage.connection("dba", &direct(&pod)).in_master().run(DROP).await;
        stage.plane.history.note("story", format!("a DBA drops the copy on {pod}: {answer:?}"));
        stage.pass(seconds(5)).await;
    }
}
