//! Waits on the stage until the script may begin. The operator takes this session for the sign that
//! the pod is ready.

use crate::{
    model::upgrade::WAITS,
    sql::{Dial, Servers, Target},
};
use std::{sync::Arc, time::Duration};
use tokio::{sync::watch, time::sleep};

const ADMISSION_POLL_INTERVAL: Duration = Duration::from_millis(50);
const ERROR_RETRY_DELAY: Duration = Duration::from_millis(500);
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);

/// The operator grants this last, when the databases are promoted and have the login's user. A
/// login sees its own permissions.
pub const MAY_BEGIN: &str = "\
SELECT p.state FROM sys.server_permissions AS p
WHERE p.grantee_principal_id = SUSER_ID() AND p.permission_name = N'VIEW ANY DEFINITION';";

/// `id` tells this pod from one with an earlier script. The only error is that the process was
/// asked to stop.
pub async fn wait(
    dialer: Arc<dyn Dial>,
    target: Target,
    id: &str,
    mut stop: watch::Receiver<bool>,
    say: &mut (dyn FnMut(&str) + Send),
) -> Result<(), String> {
    let target =
        Target { database: None, program: format!("{WAITS}{id}").leak(), kept: true, ..target };
    let servers = Servers::new(dialer).closing_after_errors();
    let waiting = async {
        let mut said = String::new();
        loop {
            let (line, pause) = match servers.run(&target, MAY_BEGIN, QUERY_TIMEOUT).await {
                Ok(answer) if answer.iter().any(|rows| !rows.is_empty()) => return,
                Ok(_) => ("waiting for the stage to be promoted".into(), ADMISSION_POLL_INTERVAL),
                Err(error) => (error.to_string(), ERROR_RETRY_DELAY),
            };
            if line != said {
                say(&format!("{}: {line}", target.host));
                said = line;
            }
            sleep(pause).await;
        }
    };
    tokio::select! {
        biased;
        Ok(_) = stop.wait_for(|stop| *stop) => Err("nothing was run: the process was asked to stop".into()),
        () = waiting => Ok(()),
    }
}
