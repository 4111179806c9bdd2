//! The reference of limits: the table of overload limits, with the values of their constants.
//!
//! Many constants are private, so their values are computed from the source. An expression that
//! this file cannot compute fails the test.

use regex::{Captures, Regex};
use skep_admission::Limit;

use super::sources::{self, Constant};
use super::{check, table};

const SECOND: u128 = 1_000_000;
const TIME_UNITS: [(u128, &str); 6] = [
    (86_400 * SECOND, "d"),
    (3_600 * SECOND, "h"),
    (60 * SECOND, "min"),
    (SECOND, "s"),
    (1_000, "ms"),
    (1, "µs"),
];
const SIZE_UNITS: [(u128, &str); 5] =
    [(1 << 40, "TiB"), (1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB"), (1, "B")];

#[test]
fn the_page_is_current() {
    let mut files = sources::all();
    files.retain(|file| file.path.ends_with("/limits.rs") || file.path.contains("/limits/"));
    let constants: Vec<_> = files.iter().map(|file| file.constants()).collect();
    let overload = Limit::ALL.iter().map(|limit| {
        let (name, kind) = (format!("`{}`", limit.name()), limit.kind().to_string());
        [name, kind, with_values(limit.size(), &constants), limit.description().to_owned()]
    });
    let mut page = String::from("\n## Overload limits\n");
    page += &table(["Limit", "Kind", "Size", "Meaning"], overload);
    check("limits", &page);
}

#[test]
fn values_are_computed_as_rust_does() {
    for (name, expression, shown) in [
        ("A_BYTES", "(4 << 20) + (64 << 10)", "4,160 KiB"),
        ("A", "1 << 20 - 2 - 12 / 2 * 2 as usize", "64"),
        ("A", "Duration::from_secs(7 * 24 * 3_600)", "7 d"),
        ("A_SECONDS", "90", "90 s"),
    ] {
        let type_name = if expression.starts_with("Duration") { "Duration" } else { "u64" }.into();
        let constant = Constant { name: name.into(), type_name, expression: expression.into() };
        assert_eq!(Scope { own: &[], all: &[] }.show(&constant), shown);
    }
}

/// Adds its value to each constant that a text names.
fn with_values(text: &str, all: &[Vec<Constant>]) -> String {
    let with_value = |name: &Captures<'_>| {
        let (scope, constant) = Scope { own: &[], all }.look_up(&name[1]);
        format!("{} ({})", &name[0], scope.show(constant))
    };
    Regex::new("`([A-Z_0-9]+)`").unwrap().replace_all(text, with_value).into_owned()
}

/// The constants to which an expression can refer: those of its own file, then those of all files.
#[derive(Clone, Copy)]
struct Scope<'a> {
    own: &'a [Constant],
    all: &'a [Vec<Constant>],
}

impl<'a> Scope<'a> {
    /// Formats a value in the largest unit that divides it.
    fn show(self, Constant { name, type_name, expression }: &Constant) -> String {
        let has = |unit| name.split('_').any(|word| word == unit);
        let (factor, units): (u128, &[_]) = if type_name.contains("Duration") || has("MICROS") {
            (1, &TIME_UNITS)
        } else if has("SECONDS") {
            (SECOND, &TIME_UNITS)
        } else if has("BYTES") {
            (1, &SIZE_UNITS)
        } else {
            (1, &[])
        };
        let value = self.compute(expression) * factor;
        match units.iter().find(|(size, _unit)| value.is_multiple_of(*size)) {
            Some((size, unit)) => format!("{} {unit}", grouped(value / size)),
            None => grouped(value),
        }
    }

    /// Computes an integer, or a duration in microseconds.
    fn compute(self, expression: &str) -> u128 {
        let text = expression.trim();
        if let Some((left, operator, right)) = split_at_last_operation(text) {
            let (left, right) = (self.compute(left), self.compute(right));
            return match operator {
                "<<" => left << right,
                "+" => left + right,
                "-" => left - right,
                "*" => left * right,
                _ => left / right,
            };
        }
        if let Some((function, argument)) =
            text.strip_suffix(')').and_then(|text| text.split_once('('))
        {
            let factor = match function {
                "" | "Duration::from_micros" => 1,
                "Duration::from_millis" => 1_000,
                "Duration::from_secs" => SECOND,
                _ => panic!("cannot compute `{text}`"),
            };
            return factor * self.compute(argument);
        }
        let word = text.split(" as ").next().unwrap().rsplit("::").next().unwrap();
        word.replace('_', "").parse().unwrap_or_else(|_not_a_number| {
            let (scope, constant) = self.look_up(word);
            scope.compute(&constant.expression)
        })
    }

    fn look_up(self, name: &str) -> (Self, &'a Constant) {
        let find_in = |own: &'a [Constant]| {
            let constant = own.iter().find(|constant| constant.name == name)?;
            Some((Scope { own, ..self }, constant))
        };
        find_in(self.own).unwrap_or_else(|| {
            let found: Vec<_> = self.all.iter().filter_map(|file| find_in(file)).collect();
            assert_eq!(found.len(), 1, "`{name}` must name exactly one limit");
            found[0]
        })
    }
}

/// Splits at the rightmost operator of the lowest precedence outside parentheses.
fn split_at_last_operation(text: &str) -> Option<(&str, &str, &str)> {
    let is_outside = |at: usize| text[..at].matches('(').count() == text[..at].matches(')').count();
    let (at, operator) = ["<<", "+ -", "* /"].iter().find_map(|level| {
        let found = level.split(' ').flat_map(|operator| text.match_indices(operator));
        found.filter(|(at, _operator)| is_outside(*at)).max()
    })?;
    Some((&text[..at], operator, &text[at + operator.len()..]))
}

fn grouped(number: u128) -> String {
    match number / 1_000 {
        0 => number.to_string(),
        thousands => format!("{},{:03}", grouped(thousands), number % 1_000),
    }
}
