//! The keys of a group's state, one file per kind. The first byte of a key is its kind number.
//!
//! The key's parts follow without separators. Numbers are big-endian and ids are raw bytes. Stamps
//! and version numbers that must sort newest first are complemented. A name either takes the rest
//! of the key or is NUL-terminated (names never contain NUL).
//!
//! Invariants:
//! - Decoding an encoded key yields the original value.
//! - Keys of one kind sort like the tuples of their parts.
//! - Kind numbers and families never change.

mod access;
mod accounts;
mod answer;
mod audit;
mod buckets;
mod contents;
mod counter;
mod files;
mod idempotent;
pub(crate) mod indexes;
mod job;
mod machines;
mod part;
mod past;
pub(crate) mod scope;
mod session;
mod singleton;
#[cfg(test)]
mod vectors;

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message;

use crate::store::{Family, StateError};

pub use access::closed_name::ClosedNameKey;
pub use access::grant::{GrantByWorkspaceKey, GrantKey};
pub use access::link::{DownloadCountKey, LinkByHashKey};
pub use access::revocation::RevocationKey;
pub use access::rights_rate::RightsRateKey;
pub use access::root_within::RootWithinKey;
pub use access::security::{AuditArchiveKey, AuditSettingsKey, PolicyDigestKey, PolicyGroupKey};
pub use access::workspace::{WorkspaceBySlugKey, WorkspaceKey};
pub use access::workspace_by_root::WorkspaceByRootKey;
pub use accounts::connector::{ConnectorKey, GroupRoleKey, KeptRoleKey, UserBySubjectKey};
pub use accounts::desktop::DesktopWorkspacesKey;
pub use accounts::mail::{MailCountKey, MailKey, MailSettingsKey};
pub use accounts::organisation::OrganisationKey;
pub use accounts::pause::{AuditPauseKey, PauseKey};
pub use accounts::people::{
    MemberKey, OwnedKey, OwnedKind, ProfileRolesKey, RetiredIdKey, RoleKey, UserByGroupKey,
    UserGroupByNameKey, UserGroupKey, UserRolesKey,
};
pub use accounts::sign_in::{FactorsKey, OidcKey, SignInRulesKey};
pub use accounts::token::{TokenByIdKey, TokenByUserKey, TokenExpiryKey, TokenKey};
pub use accounts::user::{UserByLoginKey, UserKey};
pub use answer::{AnswerKey, AnswerPageKey};
pub use audit::AuditKey;
pub use buckets::bucket::{FormerRowsKey, KeptKey, NullVersionKey, RootRulesKey};
pub use buckets::hold::HoldKey;
pub use buckets::multipart::{ContentPartsKey, MultipartExpiryKey, MultipartKey, MultipartPartKey};
pub use contents::abandoned::AbandonedKey;
pub use contents::chunk::ChunkKey;
pub use contents::condemned::CondemnedKey;
pub use contents::content::ContentKey;
pub use contents::delete::DeleteKey;
pub use contents::inline::inline;
pub use contents::manifest::ManifestKey;
pub use contents::pin::PinKey;
pub use contents::repair::{DamagedKey, RepairKey};
pub use contents::scanning::{InfectedKey, ScanProgressKey, ScannerKey, WithheldKey};
pub use contents::scrub::ScrubKey;
pub use contents::surplus::SurplusKey;
pub use contents::upload_expiry::UploadExpiryKey;
pub use counter::{Counter, CounterKey};
pub use files::by_id::ByIdKey;
pub use files::charged::ChargedBytesKey;
pub use files::chat::{
    ActivityPositionKey, DeletedMessageKey, InboxKey, MailDueKey, MessageByIdKey, MessageKey,
    ParticipantKey, ReadMarkKey, Room, RoomKey, SignalKey, WatchByUserKey, WatchKey,
};
pub use files::current::CurrentKey;
pub use files::entry_meta::EntryMetaKey;
pub use files::lineage::{LineageKey, RelativeKey};
pub use files::lock::{LockBelowKey, LockByAccountKey, LockExpiryKey, LockKey};
pub use files::meta_value::MetaValueKey;
pub use files::namespace::{NamespaceKey, RemovedNamespaceKey};
pub use files::note_index::NoteIndexKey;
pub use files::note_user::NoteUserKey;
pub use files::office::OfficeKey;
pub use files::sums::SumsKey;
pub use files::user_note::UserNoteKey;
pub use idempotent::{IdempotentExpiryKey, IdempotentKey};
pub use job::{JobByStateKey, JobKey};
pub use machines::cluster::ClusterKey;
pub use machines::datasource::{DatasourceByNameKey, DatasourceKey};
pub use machines::device::{DeviceKey, DeviceNonceKey};
pub use machines::group::GroupKey;
pub use machines::join_token::JoinTokenKey;
pub use machines::node::NodeKey;
pub use machines::pg::PgKey;
pub use machines::pool::PoolKey;
pub use machines::space::SpaceKey;
pub use part::{Descending, KeyPart, TerminatedName, TrailingName};
pub use past::change::ChangeKey;
pub use past::folder_name::FolderNameKey;
pub use past::gone::GoneKey;
pub use past::hidden::{HiddenExpiryKey, HiddenKey};
pub use past::history::HistoryKey;
pub use past::policy::PolicyKey;
pub use past::prune_due::PruneDueKey;
pub use past::reap::ReapKey;
pub use past::recycled::RecycledKey;
pub use past::time_gaps::TimeGapsKey;
pub use past::version::{VersionByIdKey, VersionKey};
pub use past::webhook::WebhookKey;
pub use session::SessionKey;
pub use singleton::{
    AppliedIndexKey, ChecksumKey, ClosedDevicesKey, FeedBeginKey, FormatKey, HistoryHorizonKey,
    HorizonKey, LimitsKey, RightsIndexKey, RightsRevisionKey, StampKey, TotalsKey, applied,
};

pub(crate) use part::Reader;

/// The kinds of keys. The numbers are stored on disk and must never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
#[expect(missing_docs, reason = "each kind is described in its file")]
pub enum KeyKind {
    Applied = 1,
    AppliedIndex = 2,
    Stamp = 3,
    Totals = 4,
    Horizon = 5,
    Counter = 6,
    RightsIndex = 7,
    Session = 8,
    Answer = 9,
    Format = 10,
    Idempotent = 11,
    IdempotentExpiry = 12,
    HistoryHorizon = 13,
    Limits = 14,
    Audit = 15,
    Current = 16,
    History = 17,
    Gone = 18,
    ById = 19,
    Sums = 20,
    EntryMeta = 21,
    Change = 22,
    Lock = 23,
    LockExpiry = 24,
    Reap = 25,
    MetaValue = 26,
    UserNote = 27,
    FeedBegin = 28,
    Checksum = 44,
    Recycled = 29,
    NoteUser = 31,
    LockBelow = 30,
    LockByAccount = 130,
    Version = 32,
    VersionById = 33,
    Content = 34,
    Manifest = 35,
    Chunk = 36,
    Repair = 37,
    Delete = 38,
    Condemned = 39,
    UploadExpiry = 40,
    Multipart = 200,
    MultipartPart = 201,
    MultipartExpiry = 202,
    ContentParts = 203,
    PruneDue = 41,
    NoteIndex = 42,
    Pin = 43,
    FolderName = 45,
    RootWithin = 46,
    Scrub = 47,
    Damaged = 62,
    Surplus = 63,
    ClosedDevices = 140,
    ChargedBytes = 141,
    Inline = 48,
    Room = 49,
    Message = 50,
    DeletedMessage = 51,
    MessageById = 52,
    Watch = 53,
    WatchByUser = 54,
    Inbox = 55,
    Participant = 56,
    ActivityPosition = 57,
    Signal = 58,
    MailDue = 59,
    ReadMark = 135,
    DownloadCount = 60,
    Pause = 61,
    TimeGaps = 155,
    AuditPause = 156,
    Cluster = 64,
    Node = 65,
    Device = 66,
    DeviceNonce = 67,
    Group = 68,
    Pool = 69,
    Pg = 70,
    Datasource = 71,
    DatasourceByName = 72,
    Space = 232,
    User = 73,
    UserByLogin = 74,
    Grant = 75,
    GrantByWorkspace = 76,
    Revocation = 180,
    Token = 77,
    TokenById = 78,
    TokenByUser = 79,
    TokenExpiry = 80,
    JoinToken = 81,
    Workspace = 82,
    WorkspaceBySlug = 83,
    Job = 84,
    JobByState = 85,
    Policy = 86,
    Namespace = 87,
    RemovedNamespace = 153,
    UserGroup = 88,
    UserGroupByName = 89,
    UserByGroup = 90,
    Role = 91,
    UserRoles = 92,
    Member = 93,
    Owned = 96,
    ProfileRoles = 108,
    RetiredId = 109,
    Factors = 98,
    Oidc = 99,
    Connector = 185,
    UserBySubject = 186,
    GroupRole = 187,
    KeptRole = 184,
    LinkByHash = 95,
    PolicyGroup = 97,
    WorkspaceByRoot = 94,
    RightsRevision = 100,
    RightsRate = 101,
    PolicyDigest = 120,
    AuditSettings = 121,
    AuditArchive = 122,
    Organisation = 215,
    SignInRules = 115,
    MailSettings = 116,
    Mail = 117,
    MailCount = 118,
    IndexCursor = 160,
    GrantByEntry = 161,
    WorkspaceByClass = 162,
    ClassSize = 163,
    RootFilter = 164,
    JobByUser = 165,
    HolderByName = 166,
    WorkspacesRevision = 167,
    HoldersRevision = 168,
    TokenByScope = 174,
    Scanner = 188,
    ScanProgress = 189,
    Infected = 190,
    Withheld = 191,
    Webhook = 192,
    Office = 196,
    DesktopWorkspaces = 220,
    Hidden = 225,
    HiddenExpiry = 226,
    Abandoned = 227,
    ClosedName = 212,
    Lineage = 213,
    Relative = 214,
    RootRules = 244,
    Kept = 245,
    FormerRows = 246,
    Hold = 247,
    NullVersion = 248,
    AnswerPage = 249,
}

impl KeyKind {
    /// The first byte of the kind's keys.
    #[must_use]
    pub const fn number(self) -> u8 {
        self as u8
    }
}

/// A typed key, which defines its encoding, its column family and the type of its value.
pub trait StateKey: Sized {
    /// The type of the value stored under the key.
    type Record: Message + Default;
    /// The kind of the key.
    const KIND: KeyKind;
    /// The first byte of the encoded key.
    const NUMBER: u8 = Self::KIND.number();
    /// The column family that stores the key.
    const FAMILY: Family;

    /// Appends the encoded key to `bytes`.
    fn write(&self, bytes: &mut BytesMut);

    /// Encodes the key.
    fn to_bytes(&self) -> Bytes {
        let mut bytes = BytesMut::with_capacity(KEY_CAPACITY_BYTES);
        self.write(&mut bytes);
        bytes.freeze()
    }

    /// Decodes a key.
    ///
    /// # Errors
    /// [`StateError::Corrupt`] if the bytes are not a valid key of this kind.
    fn from_bytes(bytes: &[u8]) -> Result<Self, StateError>;
}

/// The initial capacity of a key buffer. Most keys fit in it.
pub(crate) const KEY_CAPACITY_BYTES: usize = 64;

/// Returns the common prefix of all keys of kind `K` that start with `parts`.
pub fn prefix<K: StateKey>(parts: &[&dyn KeyPart]) -> Bytes {
    let mut bytes = BytesMut::with_capacity(KEY_CAPACITY_BYTES);
    bytes.put_u8(K::NUMBER);
    parts.iter().for_each(|part| part.write(&mut bytes));
    bytes.freeze()
}

/// Returns the smallest byte string that sorts after every key with this prefix.
///
/// # Panics
/// If the prefix is empty or all its bytes are 255. Neither is a valid key prefix.
#[must_use]
pub fn after_prefix(prefix: &[u8]) -> Bytes {
    let kept = prefix
        .iter()
        .rposition(|byte| *byte != u8::MAX)
        .expect("a key starts with its kind number, which is never 255");
    let mut end: Vec<u8> = prefix.iter().take(kept + 1).copied().collect();
    if let Some(last) = end.last_mut() {
        *last += 1;
    }
    Bytes::from(end)
}

pub(crate) fn malformed(kind: KeyKind, bytes: &[u8]) -> StateError {
    StateError::corrupt(format!("malformed key of kind {kind:?}: {bytes:02x?}"))
}

/// Defines a kind of key as a struct of its parts.
macro_rules! state_key {
    (
        $(#[$meta:meta])*
        $name:ident { $($(#[$part_meta:meta])* $part:ident: $part_type:ty),* $(,)? }
        in $family:ident, $kind:ident holds $record:ty
    ) => {
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub struct $name {
            $($(#[$part_meta])* pub $part: $part_type,)*
        }

        impl $crate::keys::StateKey for $name {
            type Record = $record;
            const KIND: $crate::keys::KeyKind = $crate::keys::KeyKind::$kind;
            const FAMILY: $crate::store::Family = $crate::store::Family::$family;

            fn write(&self, bytes: &mut bytes::BytesMut) {
                bytes::BufMut::put_u8(bytes, Self::NUMBER);
                $($crate::keys::KeyPart::write(&self.$part, bytes);)*
            }

            fn from_bytes(bytes: &[u8]) -> Result<Self, $crate::store::StateError> {
                let malformed = || $crate::keys::malformed(Self::KIND, bytes);
                let mut reader =
                    $crate::keys::Reader::begin(Self::NUMBER, bytes).ok_or_else(malformed)?;
                let key = Self {
                    $($part: $crate::keys::KeyPart::read(&mut reader).ok_or_else(malformed)?,)*
                };
                if reader.finish() { Ok(key) } else { Err(malformed()) }
            }
        }
    };
}
pub(crate) use state_key;
