//! People's actions. No step refers to another, so any part of a list of steps can be played.

use std::cell::Cell;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::bucket::steps::Action;
use super::places::{Spot, View};
use super::protocols::Protocol;
use super::recipes::Recipe;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum User {
    /// The owner of the cell.
    Ana,
    /// A member of the cell, who may also use the bucket.
    Bob,
    /// At first she has only her home and the common files.
    Eve,
}

impl User {
    pub(super) const ALL: [Self; 3] = [Self::Ana, Self::Bob, Self::Eve];

    pub(super) fn login(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

/// A user, and the protocol of their program.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Actor {
    pub(super) user: User,
    pub(super) via: Protocol,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Bucket {
    Photos,
    /// A user takes `data` for a new bucket, although it is the joint view of all workspaces.
    Data,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Pause {
    Second,
    SixteenSeconds,
    TwoDays,
}

impl Pause {
    pub(super) fn seconds(self) -> u64 {
        match self {
            Self::Second => 1,
            Self::SixteenSeconds => 16,
            Self::TwoDays => 2 * 86_400,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum AppAction {
    Link,
    RestoreVersion,
    DeleteVersion,
    DeleteAndRestore,
    DeleteForGood,
}

impl AppAction {
    pub(super) const ALL: [Self; 5] = [
        Self::Link,
        Self::RestoreVersion,
        Self::DeleteVersion,
        Self::DeleteAndRestore,
        Self::DeleteForGood,
    ];
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Departure {
    pub(super) user: User,
    /// Without one, the shares end and the home stays where it is.
    pub(super) heir: Option<User>,
    pub(super) keeps_links: bool,
    pub(super) is_deleted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Homes {
    Together,
    Spread,
}

/// A state of the rights that lasts only while a home moves. In all but the usual one, a workspace
/// shows the top of the homes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Circumstance {
    Usual,
    /// The owner is disabled.
    Disabled,
    /// The owner is shut out of the personal files.
    WithoutAccess,
    /// The owner may read that workspace.
    ReadsAllHomes,
    /// The owner may write in that workspace, and only read the personal files.
    WritesOnlyFromAbove,
    /// A security policy closes the paths in the first cell's folder to all others.
    PathsClosed,
}

impl Circumstance {
    pub(super) const ALL: [Self; 6] = [
        Self::Usual,
        Self::Disabled,
        Self::WithoutAccess,
        Self::ReadsAllHomes,
        Self::WritesOnlyFromAbove,
        Self::PathsClosed,
    ];
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Undo {
    pub(super) author: User,
    /// The length of the period, in anybody's steps. An earlier undo counts twice.
    pub(super) steps: usize,
    pub(super) by_administrator: bool,
    pub(super) recycles_new: bool,
    /// True if the second undo that the preview offers is confirmed with it.
    #[serde(default)]
    pub(super) mends: bool,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(tag = "step")]
pub(super) enum Step {
    /// Opens a run with accidents, which also checks the readers after the restores at its end.
    Begin { homes: Homes },
    /// Switches the virus scanner on, and creates webhooks.
    Watch,
    /// Previews an undo and runs it, with consent if that is asked for.
    Undo(Undo),
    /// Uploads the next content of the document at a name, or a new document if the name is free.
    Write { by: Actor, at: Spot },
    /// Opens a document in a program, and saves it.
    Save { by: Actor, at: Spot, recipe: Recipe },
    /// Opens an upload in parts, and sends its bytes.
    OpenParts { by: Actor, at: Spot },
    /// Completes the user's newest open upload.
    CompleteParts { user: User },
    /// Moves a file, also over another one, or a folder to a free name.
    Move { by: Actor, from: Spot, to: Spot },
    /// Copies a file, also over another one.
    Copy { by: Actor, from: Spot, to: Spot },
    /// Deletes a file or a folder.
    Delete { by: Actor, at: Spot },
    /// Deletes a file's folder or moves it aside, and makes both again through WebDAV.
    Recreate { by: Actor, at: Spot, aside: Option<Spot> },
    /// Deletes the version before the current one.
    DeleteVersion { by: Actor, at: Spot },
    /// Syncs an empty folder to a bucket, like `aws s3 sync --delete`.
    EmptyBucket { user: User, bucket: Bucket },
    /// Creates a read-only cell with one member, or else a public link.
    Share { user: User, at: Spot, member: Option<User> },
    /// A visitor of the user's new link to the folder sends an empty file, and then its content.
    DropIn { user: User, at: Spot },
    /// Acts on a file in one of Nextcloud's apps.
    InApp { user: User, at: Spot, action: AppAction },
    /// Opens a file in the office editor, which holds no lock between steps.
    OpenInEditor { user: User, at: Spot },
    /// Saves the user's newest document under a lock, or else as a last save without one.
    SaveInEditor { user: User, is_last: bool },
    /// The administrator closes to `whom` what `user` has at a name.
    Deny { user: User, at: Spot, whom: User },
    /// The administrator closes it to a new role with two members.
    DenyRole { user: User, at: Spot, members: [User; 2] },
    /// A security policy closes a folder to `whom`.
    BanFolder { user: User, at: Spot, whom: User },
    /// A security policy closes to `whom` all files whose names begin with `pay`.
    BanName { whom: User },
    /// The administrator ends or grants a user's access to a workspace or the cell.
    SetAccess { user: User, view: View, is_open: bool },
    /// The administrator disables or enables an account.
    SetSuspended { user: User, is_suspended: bool },
    /// The administrator hands over or deletes an account, or hands over a deleted one's home.
    Leave(Departure),
    /// The administrator moves a home to another part.
    MoveHome { user: User, meanwhile: Circumstance },
    /// Comments on a file.
    Comment { user: User, at: Spot },
    /// Deletes a file into a recycle bin in its own folder.
    DeleteInCell { user: User, at: Spot },
    /// The heir tries to bring back what the leaver deleted, which must do nothing.
    RestoreAsHeir { leaver: User },
    /// The operator brings back a personal file that `user` deleted, by their path or the heir's.
    Recover { user: User, at: Spot, as_heir: bool },
    /// The administrator empties all recycle bins.
    EmptyBins,
    /// The administrator gives the homes and the common files a policy that keeps only one day.
    Prune,
    /// The administrator purges all datasources.
    Purge,
    /// The clock moves forward.
    Wait { pause: Pause },
    /// Either all steps of a run are of this kind, or none.
    InBucket(Action),
}

impl Step {
    /// Returns the user in whose name the step changes files.
    pub(super) fn author(self) -> Option<User> {
        match self {
            Self::Write { by, .. }
            | Self::Save { by, .. }
            | Self::OpenParts { by, .. }
            | Self::Move { by, .. }
            | Self::Copy { by, .. }
            | Self::Delete { by, .. }
            | Self::Recreate { by, .. }
            | Self::DeleteVersion { by, .. } => Some(by.user),
            Self::CompleteParts { user }
            | Self::EmptyBucket { user, .. }
            | Self::DeleteInCell { user, .. }
            | Self::SaveInEditor { user, .. }
            | Self::InApp { user, .. } => Some(user),
            _ => None,
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).expect("a step has a JSON form"))
    }
}

thread_local! {
    /// The size of the contents in the run that this thread plays.
    pub(super) static CONTENT_BYTES: Cell<usize> = const { Cell::new(0) };
}

/// The bytes of one write. All contents of a run differ, and have the same size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Content(pub(super) u32);

impl Content {
    pub(super) fn text(self) -> String {
        let mark = format!("content#{:06}", self.0);
        format!("{mark:.>width$}", width = CONTENT_BYTES.get())
    }

    /// Finds the contents in any answer, such as an uncompressed archive.
    pub(super) fn all_in(text: &str) -> Vec<Self> {
        let after_marks = text.split("content#").skip(1);
        after_marks.filter_map(|rest| rest.get(..6)?.parse().ok()).map(Self).collect()
    }
}
