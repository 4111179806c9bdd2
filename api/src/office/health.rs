//! Keeps the status informed about the editor.

use std::sync::PoisonError;

use futures_util::future::BoxFuture;
use skep_admission::out_of_line;
use skep_ports::Warning;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{discovery, limits};
use crate::app::App;

/// Checks the office editor regularly while editing is on, so that the status warns before people
/// notice. It ends when `stop` is cancelled.
pub async fn watch_editor(app: App, stop: CancellationToken) {
    stop.run_until_cancelled(watch(app)).await;
}

/// Compiles the work in this crate. See [`out_of_line`].
fn watch(app: App) -> BoxFuture<'static, ()> {
    out_of_line::boxed(move || check_regularly(app))
}

async fn check_regularly(app: App) {
    loop {
        tokio::time::sleep(limits::CHECK_INTERVAL).await;
        let settings = app.service().metadata().system_stale().office();
        match settings {
            Ok(Some(settings)) => drop(discovery::cached(&app, settings).await),
            Ok(None) | Err(_) => app.service().node().outages().set_editor(Vec::new()),
        }
    }
}

/// Remembers a call that had a valid token and was not let in. The next check reports it.
pub(super) fn set_refusal(app: &App, sentence: Option<String>) {
    let refusal = sentence.map(|sentence| (Instant::now(), sentence));
    *app.editor().refusal.lock().unwrap_or_else(PoisonError::into_inner) = refusal;
}

/// Returns the latest such call to this node, if it is recent.
pub(super) fn refusal(app: &App) -> Option<String> {
    let latest = app.editor().refusal.lock().unwrap_or_else(PoisonError::into_inner).clone();
    latest.filter(|(at, _)| at.elapsed() < limits::REFUSAL_SHOWN).map(|(_, sentence)| sentence)
}

/// Replaces this node's warnings about the editor.
pub(super) fn report(app: &App, fault: Option<&String>) {
    let warnings = [fault.map(Warning::editor_failing), refusal(app).map(Warning::editor_refused)];
    app.service().node().outages().set_editor(warnings.into_iter().flatten().collect());
}
