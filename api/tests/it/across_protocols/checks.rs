//! The properties, and the comparisons of the node with the oracle.

pub(super) mod history;
pub(super) mod readers;
mod ruins;
pub(super) mod undo;

use super::oracle::Tree;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Property {
    /// No request gets a server error, and none of the administrator is refused. In the runs of the
    /// bucket, a change is acknowledged exactly if it is allowed.
    Answers,
    /// Nobody reads bytes that they were never given.
    Readers,
    /// A writer reads back what they wrote.
    ReadBack,
    /// A step changes what it names if it is acknowledged, and nothing else.
    Tree,
    /// A deleted file stays in a recycle bin until that is emptied.
    Bin,
    /// A save succeeds, keeps its file's identity and links, and takes no quota.
    Save,
    /// A desktop client is shown a stub of a workspace that its user has lost.
    Stub,
    /// When its owner leaves, a share goes on if it can, and is named in the answer otherwise.
    Shares,
    /// A leaver's files and versions reach the heir, or are listed as a home without an owner.
    Inheritance,
    /// A move between parts changes nothing that anybody can see or do.
    Move,
    /// A bucket lists and serves exactly the versions and markers that nothing has ended.
    Versions,
    /// No request ends a held version, or weakens its hold.
    Holds,
    /// Anybody gets the current objects below a public prefix.
    Public,
    /// Each snapshot can be read at its instant, and a move takes no version from a reader.
    Past,
    /// Each snapshot can be restored.
    Restore,
    /// An undo takes back its author's changes, loses nothing, and names what stays ruined.
    Undo,
}

#[derive(Clone, Debug)]
pub(super) struct Fault {
    pub(super) property: Property,
    pub(super) detail: String,
}

impl Property {
    pub(super) fn require(self, holds: bool, detail: impl FnOnce() -> String) -> Result<(), Fault> {
        if holds { Ok(()) } else { Err(Fault { property: self, detail: detail() }) }
    }
}

/// Returns the files of `one` that `other` lacks, or has with another content.
pub(super) fn difference(one: &Tree, other: &Tree) -> Tree {
    let mut rest = one.clone();
    rest.retain(|at, content| other.get(at) != Some(&*content));
    rest
}
