//! The node's background tasks. They have names, share one cancellation token, and are joined at
//! shutdown rather than detached.

use std::future::Future;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use skep_admission::out_of_line;
use skep_raft::handle::Metadata;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

/// All tasks of a running node.
#[derive(Debug)]
pub struct Tasks {
    stop: CancellationToken,
    running: Mutex<Vec<Task>>,
    failed: watch::Sender<Option<&'static str>>,
}

#[derive(Debug)]
struct Task {
    name: &'static str,
    handle: JoinHandle<()>,
}

/// A drop guard that notifies the node when its task panics.
struct PanicGuard {
    name: &'static str,
    failed: watch::Sender<Option<&'static str>>,
}

impl Drop for PanicGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.failed.send_replace(Some(self.name));
        }
    }
}

impl Default for Tasks {
    fn default() -> Self {
        Self {
            stop: CancellationToken::new(),
            running: Mutex::default(),
            failed: watch::Sender::new(None),
        }
    }
}

impl Tasks {
    /// Creates an empty set of tasks.
    pub fn new() -> Self {
        Self::default()
    }

    /// Spawns a task, which must finish soon after [`Tasks::stopping`] is cancelled.
    pub fn spawn(&self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        // One type for all tasks saves compiling the runtime's code for each.
        self.spawn_boxed(name, out_of_line::boxed(|| work));
    }

    /// Like [`Tasks::spawn`] for work that must not begin until an old cluster has risen.
    pub(crate) fn spawn_when_served(
        &self,
        name: &'static str,
        metadata: &Metadata,
        work: impl Future<Output = ()> + Send + 'static,
    ) {
        self.spawn_boxed(name, self.when_served(metadata.clone(), out_of_line::boxed(|| work)));
    }

    fn when_served(
        &self,
        metadata: Metadata,
        work: BoxFuture<'static, ()>,
    ) -> BoxFuture<'static, ()> {
        let stop = self.stopping();
        Box::pin(async move {
            if stop.run_until_cancelled(metadata.wait_until_served()).await.is_some() {
                work.await;
            }
        })
    }

    fn spawn_boxed(&self, name: &'static str, work: BoxFuture<'static, ()>) {
        let alarm = PanicGuard { name, failed: self.failed.clone() };
        let watched = async move {
            let _alarm = alarm;
            work.await;
        };
        let handle = tokio::spawn(watched.instrument(tracing::info_span!("task", name)));
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        running.retain(|task| !task.handle.is_finished());
        running.push(Task { name, handle });
    }

    /// Spawns a task that runs `step` after each `pause` until shutdown.
    pub fn repeat<Step, Work>(&self, name: &'static str, pause: Duration, mut step: Step)
    where
        Step: FnMut() -> Work + Send + 'static,
        Work: Future<Output = ()> + Send + 'static,
    {
        let stop = self.stopping();
        self.spawn(name, async move {
            while stop.run_until_cancelled(tokio::time::sleep(pause)).await.is_some() {
                step().await;
            }
        });
    }

    /// Returns the names of the tasks that are running.
    pub fn names(&self) -> Vec<String> {
        let tasks = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let running = tasks.iter().filter(|task| !task.handle.is_finished());
        running.map(|task| task.name.to_owned()).collect()
    }

    /// Returns the token that is cancelled at shutdown.
    pub fn stopping(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Waits until a task panics and returns its name. A node must not keep running without one of
    /// its tasks.
    ///
    /// # Cancel safety
    /// Cancel safe: a later call returns the same name.
    pub async fn failed(&self) -> &'static str {
        let mut failed = self.failed.subscribe();
        let found = failed.wait_for(Option::is_some).await.map(|name| *name);
        match found {
            Ok(Some(name)) => name,
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }

    /// Cancels all tasks and waits for them. Returns the names of those that had to be aborted
    /// after `patience`.
    pub async fn join(&self, patience: Duration) -> Vec<&'static str> {
        self.stop.cancel();
        let tasks =
            std::mem::take(&mut *self.running.lock().unwrap_or_else(PoisonError::into_inner));
        let deadline = tokio::time::Instant::now() + patience;
        let mut aborted = Vec::new();
        for Task { name, mut handle } in tasks {
            if tokio::time::timeout_at(deadline, &mut handle).await.is_err() {
                handle.abort();
                // Wait for the abort to complete. The cancellation error is expected.
                let _cancelled = handle.await;
                aborted.push(name);
            }
        }
        aborted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn join_reports_aborted_tasks() {
        let tasks = Tasks::new();
        let stop = tasks.stopping();
        tasks.spawn("good", async move { stop.cancelled().await });
        tasks.spawn("stubborn", std::future::pending());
        tasks.repeat("ticks", Duration::from_secs(3600), || async {});
        assert_eq!(tasks.join(Duration::from_millis(50)).await, ["stubborn"]);
    }

    #[tokio::test]
    async fn a_panic_is_noticed() {
        let tasks = Tasks::new();
        tasks.spawn("fragile", async { panic!("on purpose") });
        assert_eq!(
            tokio::time::timeout(Duration::from_secs(10), tasks.failed()).await,
            Ok("fragile")
        );
    }
}
