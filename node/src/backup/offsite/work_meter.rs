//! The progress of a command, which its work updates and its display reads.

use std::cell::Cell;

/// The current step of a command.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WorkStep {
    pub(crate) name: &'static str,
    pub(crate) done_bytes: u64,
    /// 0 if it is not known.
    pub(crate) total_bytes: u64,
}

/// The progress of a command.
#[derive(Debug, Default)]
pub(crate) struct WorkMeter(Cell<WorkStep>);

impl WorkMeter {
    pub(crate) fn begin(&self, name: &'static str, total_bytes: u64) {
        self.0.set(WorkStep { name, done_bytes: 0, total_bytes });
    }

    pub(crate) fn advance(&self, bytes: u64) {
        let step = self.step();
        self.0.set(WorkStep { done_bytes: step.done_bytes + bytes, ..step });
    }

    pub(crate) fn step(&self) -> WorkStep {
        self.0.get()
    }
}
