//! HTTP dates. Only the preferred format is parsed. Source: RFC 9110, section 5.6.7.

use time::format_description::BorrowedFormatItem;
use time::macros::format_description;
use time::{OffsetDateTime, PrimitiveDateTime};

const FORM: &[BorrowedFormatItem<'_>] = format_description!(
    "[weekday repr:short], [day] [month repr:short] [year] [hour]:[minute]:[second] GMT"
);

/// Formats seconds since the Unix epoch as an HTTP date. Returns `None` after the year 9999.
pub(crate) fn format(seconds: u64) -> Option<String> {
    let time = OffsetDateTime::from_unix_timestamp(i64::try_from(seconds).ok()?).ok()?;
    time.format(FORM).ok()
}

/// Parses an HTTP date into seconds since the Unix epoch. Returns `None` if it is invalid.
pub(crate) fn parse(text: &str) -> Option<u64> {
    let time = PrimitiveDateTime::parse(text.trim(), FORM).ok()?;
    u64::try_from(time.assume_utc().unix_timestamp()).ok()
}

#[cfg(test)]
mod tests {
    use super::{format, parse};

    #[test]
    fn http_dates_round_trip() {
        assert_eq!(format(784_111_777).as_deref(), Some("Sun, 06 Nov 1994 08:49:37 GMT"));
        assert_eq!(parse("Sun, 06 Nov 1994 08:49:37 GMT"), Some(784_111_777));
        assert_eq!(parse("yesterday"), None);
        assert_eq!(format(u64::MAX), None);
    }
}
