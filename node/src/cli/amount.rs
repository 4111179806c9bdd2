//! Parsers for sizes, counts and durations on the command line.

use bytesize::ByteSize;
use skep_metadata::state::policy::seconds_of;

/// The value that removes a limit.
const NONE: &str = "none";

/// Parses a byte count with an optional unit. `none` is 0, for no limit.
pub(super) fn size(text: &str) -> Result<u64, String> {
    if text == NONE {
        return Ok(0);
    }
    let bytes = text.parse().or_else(|_has_unit| size_with_unit(text));
    bytes.map_err(|why| format!("{why}; use none for no limit"))
}

/// Parses a size as people type it. `16T` and `16 TB` are decimal, and `14.5TiB` is binary.
pub(super) fn size_with_unit(text: &str) -> Result<u64, String> {
    let text = text.trim();
    let unit = text.trim_start_matches(|it: char| it.is_ascii_digit() || it == '.');
    let number = &text[..text.len() - unit.len()];
    let unit = unit.trim_start();
    // `Mb` and the like mean bits.
    let is_bits = unit.starts_with(char::is_uppercase) && unit.get(1..) == Some("b");
    let (whole, decimals) = number.split_once('.').unwrap_or((number, ""));
    let is_positive = |digits: &str| digits.contains(|digit| ('1'..='9').contains(&digit));
    let advice = "write a size like 500GB, 16 TB or 14.5TiB";
    match format!("{number} {unit}").parse().ok().filter(|_| !is_bits) {
        None => Err(format!("`{text}` is not a size: {advice}")),
        Some(_) if unit.is_empty() => Err(format!("`{text}` has no unit: {advice}")),
        Some(_) if decimals.len() == 3 && is_positive(whole) => Err(format!(
            "the point in `{text}` may separate thousands: use fewer decimals, or none"
        )),
        // Rounding must not turn a limit into 0, which means that there is none.
        Some(ByteSize(0)) if is_positive(number) => Err(format!("`{text}` is less than a byte")),
        Some(ByteSize(u64::MAX)) => Err(format!("`{text}` is too large")),
        Some(ByteSize(bytes)) => Ok(bytes),
    }
}

/// Parses a count. `none` is 0, for no limit.
pub(super) fn count(text: &str) -> Result<u64, String> {
    if text == NONE {
        Ok(0)
    } else {
        text.parse().map_err(|_no_number| format!("`{text}` is neither a whole number nor none"))
    }
}

/// Parses a duration with a unit (s, m, h, d, w, M or y) into seconds. `none` is 0.
pub(super) fn age(text: &str) -> Result<u64, String> {
    if text == NONE {
        return Ok(0);
    }
    seconds_of(text).ok_or_else(|| {
        format!(
            "`{text}` is not a duration: use a value such as 90s, 10m, 12h, 30d, 2w, 6M, 1y or none"
        )
    })
}

/// Formats a duration in the largest unit that divides it evenly.
pub(super) fn age_text(seconds: u64) -> String {
    let units = [(86_400, "d"), (3_600, "h"), (60, "m")];
    let whole =
        units.into_iter().find(|(unit, _)| seconds >= *unit && seconds.is_multiple_of(*unit));
    whole.map_or_else(|| format!("{seconds}s"), |(unit, name)| format!("{}{name}", seconds / unit))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn sizes_are_read_as_people_type_them() {
        let typed = ["16T", "16 TB", " 16tb ", "16\u{a0}TB", "16000G", "0.016PB"];
        assert_eq!(typed.map(size_with_unit), typed.map(|_| Ok(16_000_000_000_000)));
        assert_eq!(["14.5TiB", "14.5Ti"].map(size_with_unit), [29 << 39; 2].map(Ok));
        for (text, reason) in [
            ("16", "has no unit"),
            ("16.000 GB", "may separate thousands"),
            ("14,5TB", "not a size"),
            ("1.2.3T", "not a size"),
            ("0.1B", "less than a byte"),
            ("99999P", "too large"),
        ] {
            assert!(size_with_unit(text).unwrap_err().contains(reason), "{text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn every_size_is_read_back(hundredths in 1..99_999_u64, power in 1..5_u32, gap in " ?") {
            let number = format!("{}.{:02}{gap}", hundredths / 100, hundredths % 100);
            let prefix = ["K", "M", "G", "T"][power as usize - 1];
            for (ending, base) in [("", 1_000_u64), ("B", 1_000), ("iB", 1_024)] {
                let bytes = hundredths * base.pow(power) / 100;
                prop_assert_eq!(size_with_unit(&format!("{number}{prefix}{ending}")), Ok(bytes));
            }
        }

        #[test]
        fn a_size_needs_a_digit_and_a_unit(text in "[0-9.]{0,50}[ TiBbé]{0,3}") {
            let has_both = text.contains(char::is_numeric) && text.contains(['T', 'B', 'b']);
            prop_assert!(size_with_unit(&text).is_err() || has_both);
        }
    }

    #[test]
    fn parses_sizes_counts_and_durations() {
        assert_eq!(
            ["0", "1500", "10GiB", "2 MiB", "none"].map(size),
            [0, 1_500, 10 << 30, 2 << 20, 0].map(Ok)
        );
        assert!(
            ["", "GiB", "1Gb", "-1", "99999999999TiB"].into_iter().all(|text| size(text).is_err())
        );
        assert_eq!((count("7"), count("none"), count("x").is_err()), (Ok(7), Ok(0), true));
        assert_eq!(
            (age("30d"), age("90s"), age("none"), age("7").is_err()),
            (Ok(2_592_000), Ok(90), Ok(0), true)
        );
        assert_eq!([604_800, 5_400, 7_200, 1].map(age_text), ["7d", "90m", "2h", "1s"]);
    }
}
