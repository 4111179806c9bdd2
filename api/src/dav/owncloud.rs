//! The values of ownCloud's properties, which sync clients and rclone ask for.

use bytes::Bytes;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::Entry;
use skep_placement::chunk::{FileHasher, hash};

use crate::app::Caller;
use crate::auth::rights::{ReadTree, WriteTree, if_allowed};
use crate::error_code::Failure;
use crate::exchange::conditions::RIGHTS_SUFFIX;
use crate::exchange::digest::hex;
use crate::service::files::tree::is_folder;
use crate::service::paths::user_path::UserPath;

/// The XML namespace of these properties.
pub(super) const OWNCLOUD: &str = "http://owncloud.org/ns";

/// The checksums that the clients know. They refuse a download that has another.
pub(crate) const CHECKSUM_TYPES: [&str; 3] = ["SHA1", "SHA256", "MD5"];

/// A caller's access to one workspace.
#[derive(Debug, Default)]
pub(super) struct WorkspaceAccess {
    workspace: Bytes,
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
        let newest = caller.view().groups()?.iter().map(|group| group.generation).max();
        let fingerprint = newest.unwrap_or_default();
        Ok(Self { fingerprint, digest: fingerprint.to_string(), ..Self::default() })
    }

    /// Returns the access to the workspace that a path is in.
    pub(super) fn of(caller: &Caller, path: &UserPath) -> Result<Self, Failure> {
        let (top, mut access) = (caller.place(path.prefix(1))?, Self::of_list(caller)?);
        access.workspace = top.workspace().id.clone();
        let mut hasher = FileHasher::new();
        hasher.update(&[&access.workspace[..], access.digest.as_bytes()].concat());
        for root in top.roots(caller.view(), caller.who())? {
            let is_writable = caller.may::<WriteTree>(&root);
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
        file_id(&self.workspace, if path.below().is_empty() { &[] } else { &entry.entry[..] })
    }

    /// Returns the caller's rights as letters: G read, W write, C add files, K add folders,
    /// D delete, N rename and V move.
    pub(super) fn permissions(&self, path: &UserPath, entry: &Entry) -> String {
        let most = match self.writable_roots.iter().find(|root| path.is_within(root)) {
            Some(root) if root == path => bits::ADD | bits::CHANGE,
            Some(_) => bits::WRITING,
            None => 0,
        };
        let rights = entry.rights.unwrap_or(bits::ALL) & most;
        let letters = |right: u32, text: &'static str| if rights & right == 0 { "" } else { text };
        let writing =
            if is_folder(entry) { letters(bits::ADD, "CK") } else { letters(bits::CHANGE, "W") };
        ["G", letters(bits::REMOVE, "DNV"), writing].concat()
    }
}

/// Returns the id by which clients follow a move. It differs between workspaces, because a user can
/// see one entry in several, and a client would take that for a move too.
pub(super) fn file_id(workspace: &[u8], entry: &[u8]) -> String {
    hex(&hash(&[workspace, entry].concat())[..16])
}

/// Returns the checksums of a file that its upload has left, such as `SHA1:0a1b`.
pub(super) fn checksums(entry: &Entry) -> impl Iterator<Item = String> + use<> {
    let (kind, digest) = entry.checksum.split_once(':').unwrap_or_default();
    // A dash marks a checksum of the checksums of parts.
    let is_known = CHECKSUM_TYPES.contains(&kind) && !digest.contains('-');
    let md5 = (!entry.md5.is_empty() && kind != "MD5").then(|| format!("MD5:{}", hex(&entry.md5)));
    is_known.then(|| entry.checksum.clone()).into_iter().chain(md5)
}
