//! A handle to a client's connection. The node uses it to close the connection when another client
//! needs its slot or its memory.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use skep_placement::ids::RecordId;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// One connection or socket. Clones refer to the same one, and are equal.
#[derive(Clone, Debug, Default)]
pub struct ClientConnection(Arc<ClientConnectionState>);

#[derive(Debug, Default)]
struct ClientConnectionState {
    account: OnceLock<RecordId>,
    visitors: OnceLock<RecordId>,
    signed_in: CancellationToken,
    evicted: CancellationToken,
    repaid_at: Mutex<Option<Instant>>,
    forwarded_for: Mutex<Option<IpAddr>>,
}

impl ClientConnection {
    /// Records that a user has authenticated. Only the first account counts.
    pub(crate) fn sign_in(&self, account: RecordId) {
        if self.0.account.set(account).is_ok() {
            self.0.signed_in.cancel();
        }
    }

    /// Records that a visitor has been let into a link. Only the first account counts.
    pub(crate) fn visit(&self, visitors: RecordId) {
        self.0.visitors.get_or_init(|| visitors);
    }

    /// Returns the account of the first link that was visited, if any.
    pub(crate) fn visitors(&self) -> Option<RecordId> {
        self.0.visitors.get().copied()
    }

    /// Returns a token that is cancelled when the first user has authenticated.
    pub(crate) fn signed_in(&self) -> &CancellationToken {
        &self.0.signed_in
    }

    /// Returns the account of the first user who authenticated, or `None` for a stranger.
    pub(crate) fn account(&self) -> Option<RecordId> {
        self.0.account.get().copied()
    }

    /// Returns the time at which the connection last returned the memory of a piece that it sent.
    pub(crate) fn repaid_at(&self) -> MutexGuard<'_, Option<Instant>> {
        self.0.repaid_at.lock().expect("no holder of this lock panics")
    }

    /// Returns the client of the latest request, if this is a trusted proxy's connection.
    pub(crate) fn forwarded_for(&self) -> MutexGuard<'_, Option<IpAddr>> {
        self.0.forwarded_for.lock().expect("no holder of this lock panics")
    }

    /// Returns a token that is cancelled when something that the connection holds has gone to
    /// another client. The connection must then close at once.
    #[must_use]
    pub fn evicted(&self) -> &CancellationToken {
        &self.0.evicted
    }
}

impl PartialEq for ClientConnection {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}
