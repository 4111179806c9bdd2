//! Tracks who is currently in the chat of a cell.
//!
//! Nothing is stored: each node knows its own sockets, and asks the others on demand. A person
//! therefore goes offline together with their socket or their node.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use bytes::Bytes;
use futures_util::future::join_all;
use skep_placement::ids::RecordId;
use skep_ports::peer_requests::PeerRequest;
use tokio::time::timeout;

use crate::limits;
use crate::service::Service;

/// A user in the chat of a cell.
#[derive(Debug)]
pub(crate) struct Attendance {
    pub(crate) cell: RecordId,
    pub(crate) user: RecordId,
}

/// The users who are in a chat on this node. Their number is bounded by the limits on sockets and
/// on rooms per socket.
#[derive(Debug, Default)]
pub(crate) struct ChatPresence(Mutex<Vec<Weak<Attendance>>>);

impl ChatPresence {
    /// Counts a user as online until the returned value is dropped.
    pub(crate) fn enter(&self, attendance: Attendance) -> Arc<Attendance> {
        let (entered, mut all) = (Arc::new(attendance), self.all());
        all.retain(|other| other.strong_count() > 0);
        all.push(Arc::downgrade(&entered));
        entered
    }

    /// Returns the concatenated ids of the users who are in a cell's chat on this node.
    pub(crate) fn on_this_node(&self, cell: RecordId) -> Bytes {
        let all = self.all();
        let present = all.iter().filter_map(Weak::upgrade).filter(|one| one.cell == cell);
        present.flat_map(|one| one.user.0).collect()
    }

    /// Returns the users who are in a cell's chat on any node that answers in time.
    pub(crate) async fn everywhere(&self, service: &Service, cell: RecordId) -> BTreeSet<RecordId> {
        let (port, mut calls) = (service.node(), Vec::new());
        for node in port.live_nodes().others {
            let call = port.ask_peer(node, PeerRequest::ChatPresence(cell.0));
            calls.push(timeout(limits::PRESENCE_WAIT, call));
        }
        let answers = join_all(calls).await;
        let mut users = BTreeSet::new();
        for ids in answers.into_iter().flatten().flatten().chain([self.on_this_node(cell)]) {
            users.extend(ids.as_chunks().0.iter().copied().map(RecordId));
        }
        users
    }

    fn all(&self) -> MutexGuard<'_, Vec<Weak<Attendance>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
