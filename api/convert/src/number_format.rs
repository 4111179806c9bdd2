//! Writes a number as a sheet shows it, in English.
//!
//! Source of the built-in formats: ECMA-376, part 1, section 18.8.30.

use ssfmt::{DateSystem, FormatOptions};

/// The number of the day after the year 9999.
pub(crate) const DAYS_MAX: f64 = 2_958_466.0;

/// The length of the longest format that Excel accepts.
const PATTERN_CHARACTERS_MAX: usize = 255;

/// Returns a format that workbooks do not define. The short date depends on the reader's country,
/// so it has all usual orders.
pub(crate) fn built_in(id: &str) -> &'static str {
    match id.parse().unwrap_or(0_u32) {
        1 => "0",
        2 => "0.00",
        3 | 5 | 6 | 37 | 38 | 41 | 42 => "#,##0",
        4 | 7 | 8 | 39 | 40 | 43 | 44 => "#,##0.00",
        9 => "0%",
        10 => "0.00%",
        11 => "0.00E+00",
        12 => "# ?/?",
        13 => "# ??/??",
        14 | 27..=31 | 34..=36 | 50..=58 => "yyyy-mm-dd dd.mm.yyyy mm/dd/yyyy",
        15 => "d-mmm-yy",
        16 => "d-mmm",
        17 => "mmm-yy",
        18 => "h:mm AM/PM",
        19 => "h:mm:ss AM/PM",
        20 | 32 => "h:mm",
        21 | 33 => "h:mm:ss",
        22 => "yyyy-mm-dd dd.mm.yyyy mm/dd/yyyy h:mm",
        45 => "mm:ss",
        46 => "[h]:mm:ss",
        47 => "mm:ss.0",
        48 => "##0.0E+0",
        _ => "General",
    }
}

/// Applies a format to a number. The plain number stands in where the format shows nothing, and
/// where a sheet would round a long number, such as an account's, to `4.91511E+12`.
pub(crate) fn shown(value: f64, pattern: &str, date_system: DateSystem) -> String {
    let is_general = pattern == "@" || pattern.eq_ignore_ascii_case("general");
    if is_general || pattern.chars().count() > PATTERN_CHARACTERS_MAX {
        return value.to_string();
    }
    let options = FormatOptions { date_system, ..FormatOptions::default() };
    let shown = ssfmt::format(value, pattern, &options).ok().filter(|shown| !shown.is_empty());
    shown.unwrap_or_else(|| value.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_shown_as_in_its_sheet_and_loses_no_digit() {
        for (value, pattern, expected) in [
            (42.0, "00000", "00042"),
            (1234.5, "#,##0.00 [$€-407]", "1,234.50 €"),
            (45_123.75, built_in("22"), "2023-07-16 16.07.2023 07/16/2023 18:00"),
            (4_915_112_345_678.0, "General", "4915112345678"),
            (4_915_112_345_678.0, "@", "4915112345678"),
            (4_915_112_345_678.0, "dd.mm.yyyy", "4915112345678"),
            (7.0, "", "7"),
        ] {
            assert_eq!(shown(value, pattern, DateSystem::Date1900), expected, "{pattern}");
        }
    }
}
