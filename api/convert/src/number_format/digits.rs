//! Fills the placeholders of a format with the digits of a number that is not negative.

use super::Piece;

/// The number of digits to which the format "General" rounds.
const GENERAL_DIGITS: usize = 10;

pub(super) fn shown(value: f64, pieces: &[Piece]) -> String {
    if pieces.contains(&Piece::General) {
        let texts = pieces.iter().map(|piece| match piece {
            Piece::General => general(value),
            other => literal(other).into_iter().collect(),
        });
        return texts.collect();
    }
    if let Some((mantissa, exponent)) = split(pieces, 'E') {
        let whole = split(mantissa, '.').map_or(mantissa, |(whole, _)| whole);
        let step = f64::from(places(whole).max(1));
        let power = if value == 0.0 { 0.0 } else { (value.log10() / step).floor() * step };
        let sign = if power < 0.0 { '-' } else { '+' };
        let mantissa = decimal(value / 10_f64.powf(power), mantissa);
        return format!("{mantissa}E{sign}{}", decimal(power.abs(), exponent));
    }
    match split(pieces, '/') {
        Some((above, below)) if above.last() == Some(&Piece::Sign('?')) => {
            fraction(value, above, below)
        }
        _ => decimal(value, pieces),
    }
}

fn general(value: f64) -> String {
    let decimals = GENERAL_DIGITS.saturating_sub(value.trunc().to_string().len());
    format!("{value:.decimals$}").parse().unwrap_or(value).to_string()
}

fn decimal(mut value: f64, pieces: &[Piece]) -> String {
    let end = pieces.iter().rposition(is_placeholder).map_or(0, |last| last + 1);
    for _ in pieces[end..].iter().take_while(|piece| **piece == Piece::Sign(',')) {
        value /= 1_000.0;
    }
    if pieces.contains(&Piece::Sign('%')) {
        value *= 100.0;
    }
    let (before, after) = split(pieces, '.').unwrap_or((pieces, &[]));
    // Sheets round a half up, even if its nearest binary number is slightly lower.
    let value = if value.fract() == 0.0 { value } else { value.next_up().next_up() };
    let rounded = format!("{value:.*}", usize::from(places(after)));
    let (whole, decimals) = rounded.split_once('.').unwrap_or((&rounded, ""));
    let mut text = integer(whole, before, pieces[..end].contains(&Piece::Sign(',')));
    text.extend((before.len() < pieces.len()).then_some('.'));
    let mut decimals = decimals.trim_end_matches('0').chars();
    for piece in after {
        let digit = if is_placeholder(piece) { decimals.next() } else { None };
        text.extend(digit.or_else(|| literal(piece)));
    }
    text
}

/// Fills the placeholders from the right. The first one takes all remaining digits.
fn integer(digits: &str, pieces: &[Piece], is_grouped: bool) -> String {
    let mut digits = digits.trim_start_matches('0').chars().rev().peekable();
    let first = pieces.iter().position(is_placeholder);
    let mut reversed = Vec::new();
    let mut written = 0_usize;
    for (place, piece) in pieces.iter().enumerate().rev() {
        if !is_placeholder(piece) {
            reversed.extend(literal(piece));
            continue;
        }
        while let Some(digit) = digits.next().or_else(|| literal(piece)) {
            if is_grouped && written > 0 && written.is_multiple_of(3) {
                reversed.push(',');
            }
            reversed.push(digit);
            written += 1;
            if first != Some(place) || digits.peek().is_none() {
                break;
            }
        }
    }
    reversed.into_iter().rev().collect()
}

fn fraction(value: f64, above: &[Piece], below: &[Piece]) -> String {
    let whole = if above.contains(&Piece::Literal(' ')) { value.trunc() } else { 0.0 };
    let rest = value - whole;
    let error = |parts: &f64| ((rest * parts).round() / parts - rest).abs();
    let candidates = (1..10_u32.pow(places(below).min(3).into())).map(f64::from);
    let nearest = candidates.min_by(|one, other| error(one).total_cmp(&error(other)));
    let fixed: String = below.iter().filter_map(literal).collect();
    let parts = fixed.trim().parse().ok().or(nearest).unwrap_or(1.0);
    format!("{whole} {}/{parts}", (rest * parts).round())
}

fn split(pieces: &[Piece], sign: char) -> Option<(&[Piece], &[Piece])> {
    let place = pieces.iter().position(|piece| *piece == Piece::Sign(sign))?;
    Some((&pieces[..place], &pieces[place + 1..]))
}

fn is_placeholder(piece: &Piece) -> bool {
    matches!(piece, Piece::Sign('0' | '#' | '?'))
}

fn places(pieces: &[Piece]) -> u8 {
    u8::try_from(pieces.iter().filter(|piece| is_placeholder(piece)).count()).unwrap_or(u8::MAX)
}

/// Returns what a piece shows if it gets no digit.
fn literal(piece: &Piece) -> Option<char> {
    match piece {
        Piece::Literal(sign) | Piece::Sign(sign @ ('0' | '%' | '/' | '.')) => Some(*sign),
        _ => None,
    }
}
