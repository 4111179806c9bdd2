//! The bounds of office editing.

use std::time::Duration;

/// The lifetime of an editor's token, which WOPI recommends.
pub(super) const TOKEN_LIFETIME: Duration = Duration::from_secs(10 * 3_600);
/// The time in which the editor must have sent its discovery document.
pub(super) const DISCOVERY_WAIT: Duration = Duration::from_secs(5);
/// The time for which a node reuses that document, or the failure to get it.
pub(super) const DISCOVERY_KEPT: Duration = Duration::from_secs(5);
/// The maximum size of that document.
pub(super) const DISCOVERY_BYTES: usize = 1 << 20;
/// The maximum number of its XML nodes.
pub(super) const DISCOVERY_NODES: u32 = 100_000;
/// The maximum depth of its elements, and the maximum number of attributes of each.
pub(super) const DISCOVERY_NESTING: usize = 32;
/// The maximum number of extensions that are taken from it, for editing and for viewing.
pub(super) const EXTENSIONS: usize = 500;
/// The maximum length of an extension, and of the tag of a language.
pub(super) const EXTENSION_BYTES: usize = 16;
/// The maximum length of an address.
pub(super) const URL_BYTES: usize = 2_048;
/// The pause between a node's checks of the editor.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(15);
/// The time for which a refused call is shown.
pub(super) const REFUSAL_SHOWN: Duration = Duration::from_secs(15 * 60);
