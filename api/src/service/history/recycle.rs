//! Restores entries from the recycle bin.
//!
//! Invariant: an entry returns below the root of the workspace that shows its bin. The slug in its
//! note is not trusted, because it may name another workspace by now.

mod moved_folder;

use bytes::Bytes;
use skep_metadata::state::{lineage, rights};
use skep_metadata::undo::recreate_parents;
use skep_metadata::wire::meta::v1::{
    BatchStep, Entry, EntryPath, LocateQuery, MoveEntry, TreeBatch, answer, batch_step, query,
    tree_command,
};
use skep_ports::error_code::{ErrorCode, Failure};

use super::stand_in;
use crate::auth::rights::{Authorized, WriteTree};
use crate::request::context::RequestContext;
use crate::service::files::transfer::check_move;
use crate::service::files::tree::{StatRequest, check_same_entry};
use crate::service::paths::place::{Place, RECYCLE_BIN};
use crate::service::paths::user_path::UserPath;
use crate::service::{Service, required};

/// The note that holds a recycled entry's original path, as a JSON string.
pub(super) const NOTE: &str = "pydio:recycle_restore";

/// Returns the note value that records this place as an entry's original path.
///
/// Several shares can show the same recycle bin under different slugs, so a deletion through a
/// share records a relative path.
pub(crate) fn note_of_place(place: &Place) -> String {
    let path = if place.is_share() || place.space().is_some() {
        format!("./{}", place.below().join("/"))
    } else {
        place.path().to_string()
    };
    serde_json::Value::String(path).to_string()
}

/// Returns the original path that a note in the bin at `bin` records, below that bin's root. `find`
/// resolves one of the caller's paths.
pub(super) fn path_of_note(
    bin: &Place,
    note: &str,
    find: impl FnOnce(UserPath) -> Option<Place>,
) -> Result<UserPath, Failure> {
    let root = bin.root_path();
    if let Some(relative) = note.strip_prefix("./") {
        return root.descendant(relative.parse::<UserPath>()?.names());
    }
    let path: UserPath = note.parse()?;
    // Several workspaces can show the same root, some under its name and some without it.
    let is_same_root = |it: &Place| it.datasource() == bin.datasource() && it.root() == bin.root();
    if let Some(place) = find(path.clone()).filter(is_same_root) {
        return root.descendant(place.below());
    }
    // The note lacks the name of the root if its workspace had only one.
    root.descendant(path.below().strip_prefix(root.below()).unwrap_or_else(|| path.below()))
}

/// Returns the folder whose recycle bin receives a replaced entry, or `None` if the workspace
/// deletes permanently.
pub(crate) fn bin_root(place: &Place) -> Option<EntryPath> {
    place.has_recycle_bin().then(|| place.root())
}

/// An entry in a recycle bin, with the proof that the caller may take it out.
#[derive(Debug)]
pub struct RecycledEntry {
    proof: Authorized<WriteTree, Place>,
    entry: Bytes,
    /// The path from which the entry was deleted, or that path in its folder's new place.
    pub destination: UserPath,
    /// True if its folder's new place could give it new readers.
    pub(crate) needs_consent: bool,
    /// The ids of the folders above the destination, if that is a new place.
    parents: Option<Vec<Bytes>>,
}

impl Service {
    /// Looks up a recycled entry. Unless `expected_id` is empty, the entry must have that id.
    /// `find` resolves one of the caller's paths. `into_shares` tells whether the entry may follow
    /// its folder to new readers. If it is absent, such an entry returns to its old path.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`]; [`ErrorCode::BadRequest`] if the entry is not in a recycle bin, or
    /// is inside a recycled folder; [`ErrorCode::PreconditionFailed`] if it has another id;
    /// [`ErrorCode::IntoShares`].
    pub async fn find_recycled(
        &self,
        mut proof: Authorized<WriteTree, Place>,
        expected_id: &str,
        into_shares: Option<bool>,
        find: impl FnOnce(UserPath) -> Option<Place>,
        context: &RequestContext,
    ) -> Result<RecycledEntry, Failure> {
        let shown = proof.subject().path().to_string();
        // The bin of a cell, or of an inherited personal folder, is below the workspace's root.
        let inner = proof.subject().below().split_last().and_then(|(_, way)| way.split_last());
        let inner = inner
            .filter(|(bin, _)| *bin == RECYCLE_BIN && !proof.subject().is_in_recycle_bin())
            .map(|(_, way)| way.to_vec());
        if !proof.subject().is_in_recycle_bin() && inner.is_none() {
            return Err(Failure::new(
                ErrorCode::BadRequest,
                format!("{shown}: it is not in a recycle bin"),
            ));
        }
        let entry =
            self.stat_if_exists(&mut proof, StatRequest { with_meta: true }, context).await?;
        let entry = entry.ok_or_else(|| Failure::not_found(&shown))?;
        check_same_entry(&entry, expected_id).map_err(|failure| failure.at(&shown))?;
        let note = entry
            .meta
            .iter()
            .find(|note| note.namespace == NOTE)
            .and_then(|note| serde_json::from_str::<String>(&note.json).ok());
        let note = note.ok_or_else(|| {
            let why = format!(
                "{shown}: its original path is not recorded; restore the folder it was recycled \
                 with, or move it"
            );
            Failure::new(ErrorCode::BadRequest, why)
        })?;
        let destination = match inner {
            Some(way) => {
                let below: UserPath =
                    note.split_once('/').map_or("", |(_, below)| below).parse()?;
                proof.subject().root_path().descendant(&way)?.descendant(below.names())?
            }
            None => path_of_note(proof.subject(), &note, find)?,
        };
        let mut recycled = RecycledEntry {
            proof,
            entry: entry.entry,
            destination,
            needs_consent: false,
            parents: None,
        };
        Box::pin(moved_folder::follow(self, &mut recycled, into_shares, context)).await?;
        Ok(recycled)
    }

    /// Moves an entry from the recycle bin to its destination and creates missing parents, in one
    /// command. A folder replaces the one that an earlier restore has created in its place.
    ///
    /// # Errors
    /// [`ErrorCode::AlreadyExists`] if the name is now taken, [`ErrorCode::AcrossDatasources`],
    /// [`ErrorCode::NotFound`], [`ErrorCode::Conflict`] if a folder with other readers has taken a
    /// parent's name; [`ErrorCode::Unknown`].
    pub async fn restore_recycled(
        &self,
        recycled: RecycledEntry,
        to: Authorized<WriteTree, Place>,
        context: &RequestContext,
    ) -> Result<Entry, Failure> {
        let RecycledEntry { proof: mut from, entry, parents, .. } = recycled;
        let (bin, place) = (from.subject().clone(), to.subject().clone());
        if bin.datasource() != place.datasource() {
            let why = format!(
                "{} came from {}, which is now in another datasource; move it instead",
                bin.path(),
                place.path()
            );
            return Err(Failure::new(ErrorCode::AcrossDatasources, why));
        }
        check_move(&bin, &place)?;
        let former = match parents {
            Some(parents) => parents,
            None => self.former_parents(&mut from, &entry, &place, context).await?,
        };
        let parents = self.check_parents(&place, &former, context).await?;
        let restore = MoveEntry {
            from: Some(bin.entry()),
            to: Some(place.entry()),
            expected: entry,
            target_condition: parents.guard(None),
            restore: true,
            ..MoveEntry::default()
        };
        let replacing =
            Box::pin(stand_in::replacing_steps(self, &place, &restore, context)).await?;
        let has_stand_in = replacing.is_some();
        let steps = replacing.unwrap_or_else(|| {
            let recreate = recreate_parents(&place.entry(), &former, &mut || self.draw_id());
            recreate.into_iter().chain([batch_step::What::MoveEntry(restore)]).collect()
        });
        let steps = steps.into_iter().map(|what| BatchStep { what: Some(what) }).collect();
        let what = tree_command::What::Batch(TreeBatch { steps });
        let back = context.continued().without_inheritance();
        let proposed = match self.propose_transfer(&from, &to, what, &back).await {
            Err(failure) if has_stand_in => return Err(stand_in::as_taken_name(failure, &place)),
            proposed => proposed?,
        };
        let moved = proposed.done.steps.into_iter().next_back();
        required(moved.and_then(|done| done.entry), "entry")
    }

    /// Returns the ids that the folders above `place` had when the entry was deleted. An id that is
    /// not known is empty. Fails if the entry would leave a restricted folder behind.
    async fn former_parents(
        &self,
        recycled: &mut Authorized<WriteTree, Place>,
        entry: &Bytes,
        place: &Place,
        context: &RequestContext,
    ) -> Result<Vec<Bytes>, Failure> {
        let question = query::What::Locate(LocateQuery { entry: entry.clone() });
        let deleted_from = match self.ask(recycled, question, context).await? {
            answer::What::Locate(found) => found.recycled_from,
            _ => Vec::new(),
        };
        let mut former: Vec<Bytes> = deleted_from.iter().rev().cloned().collect();
        former.resize(place.entry().names.len().saturating_sub(1), Bytes::new());
        former.reverse();
        // The ids need not line up with the path: a restore records the path that it gave to the
        // entry's folder, and an entry may have passed through several bins.
        let is_among = |id: &[u8], all: &[Bytes]| all.iter().any(|it| lineage::are_related(it, id));
        let current = self.folders_above(place, former.len(), context).await?;
        for (was, is) in former.iter_mut().zip(current) {
            if let Some(is) = is.filter(|is| is_among(&is.entry, &deleted_from)) {
                *was = is.entry;
            }
        }
        let left: Vec<Bytes> =
            deleted_from.into_iter().filter(|folder| !is_among(folder, &former)).collect();
        // An entry that returns to an inner bin keeps the protection of those folders.
        if left.is_empty() || place.below().iter().any(|name| name == RECYCLE_BIN) {
            return Ok(former);
        }
        let view = self.metadata().system(context.continued().deadline()).await?;
        if rights::restricts_any(&view, &left)? {
            let why = "it was deleted from a folder with restricted access that is no longer on \
                       its path; move it to where it belongs instead";
            return Err(Failure::new(ErrorCode::Conflict, why).at(&place.path().to_string()));
        }
        Ok(former)
    }
}
