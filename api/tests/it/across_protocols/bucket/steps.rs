//! The actions in the bucket. A `depth` counts a key's versions and markers from the newest, in a
//! circle.

use serde::{Deserialize, Serialize};

use crate::across_protocols::places::{Area, Place};
use crate::across_protocols::protocols::Protocol;
use crate::across_protocols::steps::User;

/// The user whose key was made for the bucket, and who sets its policy.
pub(super) const AUTHOR: User = User::Ana;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::across_protocols) enum Key {
    Composed,
    Decomposed,
    /// It begins like the folder of those two.
    Neighbour,
    Pay,
}

impl Key {
    pub(super) const ALL: [Self; 4] =
        [Self::Composed, Self::Decomposed, Self::Neighbour, Self::Pay];

    pub(super) fn text(self) -> &'static str {
        match self {
            Self::Composed => "pub/caf\u{e9}.txt",
            Self::Decomposed => "pub/cafe\u{301}.txt",
            Self::Neighbour => "public.txt",
            Self::Pay => "hr/pay.txt",
        }
    }

    pub(super) fn place(self) -> Place {
        Place::new(Area::Bucket, self.text())
    }

    pub(super) fn path(self) -> String {
        self.place().to_string()
    }

    /// Returns the key's folder, or its own place if it has none.
    pub(super) fn top(self) -> Place {
        Place::new(Area::Bucket, &self.place().names[0])
    }

    /// Returns the key that is most easily taken for this one.
    pub(super) fn twin(self) -> Self {
        if self == Self::Composed { Self::Decomposed } else { Self::Composed }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::across_protocols) enum Prefix {
    Empty,
    Stem,
    Folder,
    Composed,
    Decomposed,
    Hr,
}

impl Prefix {
    pub(super) const ALL: [Self; 6] =
        [Self::Empty, Self::Stem, Self::Folder, Self::Composed, Self::Decomposed, Self::Hr];

    pub(super) fn text(self) -> &'static str {
        match self {
            Self::Empty => "",
            Self::Stem => "pub",
            Self::Folder => "pub/",
            Self::Composed => "pub/caf\u{e9}",
            Self::Decomposed => "pub/cafe",
            Self::Hr => "hr/",
        }
    }

    pub(super) fn covers(self, key: Key) -> bool {
        key.text().starts_with(self.text())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::across_protocols) enum Who {
    Administrator,
    User(User),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::across_protocols) enum Way {
    Put,
    /// A PUT through the joint bucket `io`.
    Joint,
    Parts,
    Form,
    BadForm(Flaw),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::across_protocols) enum Flaw {
    Expired,
    TooLarge,
    OtherKey,
    UncoveredField,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(in crate::across_protocols) struct Policy {
    pub(super) prefix: Prefix,
    pub(super) lists: bool,
}

/// A lifecycle rule. Periods are odd and waits last two days, so the time of day decides nothing.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(in crate::across_protocols) struct Rule {
    pub(super) prefix: Prefix,
    pub(super) days: Option<u64>,
    pub(super) noncurrent_days: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::across_protocols) enum Mode {
    Governance,
    Compliance,
}

/// A retention, for an odd number of days.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(in crate::across_protocols) struct Period {
    pub(super) mode: Mode,
    pub(super) days: u64,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(in crate::across_protocols) struct Target {
    pub(super) key: Key,
    pub(super) depth: usize,
}

/// A change that a versioned bucket must refuse. A plain one gets only the first three.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::across_protocols) enum Change {
    Write,
    Delete,
    MoveOut,
    DeleteFolder,
    Rename,
    CopyOver,
    MoveIn,
    Restore,
    DeleteBucket,
}

impl Change {
    pub(super) const ALL: [Self; 9] = [
        Self::Write,
        Self::Delete,
        Self::MoveOut,
        Self::DeleteFolder,
        Self::Rename,
        Self::CopyOver,
        Self::MoveIn,
        Self::Restore,
        Self::DeleteBucket,
    ];
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(tag = "action")]
pub(in crate::across_protocols) enum Action {
    Write {
        by: Who,
        key: Key,
        way: Way,
    },
    Copy {
        by: Who,
        from: Target,
        to: Key,
    },
    /// Deletes a key, which leaves a marker if the bucket is versioned.
    Delete {
        by: Who,
        key: Key,
    },
    /// The administrator deletes all keys in this one's folder, and then that of the folder.
    DeleteFolder {
        key: Key,
    },
    /// Deletes a version or a marker by its id.
    DeleteVersion {
        by: Who,
        at: Target,
        bypasses: bool,
    },
    Retain {
        by: Who,
        at: Target,
        period: Period,
        bypasses: bool,
    },
    SetLegalHold {
        by: Who,
        at: Target,
        is_on: bool,
    },
    /// The administrator uses another protocol.
    Outside {
        via: Protocol,
        key: Key,
        change: Change,
    },
    /// The author sets, replaces or withdraws the policy.
    Publish {
        policy: Option<Policy>,
    },
    SetRule {
        rule: Option<Rule>,
    },
    EnableVersioning,
    SuspendVersioning,
    EnableLock {
        default: Option<Period>,
    },
    Deny {
        whom: User,
        key: Key,
        with_folder: bool,
    },
    SetAccess {
        user: User,
        is_open: bool,
    },
    SetSuspended {
        user: User,
        is_suspended: bool,
    },
    /// The author's account is deleted, or only handed over. Bob inherits its links.
    Leave {
        is_deleted: bool,
    },
    Purge,
    WaitTwoDays,
}
