//! The bounded tables in which a node keeps track of link visitors. Download counts are replicated,
//! and do not depend on these tables.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use ring::digest::{SHA256, digest};
use skep_admission::Limit;
use skep_admission::budget::subnet_of;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use crate::limits;

/// The recent activity of visitors on this node.
#[derive(Debug, Default)]
pub(crate) struct Visitors {
    pub(crate) misses: Misses,
    /// Downloads, each of which costs a replicated write.
    pub(super) downloads: AddressLimit<{ limits::LINK_DOWNLOADS_PER_ADDRESS }>,
    counted: RecentEvents<Bytes>,
    uploads: RecentEvents<RecordId>,
}

impl Visitors {
    /// Returns true if this node has recently learned that the group has counted this download.
    pub(super) fn was_counted(&self, key: &Bytes) -> bool {
        self.counted.get(key) > 0
    }

    pub(super) fn note_counted(&self, key: Bytes) {
        self.counted.add(key);
    }

    /// Notes an upload through a link. Returns true for the first one of a batch.
    pub(crate) fn begins_batch(&self, link: RecordId) -> bool {
        self.uploads.add(link) == 1
    }
}

/// A request for a link that may be a guess.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkRequest<'a> {
    pub(crate) remote: IpAddr,
    /// The path segment after `/public/`.
    pub(crate) link: &'a str,
    /// True if a page of another site has made a browser send the request in the background.
    pub(crate) is_embedded: bool,
}

/// Limits the requests for links that do not exist or have ended.
///
/// A client that keeps asking for one ended link does not close the other links to its network,
/// and neither does a hostile page in one of its browsers.
#[derive(Debug, Default)]
pub(crate) struct Misses {
    direct: AddressLimit<{ limits::LINK_MISSES_PER_ADDRESS }>,
    embedded: AddressLimit<{ limits::LINK_MISSES_PER_ADDRESS }>,
    /// The misses of each network at each link, with embedded requests counted separately.
    repeats: RecentEvents<(IpAddr, bool, [u8; 16])>,
}

impl Misses {
    pub(crate) fn check(&self, request: LinkRequest<'_>) -> Result<(), Failure> {
        if self.repeats.get(&repeat_key(request)) >= limits::LINK_MISSES_PER_ADDRESS {
            return Err(too_many_requests());
        }
        self.limit_of(request).check(request.remote)
    }

    pub(crate) fn count(&self, request: LinkRequest<'_>) {
        if self.repeats.add(repeat_key(request)) == 1 {
            self.limit_of(request).count(request.remote);
        }
    }

    fn limit_of(
        &self,
        request: LinkRequest<'_>,
    ) -> &AddressLimit<{ limits::LINK_MISSES_PER_ADDRESS }> {
        if request.is_embedded { &self.embedded } else { &self.direct }
    }
}

fn repeat_key(request: LinkRequest<'_>) -> (IpAddr, bool, [u8; 16]) {
    let hash = digest(&SHA256, request.link.as_bytes());
    (
        subnet_of(request.remote),
        request.is_embedded,
        *hash.as_ref().first_chunk().expect("a hash has 32 bytes"),
    )
}

fn too_many_requests() -> Failure {
    Limit::LinkRequests.count_refusal();
    let why = "too many requests for links have come from your address; try again later";
    Failure::new(ErrorCode::TooManyAttempts, why).retry_after(limits::ATTEMPT_WINDOW)
}

/// Allows each network `MOST` events in [`limits::ATTEMPT_WINDOW`].
#[derive(Debug, Default)]
pub(crate) struct AddressLimit<const MOST: u32>(RecentEvents<IpAddr>);

impl<const MOST: u32> AddressLimit<MOST> {
    pub(crate) fn check(&self, address: IpAddr) -> Result<(), Failure> {
        if self.0.get(&subnet_of(address)) < MOST { Ok(()) } else { Err(too_many_requests()) }
    }

    pub(crate) fn count(&self, address: IpAddr) {
        self.0.add(subnet_of(address));
    }
}

/// Counts events by key. It starts again when the window has passed or the table is full.
#[derive(Debug)]
struct RecentEvents<K>(Mutex<(Instant, BTreeMap<K, u32>)>);

impl<K> Default for RecentEvents<K> {
    fn default() -> Self {
        Self(Mutex::new((Instant::now(), BTreeMap::new())))
    }
}

impl<K: Ord> RecentEvents<K> {
    fn get(&self, key: &K) -> u32 {
        self.window().1.get(key).copied().unwrap_or(0)
    }

    /// Counts an event, and returns the key's new count.
    fn add(&self, key: K) -> u32 {
        let mut window = self.window();
        let count = window.1.entry(key).or_default();
        *count = count.saturating_add(1);
        *count
    }

    fn window(&self) -> MutexGuard<'_, (Instant, BTreeMap<K, u32>)> {
        let mut window = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (since, counts) = &*window;
        if since.elapsed() >= limits::ATTEMPT_WINDOW || counts.len() > limits::ATTEMPTS_REMEMBERED {
            *window = (Instant::now(), BTreeMap::new());
        }
        window
    }
}
