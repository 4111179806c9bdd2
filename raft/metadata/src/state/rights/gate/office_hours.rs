//! A weekly schedule in a named time zone, such as `Monday-Friday/09:00/18:30`.
//!
//! The rule names the zone. If users chose it, they could pick one in which the office is open.

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::InvalidRule;

const DAYS: [&str; 7] =
    ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
const DAY_MINUTES: i32 = 24 * 60;

/// The same hours on some days of the week. Hours that pass midnight belong to their first day.
#[derive(Debug)]
pub(super) struct OfficeHours {
    /// The minutes after Monday midnight at which the office opens.
    openings: Vec<i32>,
    open_minutes: i32,
    zone: TimeZone,
}

impl OfficeHours {
    pub(super) fn parse(schedule: &str, zone: Option<&str>) -> Result<Self, InvalidRule> {
        let zone = match zone.filter(|name| !name.is_empty()) {
            None => TimeZone::UTC,
            Some(name) => TimeZone::get(name).map_err(|_unknown| {
                InvalidRule::new(format!("{name:?} is not a time zone such as Europe/Berlin"))
            })?,
        };
        Self::in_zone(schedule, zone).ok_or_else(|| {
            InvalidRule::new(format!("{schedule:?} is not of the form Monday-Friday/09:00/18:30"))
        })
    }

    fn in_zone(schedule: &str, zone: TimeZone) -> Option<Self> {
        let (days, hours) = schedule.split_once('/')?;
        let (opens, closes) = hours.split_once('/')?;
        let (opens, closes) = (minute_of(opens)?, minute_of(closes)?);
        let mut openings = Vec::new();
        for span in days.split(',') {
            let (first, last) = span.split_once('-').unwrap_or((span, span));
            let (first, last) = (day_of(first)?, day_of(last)?);
            let last = if last < first { last + 7 } else { last };
            openings.extend((first..=last).map(|day| day * DAY_MINUTES + opens));
        }
        let open_minutes = closes - opens + if closes < opens { DAY_MINUTES } else { 0 };
        (open_minutes > 0).then_some(Self { openings, open_minutes, zone })
    }

    pub(super) fn contains(&self, unix_seconds: u64) -> bool {
        let time = i64::try_from(unix_seconds).ok().and_then(|at| Timestamp::from_second(at).ok());
        let Some(time) = time.map(|time| self.zone.to_datetime(time)) else { return false };
        let now = i32::from(time.weekday().to_monday_zero_offset()) * DAY_MINUTES
            + i32::from(time.hour()) * 60
            + i32::from(time.minute());
        let is_open =
            |opening: &i32| (now - opening).rem_euclid(7 * DAY_MINUTES) < self.open_minutes;
        self.openings.iter().any(is_open)
    }
}

fn day_of(name: &str) -> Option<i32> {
    i32::try_from(DAYS.iter().position(|day| day.eq_ignore_ascii_case(name.trim()))?).ok()
}

fn minute_of(time: &str) -> Option<i32> {
    let (hour, minute) = time.split_once(':')?;
    let (hour, minute): (u8, u8) = (hour.parse().ok()?, minute.parse().ok()?);
    let minutes = i32::from(hour) * 60 + i32::from(minute);
    (minute < 60 && minutes <= DAY_MINUTES).then_some(minutes)
}
