//! Moments that return again and again, written as for a CronJob (robfig/cron, which Kubernetes
//! uses).

use croner::{
    Cron,
    parser::{CronParser, Seconds, Year},
};
use jiff::{
    SignedDuration, Timestamp,
    tz::{Offset, TimeZone},
};
use jiff_1::civil::DateTime;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::iter::successors;

/// A schedule such as `0 2 * * *`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Schedule(String);

impl Schedule {
    /// Errors: the text is no schedule.
    pub fn new(text: &str) -> Result<Self, String> {
        parse(text, &TimeZone::UTC)
            .map(|_| Self(text.into()))
            .map_err(|why| format!("{text:?} is not a valid cron schedule: {why}"))
    }

    /// The last of its moments up to `now`, which counts. `zone` holds unless it names one. `None`:
    /// it names no day that exists.
    pub fn last(&self, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        match parse(&self.0, zone).ok()? {
            Rule::Every(seconds) => {
                Timestamp::from_second(now.as_second() / seconds * seconds).ok()
            }
            Rule::Cron(cron, zone) => {
                // If the clock has just been set back, it has shown later times already.
                let offset = zone
                    .to_offset(now)
                    .max(zone.to_offset(now.checked_sub(SUMMER_TIME_MARGIN).ok()?));
                let first = cron.find_previous_occurrence(&wall_time(offset, now)?, true).ok();
                let earlier = successors(first, |at| cron.find_previous_occurrence(at, false).ok());
                earlier.map_while(|at| timestamp(at, &zone)).find(|at| *at <= now)
            }
        }
    }

    /// The first of its moments after `now`. `None`: it names no day that exists.
    pub fn next(&self, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        match parse(&self.0, zone).ok()? {
            Rule::Every(seconds) => {
                Timestamp::from_second((now.as_second() / seconds + 1) * seconds).ok()
            }
            Rule::Cron(cron, zone) => {
                // A time that the clock has just skipped is still to come.
                let offset = zone
                    .to_offset(now)
                    .min(zone.to_offset(now.checked_sub(SUMMER_TIME_MARGIN).ok()?));
                let later = successors(wall_time(offset, now), |at| {
                    cron.find_next_occurrence(at, false).ok()
                });
                later.skip(1).map_while(|at| timestamp(at, &zone)).find(|at| *at > now)
            }
        }
    }
}

const SUMMER_TIME_MARGIN: SignedDuration = SignedDuration::from_hours(1);
const NAMES: &str = "monday tuesday wednesday thursday friday saturday sunday \
    january february march april june july august september october november december";

enum Rule {
    Cron(Cron, TimeZone),
    /// So many seconds, counted from 1970, so that a restart does not move them.
    Every(i64),
}

fn parse(text: &str, default: &TimeZone) -> Result<Rule, String> {
    let mut words = text.split_whitespace().peekable();
    let named = words.next_if(|word| word.starts_with("CRON_TZ=") || word.starts_with("TZ="));
    let zone = match named.and_then(|word| word.split_once('=')) {
        Some((_, name)) => {
            TimeZone::get(name).map_err(|_| format!("{name:?} is not a valid time zone"))?
        }
        None => default.clone(),
    };
    let fields = words.collect::<Vec<_>>().join(" ").to_ascii_lowercase();
    if let Some(pause) = fields.strip_prefix("@every ") {
        let seconds = pause.parse().map_or(0, |pause: SignedDuration| pause.as_secs());
        return (seconds >= 60)
            .then_some(Rule::Every(seconds))
            .ok_or("@every needs at least a minute, such as 1h30m".into());
    }
    let fields =
        NAMES.split(' ').fold(fields, |fields, name| fields.replace(name, name.split_at(3).0));
    // A CronJob accepts `0/6`, too.
    let parser = CronParser::builder()
        .seconds(Seconds::Disallowed)
        .year(Year::Disallowed)
        .sloppy_ranges(true)
        .build();
    parser.parse(&fields).map(|cron| Rule::Cron(cron, zone)).map_err(|error| error.to_string())
}

/// What a clock with this offset shows, in whole seconds.
fn wall_time(offset: Offset, now: Timestamp) -> Option<DateTime> {
    format!("{:.0}", offset.to_datetime(now)).parse().ok()
}

fn timestamp(wall_time: DateTime, zone: &TimeZone) -> Option<Timestamp> {
    zone.to_timestamp(wall_time.to_string().parse().ok()?).ok()
}
