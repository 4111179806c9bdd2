//! The named recipients of a public link. Each has a download count and a personal URL, which ends
//! in the *address* `<hash>.<id>`.
//!
//! Invariant: the id of a recipient is as secret as the hash, because it gives access.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{LinkRecipient, LinkRecord, WorkspaceRecord};

use crate::app::Caller;
use crate::service::people::identity::record_id;

/// The character between the hash and the recipient's id in an address. A hash cannot contain it.
const SEPARATOR: char = '.';

/// Returns the hash with which an address begins.
pub(crate) fn hash_of(address: &str) -> &str {
    address.split_once(SEPARATOR).map_or(address, |(hash, _id)| hash)
}

/// Returns the path segment after `/public/` for a recipient.
pub(crate) fn address_of(link: &LinkRecord, recipient: &LinkRecipient) -> String {
    format!("{}{SEPARATOR}{}", link.hash, record_id(&recipient.id))
}

/// Returns the recipients with these names. Those that the link has already keep their addresses.
pub(super) fn named(caller: &Caller, link: &LinkRecord, names: Vec<String>) -> Vec<LinkRecipient> {
    let recipient = |name: String| {
        let known = link.recipients.iter().find(|known| known.name == name).cloned();
        known.unwrap_or_else(|| LinkRecipient {
            id: Bytes::copy_from_slice(&caller.service().draw_id()),
            name,
        })
    };
    names.into_iter().map(recipient).collect()
}

/// Removes the download counts of former recipients.
pub(super) async fn forget(caller: &Caller, link: &WorkspaceRecord, former: &[LinkRecipient]) {
    for recipient in former {
        caller.service().forget_downloads(link, &recipient.id, caller.context()).await;
    }
}
