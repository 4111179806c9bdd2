//! Writes a number as a sheet shows it, in English. The words are exact, but not all padding.
//!
//! Source: ECMA-376, part 1, sections 18.8.30 and 18.8.31.

mod date;
mod digits;

/// The number of the day after the year 9999.
pub(crate) const DAYS_MAX: f64 = 2_958_466.0;

/// The length of the longest format that Excel accepts.
const PATTERN_CHARACTERS_MAX: usize = 255;

/// The year from which a workbook counts its days.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Epoch {
    #[default]
    Year1900,
    Year1904,
}

/// An element of a format.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Piece {
    Literal(char),
    /// A placeholder for a digit, or a sign that belongs to a number.
    Sign(char),
    /// A run of one of the letters `ymdhs`.
    Date {
        letter: char,
        width: usize,
    },
    /// A duration, such as `[h]`.
    Elapsed {
        letter: char,
        width: usize,
    },
    AmPm,
    General,
}

/// A part of a format between semicolons.
#[derive(Default)]
struct Section {
    pieces: Vec<Piece>,
    /// The outcome of its condition, such as `[>100]`.
    applies: Option<bool>,
}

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
        22 => "yyyy-mm-dd h:mm dd.mm.yyyy h:mm mm/dd/yyyy h:mm",
        45 => "mm:ss",
        46 => "[h]:mm:ss",
        47 => "mm:ss.0",
        48 => "##0.0E+0",
        _ => "General",
    }
}

/// Applies a format to a number.
pub(crate) fn shown(value: f64, pattern: &str, epoch: Epoch) -> String {
    let pattern: String = pattern.chars().take(PATTERN_CHARACTERS_MAX).collect();
    let sections = parse(if pattern.is_empty() { "General" } else { &pattern }, value);
    let place = if sections[0].applies.is_some() {
        sections.iter().position(|section| section.applies != Some(false)).unwrap_or(0)
    } else if value == 0.0 {
        2
    } else {
        usize::from(value < 0.0)
    };
    let pieces = &sections.get(place).unwrap_or(&sections[0]).pieces;
    if pieces.iter().any(|piece| matches!(piece, Piece::Date { .. } | Piece::Elapsed { .. })) {
        return date::shown(value, pieces, epoch).unwrap_or_else(|| value.to_string());
    }
    let minus = if value < 0.0 && sections.len() == 1 { "-" } else { "" };
    format!("{minus}{}", digits::shown(value.abs(), pieces))
}

/// Returns at least one section.
fn parse(pattern: &str, value: f64) -> Vec<Section> {
    let mut sections = Vec::new();
    let mut section = Section::default();
    let mut signs = pattern.chars();
    while let Some(sign) = signs.next() {
        let mut skip = |word: &str| {
            let parts = signs.as_str().split_at_checked(word.len());
            let found = parts.filter(|(start, _)| start.eq_ignore_ascii_case(word));
            found.inspect(|&(_, rest)| signs = rest.chars()).is_some()
        };
        let pieces = &mut section.pieces;
        match sign.to_ascii_lowercase() {
            'g' if skip("eneral") => pieces.push(Piece::General),
            'a' if skip("m/pm") => pieces.push(Piece::AmPm),
            'e' if skip("+") || skip("-") => pieces.push(Piece::Sign('E')),
            '@' => pieces.push(Piece::General),
            ';' => sections.push(std::mem::take(&mut section)),
            '"' => pieces.extend(signs.by_ref().take_while(|it| *it != '"').map(Piece::Literal)),
            '\\' => pieces.extend(signs.next().map(Piece::Literal)),
            '_' | '*' => pieces.extend(signs.next().map(|_padding| Piece::Literal(' '))),
            '[' => {
                let inside: String = signs.by_ref().take_while(|it| *it != ']').collect();
                section.read_brackets(&inside, value);
            }
            '0' | '#' | '?' | '.' | ',' | '%' | '/' => pieces.push(Piece::Sign(sign)),
            new @ ('y' | 'm' | 'd' | 'h' | 's') => match pieces.last_mut() {
                Some(Piece::Date { letter, width }) if *letter == new => *width += 1,
                _ => pieces.push(Piece::Date { letter: new, width: 1 }),
            },
            _ => pieces.push(Piece::Literal(sign)),
        }
    }
    sections.push(section);
    sections
}

impl Section {
    /// Reads a currency, a duration or a condition. Colours and languages are ignored.
    fn read_brackets(&mut self, inside: &str, value: f64) {
        let lower = inside.to_ascii_lowercase();
        match lower.chars().next() {
            Some('$') => {
                let currency = inside.chars().skip(1).take_while(|sign| *sign != '-');
                self.pieces.extend(currency.map(Piece::Literal));
            }
            Some(letter @ ('h' | 'm' | 's')) if lower.chars().all(|other| other == letter) => {
                self.pieces.push(Piece::Elapsed { letter, width: lower.len() });
            }
            Some('<' | '=' | '>') => {
                let bound = inside.trim_start_matches(['<', '=', '>']).parse().unwrap_or(0.0);
                self.applies = Some(inside.contains(match value.total_cmp(&bound) {
                    std::cmp::Ordering::Less => '<',
                    std::cmp::Ordering::Equal => '=',
                    std::cmp::Ordering::Greater => '>',
                }));
            }
            _ => {}
        }
    }
}
