//! The change feed, which lists every change to the tree in commit order. Each record is committed
//! together with its change.
//!
//! Invariants:
//! - Replaying the feed from the start reproduces the current tree.
//! - Each history row is referenced by exactly one feed record, and is deleted when that record
//!   expires. The row that holds a renamed folder's former name is deleted in the same way.

use bytes::{BufMut, Bytes, BytesMut};
use skep_placement::ids::{EntryId, RecordId};

use crate::keys::{ChangeKey, FolderNameKey};
use crate::state::files::path::Located;
use crate::state::files::tree::bytes_of;
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{ChangeKind, ChangeRecord, CurrentRecord, EntryKind, EntryPlace};

const ID_BYTES: usize = size_of::<EntryId>();

/// A change to the tree, to be recorded in the feed.
pub(crate) struct TreeChange<'a> {
    pub(crate) kind: ChangeKind,
    pub(crate) entry: EntryId,
    pub(crate) entry_kind: EntryKind,
    /// The entry's record after the change.
    pub(crate) current: Option<&'a CurrentRecord>,
    /// The entry's location after the change.
    pub(crate) to: Option<EntryPlace>,
    /// The entry's previous location, if it was moved or deleted.
    pub(crate) from: Option<EntryPlace>,
    /// True if the change wrote a history row.
    pub(crate) superseded: bool,
}

impl<'a> TreeChange<'a> {
    /// Describes a change that does not move the entry.
    pub(crate) fn in_place(kind: ChangeKind, located: &'a Located, superseded: bool) -> Self {
        Self {
            kind,
            entry: located.entry,
            entry_kind: located.kind,
            current: Some(&located.current),
            to: place_of(located),
            from: None,
            superseded,
        }
    }
}

/// Appends a change to the feed.
pub(crate) fn record_change(transaction: &mut Transaction<'_>, change: TreeChange<'_>) {
    record_note_change(transaction, change, "");
}

/// Appends a change of a shared note to the feed.
pub(crate) fn record_note_change(
    transaction: &mut Transaction<'_>,
    change: TreeChange<'_>,
    namespace: &str,
) {
    write(transaction, change, namespace, Bytes::new());
}

/// Appends a change of a private note to the feed. Only `owner` will see it.
pub(crate) fn record_private_note_change(
    transaction: &mut Transaction<'_>,
    change: TreeChange<'_>,
    namespace: &str,
    owner: RecordId,
) {
    write(transaction, change, namespace, Bytes::copy_from_slice(&owner.0));
}

fn write(transaction: &mut Transaction<'_>, change: TreeChange<'_>, namespace: &str, owner: Bytes) {
    let index = transaction.position().index;
    let sub = transaction.next_sub();
    let current = change.current;
    if let (EntryKind::Folder, Some(from), Some(to)) = (change.entry_kind, &change.from, &change.to)
        && from.name != to.name
    {
        transaction.put(&FolderNameKey { folder: change.entry, index, sub }, &from.name);
    }
    let record = ChangeRecord {
        stamp: transaction.stamp(),
        kind: change.kind.into(),
        entry: bytes_of(change.entry),
        entry_kind: change.entry_kind.into(),
        to: change.to,
        from: change.from,
        version: current.map(|current| current.version.clone()).unwrap_or_default(),
        version_number: current.map_or(0, |current| current.version_number),
        size: current.map_or(0, |current| current.size),
        mtime: current.map_or(0, |current| current.mtime),
        actor: Some(transaction.actor().clone()),
        credential: transaction.credential(),
        is_arrival: transaction.is_arrival(),
        request_id: transaction.request_id().to_owned(),
        namespace: namespace.to_owned(),
        superseded: change.superseded,
        owner,
    };
    transaction.put(&ChangeKey { index, sub }, &record);
}

/// Returns an entry's location, or `None` for a root.
pub(crate) fn place_of(located: &Located) -> Option<EntryPlace> {
    let (parent, name) = located.place.as_ref()?;
    // Copy all ids into one buffer, so that they need only one allocation.
    let mut ids = BytesMut::with_capacity((1 + located.chain.len()) * ID_BYTES);
    std::iter::once(parent).chain(&located.chain).for_each(|id| ids.put_slice(&id.0));
    let mut ids = ids.freeze();
    let mut next = || ids.split_to(ID_BYTES);
    Some(EntryPlace {
        parent: next(),
        name: name.clone(),
        chain: located.chain.iter().map(|_folder| next()).collect(),
    })
}
