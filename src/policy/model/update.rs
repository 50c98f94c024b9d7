//! How pods get the settings of a changed spec, and when they may restart.

use super::schedule::Schedule;
use jiff::{Timestamp, tz::TimeZone};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The settings of `spec.update`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    pub mode: UpdateMode,
    /// `None`: pods may restart at any time.
    pub window: Option<Window>,
}

impl Update {
    pub fn is_manual(&self) -> bool {
        self.mode == UpdateMode::Manual
    }
}

/// Who restarts pods with older settings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum UpdateMode {
    // The operator, which also moves the role of the primary.
    #[default]
    Automatic,
    // The operator, but the role moves only when a user asks for it.
    Supervised,
    // Users, who delete the pods.
    Manual,
}

/// A time that returns again and again, in which pods may restart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// When it opens, in the five fields of a CronJob.
    pub schedule: String,
    /// How long it stays open, in minutes.
    pub minutes: i64,
    /// The name of the time zone of `schedule`, such as `Europe/Berlin`.
    pub time_zone: String,
}

impl Window {
    /// When the window opens next. `None`: it is open.
    ///
    /// Errors: the schedule or the time zone is unknown, or the schedule names no day that exists.
    pub fn opens(&self, now: Timestamp) -> Result<Option<Timestamp>, String> {
        let zone = TimeZone::get(&self.time_zone)
            .map_err(|_| format!("{:?} is not a valid time zone", self.time_zone))?;
        let schedule = Schedule::new(&self.schedule)?;
        if schedule
            .last(now, &zone)
            .is_some_and(|opened| now.as_second() - opened.as_second() < self.minutes * 60)
        {
            return Ok(None);
        }
        schedule
            .next(now, &zone)
            .map(Some)
            .ok_or_else(|| format!("{:?} matches no date", self.schedule))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_is_open_for_its_minutes_in_its_own_time_zone() {
        // Saturdays from 2:00 to 5:00. On 2026-10-25 clocks in Berlin go back from 3:00 to 2:00.
        let table = [
            ("0 2 * * 6", "2026-12-19T00:59:59Z", Some("2026-12-19T01:00:00Z")),
            ("0 2 * * 6", "2026-12-19T01:00:00Z", None),
            ("0 2 * * 6", "2026-12-19T03:59:59Z", None),
            ("0 2 * * 6", "2026-12-19T04:00:00Z", Some("2026-12-26T01:00:00Z")),
            ("0 0/6 * * *", "2026-12-19T03:00:00Z", Some("2026-12-19T05:00:00Z")),
            ("0 2 ? * sat", "2026-12-19T01:00:00Z", None),
            ("@daily", "2026-12-19T03:00:00Z", Some("2026-12-19T23:00:00Z")),
            ("0 2 * * 0", "2026-10-25T00:00:00Z", None),
            ("0 2 * * SAT", "2026-07-04T00:00:00Z", None),
            ("0 2 * * SAT", "2026-07-04T03:00:00Z", Some("2026-07-11T00:00:00Z")),
        ];
        for (schedule, now, opens) in table {
            let window = Window {
                schedule: schedule.into(),
                minutes: 180,
                time_zone: "Europe/Berlin".into(),
            };
            let found = window.opens(now.parse().unwrap()).unwrap().map(|at| at.to_string());
            assert_eq!(found.as_deref(), opens, "{schedule} at {now}");
        }
    }

    #[test]
    fn a_schedule_or_a_time_zone_that_nobody_knows_is_refused() {
        for (schedule, zone, wanted) in [
            ("0 2 * *", "UTC", "is not a valid cron schedule"),
            ("0 0 2 * * 6", "UTC", "is not a valid cron schedule"),
            ("0 2 * * 6", "Berlin", "\"Berlin\" is not a valid time zone"),
        ] {
            let window = Window { schedule: schedule.into(), minutes: 180, time_zone: zone.into() };
            let why = window.opens(Timestamp::UNIX_EPOCH).unwrap_err();
            assert!(why.contains(wanted), "{why}");
        }
    }
}
