//! Writes sizes and times in the request's language. A link's script then writes their `data` and
//! `time` elements again, for the visitor's region and time zone.

use maud::{Html, html};
use time::OffsetDateTime;

use crate::pages::language::{self, text};

/// Renders a size, cut off after one decimal place.
pub(super) fn bytes(count: u64) -> Html {
    let mut units = text("B KB MB GB TB PB EB").split(' ');
    let byte = units.next().unwrap_or_default();
    if count < 1_000 {
        return html! { (count) " " (byte) };
    }
    let mut tenths = count / 100;
    while tenths >= 10_000 {
        tenths /= 1_000;
        units.next();
    }
    let whole = tenths / 10;
    let tenth = tenths % 10;
    html! {
        data value={ (whole) "." (tenth) } {
            (language::current().fill("{0}.{1}", &[&whole, &tenth]))
        }
        " " (units.next().unwrap_or_default())
    }
}

/// Renders a time in UTC, and says so. A day alone would be wrong in the visitor's unknown zone.
pub(super) fn date(micros: u64) -> Html {
    let Ok(time) = OffsetDateTime::from_unix_timestamp_nanos(i128::from(micros) * 1_000) else {
        return html! {};
    };
    let language = language::current();
    let day = if language.is_english() {
        format!("{} {:.3} {}", time.day(), time.month().to_string(), time.year())
    } else {
        let [month, day] = [u8::from(time.month()), time.day()].map(|it| format!("{it:02}"));
        language.fill("{0}-{1}-{2}", &[&time.year(), &month, &day])
    };
    let clock = format!("{:02}:{:02}", time.hour(), time.minute());
    let exact = format!("{}T{clock}Z", time.date());
    html! { time datetime=(exact) { (day) ", " (clock) " UTC" } }
}

#[cfg(test)]
mod tests {
    use super::bytes;

    #[test]
    fn sizes_are_human_readable() {
        for (count, end) in [
            (999, "999 B"),
            (1_000, ">1.0</data> KB"),
            (48_211, ">48.2</data> KB"),
            (1_500_000, ">1.5</data> MB"),
            (u64::MAX, ">18.4</data> EB"),
        ] {
            assert!(bytes(count).into_string().ends_with(end), "{count}");
        }
    }
}
