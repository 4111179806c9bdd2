//! Reads the time of a signature, and decides whether it is still valid.

use std::time::Duration;

use http::HeaderMap;
use s3s::S3ErrorCode as Code;
use time::macros::format_description;
use time::{Date, Month, OffsetDateTime};

use crate::exchange::http_date;
use crate::limits::S3_CLOCK_SKEW;
use crate::s3::call::header;
use crate::s3::failure::{S3Result, refuse};

/// Returns a request's time in the form that is signed. `Date` may also have that of HTTP or mail.
pub(super) fn of_signing(headers: &HeaderMap) -> Option<String> {
    let form = format_description!("[year][month][day]T[hour][minute][second]Z");
    let sent = header(headers, "x-amz-date").or_else(|| header(headers, "date"))?;
    if sent.len() == "YYYYMMDDTHHMMSSZ".len() && sent.ends_with('Z') {
        return Some(sent.to_owned());
    }
    let nanos = i128::from(http_date::modification_time(sent)?) * 1_000;
    OffsetDateTime::from_unix_timestamp_nanos(nanos).ok()?.format(form).ok()
}

/// Returns the age of a signature in the headers. URLs and forms are signed in advance.
pub(in crate::s3) fn age_micros(headers: &HeaderMap) -> Option<u64> {
    header(headers, "authorization")?;
    let age = OffsetDateTime::now_utc() - parse_time(&of_signing(headers)?)?;
    u64::try_from(age.whole_microseconds()).ok().filter(|_| age <= S3_CLOCK_SKEW)
}

/// Checks the time of a signature against its scope and the clock. Only a URL has a `lifetime`.
pub(super) fn check(time: &str, scope: &str, lifetime: Option<Duration>) -> S3Result<()> {
    let day = scope.split_once('/').and_then(|(day, _)| parse_day(day));
    let Some((day, time)) = day.zip(parse_time(time)) else {
        let why = "the time must be YYYYMMDDTHHMMSSZ, and the credential's day YYYYMMDD";
        return refuse(Code::InvalidRequest, why);
    };
    if day != time.date() {
        return refuse(Code::SignatureDoesNotMatch, "the credential is for another day");
    }
    let age = OffsetDateTime::now_utc() - time;
    if -age > S3_CLOCK_SKEW || (lifetime.is_none() && age > S3_CLOCK_SKEW) {
        return refuse(Code::RequestTimeTooSkewed, "the request's time is over 15 minutes off");
    }
    if lifetime.is_some_and(|lifetime| age > lifetime) {
        return refuse(Code::AccessDenied, "Request has expired");
    }
    Ok(())
}

/// Parses `YYYYMMDD`.
fn parse_day(text: &str) -> Option<Date> {
    let [century, year, month, day] = digit_pairs(text)?;
    let year = i32::from(century) * 100 + i32::from(year);
    Date::from_calendar_date(year, Month::try_from(month).ok()?, day).ok()
}

/// Parses `YYYYMMDDTHHMMSSZ`.
fn parse_time(text: &str) -> Option<OffsetDateTime> {
    let (day, rest) = text.split_at_checked(8)?;
    let [hour, minute, second] = digit_pairs(rest.strip_prefix('T')?.strip_suffix('Z')?)?;
    Some(parse_day(day)?.with_hms(hour, minute, second).ok()?.assume_utc())
}

fn digit_pairs<const N: usize>(text: &str) -> Option<[u8; N]> {
    let digits = text.as_bytes();
    let pair = |index: usize| (digits[2 * index] - b'0') * 10 + (digits[2 * index + 1] - b'0');
    (digits.len() == 2 * N && digits.iter().all(u8::is_ascii_digit))
        .then(|| std::array::from_fn(pair))
}
