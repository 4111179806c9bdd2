//! A node's memory of the office editor. No call of the editor depends on it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use skep_metadata::wire::meta::v1::OfficeSettings;
use tokio::time::Instant;

/// A node's latest experiences with the editor.
#[derive(Debug, Default)]
pub(crate) struct EditorMemory {
    /// It is locked during a fetch, so that a node never waits for two.
    pub(crate) fetched: tokio::sync::Mutex<Option<FetchedDiscovery>>,
    /// The latest call that had a valid token and was not let in, as a sentence.
    pub(crate) refusal: Mutex<Option<(Instant, String)>>,
}

/// The result of asking the editor what it offers.
#[derive(Debug)]
pub(crate) struct FetchedDiscovery {
    pub(crate) settings: OfficeSettings,
    pub(crate) ended_at: Instant,
    pub(crate) result: Result<Arc<Discovery>, String>,
}

/// The editor's templates of addresses, by extension in lower case.
#[derive(Debug, Default)]
pub(crate) struct Discovery {
    /// The origin of all these addresses.
    pub(crate) origin: String,
    pub(crate) editing: BTreeMap<String, String>,
    pub(crate) viewing: BTreeMap<String, String>,
}
