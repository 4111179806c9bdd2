//! Parses the past times that commands ask for.

use skep_api::service::paths::instant;
use skep_chunks::clock::System;
use skep_metadata::state::policy::seconds_of;

const DAY_SECONDS: u64 = 24 * 3_600;

/// Parses a time or an age into microseconds since the Unix epoch.
pub(super) fn past(text: &str) -> Result<u64, String> {
    past_at(text, System.now_micros())
}

/// Parses a time or an age into RFC 3339.
pub(super) fn past_text(text: &str) -> Result<String, String> {
    past(text).map(instant::show)
}

/// Parses a time or an age into the seconds that have passed since then.
pub(super) fn age(text: &str) -> Result<u64, String> {
    let now = System.now_micros();
    // A bare number must not become a moment in 1970, or an age in a guessed unit.
    super::amount::age(text).or_else(|why| match text.parse::<f64>() {
        Ok(_) => Err(why),
        Err(_) => Ok(now.saturating_sub(past_at(text, now)?) / 1_000_000),
    })
}

fn past_at(text: &str, now_micros: u64) -> Result<u64, String> {
    let text = text.trim();
    if let Ok(stamp) = instant::parse(text) {
        return Ok(stamp);
    }
    let age = match text.trim_end_matches("ago").replace(' ', "").as_str() {
        "now" => Some(0),
        "yesterday" => Some(DAY_SECONDS),
        age => seconds_of(age),
    };
    let stamp = age.and_then(|age| now_micros.checked_sub(age.checked_mul(1_000_000)?));
    stamp.ok_or_else(|| {
        "give an age such as 90m, 2h or 3d, `yesterday` for 24 hours ago, a time with its zone \
         such as 2026-11-20T08:00:00Z or 2026-11-20T09:00:00+01:00, or Unix time in seconds; a \
         date or time without a zone is ambiguous"
            .to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_people_type_them() {
        let now = 1_795_161_600;
        let seconds = |text| past_at(text, now * 1_000_000).map(|micros| micros / 1_000_000);
        for (text, age) in [
            ("now", 0),
            ("2026-11-20T08:00:00Z", 0),
            ("2026-11-20T08:00:00+01:00", 3_600),
            ("1795161590", 10),
            ("1h", 3_600),
            (" 90 m ago", 5_400),
            ("yesterday", DAY_SECONDS),
        ] {
            assert_eq!(seconds(text), Ok(now - age), "{text}");
        }
        for text in ["", "ago", "2026-11-20", "2026-11-20 08:00", "1.5h", "-1h", "99y"] {
            assert!(seconds(text).is_err(), "{text}");
        }
        assert_eq!([age("2d"), age("yesterday")], [Ok(2 * DAY_SECONDS), Ok(DAY_SECONDS)]);
        assert!(age("7").is_err());
    }
}
