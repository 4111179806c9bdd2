//! Keeps one task for each hook while this node leads the system group, so that no receiver waits
//! for another.
//!
//! An old and a new leader may briefly both post. Each sends the feed without gaps from a position
//! that the receiver has reached, so that only repeats changes.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use skep_admission::out_of_line;
use skep_placement::ids::GroupId;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::delivery::WebhookDelivery;
use super::limits;
use crate::app::App;

impl App {
    /// Delivers webhooks whenever this node leads the system group, until `stop` is cancelled.
    pub async fn run_webhooks(self, stop: CancellationToken) {
        run_boxed(self, stop).await;
    }
}

/// Compiles the work in this crate. See [`out_of_line`].
fn run_boxed(app: App, stop: CancellationToken) -> BoxFuture<'static, ()> {
    out_of_line::boxed(move || async move {
        let mut tasks = JoinSet::new();
        stop.run_until_cancelled(supervise(&app, &mut tasks)).await;
        tasks.shutdown().await;
    })
}

async fn supervise(app: &App, tasks: &mut JoinSet<()>) {
    let metadata = app.service().metadata();
    let mut running: BTreeMap<Bytes, AbortHandle> = BTreeMap::new();
    loop {
        let leads = metadata.is_leader(GroupId::SYSTEM).await;
        let hooks =
            if leads { metadata.system_stale().webhooks().unwrap_or_default() } else { Vec::new() };
        running.retain(|id, task| {
            let is_wanted = hooks.iter().any(|hook| hook.id == *id);
            if !is_wanted {
                task.abort();
            }
            is_wanted
        });
        for hook in hooks {
            running
                .entry(hook.id.clone())
                .or_insert_with(|| tasks.spawn(WebhookDelivery::new(app.clone(), hook).run()));
        }
        while let Some(ended) = tasks.try_join_next() {
            if let Some(panic) = ended.err().and_then(|error| error.try_into_panic().ok()) {
                std::panic::resume_unwind(panic);
            }
        }
        sleep(limits::LOOK_INTERVAL).await;
    }
}
