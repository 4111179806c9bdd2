//! Gives templates the organisation's name and logo. Like the language, they come from a task-local
//! variable of the request.

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use skep_metadata::wire::meta::v1::Organisation;

use crate::app::App;
use crate::connectors::Connector;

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

/// Returns the organisation's connectors, also from this node's own copy.
pub(crate) fn connectors() -> Vec<Connector> {
    let stored = APP.try_with(|app| Connector::all(&app.service().metadata().system_stale()).ok());
    stored.ok().flatten().unwrap_or_default()
}
