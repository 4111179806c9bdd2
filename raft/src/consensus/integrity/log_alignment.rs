//! Makes a replica's log consistent with a state that came from a peer.
//!
//! The state holds only committed entries, so the rules are those for installing a snapshot (Raft,
//! section 7). They run at every start, so that a crash after replacing the state is harmless.

use std::io;

use crate::log::{GroupLog, LogPosition, OnDurable, StoredVote};

/// Adjusts the log so that it continues where a durable state ends, at `applied`. Changes nothing
/// if the log already does.
///
/// # Errors
/// The state lacks entries that the log has purged.
pub(crate) fn align(log: &GroupLog, applied: Option<LogPosition>) -> io::Result<()> {
    let (purged, _) = log.bounds()?;
    if applied.map(|at| at.index) < purged.map(|at| at.index) {
        return Err(io::Error::other("the state lacks entries that the log no longer has"));
    }
    let Some(applied) = applied else { return Ok(()) };
    if purged == Some(applied) || log.position(applied.index)? == Some(applied) {
        return Ok(());
    }
    // The state's last entry may be from a later term than the stored vote, and Raft does not allow
    // a log that is ahead of its vote. The entry is committed, so its leader won an election.
    // Recording a vote for that leader is safe, because the stored vote only increases.
    let LogPosition { term, leader, index } = applied;
    if log.vote()?.is_none_or(|vote| (vote.term, vote.leader) < (term, leader)) {
        log.submit_vote(StoredVote { term, leader, committed: true }, unawaited())?;
    }
    // If the log has an entry at this index, it conflicts with the committed one. Neither it nor
    // any later entry can ever be committed, so remove them.
    log.submit_truncate(index, unawaited())?;
    log.submit_purge(applied, unawaited())?;
    // After a contradiction, the stored commit position is one of the entries just removed.
    Ok(log.note_committed(applied)?)
}

/// Aligns the log, and drops the entries that the state covers, in case one of them is damaged.
pub(super) fn purge_up_to(log: &GroupLog, applied: LogPosition) -> io::Result<()> {
    align(log, Some(applied))?;
    Ok(log.submit_purge(applied, unawaited())?)
}

/// Returns the index from which all entries of the log are present and readable. A replacement
/// state must cover every entry before that index, or entries would be lost. Blocks.
pub(super) fn readable_from(log: &GroupLog) -> io::Result<u64> {
    let (purged, last) = log.bounds()?;
    let after = |position: Option<LogPosition>| position.map_or(0, |at| at.index + 1);
    let is_readable = |index: u64| log.read(index..index + 1, 0).is_ok_and(|read| !read.is_empty());
    let unreadable = (after(purged)..after(last)).rfind(|index| !is_readable(*index));
    Ok(unreadable.map_or_else(|| after(purged), |index| index + 1))
}

/// Returns a callback that ignores the result. Waiting is unnecessary, because the log writes in
/// order: no later request becomes durable before this one.
fn unawaited() -> OnDurable {
    Box::new(|_result| {})
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use skep_placement::ids::{ClusterId, GroupId, NodeId, RaftId};

    use super::*;
    use crate::log::testing::{SimFiles, SteppedLog};
    use crate::log::{LogEntry, LogOptions};

    const VOTE: StoredVote = StoredVote { term: 3, leader: 2, committed: false };

    fn at(term: u64, index: u64) -> LogPosition {
        LogPosition { term, leader: 1, index }
    }

    /// Returns a log with [`VOTE`], and entries 0 to 9 of term 1 that are only in its file.
    fn written(files: &SimFiles) -> (SteppedLog, GroupLog) {
        let mut options =
            LogOptions::new(ClusterId([1; 16]), NodeId(1), Box::new(|| 7), Box::new(|_| {}));
        (options.allow_empty, options.cache_bytes_max) = (true, 0);
        let mut stepped = SteppedLog::open(options, Arc::new(files.clone())).unwrap();
        let log = stepped.log.group(GroupId(1), RaftId(2)).unwrap();
        let entry = |index| LogEntry {
            position: at(1, index),
            payload: Bytes::from(format!("entry {index}")),
        };
        log.submit_append((0..10).map(entry).collect(), unawaited()).unwrap();
        log.submit_vote(VOTE, unawaited()).unwrap();
        stepped.step().unwrap();
        (stepped, log)
    }

    #[test]
    fn the_vote_never_falls_and_only_contradicted_entries_are_dropped() {
        let higher = StoredVote { term: 4, leader: 1, committed: true };
        for (applied, last, vote) in
            [(at(1, 5), at(1, 9), VOTE), (at(2, 5), at(2, 5), VOTE), (at(4, 20), at(4, 20), higher)]
        {
            let (_open, log) = written(&SimFiles::new(512));
            purge_up_to(&log, applied).unwrap();
            assert_eq!(log.bounds().unwrap(), (Some(applied), Some(last)));
            assert_eq!(log.vote().unwrap(), Some(vote));
            assert!(align(&log, Some(at(1, 4))).is_err() && align(&log, None).is_err());
        }
    }

    #[test]
    fn a_copy_must_cover_purged_and_damaged_entries() {
        let files = SimFiles::new(512);
        let (_open, log) = written(&files);
        assert_eq!(readable_from(&log).unwrap(), 0);
        purge_up_to(&log, at(1, 2)).unwrap();
        assert_eq!(readable_from(&log).unwrap(), 3);
        let (name, mut bytes) = files.contents().pop_first().unwrap();
        let offset = bytes.windows(7).position(|text| text == b"entry 6").unwrap();
        bytes[offset] ^= 1;
        files.overwrite(&name, bytes);
        assert_eq!(readable_from(&log).unwrap(), 7);
    }
}
