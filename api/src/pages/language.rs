//! Chooses the language of the pages that the server renders, and translates their texts.
//!
//! The language is stored in a task-local variable of the request, so templates need not pass it
//! on.

use std::fmt::Display;
use std::sync::OnceLock;

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use http::HeaderMap;
use http::header::ACCEPT_LANGUAGE;
use maud::{Html, html};
use skep_ports::error_code::{ErrorCode, Failure};

use super::organisation;
use crate::exchange::site::Site;
use crate::service::language::Language;

/// The cookie in which the web page stores a person's own choice.
const COOKIE_NAME: &str = "skep_language";

tokio::task_local! {
    /// It starts empty if the request asks for no known language.
    static LANGUAGE: OnceLock<Language>;
}

/// Serves a request in the language that its sender prefers.
pub(crate) async fn negotiate(site: Site, request: Request, next: Next) -> Response {
    let preferred = preferred(&site, request.headers());
    LANGUAGE.scope(preferred.map(OnceLock::from).unwrap_or_default(), next.run(request)).await
}

/// Returns the current request's language, or else the organisation's.
pub(crate) fn current() -> Language {
    let default = || Language::of(&organisation::current().language).unwrap_or_default();
    LANGUAGE.try_with(|language| *language.get_or_init(default)).unwrap_or_default()
}

/// Translates a text. If the catalogue has no translation, the text stays in English.
pub(crate) fn text(english: &str) -> &str {
    current().text(english)
}

/// Translates a text, and puts a value in place of its `{0}`.
pub(crate) fn text_with(english: &str, value: impl Display) -> String {
    current().fill(english, &[&value])
}

/// Translates a text, and puts markup in place of its `{0}`.
pub(crate) fn text_around(english: &str, value: &Html) -> Html {
    let (before, after) = text(english).split_once("{0}").unwrap_or_default();
    html! { (before) (value) (after) }
}

/// Translates the title of an error code. Those that outsiders hardly meet share one.
pub(crate) fn title(code: ErrorCode) -> String {
    match current() {
        language if language.is_english() => code.title().to_owned(),
        language => {
            language.recognise(code.title()).unwrap_or_else(|| text("That did not work").to_owned())
        }
    }
}

/// Translates the detail of a failure, which may start with a place. An unknown one stays in
/// English, after its translated title.
pub(crate) fn message(failure: &Failure) -> String {
    let language = current();
    let detail = &failure.detail;
    if language.is_english() {
        return detail.clone();
    }
    let placed = || {
        let (place, rest) = detail.rsplit_once(": ")?;
        Some(format!("{place}: {}", language.recognise(rest)?))
    };
    let known = language.recognise(detail).or_else(placed);
    known.unwrap_or_else(|| format!("{} ({detail})", title(failure.code)))
}

/// Chooses by the cookie, or else by `Accept-Language`. Source: RFC 9110, section 12.5.4.
fn preferred(site: &Site, headers: &HeaderMap) -> Option<Language> {
    let chosen = site.cookies.read(headers, COOKIE_NAME).and_then(|tag| Language::of(&tag));
    let lines = headers.get_all(ACCEPT_LANGUAGE).into_iter().filter_map(|line| line.to_str().ok());
    let accepted = lines.flat_map(|line| line.split(',')).filter_map(|item| {
        let (tag, weight) = item.split_once(';').unwrap_or((item, "q=1"));
        Some((Language::of(tag.trim())?, weight.trim().strip_prefix("q=")?.parse::<f32>().ok()?))
    });
    let best = accepted.filter(|it| it.1 > 0.0).reduce(|a, b| if b.1 > a.1 { b } else { a });
    chosen.or_else(|| Some(best?.0))
}
