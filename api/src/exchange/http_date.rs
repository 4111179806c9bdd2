//! HTTP dates, and the modification times that clients send. Source: RFC 9110, section 5.6.7.

use std::time::{Duration, UNIX_EPOCH};

use time::OffsetDateTime;
use time::format_description::well_known::{Rfc2822, Rfc3339};

/// The end of the year 9999, after which an HTTP date cannot be written.
const LATEST: Duration = Duration::from_secs(253_402_300_799);

/// Formats seconds since the Unix epoch as an HTTP date. Returns `None` after the year 9999.
pub(crate) fn format(seconds: u64) -> Option<String> {
    let since = Duration::from_secs(seconds);
    (since <= LATEST).then(|| httpdate::fmt_http_date(UNIX_EPOCH + since))
}

/// Parses an HTTP date into seconds since the Unix epoch. Returns `None` if it is invalid.
pub(crate) fn parse(text: &str) -> Option<u64> {
    let time = httpdate::parse_http_date(text).ok()?;
    Some(time.duration_since(UNIX_EPOCH).ok()?.as_secs())
}

/// Parses a modification time, given in seconds or as a date, into the nearest microsecond that
/// Skep can show. That is never 0, which stands for the present.
pub(crate) fn modification_time(text: &str) -> Option<u64> {
    let text = text.trim();
    let since = if let Ok(seconds) = text.parse::<f64>() {
        Duration::try_from_secs_f64(seconds.clamp(0.0, LATEST.as_secs_f64())).ok()?
    } else if let Some(seconds) = parse(text) {
        Duration::from_secs(seconds)
    } else {
        let date = OffsetDateTime::parse(text, &Rfc3339);
        let date = date.or_else(|_| OffsetDateTime::parse(text, &Rfc2822)).ok()?;
        Duration::try_from(date - OffsetDateTime::UNIX_EPOCH).unwrap_or_default()
    };
    u64::try_from(since.min(LATEST).as_micros().max(1)).ok()
}

#[cfg(test)]
mod tests {
    use super::{format, modification_time, parse};

    #[test]
    fn odd_times_become_the_nearest_that_can_be_shown() {
        for early in ["0", "-86400", "Wed, 31 Dec 1969 00:00:00 GMT", "1601-01-01T00:00:00Z"] {
            assert_eq!(modification_time(early), Some(1), "{early}");
        }
        assert_eq!(modification_time("1.5"), Some(1_500_000));
        assert_eq!(modification_time(&"9".repeat(30)), Some(253_402_300_799_000_000));
        assert_eq!([modification_time("NaN"), modification_time("now")], [None, None]);
    }

    #[test]
    fn http_dates_round_trip() {
        assert_eq!(format(784_111_777).as_deref(), Some("Sun, 06 Nov 1994 08:49:37 GMT"));
        assert_eq!(parse("Sun, 06 Nov 1994 08:49:37 GMT"), Some(784_111_777));
        assert_eq!(parse("yesterday"), None);
        assert_eq!(format(u64::MAX), None);
    }
}
