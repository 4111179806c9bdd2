//! Opens and closes the sessions that `apply::session` uses to recognize retried proposals.

use skep_placement::ids::NodeId;

use crate::keys::{AnswerKey, AnswerPageKey, Counter, NodeKey, SessionKey, StateKey};
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::state::{GroupKind, limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::outcome::What;
use crate::wire::meta::v1::{
    CloseSessions, Done, OpenSession, RejectionCode, SessionOpened, SessionRecord,
};

/// Opens a session for a process.
pub(super) fn open(transaction: &mut Transaction<'_>, open: &OpenSession) -> Result<What, Stop> {
    if open.node == 0 {
        return Err(invalid("opening a session requires a node id"));
    }
    if transaction.kind() == GroupKind::System {
        let node = transaction.get(&NodeKey { node: NodeId(open.node) })?;
        // The node may be unknown: the first node opens a session in order to initialize the
        // cluster.
        if node.is_some_and(|node| open.boot < node.boot) {
            return Err(refuse(
                RejectionCode::Stale,
                format!("node {} has restarted since boot {}", open.node, open.boot),
            ));
        }
    }
    let session = transaction.next(Counter::Session)?;
    let stamp = transaction.stamp();
    let record = SessionRecord {
        node: open.node,
        boot: open.boot,
        opened_at: stamp,
        used_at: stamp,
        lowest_unanswered: 1,
        has_pages: false,
    };
    transaction.put(&SessionKey { session }, &record);
    Ok(What::SessionOpened(SessionOpened { session }))
}

/// Closes sessions that have been idle for at least `unused_seconds`.
pub(super) fn close(
    transaction: &mut Transaction<'_>,
    close: &CloseSessions,
) -> Result<What, Stop> {
    if close.unused_seconds == 0 {
        return Err(invalid("the session idle time must be at least one second"));
    }
    let unused = close.unused_seconds.saturating_mul(1_000_000);
    let ended =
        |session: &SessionRecord| transaction.stamp().saturating_sub(session.used_at) >= unused;
    let sessions = read::rows::<SessionKey>(transaction.state(), &[], Direction::Forward);
    let sessions = sessions.filter(|row| row.as_ref().map_or(true, |(_, session)| ended(session)));
    let sessions = sessions.collect::<Result<Vec<_>, StateError>>()?;
    let (mut rows, mut closed) = (0, 0);
    for (key, session) in sessions {
        if rows >= limits::ROWS_DELETED_MAX {
            break;
        }
        rows += delete_rows::<AnswerKey>(transaction, &key)?;
        if session.has_pages {
            rows += delete_rows::<AnswerPageKey>(transaction, &key)?;
        }
        transaction.delete(&key);
        rows += 1;
        closed += 1;
    }
    Ok(What::Done(Done { count: closed, ..Done::default() }))
}

/// Deletes a session's rows of one kind, and returns their number.
fn delete_rows<K: StateKey>(
    transaction: &mut Transaction<'_>,
    of: &SessionKey,
) -> Result<u64, StateError> {
    let rows = read::rows::<K>(transaction.state(), &[&of.session], Direction::Forward);
    let keys = rows.map(|row| row.map(|(key, _)| key)).collect::<Result<Vec<K>, StateError>>()?;
    keys.iter().for_each(|key| transaction.delete(key));
    Ok(keys.len() as u64)
}
