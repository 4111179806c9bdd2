//! The values of ownCloud's properties, which sync clients and rclone ask for.

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{Entry, WorkspaceRecord};
use skep_placement::chunk::{FileHasher, hash};
use skep_placement::ids::EntryId;
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::auth::rights::{ReadTree, if_allowed};
use crate::exchange::conditions::RIGHTS_SUFFIX;
use crate::exchange::digest::hex;
use crate::request::dav_address::DavArea;
use crate::request::quirks::Quirk;
use crate::service::desktops::is_desktop;
use crate::service::desktops::workspaces::shares_ids;
use crate::service::files::tree::is_folder;
use crate::service::objects::read_only;
use crate::service::paths::user_path::UserPath;
use crate::service::sync_folder::file_id::FileId;

/// The XML namespace of these properties.
pub(super) const OWNCLOUD: &str = "http://owncloud.org/ns";

/// The checksums that the clients know. They refuse a download that has another.
pub(crate) const CHECKSUM_TYPES: [&str; 3] = ["SHA1", "SHA256", "MD5"];

/// A caller's access to one workspace.
#[derive(Debug, Default)]
pub(super) struct WorkspaceAccess {
    ids: FileIds,
    is_desktop: bool,
    empties_kept_folders: bool,
    shows_file_ids: bool,
    writable_roots: Vec<UserPath>,
    /// A hash of everything besides the tree that decides what a listing shows.
    digest: String,
    /// A number that changes when a restore or a forced recovery may have lost changes. Clients
    /// then upload what the server lacks, instead of deleting it.
    pub(super) fingerprint: u64,
}

impl WorkspaceAccess {
    /// Returns the access to the list of workspaces, which nobody can change.
    pub(super) fn of_list(caller: &Caller) -> Result<Self, Failure> {
        // Each new generation is greater than all earlier ones, in any group.
        let newest = caller.view().newest_generation()?;
        // A client that has missed a switch of the layout must not delete the former home.
        let fingerprint = newest.wrapping_add(caller.sync_folder().switched_at());
        let is_desktop = is_desktop(caller);
        let shows_file_ids = FileId::is_shown(caller, caller.sync_folder());
        Ok(Self {
            is_desktop,
            shows_file_ids,
            fingerprint,
            digest: fingerprint.to_string(),
            ..Self::default()
        })
    }

    /// Returns the access to the stub of the workspace with this id.
    pub(super) fn of_stub(caller: &Caller, workspace: Bytes) -> Self {
        let ids =
            FileIds { workspace, are_shared: false, has_home: caller.sync_folder().has_home() };
        Self { ids, is_desktop: true, shows_file_ids: true, ..Self::default() }
    }

    /// Returns the access to the workspace that a path is in.
    pub(super) fn of(caller: &Caller, path: &UserPath) -> Result<Self, Failure> {
        let (top, mut access) = (caller.place(path.prefix(1))?, Self::of_list(caller)?);
        access.ids = FileIds::of(caller, top.workspace())?;
        access.empties_kept_folders = Quirk::EmptiesKeptFolders.applies(&caller.context().facts);
        let mut hasher = FileHasher::new();
        hasher.update(&[&access.ids.workspace[..], access.digest.as_bytes()].concat());
        if access.is_desktop {
            // A desktop keeps the letters and ids of a folder's members until this ETag changes.
            hasher.update(format!("desktop {}", access.ids.are_shared).as_bytes());
        }
        if access.empties_kept_folders {
            hasher.update(b"removable roots");
        }
        for root in top.roots(caller.view(), caller.who())? {
            let is_writable = read_only::is_editable(caller, &root);
            access.writable_roots.extend(is_writable.then(|| root.root_path()));
            let proof = if_allowed(caller.authorize::<ReadTree, _>(root))?;
            let reach = proof.as_ref().map(|proof| proof.reach());
            hasher.update(format!("{is_writable} {reach:?}").as_bytes());
        }
        Ok(Self { digest: hex(&hasher.hash()[..8]), ..access })
    }

    /// Returns the ETag for sync clients, which enter a folder only if its ETag has changed.
    pub(super) fn etag(&self, entry: &Entry) -> String {
        if is_folder(entry) {
            [entry.etag.as_str(), RIGHTS_SUFFIX, &self.digest].concat()
        } else {
            entry.etag.clone()
        }
    }

    /// Returns an entry's id. A workspace keeps its own when it gets another root.
    pub(super) fn id(&self, path: &UserPath, entry: &Entry) -> String {
        self.ids.of_entry(if path.below().is_empty() { &[] } else { &entry.entry[..] })
    }

    /// Returns an entry's `oc:fileid`: a [`FileId`], or else a hash that cannot be looked up.
    pub(super) fn number(&self, area: DavArea, path: &UserPath, entry: &Entry) -> u64 {
        let id: &[u8] = if path.below().is_empty() { &[] } else { &entry.entry[..] };
        if area == DavArea::Sync && self.shows_file_ids {
            return self.ids.number(id).number();
        }
        let hashed = hash(&[&self.ids.workspace[..], id].concat());
        // 52 bits fit into a number of JavaScript.
        u64::from_be_bytes(hashed.first_chunk().copied().unwrap_or_default()) >> 12
    }

    /// Returns the caller's rights as letters: G read, W write, C add files, K add folders,
    /// D delete, N rename and V move.
    ///
    /// A desktop gets C and K on every folder, because it deletes what is new in a folder without
    /// them. If the upload is refused instead, it keeps the file and reports an error.
    ///
    /// ownCloud's gets D, N and V on a writable workspace and its roots. It then sends one request
    /// for the whole folder, which is refused. Without them, it would remove each member.
    pub(super) fn permissions(&self, path: &UserPath, entry: &Entry) -> String {
        let most = match self.writable_roots.iter().find(|root| path.is_within(root)) {
            Some(root) if root == path => bits::ADD | bits::CHANGE,
            Some(_) => bits::WRITING,
            None => 0,
        };
        let rights = entry.rights.unwrap_or(bits::ALL) & most;
        let letters = |right: u32, text: &'static str| if rights & right == 0 { "" } else { text };
        let writing = match is_folder(entry) {
            true if self.is_desktop => "CK",
            true => letters(bits::ADD, "CK"),
            false => letters(bits::CHANGE, "W"),
        };
        let would_be_emptied = self.empties_kept_folders
            && self.writable_roots.iter().any(|root| root.is_within(path));
        let removing = if would_be_emptied { "DNV" } else { letters(bits::REMOVE, "DNV") };
        ["G", removing, writing].concat()
    }
}

/// The ids of one workspace's entries, by which clients follow a move.
#[derive(Debug, Default)]
pub(crate) struct FileIds {
    workspace: Bytes,
    /// True if an id survives a move to another workspace or datasource. It must not if the caller
    /// can see one entry in two workspaces, because a client would take that for a move too.
    are_shared: bool,
    /// False for the layout in which clients may hold the hashed ids of earlier releases.
    has_home: bool,
}

impl FileIds {
    pub(crate) fn of(caller: &Caller, workspace: &WorkspaceRecord) -> Result<Self, Failure> {
        Ok(Self {
            workspace: workspace.id.clone(),
            are_shared: shares_ids(caller, workspace)?,
            has_home: caller.sync_folder().has_home(),
        })
    }

    fn number(&self, entry: &[u8]) -> FileId {
        if self.workspace.is_empty() {
            return FileId::WORKSPACES;
        }
        let is_top = entry.is_empty() || entry == EntryId::ROOT.0;
        FileId::of(if is_top { &self.workspace[..] } else { entry })
    }

    /// Returns the id of an entry, or that of the workspace itself if `entry` is empty.
    pub(crate) fn of_entry(&self, entry: &[u8]) -> String {
        // The roots of all datasources have the same entry id.
        let is_shared = self.are_shared && !entry.is_empty() && entry != EntryId::ROOT.0;
        if self.has_home {
            // Clients take the digits before the first letter for `oc:fileid`.
            let workspace = if is_shared { String::new() } else { hex(&self.workspace) };
            return format!("{:08}s{}{workspace}", self.number(entry), hex(lineage::of(entry)));
        }
        let named = if is_shared {
            hash(lineage::of(entry))
        } else {
            hash(&[&self.workspace[..], entry].concat())
        };
        hex(&named[..16])
    }
}

/// Returns the checksums of a file that its upload has left, such as `SHA1:0a1b`.
pub(super) fn checksums(entry: &Entry) -> impl Iterator<Item = String> + use<> {
    let (kind, digest) = entry.checksum.split_once(':').unwrap_or_default();
    // A dash marks a checksum of the checksums of parts.
    let is_known = CHECKSUM_TYPES.contains(&kind) && !digest.contains('-');
    let md5 = (!entry.md5.is_empty() && kind != "MD5").then(|| format!("MD5:{}", hex(&entry.md5)));
    is_known.then(|| entry.checksum.clone()).into_iter().chain(md5)
}
