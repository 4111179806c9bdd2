//! Basic tree operations: stat, list versions, create a folder, delete and set times.

use bytes::Bytes;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{
    Absence, CreateFolder, DeleteEntry, Entry, EntryKind, Precondition, SetTimes, StatQuery,
    VersionPage, VersionsQuery, answer, query, tree_command,
};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::handle::Proposed;

use crate::auth::rights::{Action, Authorized, ReadTree, WriteTree};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::audit::reads::AuditedRead;
use crate::service::audit::refused_item::refused_at;
use crate::service::history::recycle::note_of_place;
use crate::service::paths::place::Place;
use crate::service::people::outsiders::conceal_authors;
use crate::service::{Service, id_bytes};

/// The options for a stat.
#[derive(Clone, Copy, Debug, Default)]
pub struct StatRequest {
    /// Includes the entry's notes.
    pub with_meta: bool,
}

/// The options for creating a folder.
#[derive(Clone, Copy, Debug, Default)]
pub struct FolderRequest {
    /// Creates missing parents.
    pub recursive: bool,
    /// Succeeds if the folder already exists.
    pub existing_ok: bool,
    /// The modification time in microseconds, or 0 for the current time.
    pub mtime: u64,
}

/// The options for deleting an entry.
#[derive(Clone, Debug, Default)]
pub struct DeleteRequest {
    /// Bypasses the recycle bin.
    pub permanently: bool,
    /// The precondition on the entry.
    pub condition: Option<Precondition>,
}

/// The result of a deletion.
#[derive(Clone, Debug)]
pub struct Deleted {
    /// The entry as it was before a permanent deletion, or as it now is in the recycle bin.
    pub entry: Entry,
    /// True if the entry bypassed the recycle bin.
    pub permanently: bool,
}

impl Service {
    /// Returns one entry. Creates the user's home folder on first use.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] if it does not exist; [`ErrorCode::Unavailable`].
    pub async fn stat(
        &self,
        mut proof: Authorized<ReadTree, Place>,
        request: StatRequest,
        context: &RequestContext,
    ) -> Result<Entry, Failure> {
        match self.stat_creating_home(&mut proof, request, context).await? {
            Ok(entry) => {
                self.audit_read(&proof, &entry, AuditedRead::Stat, context);
                Ok(entry)
            }
            Err(absence) if absence.horizon != 0 => {
                Err(absent_or_fault(proof.subject(), Some(answer::What::Absence(absence))))
            }
            Err(_absence) => Err(Failure::not_found(&proof.subject().path().to_string())),
        }
    }

    /// Lists a file's versions with numbers below `before`, newest first. If `before` is 0, starts
    /// at the newest version.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`], [`ErrorCode::IsAFolder`], [`ErrorCode::BadRequest`] for a place in
    /// the past.
    pub async fn versions(
        &self,
        mut proof: Authorized<ReadTree, Place>,
        before: u64,
        context: &RequestContext,
    ) -> Result<VersionPage, Failure> {
        if proof.subject().instant() != 0 {
            let why = format!(
                "{}: versions cannot be listed at a past instant; use the path without the time",
                proof.subject().path()
            );
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let question = VersionsQuery {
            path: Some(proof.subject().entry()),
            before,
            limit: limits::PAGE_ENTRIES,
            ..Default::default()
        };
        let answer =
            self.query_creating_home(&mut proof, query::What::Versions(question), context).await?;
        match answer.what {
            Some(answer::What::Versions(mut page)) => {
                let authors = page.versions.iter_mut().map(|version| &mut version.author);
                conceal_authors(self, proof.who(), authors)?;
                Ok(page)
            }
            other => Err(absent_or_fault(proof.subject(), other)),
        }
    }

    /// Creates a folder.
    ///
    /// # Errors
    /// [`ErrorCode::AlreadyExists`], [`ErrorCode::ParentNotFound`], [`ErrorCode::NotAFolder`],
    /// quota and limit errors; [`ErrorCode::Unknown`].
    pub async fn create_folder(
        &self,
        mut proof: Authorized<WriteTree, Place>,
        request: FolderRequest,
        context: &RequestContext,
    ) -> Result<Entry, Failure> {
        let place = proof.subject().clone();
        if place.is_workspace_root() {
            return Err(Failure::new(
                ErrorCode::AlreadyExists,
                format!("{}: the workspace already exists", place.path()),
            ));
        }
        crate::service::sharing::uploads::check_folder(&place)?;
        self.ensure_home(&mut proof, context).await?;
        let command = CreateFolder {
            path: Some(place.entry()),
            entry: id_bytes(self.draw_entry().0),
            recursive: request.recursive,
            parents: self.parent_ids(&place, request.recursive),
            existing_ok: request.existing_ok,
            mtime: request.mtime,
            ..CreateFolder::default()
        };
        let proposed =
            self.propose_tree(&proof, tree_command::What::CreateFolder(command), context).await?;
        entry_of(proposed, &place)
    }

    /// Deletes a file or a whole folder. It is moved to the workspace's recycle bin, unless the
    /// deletion is permanent or it is already in the bin. Once this returns, no reader sees it at
    /// its old path.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`], [`ErrorCode::PreconditionFailed`], [`ErrorCode::Forbidden`] for a
    /// workspace root; [`ErrorCode::Unknown`].
    pub async fn delete(
        &self,
        proof: Authorized<WriteTree, Place>,
        request: DeleteRequest,
        context: &RequestContext,
    ) -> Result<Deleted, Failure> {
        let place = proof.subject().clone();
        if place.is_workspace_root() {
            return Err(Failure::new(
                ErrorCode::Forbidden,
                format!("{}: a workspace root cannot be deleted", place.path()),
            ));
        }
        let command = self.delete_command(&place, request);
        let proposed =
            self.propose_tree(&proof, tree_command::What::DeleteEntry(command), context).await?;
        let permanently = proposed.done.final_path.is_empty();
        Ok(Deleted { entry: entry_of(proposed, &place)?, permanently })
    }

    /// Builds the command that deletes an entry or moves it to the recycle bin.
    pub(in crate::service) fn delete_command(
        &self,
        place: &Place,
        request: DeleteRequest,
    ) -> DeleteEntry {
        let permanently =
            request.permanently || place.is_in_recycle_bin() || !place.has_recycle_bin();
        // The folder at the address of the bin may be an ordinary one, which only its group knows.
        let may_recycle = !request.permanently && place.has_recycle_bin();
        DeleteEntry {
            path: Some(place.entry()),
            only_from_bin: permanently && may_recycle,
            permanently,
            recycle_root: may_recycle.then(|| place.root()),
            bin: if may_recycle { id_bytes(self.draw_entry().0) } else { Bytes::new() },
            recycle_note_json: if may_recycle { note_of_place(place) } else { String::new() },
            condition: request.condition,
            recursive_forbidden: false,
            stays_in_bin: false,
            ..DeleteEntry::default()
        }
    }

    /// Sets an entry's modification time, in microseconds since the Unix epoch.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`], [`ErrorCode::Unknown`].
    pub async fn set_times(
        &self,
        proof: Authorized<WriteTree, Place>,
        mtime: u64,
        context: &RequestContext,
    ) -> Result<Entry, Failure> {
        let place = proof.subject().clone();
        let command = SetTimes { path: Some(place.entry()), mtime };
        let proposed =
            self.propose_tree(&proof, tree_command::What::SetTimes(command), context).await?;
        entry_of(proposed, &place)
    }

    /// Returns the entry at the proof's place, if it exists. Creates a missing home folder.
    pub(crate) async fn stat_if_exists<A: Action>(
        &self,
        proof: &mut Authorized<A, Place>,
        request: StatRequest,
        context: &RequestContext,
    ) -> Result<Option<Entry>, Failure> {
        Ok(self.stat_creating_home(proof, request, context).await?.ok())
    }

    /// Returns the entry at the proof's place, or an [`Absence`] that reports how much of the path
    /// exists.
    pub(crate) async fn stat_creating_home<A: Action>(
        &self,
        proof: &mut Authorized<A, Place>,
        request: StatRequest,
        context: &RequestContext,
    ) -> Result<Result<Entry, Absence>, Failure> {
        let user =
            (request.with_meta && !proof.who().is_operator()).then(|| proof.who().identity().user);
        let question = |place: &Place| {
            query::What::Stat(StatQuery {
                path: Some(place.entry()),
                with_meta: request.with_meta,
                at: place.instant(),
                user: user.map(|user| id_bytes(user.0)).unwrap_or_default(),
                with_author: false,
            })
        };
        match self.query_creating_home_with(proof, &question, context).await?.what {
            Some(answer::What::Entry(entry)) => Ok(Ok(entry)),
            Some(answer::What::Absence(absence)) if !absence.forbidden => Ok(Err(absence)),
            other => Err(absent_or_fault(proof.subject(), other)),
        }
    }

    /// Generates ids for the parents that a recursive command may have to create.
    pub(crate) fn parent_ids(&self, place: &Place, recursive: bool) -> Vec<Bytes> {
        let parents = if recursive { place.below().len().saturating_sub(1) } else { 0 };
        (0..parents).map(|_| id_bytes(self.draw_entry().0)).collect()
    }
}

/// Converts an answer that lacks the requested data into a failure.
pub(crate) fn absent_or_fault(place: &Place, what: Option<answer::What>) -> Failure {
    let shown = place.path().to_string();
    match what {
        Some(answer::What::Absence(absence)) if absence.forbidden => {
            let why = format!("{shown}: you may see this file, but not download it");
            refused_at(place, bits::DOWNLOAD, Failure::new(ErrorCode::Forbidden, why))
        }
        Some(answer::What::Absence(absence)) if absence.horizon == u64::MAX => Failure::new(
            ErrorCode::OutsideRetention,
            format!("{shown}: a public link shows only the present"),
        ),
        Some(answer::What::Absence(absence)) if absence.horizon != 0 => {
            let why = format!(
                "{shown}: this time cannot be shown; without a gap, history reaches back to \
                 {} only",
                crate::service::paths::instant::show(absence.horizon)
            );
            Failure::new(ErrorCode::OutsideRetention, why)
        }
        Some(answer::What::Absence(absence)) if absence.unavailable_version => Failure::new(
            ErrorCode::VersionNotFound,
            format!("{shown}: the file has no such version; it may have been deleted or pruned"),
        ),
        Some(answer::What::Absence(absence))
            if !absence.not_a_folder && is_whole_path(place, absence.depth) =>
        {
            Failure::new(ErrorCode::IsAFolder, format!("{shown}: this is a folder, not a file"))
        }
        Some(answer::What::Absence(_)) => Failure::not_found(&shown),
        _ => Failure::new(
            ErrorCode::Internal,
            format!("{shown}: the metadata query returned an unexpected type of answer"),
        ),
    }
}

/// Returns true if every component of the path exists. The query then failed because the entry has
/// the wrong kind (file or folder).
fn is_whole_path(place: &Place, depth: u64) -> bool {
    // A root that is hidden or gone is absent at depth 0.
    depth != 0
        && usize::try_from(depth)
            .is_ok_and(|depth| depth == place.root_depth() + place.below().len())
}

/// Returns the reason why an absent entry cannot be created, or `None` if its parent exists.
pub(crate) fn parent_fault(place: &Place, absence: &Absence) -> Option<Failure> {
    let shown = place.path().to_string();
    if absence.not_a_folder {
        return Some(Failure::new(
            ErrorCode::NotAFolder,
            format!("{shown}: a component of the path is a file, not a folder"),
        ));
    }
    let names = place.root_depth() + place.below().len();
    let found = usize::try_from(absence.depth).unwrap_or(usize::MAX);
    (found + 1 < names).then(|| {
        Failure::new(
            ErrorCode::ParentNotFound,
            format!("{shown}: the parent folder does not exist; create it first"),
        )
    })
}

pub(crate) fn entry_of(proposed: Proposed, place: &Place) -> Result<Entry, Failure> {
    let missing = || {
        Failure::new(
            ErrorCode::Internal,
            format!(
                "{}: the change was applied but its entry is missing from the result",
                place.path()
            ),
        )
    };
    proposed.done.entry.ok_or_else(missing)
}

pub(crate) fn is_folder(entry: &Entry) -> bool {
    entry.kind() == EntryKind::Folder
}

pub(crate) fn entry_id(entry: &Entry) -> EntryId {
    EntryId::try_from(entry.entry.as_ref()).unwrap_or_default()
}

/// Returns the condition that a path still has the entry with this id. An empty id sets none.
pub(crate) fn same_entry(id: &str) -> Result<Option<Precondition>, Failure> {
    if id.is_empty() {
        return Ok(None);
    }
    Ok(Some(Precondition { entry: id_bytes(parse_entry_id(id)?.0), ..Precondition::default() }))
}

/// Fails unless `entry` has the id that a client has sent. An empty id matches every entry.
pub(crate) fn check_same_entry(entry: &Entry, id: &str) -> Result<(), Failure> {
    if id.is_empty() || parse_entry_id(id)? == entry_id(entry) {
        return Ok(());
    }
    Err(Failure::new(ErrorCode::PreconditionFailed, "another entry has that name now"))
}

/// Parses an entry id that a client has sent.
pub(crate) fn parse_entry_id(id: &str) -> Result<EntryId, Failure> {
    id.parse()
        .map_err(|_no_uuid| Failure::new(ErrorCode::BadRequest, format!("{id:?} is not a node id")))
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::Absence;

    use super::parent_fault;
    use crate::auth::authenticator::SignedIn;
    use crate::service::paths::place::Place;
    use crate::service::paths::place::tests::workspace;
    use skep_ports::error_code::ErrorCode;

    #[test]
    fn a_missing_parent_differs_from_a_missing_entry() {
        let path = "files/a/b".parse().expect("a path");
        let place = Place::in_workspace(workspace("files", false), &SignedIn::operator(), path)
            .expect("a place");
        let absence = |depth, not_a_folder| Absence { depth, not_a_folder, ..Absence::default() };
        assert!(parent_fault(&place, &absence(1, false)).is_none());
        assert_eq!(
            parent_fault(&place, &absence(0, false)).map(|fault| fault.code),
            Some(ErrorCode::ParentNotFound)
        );
        assert_eq!(
            parent_fault(&place, &absence(1, true)).map(|fault| fault.code),
            Some(ErrorCode::NotAFolder)
        );
    }
}
