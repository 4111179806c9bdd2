//! The keys of chat, comments, watches and notifications in a datasource's group.

use bytes::{Bytes, BytesMut};
use skep_placement::ids::{EntryId, RecordId, Stamp};

use crate::keys::{Descending, KeyPart, Reader, state_key};
use crate::wire::meta::v1::{
    FeedPosition, MessageRecord, NoticeRecord, ParticipantRecord, RoomId, RoomRecord, WatchRecord,
};

/// The subject of a conversation: an entry or a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Room {
    /// A file or folder, which has comments and watches.
    Entry(EntryId),
    /// A cell, which has a chat.
    Cell(RecordId),
}

impl Room {
    /// Parses the room in a command or query. Returns `None` if it is malformed.
    #[must_use]
    pub fn of(id: &RoomId) -> Option<Self> {
        let object = id.object.as_ref().try_into().ok()?;
        Some(if id.is_cell { Self::Cell(RecordId(object)) } else { Self::Entry(EntryId(object)) })
    }

    /// Returns the id of the cell or entry.
    #[must_use]
    pub fn object(self) -> [u8; 16] {
        match self {
            Self::Entry(entry) => entry.0,
            Self::Cell(cell) => cell.0,
        }
    }
}

impl From<Room> for RoomId {
    fn from(room: Room) -> Self {
        let object = Bytes::copy_from_slice(&room.object());
        Self { is_cell: matches!(room, Room::Cell(_)), object }
    }
}

impl KeyPart for Room {
    fn write(&self, bytes: &mut BytesMut) {
        u8::from(matches!(self, Self::Cell(_))).write(bytes);
        self.object().write(bytes);
    }

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        match u8::read(reader)? {
            0 => EntryId::read(reader).map(Self::Entry),
            1 => RecordId::read(reader).map(Self::Cell),
            _ => None,
        }
    }
}

impl SignalKey {
    /// Returns the key that signals changes to the room or inbox of this cell, entry or user.
    #[must_use]
    pub fn of([.., slot]: [u8; 16]) -> Self {
        Self { slot }
    }
}

state_key!(
    /// The key of a room. It exists as long as the room has any other row.
    RoomKey {
        /// The cell or entry.
        room: Room,
    } in Meta, Room holds RoomRecord
);

state_key!(
    /// The key of a message.
    MessageKey {
        /// The cell or entry.
        room: Room,
        /// The stamp at which it was posted.
        stamp: Stamp,
    } in Meta, Message holds MessageRecord
);

state_key!(
    /// The key of the tombstone of a message.
    DeletedMessageKey {
        /// The cell or entry.
        room: Room,
        /// The stamp at which it was deleted.
        stamp: Stamp,
    } in Meta, DeletedMessage holds MessageRecord
);

state_key!(
    /// Maps the id of a message to its stamp. This row is kept after the message is deleted, so
    /// that a retried post cannot bring the message back.
    MessageByIdKey {
        /// The cell or entry.
        room: Room,
        /// The id of the message.
        id: RecordId,
    } in Meta, MessageById holds u64
);

state_key!(
    /// The stamp of the last message in a room that a user has read.
    ReadMarkKey {
        /// The cell or entry.
        room: Room,
        /// The id of the user.
        user: RecordId,
    } in Meta, ReadMark holds u64
);

state_key!(
    /// The key of a watch.
    WatchKey {
        /// The id of the watched entry.
        entry: EntryId,
        /// The id of the user.
        user: RecordId,
    } in Meta, Watch holds WatchRecord
);

state_key!(
    /// Indexes watches by user. The value is empty.
    WatchByUserKey {
        /// The id of the user.
        user: RecordId,
        /// The id of the watched entry.
        entry: EntryId,
    } in Meta, WatchByUser holds ()
);

state_key!(
    /// The key of a notice for a user.
    InboxKey {
        /// The id of the user.
        user: RecordId,
        /// The number of the notice in the user's inbox.
        number: Descending,
    } in Meta, Inbox holds NoticeRecord
);

state_key!(
    /// The key of a user's counters.
    ParticipantKey {
        /// The id of the user.
        user: RecordId,
    } in Meta, Participant holds ParticipantRecord
);

state_key!(
    /// The position of the last change that was turned into notices.
    ActivityPositionKey {} in Meta, ActivityPosition holds FeedPosition
);

state_key!(
    /// The stamp of the last change to any room or inbox whose id ends in the byte `slot`.
    SignalKey {
        /// The last byte of the id.
        slot: u8,
    } in Meta, Signal holds u64
);

state_key!(
    /// The queue of users whose notices have yet to be mailed. The value is empty.
    MailDueKey {
        /// The stamp at which the mail is due.
        due_at: Stamp,
        /// The id of the user.
        user: RecordId,
    } in Meta, MailDue holds ()
);
