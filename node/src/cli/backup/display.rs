//! Shows the progress and the results of backup commands.

use std::time::{Duration, Instant};

use indicatif::{HumanDuration, ProgressBar};
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};

use super::access::TargetOptions;
use crate::backup::offsite::work_meter::WorkMeter;
use crate::cli::errors::CliError;
use crate::cli::output;

const INTERVAL: Duration = Duration::from_millis(250);
/// The interval between progress lines if the output cannot show a progress bar.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

impl TargetOptions {
    /// Shows the progress of `work`. A signal ends it with an error, so that the caller cleans up.
    pub(super) async fn watch<T>(
        &self,
        meter: &WorkMeter,
        work: impl Future<Output = Result<T, CliError>>,
    ) -> Result<T, CliError> {
        let listen = |kind| signal(kind).map_err(|error| CliError::failed(error.to_string()));
        let (mut interrupt, mut terminate) =
            (listen(SignalKind::interrupt())?, listen(SignalKind::terminate())?);
        let bar = output::short_bar();
        let result = tokio::select! {
            result = Box::pin(work) => Some(result),
            () = self.draw(&bar, meter) => None,
            _ = interrupt.recv() => None,
            _ = terminate.recv() => None,
        };
        bar.finish_and_clear();
        result.unwrap_or_else(|| Err(CliError::failed("interrupted; the command can be repeated")))
    }

    /// Prints a result as JSON, or else with `as_text`.
    pub(super) fn print(&self, result: &impl Serialize, as_text: impl FnOnce()) {
        if self.json { output::line(serde_json::json!(result).to_string()) } else { as_text() }
    }

    async fn draw(&self, bar: &ProgressBar, meter: &WorkMeter) {
        let (mut name, mut began, mut printed) = ("", Instant::now(), Instant::now());
        loop {
            tokio::time::sleep(INTERVAL).await;
            let step = meter.step();
            if step.name != name {
                (name, began) = (step.name, Instant::now());
            }
            let mut text = describe(name, step.done_bytes, step.total_bytes);
            if let Some(rate @ 1..) = step.done_bytes.checked_div(began.elapsed().as_secs()) {
                text += &format!(", {}/s", output::bytes(rate));
                if let Some(left) = step.total_bytes.checked_sub(step.done_bytes) {
                    let left = HumanDuration(Duration::from_secs(left / rate));
                    text += &format!(", {left:#} left");
                }
            }
            if bar.is_hidden() && !self.json && printed.elapsed() >= LINE_INTERVAL {
                output::line(&text);
                printed = Instant::now();
            }
            bar.set_length(step.total_bytes.max(1));
            bar.set_position(step.done_bytes.min(step.total_bytes));
            bar.set_message(text);
        }
    }
}

pub(super) fn describe(step: &str, done_bytes: u64, total_bytes: u64) -> String {
    match (done_bytes, total_bytes) {
        (0, 0) => step.to_owned(),
        (done, 0) => format!("{step}: {}", output::bytes(done)),
        (done, total) => format!("{step}: {} of {}", output::bytes(done), output::bytes(total)),
    }
}

/// Formats seconds since the Unix epoch.
pub(super) fn moment(seconds: u64) -> String {
    output::moment(seconds.saturating_mul(1_000_000))
}
