//! Streams files and folders as a zip archive, without compression and without temporary files.
//!
//! All names are listed first, so that a selection that is too large is refused with an HTTP error
//! status. The archive contains the entries that the caller may download, and leaves out recycle
//! bins. A short text stands in for a file that the virus scanner has blocked.
//!
//! Invariant: an archive that cannot be finished is aborted before its central directory, so it
//! never looks complete. Its names and versions are those of one instant in each datasource.

mod encoder;
pub(crate) mod members;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{TryStreamExt, stream};
use http::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use skep_metadata::query::path_bytes;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::Entry;
use skep_placement::chunk::FileHasher;
use skep_placement::ids::{EntryId, VersionId};
use skep_ports::error_code::{ErrorCode, Failure, ScanRefusal};
use skep_ports::transfer_retry::TransferRetry;
use skep_ports::{BodyError, ByteStream};

use self::encoder::{ZipEncoder, ZipEntry, ZipError};
use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadContent};
use crate::exchange::download::{DownloadMode, attachment};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::audit::refused_item::refused_at;
use crate::service::collected_size::CollectedSize;
use crate::service::content::{OpenFile, unrestored};
use crate::service::files::tree::{StatRequest, entry_id, is_folder};
use crate::service::files::tree_walk::TreeWalk;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

/// The memory that the zip writer keeps for each entry, apart from its name.
const DIRECTORY_ENTRY_BYTES: usize = 300;

/// The maximum number of bytes that are copied at once. The rest of a chunk stays charged to the
/// budget for reads.
const PIECE_BYTES: usize = 128 * 1024;

/// The number of files, and the time, with which an archive tries the virus scanner beforehand.
const FILES_TRIED_MAX: usize = 100;
const TRIAL_WAIT: Duration = Duration::from_secs(8);

const WIDE_BACKSLASH: char = '\u{ff3c}';
const WIDE_COLON: char = '\u{ff1a}';

type DownloadProof = Authorized<ReadContent, Place>;

/// Answers with an archive of the given files and folders.
pub(crate) async fn response(caller: &Caller, paths: &[UserPath]) -> Result<Response, Failure> {
    Archive::plan(caller, paths).await?.into_response(DownloadMode::Body).await
}

/// Fails if an archive of these files and folders would be refused for want of a virus scan.
pub(crate) async fn check_scanned(caller: &Caller, paths: &[UserPath]) -> Result<(), Failure> {
    if caller.view().scanner()?.is_some_and(|it| it.enabled) {
        Archive::plan(caller, paths).await?.try_scanner_briefly().await?;
    }
    Ok(())
}

/// The list of entries of an archive.
pub(crate) struct Archive {
    service: Service,
    context: RequestContext,
    /// The selected items, each with its name in the archive. One without a name is left out, so
    /// that its members are at the top.
    selected: Vec<(DownloadProof, String)>,
    entries: VecDeque<ArchiveEntry>,
    /// The hash of all versions, by which a repeated download is recognised.
    versions: FileHasher,
    memory: CollectedSize,
}

#[derive(Clone)]
struct ArchiveEntry {
    /// The index of the selected item, and the path below it.
    selected: usize,
    below: Vec<String>,
    id: EntryId,
    version: VersionId,
    is_folder: bool,
    mtime: u64,
}

impl Archive {
    /// Lists the selected items and everything below them.
    pub(crate) async fn plan(caller: &Caller, paths: &[UserPath]) -> Result<Self, Failure> {
        if !(1..=limits::ARCHIVE_SELECTION).contains(&paths.len()) {
            let why = format!("path: select 1 to {} items", limits::ARCHIVE_SELECTION);
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let mut archive = Self::empty(caller)?;
        let (mut names, mut tops) = (BTreeSet::new(), Vec::new());
        for path in paths {
            for mut proof in proofs_at(caller, path)? {
                let (service, context) = (&archive.service, archive.context.continued());
                let top = service.stat_if_exists(&mut proof, StatRequest::default(), &context);
                let (top, place) = (top.await?, proof.subject());
                let Some(top) = top else {
                    // Like a listing, leave out a hidden root that the caller has not named.
                    if place.path().below().len() > path.below().len() {
                        continue;
                    }
                    return Err(Failure::not_found(&path.to_string()));
                };
                let root = place.is_share().then(|| place.root_record().name.as_str());
                let name = place.path().below().last().map(String::as_str).or(root);
                let name = name.unwrap_or(&place.workspace().slug).to_owned();
                if !names.insert(name.clone()) {
                    let why = format!("path: two of the selected items are named {name:?}");
                    return Err(Failure::new(ErrorCode::BadRequest, why));
                }
                tops.push((proof, name, top));
            }
        }
        let mut stamps = BTreeMap::new();
        for (proof, name, top) in tops {
            let datasource = proof.subject().datasource();
            let stamp = match stamps.get(&datasource) {
                Some(stamp) => *stamp,
                None => caller.service().last_stamp(datasource).await?,
            };
            stamps.insert(datasource, stamp);
            archive.memory.add(2 * path_bytes(proof.subject().path().names()))?;
            archive.select(caller, TreeWalk::pinned(proof, &top, stamp), name, &top).await?;
        }
        archive.check_names_differ()?;
        unrestored::check_all(caller.service())?;
        Ok(archive)
    }

    fn empty(caller: &Caller) -> Result<Self, Failure> {
        let mut archive = Self {
            service: caller.service().clone(),
            context: caller.context().clone(),
            selected: Vec::new(),
            entries: VecDeque::new(),
            versions: FileHasher::new(),
            memory: caller.service().collected_size(),
        };
        // Charge the output buffers to the memory budget, which limits the number of open archives.
        archive.memory.add(limits::COLLECTED_BYTES_FREE)?;
        Ok(archive)
    }

    /// Refuses names that [`name_in_archive`] makes equal, since one would overwrite the other.
    fn check_names_differ(&self) -> Result<(), Failure> {
        let mut hashes = BTreeSet::new();
        for entry in &self.entries {
            let name = name_in_archive(&self.selected[entry.selected].1, &entry.below);
            if !name.contains([WIDE_BACKSLASH, WIDE_COLON]) {
                continue;
            }
            let mut hasher = FileHasher::new();
            hasher.update(name.as_bytes());
            if !hashes.insert(hasher.hash()) {
                let why = format!("path: two items would be named {name:?}; rename one of them");
                return Err(Failure::new(ErrorCode::BadRequest, why));
            }
        }
        Ok(())
    }

    async fn select(
        &mut self,
        caller: &Caller,
        mut walk: TreeWalk<ReadContent>,
        name: String,
        top: &Entry,
    ) -> Result<(), Failure> {
        self.add(Vec::new(), top)?;
        while is_folder(top) && walk.has_more() {
            for found in walk.next_page(caller).await? {
                if !found.is_of_bin() {
                    self.add(found.names, &found.entry.unwrap_or_default())?;
                }
            }
        }
        audit_withheld(caller, &walk);
        self.selected.push((walk.into_proof(), name));
        Ok(())
    }

    fn add(&mut self, below: Vec<String>, entry: &Entry) -> Result<(), Failure> {
        self.memory.add(DIRECTORY_ENTRY_BYTES + 2 * path_bytes(&below))?;
        self.versions.update(&entry.entry);
        self.versions.update(&entry.version);
        let (selected, is_folder) = (self.selected.len(), is_folder(entry));
        let (id, mtime) = (entry_id(entry), entry.mtime);
        let version = VersionId::try_from(entry.version.as_ref()).unwrap_or_default();
        self.entries.push_back(ArchiveEntry { selected, below, id, version, is_folder, mtime });
        Ok(())
    }

    /// Starts the archive. For a link visitor, it counts as one download.
    pub(crate) async fn into_response(mut self, mode: DownloadMode) -> Result<Response, Failure> {
        let name = match self.selected.as_slice() {
            [(_, name)] if !name.is_empty() => name.as_str(),
            _ => "files",
        };
        let headers = [
            (CONTENT_TYPE, "application/zip".to_owned()),
            (CACHE_CONTROL, "no-store".to_owned()),
            (CONTENT_DISPOSITION, attachment(&format!("{name}.zip"))),
        ];
        if mode == DownloadMode::HeadOnly {
            return Ok(headers.into_response());
        }
        if self.service.metadata().system_stale().scanner()?.is_some_and(|it| it.enabled) {
            self.try_scanner_briefly().await?;
            self.context = self.context.continued();
        }
        if let Some((proof, _)) = self.selected.first() {
            self.service.take_download(proof, &self.versions.hash(), &self.context).await?;
        }
        self.memory.lend_to(self.context.connection.as_ref());
        let encoder = Some(ZipEncoder::default());
        let zip = ZipStream { archive: self, encoder, file: None, rest: Bytes::new() };
        let pieces = stream::try_unfold(zip, |mut zip| async move {
            match zip.next_piece().await {
                Ok(piece) => Ok(piece.map(|piece| (piece, zip))),
                Err(failure) => {
                    crate::exchange::wire::log(&failure);
                    Err(BodyError::after(&failure))
                }
            }
        });
        Ok((headers, Body::from_stream(pieces)).into_response())
    }

    async fn try_scanner_briefly(&mut self) -> Result<(), Failure> {
        tokio::time::timeout(TRIAL_WAIT, Box::pin(self.try_scanner())).await.unwrap_or(Ok(()))
    }

    /// Fails if the first files need a scanner that is down. Later, the archive can only break off.
    async fn try_scanner(&mut self) -> Result<(), Failure> {
        let files = self.entries.iter().filter(|entry| !entry.is_folder).take(FILES_TRIED_MAX);
        let files: Vec<ArchiveEntry> = files.cloned().collect();
        for entry in files {
            if let Ok(file) = self.open_file(&entry).await
                && let Err(failure) = file.check_verdict().await
                && failure.scan == Some(ScanRefusal::NotScanned)
            {
                return Err(failure);
            }
        }
        Ok(())
    }

    /// Opens a file with the rights that the caller has now, and returns its size and its bytes.
    async fn open(&mut self, entry: &ArchiveEntry) -> Result<(u64, ByteStream), Failure> {
        let mut retry = TransferRetry::default();
        loop {
            match self.try_open(entry).await {
                Ok(opened) => return Ok(opened),
                Err(failure) => retry.wait_after(failure).await?,
            }
        }
    }

    async fn try_open(&mut self, entry: &ArchiveEntry) -> Result<(u64, ByteStream), Failure> {
        let file = self.open_file(entry).await?;
        let size = file.size();
        Ok((size, file.read_for_archive(0, size, &self.context.continued()).await?))
    }

    async fn open_file(&mut self, entry: &ArchiveEntry) -> Result<OpenFile, Failure> {
        let (service, context) = (&self.service, self.context.continued());
        let (proof, _) = &mut self.selected[entry.selected];
        if proof.is_old() {
            proof
                .renew_in_place(service.metadata(), service.now_micros(), context.deadline())
                .await?;
        }
        let path = proof.subject().path().descendant(&entry.below)?;
        let proof = proof.also_in_part(&service.metadata().system_stale(), &path)?;
        service.open_listed(proof, (entry.id, entry.version), &context).await
    }
}

/// Records in the audit log that an archive lacks files that the caller may not download.
fn audit_withheld(caller: &Caller, walk: &TreeWalk<ReadContent>) {
    let Some(folder) = walk.withheld_in() else { return };
    let why = "files that may not be downloaded were left out of the archive";
    let failure = refused_at(folder, bits::DOWNLOAD, Failure::new(ErrorCode::Forbidden, why));
    caller.app().refusals().note(&failure, caller.context(), folder.path().to_string());
}

/// Authorizes a path. The top level of a workspace stands for all roots that the caller may see.
fn proofs_at(caller: &Caller, path: &UserPath) -> Result<Vec<DownloadProof>, Failure> {
    let proof = caller.at::<ReadContent>(path)?;
    if !proof.subject().is_top_level() {
        return Ok(vec![proof]);
    }
    let roots = proof.subject().workspace().roots.iter();
    let proofs = roots.map(|root| caller.at(&path.child(&root.name)?));
    proofs.filter(|proof| !proof.as_ref().is_err_and(|it| it.code == ErrorCode::NotFound)).collect()
}

/// An archive that is being sent.
struct ZipStream {
    archive: Archive,
    /// The encoder, or `None` after the central directory.
    encoder: Option<ZipEncoder>,
    /// The rest of the current file.
    file: Option<ByteStream>,
    /// The bytes that were read from `file` but not written yet.
    rest: Bytes,
}

impl ZipStream {
    async fn next_piece(&mut self) -> Result<Option<Bytes>, Failure> {
        self.archive.memory.renew();
        let piece = match &mut self.file {
            _ if !self.rest.is_empty() => Some(std::mem::take(&mut self.rest)),
            Some(file) => file.try_next().await?,
            None => None,
        };
        let Some(encoder) = &mut self.encoder else { return Ok(None) };
        if let Some(mut piece) = piece {
            if piece.len() > PIECE_BYTES {
                self.rest = piece.split_off(PIECE_BYTES);
            }
            return Ok(Some(encoder.write(&piece).map_err(zip_failure)?.into()));
        }
        self.file = None;
        let Some(entry) = self.archive.entries.pop_front() else {
            let end = encoder.finish().map_err(zip_failure)?;
            self.encoder = None;
            return Ok(Some(end.into()));
        };
        let name = name_in_archive(&self.archive.selected[entry.selected].1, &entry.below);
        let mut next = ZipEntry { name, size: 0, mtime_seconds: entry.mtime / 1_000_000 };
        if entry.is_folder {
            next.name.push('/');
        } else {
            let (size, bytes) = match self.archive.open(&entry).await {
                Err(failure) if failure.scan == Some(ScanRefusal::Blocked) => {
                    next.name.push_str(" (left out).txt");
                    let note = Bytes::from(format!("{}\n", failure.detail));
                    (note.len() as u64, Box::pin(stream::iter([Ok(note)])) as ByteStream)
                }
                opened => opened?,
            };
            next.size = size;
            self.file = Some(bytes);
        }
        Ok(Some(encoder.start(next).map_err(zip_failure)?.into()))
    }
}

/// Joins names. Backslashes and colons are replaced by their full-width forms. Windows treats them
/// as path syntax, so a name could otherwise escape the folder into which the archive is unpacked.
fn name_in_archive(top: &str, below: &[String]) -> String {
    let top = Some(top).filter(|top| !top.is_empty());
    let names: Vec<&str> = top.into_iter().chain(below.iter().map(String::as_str)).collect();
    let safe = |character| match character {
        '\\' => WIDE_BACKSLASH,
        ':' => WIDE_COLON,
        other => other,
    };
    names.join("/").chars().map(safe).collect()
}

fn zip_failure(error: ZipError) -> Failure {
    Failure::new(ErrorCode::Internal, format!("the archive could not be written: {error}"))
}
