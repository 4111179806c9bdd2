//! Converts between the instants that clients send and the stamps that groups use.

use skep_ports::error_code::{ErrorCode, Failure};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// The allowance for client clocks that run ahead of this node's clock.
const AHEAD_MICROS: u64 = 60 * 1_000_000;

/// Parses RFC 3339 (`2026-11-20T08:00:00Z`), or Unix seconds with an optional fraction.
///
/// Public: it is a pure function.
///
/// # Errors
/// [`ErrorCode::BadRequest`] for any other format, or a time before 1970.
pub fn parse(text: &str) -> Result<u64, Failure> {
    let bad = || {
        Failure::new(
            ErrorCode::BadRequest,
            format!(
                "{text:?} is not a valid instant: send RFC 3339, such as 2026-11-20T08:00:00Z, \
                 or Unix time in seconds"
            ),
        )
    };
    if let Some(stamp) = unix(text) {
        return Ok(stamp.max(1));
    }
    let time = OffsetDateTime::parse(text, &Rfc3339).map_err(|_no_time| bad())?;
    let micros =
        u64::try_from(time.unix_timestamp_nanos() / 1_000).map_err(|_before_1970| bad())?;
    Ok(micros.max(1))
}

/// Rejects an instant in the future.
///
/// Public: it is a pure function.
///
/// # Errors
/// [`ErrorCode::BadRequest`].
pub fn check_past(at: u64, now_micros: u64) -> Result<u64, Failure> {
    if at > now_micros.saturating_add(AHEAD_MICROS) {
        return Err(Failure::new(ErrorCode::BadRequest, "the instant is in the future"));
    }
    Ok(at)
}

/// Formats a stamp as RFC 3339.
///
/// Public: it is a pure function.
#[must_use]
pub fn show(stamp: u64) -> String {
    let time = i128::from(stamp)
        .checked_mul(1_000)
        .and_then(|nanos| OffsetDateTime::from_unix_timestamp_nanos(nanos).ok());
    time.and_then(|time| time.format(&Rfc3339).ok()).unwrap_or_else(|| format!("{stamp} µs"))
}

/// Parses Unix seconds to microsecond precision. A number with more than eleven digits cannot be in
/// seconds and is rejected.
fn unix(text: &str) -> Option<u64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    if whole.is_empty()
        || whole.len() > 11
        || !is_number(whole)
        || !is_number(fraction)
        || fraction.len() > 9
    {
        return None;
    }
    let micros: u64 = format!("{fraction:0<6}").get(..6)?.parse().ok()?;
    whole.parse::<u64>().ok()?.checked_mul(1_000_000)?.checked_add(micros)
}

#[cfg(test)]
mod tests {
    use super::{check_past, parse, show};

    #[test]
    fn instants_are_read_in_both_forms() {
        assert_eq!(parse("1751000000").expect("a time"), 1_751_000_000_000_000);
        assert_eq!(parse("1751000000.25").expect("a time"), 1_751_000_000_250_000);
        assert_eq!(parse("2025-06-27T04:53:20Z").expect("a time"), 1_751_000_000_000_000);
        assert_eq!(parse("2025-06-27T06:53:20.5+02:00").expect("a time"), 1_751_000_000_500_000);
        assert_eq!(show(1_751_000_000_000_000), "2025-06-27T04:53:20Z");
        for bad in ["", "yesterday", "-5", "1.2.3", "1751000000000000", "2025-06-27", "1e9"] {
            assert!(parse(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn future_instants_are_rejected() {
        assert!(check_past(1_000, 1_000).is_ok());
        assert!(check_past(200_000_000, 1_000).is_err());
    }
}
