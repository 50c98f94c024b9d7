//! Moments that return again and again, in the five fields of a CronJob.

use chrono::{Datelike, NaiveDate, NaiveDateTime, Timelike};
use croner::{
    Cron,
    parser::{CronParser, Seconds, Year},
};
use jiff::{Timestamp, civil, tz::TimeZone};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A schedule such as `0 2 * * *`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Schedule(String);

impl Schedule {
    /// Errors: the text is no schedule of five fields.
    pub fn new(text: &str) -> Result<Self, String> {
        parse(text).map(|_| Self(text.into()))
    }

    /// The last of its moments up to `now`, which counts. `None`: it names no day that exists.
    pub fn last(&self, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let found = parse(&self.0).ok()?.find_previous_occurrence(&naive(zone.to_datetime(now))?, true).ok()?;
        zone.to_timestamp(civil(found)?).ok()
    }

    /// The first of its moments after `now`. `None`: it names no day that exists.
    pub fn next(&self, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let found = parse(&self.0).ok()?.find_next_occurrence(&naive(zone.to_datetime(now))?, false).ok()?;
        zone.to_timestamp(civil(found)?).ok()
    }
}

fn parse(text: &str) -> Result<Cron, String> {
    // A CronJob accepts `0/6`, too.
    let parser = CronParser::builder().seconds(Seconds::Disallowed).year(Year::Disallowed).sloppy_ranges(true).build();
    parser.parse(text).map_err(|error| format!("{text:?} is no schedule: {error}"))
}

fn naive(at: civil::DateTime) -> Option<NaiveDateTime> {
    let number = |part: i8| u32::try_from(part).ok();
    let date = NaiveDate::from_ymd_opt(at.year().into(), number(at.month())?, number(at.day())?)?;
    date.and_hms_opt(number(at.hour())?, number(at.minute())?, number(at.second())?)
}

fn civil(at: NaiveDateTime) -> Option<civil::DateTime> {
    let number = |part: u32| i8::try_from(part).ok();
    let year = i16::try_from(at.year()).ok()?;
    let (month, day) = (number(at.month())?, number(at.day())?);
    civil::DateTime::new(year, month, day, number(at.hour())?, number(at.minute())?, 0, 0).ok()
}
