//! The log: one line for each pass that changed something, with fields instead of prose.

use parking_lot::Mutex;
use std::{
    collections::HashMap,
    fmt::{Debug, Write},
    io::{IsTerminal, stderr},
    time::{Duration, Instant},
};
use tracing::{
    Event, Level, Subscriber,
    callsite::Identifier,
    field::{Field, Visit},
};
use tracing_subscriber::{
    EnvFilter, Layer, fmt,
    layer::{Context, SubscriberExt},
    util::SubscriberInitExt,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    /// One JSON object per line.
    Json,
    /// Plain text for people.
    Text,
}

/// Starts logging to standard error. `filter` is a tracing filter such as `info` or
/// `quorate=debug`.
///
/// Fails if the filter is invalid, or if logging was started before.
pub fn start(filter: &str, format: LogFormat) -> Result<(), String> {
    // The SQL Server driver logs every refusal of an instance as an error, and the pass already
    // reports those that matter. kube-client logs the full text of answers that it cannot parse,
    // whatever they contain.
    let filter = EnvFilter::try_new(format!("tiberius=off,kube_client=error,{filter}"))
        .map_err(|error| format!("log filter {filter:?}: {error}"))?;
    let registry = tracing_subscriber::registry().with(filter).with(Once::default());
    let started = match format {
        LogFormat::Json => {
            let layer = fmt::layer().json().flatten_event(true).with_span_list(false);
            registry.with(layer.with_writer(stderr)).try_init()
        }
        LogFormat::Text => {
            let layer = fmt::layer().with_ansi(stderr().is_terminal()).with_target(false);
            registry.with(layer.with_writer(stderr)).try_init()
        }
    };
    started.map_err(|error| error.to_string())
}

/// The same line is written again after this time.
const REPEATED_LINE_INTERVAL: Duration = Duration::from_secs(600);
/// When more objects than this are known, all of them are forgotten.
const MAX_KNOWN_OBJECTS: usize = 10_000;
/// Fields that name the object to which a line belongs.
const OBJECT: [&str; 4] = ["namespace", "group", "upgrade", "name"];

/// Leaves out a line that repeats the last one from the same place in the source about the same
/// object. The reason is that the operator repeats an operation that is stuck again and again.
#[derive(Default)]
struct Once(Mutex<HashMap<(Identifier, String), (String, Instant)>>);

impl<S: Subscriber> Layer<S> for Once {
    fn event_enabled(&self, event: &Event<'_>, context: Context<'_, S>) -> bool {
        // A user who asks for debug or trace output gets all of it.
        if *event.metadata().level() > Level::INFO {
            return true;
        }
        // Each object has a span of its own, which tells apart lines that do not name it in full.
        let mut line =
            LogLine { object: format!("{:?}", context.current_span().id()), text: String::new() };
        event.record(&mut line);
        let mut known = self.0.lock();
        if known.len() > MAX_KNOWN_OBJECTS {
            known.clear();
        }
        let key = (event.metadata().callsite(), line.object);
        let now = Instant::now();
        if known
            .get(&key)
            .is_some_and(|(text, at)| *text == line.text && now - *at < REPEATED_LINE_INTERVAL)
        {
            return false;
        }
        known.insert(key, (line.text, now));
        true
    }
}

/// The fields of a line, split into those that name its object and all others.
struct LogLine {
    object: String,
    text: String,
}

impl Visit for LogLine {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let text = if OBJECT.contains(&field.name()) { &mut self.object } else { &mut self.text };
        // Writing to a string does not fail.
        let _ = write!(text, "{}={value:?} ", field.name());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{io::Read, io::Seek, sync::Arc};

    #[test]
    fn what_is_stuck_is_logged_once_for_each_object_and_again_when_it_changes() {
        let mut file = tempfile::tempfile().unwrap();
        let layer = fmt::layer()
            .with_ansi(false)
            .without_time()
            .with_writer(Arc::new(file.try_clone().unwrap()));
        tracing::subscriber::with_default(
            tracing_subscriber::registry().with(Once::default()).with(layer),
            || {
                for (group, error) in [
                    ("a", "x"),
                    ("a", "x"),
                    ("b", "x"),
                    ("a", "x"),
                    ("a", "y"),
                    ("a", "x"),
                    ("b", "x"),
                ] {
                    tracing::warn!(group, error, "not applied");
                }
            },
        );
        let mut text = String::new();
        file.rewind().unwrap();
        file.read_to_string(&mut text).unwrap();
        let lines: Vec<_> = text
            .lines()
            .filter_map(|line| line.split_once("not applied "))
            .map(|(_, line)| line)
            .collect();
        assert_eq!(
            lines,
            [
                r#"group="a" error="x""#,
                r#"group="b" error="x""#,
                r#"group="a" error="y""#,
                r#"group="a" error="x""#
            ]
        );
    }
}
