//! The top of a sync folder that is a home: its entries, and the other workspaces as folders.
//!
//! Invariant: it is listed with both or not at all. A sync client would delete the missing part.

use super::members::ListedEntry;
use super::{PropertyWriter, workspaces};
use crate::app::Caller;
use crate::service::desktops::closed;
use crate::service::desktops::workspaces::open_top;
use crate::service::paths::user_path::UserPath;
use skep_ports::error_code::Failure;

/// The members of the top that are not in the home.
pub(super) struct OtherWorkspaces {
    /// The ETag and the size of all workspaces together.
    summary: ListedEntry,
    folders: Vec<ListedEntry>,
}

impl OtherWorkspaces {
    /// This must precede reading the home, so that the ETag is never newer than the members.
    pub(super) async fn read(
        caller: &Caller,
        home: &UserPath,
        writer: &PropertyWriter,
    ) -> Result<Self, Failure> {
        if open_top(caller, home).await?.is_none() {
            return Err(closed());
        }
        let mut all = workspaces::described(&as_lister(caller)?, writer).await?;
        let summary = all.remove(0);
        Ok(Self { summary, folders: beside_home(caller, all) })
    }

    /// Returns the top, followed by the other workspaces.
    pub(super) fn around(mut self, mut home: ListedEntry) -> Vec<ListedEntry> {
        home.entry.etag = self.summary.entry.etag;
        home.entry.size = self.summary.entry.size;
        home.entry.mtime = self.summary.entry.mtime;
        self.folders.insert(0, home);
        self.folders
    }
}

/// Returns the other workspaces without asking any datasource.
pub(in crate::dav) fn named(caller: &Caller) -> Result<Vec<ListedEntry>, Failure> {
    Ok(beside_home(caller, workspaces::named(&as_lister(caller)?)?))
}

/// The request was admitted for the home. The policies on the list of workspaces apply too.
fn as_lister(caller: &Caller) -> Result<Caller, Failure> {
    caller.as_if(&caller.facts().request.method, "/dav/")
}

fn beside_home(caller: &Caller, mut all: Vec<ListedEntry>) -> Vec<ListedEntry> {
    all.retain(|item| {
        item.around.shown_as.is_some()
            || caller.sync_folder().listed(&item.path).is_some_and(|it| it.slug().is_some())
    });
    all
}
