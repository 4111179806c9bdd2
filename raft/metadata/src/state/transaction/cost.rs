//! Measures and limits the reads and writes of a command and of its log entry. The numbers decide
//! rejections, so they are the same on all replicas.

use super::Transaction;
use crate::state::limits;
use crate::state::rejection::{Stop, refuse};
use crate::store::StateError;
use crate::wire::meta::v1::RejectionCode;

impl Transaction<'_> {
    /// Returns the number of reads of the current command, even if it was rolled back.
    pub(crate) fn reads(&self) -> usize {
        self.overlay.reads()
    }

    /// Returns the number of reads of the whole log entry so far.
    pub(crate) fn entry_reads(&self) -> usize {
        self.overlay.earlier_reads + self.reads()
    }

    /// Returns the size of the rows that the whole log entry has written or rolled back so far.
    pub(crate) fn entry_bytes(&self) -> usize {
        self.overlay.earlier_bytes + self.overlay.written_bytes
    }

    /// Runs `work`, and rejects it as soon as it has made more than `reads_max` reads.
    pub(crate) fn with_read_limit<T>(
        &mut self,
        reads_max: usize,
        work: impl FnOnce(&mut Self) -> Result<T, Stop>,
    ) -> Result<T, Stop> {
        self.overlay.reads_max = reads_max;
        let result = work(self);
        self.overlay.reads_max = usize::MAX;
        result.map_err(|stop| match stop {
            Stop::Failed(error @ StateError::TooManyReads) => {
                refuse(RejectionCode::TooManyEntries, error.to_string())
            }
            Stop::Failed(_) | Stop::Refused(_) => stop,
        })
    }

    /// Rejects the command if it has written too much. Commands that can write far more than their
    /// size suggests call this as they proceed.
    pub(crate) fn check_size(&self) -> Result<(), Stop> {
        if self.overlay.written_bytes <= limits::WRITTEN_BYTES_MAX {
            return Ok(());
        }
        let detail =
            format!("one change may write at most {} bytes of metadata", limits::WRITTEN_BYTES_MAX);
        Err(refuse(RejectionCode::TooManyEntries, detail))
    }

    /// Returns true if this log entry has written so much that it must not start another command.
    pub(crate) fn is_full(&self) -> bool {
        self.overlay.earlier_bytes > limits::WRITTEN_BYTES_MAX
    }

    /// Returns true if others are waiting for the group, or if the earlier commands of this log
    /// entry have already made many reads.
    pub(crate) fn is_contended(&self) -> bool {
        self.contended || self.overlay.earlier_reads > limits::READS_FREE_ALONE
    }
}
