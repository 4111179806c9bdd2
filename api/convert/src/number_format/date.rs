//! Writes a number of days as a date, a time or a duration.

use calamine::{ExcelDateTime, ExcelDateTimeType};

use super::{DAYS_MAX, Epoch, Piece};

const MONTHS: &str =
    "January February March April May June July August September October November December";
/// The days of the week, from day 0 of the year 1900.
const WEEKDAYS: &str = "Saturday Sunday Monday Tuesday Wednesday Thursday Friday";
const DAYS_FROM_1900_TO_1904: u32 = 1_462;

/// Returns `None` if the number is no date.
pub(super) fn shown(value: f64, pieces: &[Piece], epoch: Epoch) -> Option<String> {
    if !(0.0..DAYS_MAX).contains(&value) {
        return None;
    }
    let decimals = pieces.iter().filter(|piece| **piece == Piece::Sign('0')).count();
    let rounded = format!("{:.decimals$}", value * 86_400.0);
    let (seconds, fraction) = rounded.split_once('.').unwrap_or((&rounded, ""));
    let seconds: u64 = seconds.parse().ok()?;
    let mut fraction = fraction.chars();
    let offset = if epoch == Epoch::Year1904 { DAYS_FROM_1900_TO_1904 } else { 0 };
    let days = u32::try_from(seconds / 86_400).ok()? + offset;
    let (year, month, day, ..) =
        ExcelDateTime::new(days.into(), ExcelDateTimeType::DateTime, false).to_ymd_hms_milli();
    let hour = seconds / 3_600 % 24;
    let mut text = String::new();
    for (place, piece) in pieces.iter().enumerate() {
        text += &match *piece {
            Piece::Sign('0') => fraction.next()?.to_string(),
            Piece::Literal(sign) | Piece::Sign(sign) => sign.to_string(),
            Piece::General => String::new(),
            Piece::AmPm => if hour < 12 { "AM" } else { "PM" }.to_owned(),
            Piece::Elapsed { letter: 'h', width } => format!("{:0width$}", seconds / 3_600),
            Piece::Elapsed { letter: 'm', width } => format!("{:0width$}", seconds / 60),
            Piece::Elapsed { width, .. } => format!("{seconds:0width$}"),
            Piece::Date { letter, width } => match (letter, width) {
                ('y', ..=2) => format!("{:02}", year % 100),
                ('y', _) => year.to_string(),
                ('m', 3..) => name(MONTHS, usize::from(month).checked_sub(1)?, width)?,
                ('m', _) if is_minute(pieces, place) => format!("{:0width$}", seconds / 60 % 60),
                ('m', _) => format!("{month:0width$}"),
                ('d', 3..) => name(WEEKDAYS, days as usize % 7, width)?,
                ('d', _) => format!("{day:0width$}"),
                ('h', _) if pieces.contains(&Piece::AmPm) => {
                    format!("{:0width$}", (hour + 11) % 12 + 1)
                }
                ('h', _) => format!("{hour:0width$}"),
                _ => format!("{:0width$}", seconds % 60),
            },
        };
    }
    Some(text)
}

fn name(names: &str, number: usize, width: usize) -> Option<String> {
    let name = names.split(' ').nth(number)?;
    Some(if width == 3 { &name[..3] } else { name }.to_owned())
}

/// The letter `m` means minutes after hours and before seconds, and otherwise the month.
fn is_minute(pieces: &[Piece], place: usize) -> bool {
    let letter_of = |piece: &Piece| match piece {
        Piece::Date { letter, .. } | Piece::Elapsed { letter, .. } => Some(*letter),
        _ => None,
    };
    pieces[..place].iter().rev().find_map(letter_of) == Some('h')
        || pieces[place + 1..].iter().find_map(letter_of) == Some('s')
}
