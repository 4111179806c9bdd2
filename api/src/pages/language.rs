//! Translates the pages for signing in and for public links. The English text is the key.
//!
//! The language is stored in a task-local variable of the request, so templates need not pass it
//! on.
//!
//! Invariant: the API, the logs and the audit stay in English, because programs read them.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::LazyLock;

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use http::HeaderMap;
use http::header::ACCEPT_LANGUAGE;

use crate::exchange::site::Site;

const ENGLISH: &str = "en";
/// The cookie in which the web page stores a person's own choice.
const COOKIE_NAME: &str = "skep_language";
const PLACEHOLDER: &str = "{0}";

type Catalogue = BTreeMap<String, String>;

static CATALOGUES: LazyLock<BTreeMap<&str, Catalogue>> = LazyLock::new(|| {
    let parse = |json| serde_json::from_str(json).expect("the tests load every catalogue");
    BTreeMap::from([(ENGLISH, Catalogue::new()), ("de", parse(include_str!("language/de.json")))])
});

tokio::task_local! {
    static LANGUAGE: &'static str;
}

/// Serves a request in the language that its sender prefers.
pub(crate) async fn negotiate(site: Site, request: Request, next: Next) -> Response {
    LANGUAGE.scope(preferred(&site, request.headers()), next.run(request)).await
}

/// Returns the tag of the current request's language.
pub(crate) fn current() -> &'static str {
    LANGUAGE.try_with(|tag| *tag).unwrap_or(ENGLISH)
}

/// Translates a text. If the catalogue has no translation, the text stays in English.
pub(crate) fn text(english: &str) -> &str {
    CATALOGUES[current()].get(english).map_or(english, String::as_str)
}

/// Translates a text, and puts a value in place of its `{0}`.
pub(crate) fn text_with(english: &str, value: impl Display) -> String {
    text(english).replace(PLACEHOLDER, &value.to_string())
}

/// Translates the detail of a failure, in which a value may have been filled in already.
pub(crate) fn message(english: &str) -> String {
    let filled = CATALOGUES[current()].iter().find_map(|(key, translated)| {
        let (before, after) = key.split_once(PLACEHOLDER).filter(|parts| !parts.0.is_empty())?;
        Some(translated.replace(PLACEHOLDER, english.strip_prefix(before)?.strip_suffix(after)?))
    });
    filled.unwrap_or_else(|| text(english).to_owned())
}

/// Chooses by the cookie, or else by `Accept-Language`. Source: RFC 9110, section 12.5.4.
fn preferred(site: &Site, headers: &HeaderMap) -> &'static str {
    let chosen = site.cookies.read(headers, COOKIE_NAME).and_then(|tag| known(&tag));
    let lines = headers.get_all(ACCEPT_LANGUAGE).into_iter().filter_map(|line| line.to_str().ok());
    let accepted = lines.flat_map(|line| line.split(',')).filter_map(|item| {
        let (tag, weight) = item.split_once(';').unwrap_or((item, "q=1"));
        Some((known(tag.trim())?, weight.trim().strip_prefix("q=")?.parse::<f32>().ok()?))
    });
    let best = accepted.fold((ENGLISH, 0.0), |best, one| if one.1 > best.1 { one } else { best });
    chosen.unwrap_or(best.0)
}

fn known(tag: &str) -> Option<&'static str> {
    let primary = tag.split('-').next()?;
    CATALOGUES.keys().copied().find(|known| known.eq_ignore_ascii_case(primary))
}
