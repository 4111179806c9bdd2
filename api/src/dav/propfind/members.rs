//! Streams the entries of a listing while its folder is read page by page.
//!
//! Invariants:
//! - If a read fails midway, the connection is aborted, so that a client never mistakes a partial
//!   listing for a complete one.
//! - A recycle bin is never listed as a member. A mirror job would empty it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::vec::IntoIter;

use axum::body::Body;
use bytes::Bytes;
use futures_util::stream;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{Entry, EntryKind};
use skep_ports::BodyError;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::dav::link_marks::LinkMarks;
use crate::dav::owncloud::WorkspaceAccess;
use crate::dav::path::Mount;
use crate::exchange::wire::log;
use crate::service::content::quota::Usage;
use crate::service::files::bookmarks::Bookmarks;
use crate::service::files::listing::FolderReader;
use crate::service::files::tree::is_folder;
use crate::service::paths::user_path::UserPath;
use crate::service::sync_folder::SyncFolder;

/// The number of buffered bytes at which a piece of the response is sent.
const PIECE_BYTES: usize = 32 * 1024;

/// The ETag of a stub. No open folder has it, so a client always tries to open the stub.
const STUB_ETAG: &str = "closed";

/// The ids of folders by their names.
pub(super) type Subfolders = BTreeMap<String, Bytes>;

/// An entry that is waiting to be written to the response.
#[derive(Default)]
pub(crate) struct ListedEntry {
    pub(crate) path: UserPath,
    pub(crate) entry: Entry,
    pub(in crate::dav) around: Surroundings,
}

/// The facts that a folder shares with its members. Each is present only if it was requested.
#[derive(Clone, Default)]
pub(in crate::dav) struct Surroundings {
    pub(in crate::dav) usage: Option<Usage>,
    pub(in crate::dav) access: Option<Arc<WorkspaceAccess>>,
    pub(in crate::dav) sharing: Option<Arc<LinkMarks>>,
    pub(in crate::dav) bookmarks: Option<Arc<Bookmarks>>,
    /// The name of a stub in a home. Its slug may belong to another workspace by now.
    pub(in crate::dav) shown_as: Option<UserPath>,
}

impl ListedEntry {
    pub(crate) fn of(path: UserPath, entry: Entry) -> Self {
        Self { path, entry, ..Self::default() }
    }

    /// Returns a folder that is not stored, and so has no metadata.
    pub(crate) fn folder(path: UserPath) -> Self {
        Self::of(path, Entry { kind: EntryKind::Folder.into(), ..Entry::default() })
    }

    /// Returns a [stub](crate::service::desktops).
    pub(super) fn stub(path: UserPath, id: Bytes, access: Option<Arc<WorkspaceAccess>>) -> Self {
        let entry = Entry {
            entry: id,
            kind: EntryKind::Folder.into(),
            etag: STUB_ETAG.to_owned(),
            rights: Some(bits::READ),
            ..Entry::default()
        };
        Self { path, entry, around: Surroundings { access, ..Surroundings::default() } }
    }

    /// Returns the path as the client sees it.
    pub(in crate::dav) fn shown(&self, mount: &Mount) -> UserPath {
        self.around.shown_as.clone().unwrap_or_else(|| mount.shown(&self.path))
    }

    pub(in crate::dav) fn href(&self, mount: &Mount) -> String {
        mount.href_of_shown(&self.shown(mount)) + if is_folder(&self.entry) { "/" } else { "" }
    }
}

/// Some known entries, followed by the members of a folder.
pub(in crate::dav) struct Members {
    known: IntoIter<ListedEntry>,
    /// The rest of the current page of `folder`.
    page: IntoIter<Entry>,
    folder: Option<FolderReader>,
    /// The subfolders that the pages have not had yet. Those that remain are stubs.
    unseen: Subfolders,
    around: Surroundings,
    /// The sync folder whose top is listed, if any.
    top: SyncFolder,
}

impl Members {
    /// The folder's members get the surroundings of the first known entry.
    pub(in crate::dav) fn new(known: Vec<ListedEntry>, folder: Option<FolderReader>) -> Self {
        let around = known.first().map(|first| first.around.clone()).unwrap_or_default();
        let unseen = Subfolders::new();
        Self {
            known: known.into_iter(),
            page: IntoIter::default(),
            folder,
            unseen,
            around,
            top: SyncFolder::default(),
        }
    }

    /// Adds a stub for each of these subfolders that the folder's listing lacks.
    pub(super) fn with_stubs(self, unseen: Subfolders) -> Self {
        Self { unseen, ..self }
    }

    /// Makes the listing fail at a member that has got a taken name since the request began.
    pub(in crate::dav) fn at_top_of(self, top: SyncFolder) -> Self {
        Self { top, ..self }
    }

    /// Writes all entries between two texts. The second is sent only if the whole folder was read.
    pub(in crate::dav) fn into_body(
        self,
        [begin, end]: [&'static str; 2],
        write: impl Fn(&mut String, &ListedEntry) + Send + 'static,
    ) -> Body {
        let first = Some((self, write, begin.to_owned()));
        Body::from_stream(stream::try_unfold(first, move |state| async move {
            let Some((mut members, write, mut text)) = state else { return Ok(None) };
            while text.len() < PIECE_BYTES {
                match members.next().await.inspect_err(log) {
                    Ok(Some(item)) => write(&mut text, &item),
                    Ok(None) => return Ok(Some((text + end, None))),
                    Err(failure) => return Err(BodyError::after(&failure)),
                }
            }
            Ok(Some((text, Some((members, write, String::new())))))
        }))
    }

    /// Each item contains its whole path, so items are built one at a time to save memory.
    async fn next(&mut self) -> Result<Option<ListedEntry>, Failure> {
        if let Some(item) = self.known.next() {
            return Ok(Some(item));
        }
        let Some(folder) = &mut self.folder else { return Ok(None) };
        loop {
            if let Some(entry) = self.page.find(|entry| !entry.is_bin()) {
                self.unseen.remove(&entry.name);
                let path = member_path(&self.top, folder, &entry.name)?;
                return Ok(Some(ListedEntry { path, entry, around: self.around.clone() }));
            }
            let Some(mut page) = Box::pin(folder.next_page()).await? else { break };
            if let Some(bookmarks) = &self.around.bookmarks {
                Box::pin(bookmarks.mark(&mut page)).await?;
            }
            self.page = page.into_iter();
        }
        let Some((name, id)) = self.unseen.pop_first() else { return Ok(None) };
        let path = member_path(&self.top, folder, &name)?;
        Ok(Some(ListedEntry::stub(path, id, self.around.access.clone())))
    }
}

fn member_path(top: &SyncFolder, folder: &FolderReader, name: &str) -> Result<UserPath, Failure> {
    let path = folder.place().path().child(name)?;
    if top.listed(&path).is_none() {
        let why = format!("{path}: this has no name in the sync folder yet; try again");
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    Ok(path)
}
