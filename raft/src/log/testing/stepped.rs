//! A log whose writer is driven by the test, so that runs are deterministic.

use std::sync::Arc;

use crate::log::files::LogFiles;
use crate::log::writer::LogWriter;
use crate::log::{Log, LogError, LogOptions};

/// A log without a writer thread. The caller triggers each write.
#[derive(Debug)]
pub struct SteppedLog {
    /// The log under test.
    pub log: Log,
    writer: LogWriter,
}

impl SteppedLog {
    /// Opens the log as [`Log::open`] does.
    ///
    /// # Errors
    /// As [`Log::open`].
    pub fn open(options: LogOptions, files: Arc<dyn LogFiles>) -> Result<Self, LogError> {
        let (log, writer) = Log::prepare(options, files)?;
        Ok(Self { log, writer })
    }

    /// Writes one batch of queued requests. Returns false if the queue was empty.
    ///
    /// # Errors
    /// The log has stopped.
    pub fn step(&mut self) -> Result<bool, LogError> {
        self.writer.step()
    }

    /// Writes the empty batch that an idle writer appends after the last one.
    ///
    /// # Errors
    /// The log has stopped.
    pub fn settle(&mut self) -> Result<(), LogError> {
        self.writer.settle()
    }
}
