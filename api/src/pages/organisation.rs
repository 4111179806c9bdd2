//! Gives templates the organisation's name, logo, links and colour. Like the language, they come
//! from a task-local variable of the request.

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use maud::{Html, html};
use ring::digest::{SHA256, digest};
use skep_metadata::wire::meta::v1::Organisation;

use crate::app::App;
use crate::connectors::Connector;
use crate::service::organisation::accent;

tokio::task_local! {
    static APP: App;
}

/// Serves a request whose page may call [`current`].
pub(crate) async fn provide(State(app): State<App>, request: Request, next: Next) -> Response {
    APP.scope(app, next.run(request)).await
}

/// Reads this node's own copy, so that a page can be shown without a quorum.
pub(crate) fn current() -> Organisation {
    let stored = APP.try_with(|app| app.service().metadata().system_stale().organisation().ok());
    stored.ok().flatten().unwrap_or_default()
}

/// Renders the links. They open beside the page, which may hold a form or an upload.
pub(crate) fn links(organisation: &Organisation) -> Html {
    html! { @if !organisation.links.is_empty() {
        ul.legal { @for link in &organisation.links {
            li { a href=(link.url) target="_blank" rel="noreferrer" { bdi { (link.label) } } }
        } }
    } }
}

/// Returns the style sheet that sets the accent colour. It holds no text that anybody has entered.
pub(crate) fn style(organisation: &Organisation) -> String {
    let shades = accent::shades(&organisation.accent);
    let rules: Vec<_> = shades.iter().map(|(name, value)| format!("{name}: {value}")).collect();
    format!(":root {{ {} }}", rules.join("; "))
}

/// Returns the source by which a content security policy allows an inline style or script.
pub(crate) fn hash_source(inline: &str) -> String {
    format!("'sha256-{}'", STANDARD.encode(digest(&SHA256, inline.as_bytes())))
}

/// Returns the organisation's connectors, also from this node's own copy.
pub(crate) fn connectors() -> Vec<Connector> {
    let stored = APP.try_with(|app| Connector::all(&app.service().metadata().system_stale()).ok());
    stored.ok().flatten().unwrap_or_default()
}
