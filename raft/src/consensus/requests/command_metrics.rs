//! Counts the commands that this process proposes.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use metrics::{Counter, Histogram, counter, histogram};
use skep_placement::ids::GroupId;

use crate::metrics as names;

/// The labels of a series: the group and the result.
type CommandLabels = (GroupId, &'static str);

/// One handle for each series that the recorder has, because a lookup by labels is slow.
#[derive(Default)]
pub(crate) struct CommandMetrics(Mutex<BTreeMap<CommandLabels, (Counter, Histogram)>>);

impl CommandMetrics {
    pub(super) fn record(&self, group: GroupId, result: &'static str, took: Duration) {
        let mut series = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (total, seconds) = series.entry((group, result)).or_insert_with(|| {
            let label = group.to_string();
            (
                counter!(names::COMMANDS_TOTAL, "group" => label.clone(), "result" => result),
                histogram!(names::COMMAND_SECONDS, "group" => label),
            )
        });
        total.increment(1);
        seconds.record(took.as_secs_f64());
    }
}
