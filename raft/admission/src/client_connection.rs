//! A handle to a client's connection. The node uses it to close the connection when another client
//! needs its slot or its memory.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard};

use skep_placement::ids::RecordId;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// One connection or socket. Clones refer to the same one, and are equal.
#[derive(Clone, Debug, Default)]
pub struct ClientConnection(Arc<ClientConnectionState>);

#[derive(Debug, Default)]
struct ClientConnectionState {
    client: Mutex<KnownClient>,
    evicted: CancellationToken,
    repaid_at: Mutex<Option<Instant>>,
}

/// The client who uses a connection. On a trusted proxy's connection, each request has a new one.
#[derive(Debug, Default)]
struct KnownClient {
    account: Option<RecordId>,
    visitors: Option<RecordId>,
    signed_in: CancellationToken,
    forwarded_for: Option<IpAddr>,
}

impl ClientConnection {
    /// Records that a trusted proxy now uses the connection for this address, and forgets who has
    /// used it before.
    pub fn forward_for(&self, address: IpAddr) {
        *self.client() = KnownClient { forwarded_for: Some(address), ..KnownClient::default() };
    }

    /// Returns the address of the latest request, if this is a trusted proxy's connection.
    pub fn forwarded_for(&self) -> Option<IpAddr> {
        self.client().forwarded_for
    }

    /// Records that a user has authenticated. Only the first account counts.
    pub fn sign_in(&self, account: RecordId) {
        let mut client = self.client();
        if client.account.is_none() {
            client.account = Some(account);
            client.signed_in.cancel();
        }
    }

    /// Records that a visitor has been let into a link. Only the first account counts.
    pub fn visit(&self, visitors: RecordId) {
        self.client().visitors.get_or_insert(visitors);
    }

    /// Returns the account of the first link that was visited, if any.
    pub fn visitors(&self) -> Option<RecordId> {
        self.client().visitors
    }

    /// Returns a token that is cancelled when the first user has authenticated.
    pub fn signed_in(&self) -> CancellationToken {
        self.client().signed_in.clone()
    }

    /// Returns the account of the first user who authenticated, or `None` for a stranger.
    pub fn account(&self) -> Option<RecordId> {
        self.client().account
    }

    fn client(&self) -> MutexGuard<'_, KnownClient> {
        self.0.client.lock().expect("no holder of this lock panics")
    }

    /// Returns the time at which the connection last returned the memory of a piece that it sent.
    pub(crate) fn repaid_at(&self) -> MutexGuard<'_, Option<Instant>> {
        self.0.repaid_at.lock().expect("no holder of this lock panics")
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
