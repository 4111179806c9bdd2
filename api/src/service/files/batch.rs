//! Applies many changes to one datasource atomically, in one command.
//!
//! Invariant: every step has its own proof, and all steps are in the same datasource. If any step
//! is not authorized, nothing is proposed.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    BatchStep, Command, CreateFolder, Done, Entry, MoveEntry, NewContent, Precondition, PutFile,
    QuotaLimit, SetMeta, StepReach, TreeBatch, UseVersion, batch_step, new_content, tree_command,
};
use skep_placement::chunk::FileHasher;
use skep_placement::ids::{DatasourceId, EntryId, VersionId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::handle::Proposed;

use super::pinned_moves;
use super::transfer::check_move;
use crate::auth::rights::{Action, Authorized, ReadTree, WriteContent, WriteNamespace, WriteTree};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::files::metadata::Namespace;
use crate::service::files::tree::DeleteRequest;
use crate::service::history::recycle::{bin_root, note_of_place};
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::proposal::{FurtherDecisions, source_reach};
use crate::service::{Service, id_bytes, required};

/// The maximum number of differently authorized kinds of steps. Each has its rights in the command.
const GROUPS_MAX: usize = 256;

/// The maximum size of a file written by a batch. Its content must fit inline in the metadata.
const INLINE_LENGTH_BYTES_MAX: usize = skep_placement::limits::INLINE_LENGTH_BYTES_MAX;

/// One change of a batch, with the proof that it is allowed.
#[derive(Debug)]
pub enum Step {
    /// Creates a folder.
    CreateFolder {
        /// The folder to create.
        at: Authorized<WriteTree, Place>,
        /// Creates missing parents, and accepts an existing folder.
        recursive: bool,
        /// The modification time in microseconds, or 0 for the current time.
        mtime: u64,
    },
    /// Creates a small file, or a new version of one.
    PutFile {
        /// The file to write.
        at: Authorized<WriteContent, Place>,
        /// The content, at most 4 KiB.
        bytes: Bytes,
        /// The modification time in microseconds, or 0 for the current time.
        mtime: u64,
        /// Creates missing parents.
        recursive: bool,
        /// The precondition on the file.
        condition: Option<Precondition>,
    },
    /// Moves or renames an entry.
    Move {
        /// The entry to move.
        from: Authorized<WriteTree, Place>,
        /// The target, including the new name.
        to: Box<Authorized<WriteTree, Place>>,
        /// Moves an existing target to the recycle bin.
        overwrite: bool,
        /// The precondition on the source.
        condition: Option<Precondition>,
        /// A folder that must be above the target.
        target_folder: Option<EntryId>,
    },
    /// Deletes an entry.
    Delete {
        /// The entry to delete.
        at: Authorized<WriteTree, Place>,
        /// Bypasses the recycle bin.
        permanently: bool,
        /// The precondition on the entry.
        condition: Option<Precondition>,
    },
    /// Makes an older version of a file the current one again.
    UseVersion {
        /// The file to revert.
        at: Authorized<WriteContent, Place>,
        /// The version to revert to.
        version: VersionId,
        /// The precondition on the file.
        condition: Option<Precondition>,
    },
    /// Sets a shared note on an entry. An empty value removes the note.
    SetMeta {
        /// The entry to annotate.
        at: Authorized<WriteTree, Place>,
        /// The note's namespace.
        namespace: std::sync::Arc<Authorized<WriteNamespace, Namespace>>,
        /// The value, as JSON.
        json: String,
    },
    /// Sets a note that only the caller can see.
    SetOwnMeta {
        /// The entry to annotate.
        at: Authorized<ReadTree, Place>,
        /// The note's namespace, which must be private.
        namespace: std::sync::Arc<Authorized<WriteNamespace, Namespace>>,
        /// The value, as JSON.
        json: String,
    },
}

/// The right that a step needs in its workspaces.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RequiredRight {
    Tree,
    Content,
    Note(String),
    OwnNote(String),
}

impl Step {
    /// Returns the location of the step's entry after the step has run.
    pub(crate) fn final_place(&self) -> &Place {
        self.target().unwrap_or_else(|| self.place())
    }

    fn place(&self) -> &Place {
        match self {
            Step::CreateFolder { at, .. } | Step::Delete { at, .. } | Step::SetMeta { at, .. } => {
                at.subject()
            }
            Step::PutFile { at, .. } | Step::UseVersion { at, .. } => at.subject(),
            Step::Move { from, .. } => from.subject(),
            Step::SetOwnMeta { at, .. } => at.subject(),
        }
    }

    fn target(&self) -> Option<&Place> {
        match self {
            Step::Move { to, .. } => Some(to.subject()),
            Step::CreateFolder { .. }
            | Step::PutFile { .. }
            | Step::Delete { .. }
            | Step::UseVersion { .. }
            | Step::SetMeta { .. }
            | Step::SetOwnMeta { .. } => None,
        }
    }

    /// Returns the reasons why the step's reaches may need the caller's other workspaces.
    fn uses_of_past(&self) -> [bool; 3] {
        let is_deleted = |place: &Place| place.depth_in_inner_bin() > Some(0);
        let is_revert = matches!(self, Step::UseVersion { .. });
        [is_revert, is_deleted(self.place()), is_deleted(self.final_place())]
    }

    /// Authorizes the step again against `view`, and returns the resulting reaches (the caller's
    /// rights in each folder).
    fn reaches(&self, view: &SystemView, now_micros: u64) -> Result<StepReach, Failure> {
        let reach = match self {
            Step::CreateFolder { at, .. } | Step::Delete { at, .. } | Step::SetMeta { at, .. } => {
                at.reach_in(view, now_micros)?
            }
            Step::PutFile { at, .. } => at.reach_in(view, now_micros)?,
            Step::UseVersion { at, .. } => at.with_past(view, at.reach_in(view, now_micros)?)?,
            Step::Move { to, .. } => to.reach_in(view, now_micros)?,
            Step::SetOwnMeta { at, .. } => at.reach_in(view, now_micros)?,
        };
        if let Step::SetMeta { namespace, .. } | Step::SetOwnMeta { namespace, .. } = self {
            namespace.reach_in(view, now_micros)?;
        }
        let source_reach = match self {
            Step::Move { from, .. } => {
                source_reach(from.reach_in(view, now_micros)?, reach.as_ref())
            }
            _ => None,
        };
        Ok(StepReach { steps: Vec::new(), reach, source_reach })
    }

    /// Creates the home folders that the step needs, unless they are known to exist.
    async fn ensure_homes(
        &mut self,
        service: &Service,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        match self {
            Step::CreateFolder { at, .. } | Step::Delete { at, .. } | Step::SetMeta { at, .. } => {
                service.ensure_home(at, context).await
            }
            Step::PutFile { at, .. } | Step::UseVersion { at, .. } => {
                service.ensure_home(at, context).await
            }
            Step::Move { from, to, .. } => {
                service.ensure_home(from, context).await?;
                service.ensure_home(to, context).await
            }
            Step::SetOwnMeta { at, .. } => service.ensure_home(at, context).await,
        }
    }

    /// Returns a key for grouping: steps with the same key share one authorization check.
    fn authorization_key(&self) -> (UserPath, Option<UserPath>, RequiredRight) {
        let decided = match self {
            Step::CreateFolder { .. } | Step::Move { .. } | Step::Delete { .. } => {
                RequiredRight::Tree
            }
            Step::PutFile { .. } | Step::UseVersion { .. } => RequiredRight::Content,
            Step::SetMeta { namespace, .. } => {
                RequiredRight::Note(namespace.subject().name().to_owned())
            }
            Step::SetOwnMeta { namespace, .. } => {
                RequiredRight::OwnNote(namespace.subject().name().to_owned())
            }
        };
        (self.place().root_path(), self.target().map(Place::root_path), decided)
    }

    /// Proposes the whole batch in the name of this step's caller.
    async fn propose(
        &self,
        service: &Service,
        what: tree_command::What,
        context: &RequestContext,
        others: &FurtherDecisions<'_>,
    ) -> Result<Proposed, Failure> {
        match self {
            Step::CreateFolder { at, .. } | Step::Delete { at, .. } | Step::SetMeta { at, .. } => {
                service.propose_jointly(at, what, context, others).await
            }
            Step::PutFile { at, .. } | Step::UseVersion { at, .. } => {
                service.propose_jointly(at, what, context, others).await
            }
            Step::Move { to, .. } => service.propose_jointly(to, what, context, others).await,
            Step::SetOwnMeta { at, .. } => service.propose_jointly(at, what, context, others).await,
        }
    }

    fn quotas(&self) -> Vec<QuotaLimit> {
        let mut quotas = match self {
            Step::CreateFolder { at, .. } | Step::Delete { at, .. } => at.quotas(),
            Step::PutFile { at, .. } | Step::UseVersion { at, .. } => at.quotas(),
            Step::Move { from, .. } => from.quotas(),
            // Notes do not count against quotas.
            Step::SetMeta { .. } | Step::SetOwnMeta { .. } => Vec::new(),
        };
        if let Step::Move { to, .. } = self {
            quotas.extend(to.quotas());
        }
        quotas
    }
}

impl Service {
    /// Applies all steps atomically. Returns each step's entry as it was right after that step.
    ///
    /// Public: each [`Step`] is taken by value and holds its own proofs.
    ///
    /// # Errors
    /// [`ErrorCode::AcrossDatasources`], [`ErrorCode::TooLarge`], or any error of a single step.
    /// The message names the step.
    pub async fn batch(
        &self,
        mut steps: Vec<Step>,
        context: &RequestContext,
    ) -> Result<Vec<Entry>, Failure> {
        let datasource = check(&steps)?;
        // Group the steps that need the same authorization, and check only the first of each group.
        let mut groups: BTreeMap<_, (usize, Vec<u32>)> = BTreeMap::new();
        for (number, (index, step)) in (0..).zip(steps.iter().enumerate()) {
            groups
                .entry((step.authorization_key(), step.uses_of_past()))
                .or_insert_with(|| (index, Vec::new()))
                .1
                .push(number);
        }
        if groups.len() > GROUPS_MAX {
            let why = "this batch involves too many workspaces or shared items; split it";
            return Err(Failure::new(ErrorCode::TooLarge, why));
        }
        // Deletions need no home folder, and must work on a full disk, which refuses to create one.
        let only_deletes = steps.iter().all(|step| matches!(step, Step::Delete { .. }));
        for (first, _) in groups.values().filter(|_| !only_deletes) {
            steps[*first].ensure_homes(self, context).await?;
        }
        let mut quotas: Vec<QuotaLimit> = Vec::new();
        for quota in steps.iter().flat_map(Step::quotas) {
            if !quotas.contains(&quota) {
                quotas.push(quota);
            }
        }
        let others = |view: &SystemView, command: &mut Command| {
            command.quotas.clone_from(&quotas);
            command.step_reaches.clear();
            for (first, numbers) in groups.values() {
                let own = steps[*first].reaches(view, self.now_micros())?;
                if own.reach != command.reach || own.source_reach.is_some() {
                    command.step_reaches.push(StepReach { steps: numbers.clone(), ..own });
                }
            }
            Ok(())
        };
        let done = match Box::pin(propose(self, &steps, context, &others)).await {
            Ok(proposed) => proposed.done,
            Err(mut failure) if failure.code == ErrorCode::Gone => {
                let policy = self.policy_of(datasource).unwrap_or_default();
                failure.detail = format!("{}; the versioning policy is {policy:?}", failure.detail);
                return Err(failure);
            }
            Err(failure) => return Err(failure),
        };
        let all = if done.steps.is_empty() { vec![done] } else { done.steps };
        all.into_iter().map(|done: Done| required(done.entry, "entry")).collect()
    }

    fn step(&self, step: &Step) -> batch_step::What {
        match step {
            Step::CreateFolder { at, recursive, mtime } => {
                let place = at.subject();
                batch_step::What::CreateFolder(CreateFolder {
                    path: Some(place.entry()),
                    entry: id_bytes(self.draw_entry().0),
                    recursive: *recursive,
                    parents: self.parent_ids(place, *recursive),
                    existing_ok: *recursive,
                    mtime: *mtime,
                    ..CreateFolder::default()
                })
            }
            Step::PutFile { at, bytes, mtime, recursive, condition } => {
                let (place, mut hasher) = (at.subject(), FileHasher::new());
                hasher.update(bytes);
                batch_step::What::PutFile(PutFile {
                    path: Some(place.entry()),
                    entry: id_bytes(self.draw_entry().0),
                    version: id_bytes(self.draw_version().0),
                    size: u64::try_from(bytes.len()).unwrap_or(u64::MAX),
                    blake3: Bytes::copy_from_slice(&hasher.hash()),
                    mtime: *mtime,
                    condition: condition.clone(),
                    content: Some(NewContent {
                        from: Some(new_content::From::Inlined(bytes.clone())),
                        key_version: 0,
                    }),
                    recursive: *recursive,
                    parents: self.parent_ids(place, *recursive),
                    ..PutFile::default()
                })
            }
            Step::Move { from, to, overwrite, condition, target_folder } => {
                batch_step::What::MoveEntry(MoveEntry {
                    from: Some(from.subject().entry()),
                    to: Some(to.subject().entry()),
                    overwrite: *overwrite,
                    condition: condition.clone(),
                    target_condition: target_folder.map(within),
                    recycle_root: bin_root(to.subject()).filter(|_| *overwrite),
                    recycle_note_json: note_of_place(to.subject()),
                    bin: id_bytes(self.draw_entry().0),
                    ..MoveEntry::default()
                })
            }
            Step::Delete { at, permanently, condition } => {
                let how = DeleteRequest { permanently: *permanently, condition: condition.clone() };
                batch_step::What::DeleteEntry(self.delete_command(at.subject(), how))
            }
            Step::UseVersion { at, version, condition } => {
                let condition =
                    Precondition { must_exist: true, ..condition.clone().unwrap_or_default() };
                batch_step::What::UseVersion(UseVersion {
                    path: Some(at.subject().entry()),
                    version: id_bytes(self.draw_version().0),
                    of_version: id_bytes(version.0),
                    condition: Some(condition),
                    ..UseVersion::default()
                })
            }
            Step::SetMeta { at, namespace, json } => {
                let searchable = namespace.subject().is_indexable();
                batch_step::What::SetMeta(SetMeta { searchable, ..note(at, namespace, json) })
            }
            Step::SetOwnMeta { at, namespace, json } => {
                let user = at.actor().user;
                batch_step::What::SetMeta(SetMeta { user, ..note(at, namespace, json) })
            }
        }
    }
}

fn within(folder: EntryId) -> Precondition {
    Precondition { within: vec![id_bytes(folder.0)], ..Precondition::default() }
}

/// Proposes the steps with pinned moves if possible, and again without if a pin may have failed.
async fn propose(
    service: &Service,
    steps: &[Step],
    context: &RequestContext,
    others: &FurtherDecisions<'_>,
) -> Result<Proposed, Failure> {
    let first = &steps[0];
    let plain: Vec<_> =
        steps.iter().map(|step| BatchStep { what: Some(service.step(step)) }).collect();
    if let Some(pinned) = pinned_moves::pin(service, first.place(), &plain, context).await? {
        match first.propose(service, tree_command_for(pinned), context, others).await {
            Err(Failure { code: ErrorCode::Conflict | ErrorCode::PreconditionFailed, .. }) => {}
            outcome => return outcome,
        }
    }
    first.propose(service, tree_command_for(plain), context, others).await
}

/// Wraps the steps in a batch. A lone note is sent as its own command instead, so that the audit
/// log shows its path.
fn tree_command_for(mut steps: Vec<BatchStep>) -> tree_command::What {
    match steps.as_mut_slice() {
        [BatchStep { what: Some(batch_step::What::SetMeta(note)) }] => {
            tree_command::What::SetMeta(std::mem::take(note))
        }
        _ => tree_command::What::Batch(TreeBatch { steps }),
    }
}

/// Builds the command that sets a shared note without indexing it.
fn note<A: Action>(
    at: &Authorized<A, Place>,
    namespace: &Authorized<WriteNamespace, Namespace>,
    json: &str,
) -> SetMeta {
    SetMeta {
        path: Some(at.subject().entry()),
        namespace: namespace.subject().name().to_owned(),
        json: json.to_owned(),
        ..SetMeta::default()
    }
}

/// Refuses a batch that is empty or too long.
pub(crate) fn check_step_count(count: usize) -> Result<(), Failure> {
    if count == 0 || count > limits::BATCH_STEPS {
        let why = format!(
            "a batch has 1 to {} steps, not {count}; split it into several batches",
            limits::BATCH_STEPS
        );
        return Err(Failure::new(ErrorCode::TooLarge, why));
    }
    Ok(())
}

/// Validates the steps and returns their common datasource.
fn check(steps: &[Step]) -> Result<DatasourceId, Failure> {
    check_step_count(steps.len())?;
    let mut datasource = None;
    for (place, step) in steps.iter().enumerate() {
        let number = place + 1;
        for at in std::iter::once(step.place()).chain(step.target()) {
            let is_removed = matches!(step, Step::Delete { .. } | Step::Move { .. });
            if at.is_root_folder() || (is_removed && at.is_workspace_root()) {
                let why = format!(
                    "step {number}: {}: a workspace root cannot be changed with this request",
                    at.path()
                );
                return Err(Failure::new(ErrorCode::Forbidden, why));
            }
            if at.instant() != 0 {
                let why = format!("step {number}: {}: past versions are read-only", at.path());
                return Err(Failure::new(ErrorCode::Forbidden, why));
            }
            let here = *datasource.get_or_insert_with(|| at.datasource());
            if here != at.datasource() {
                let why = format!(
                    "step {number}: {}: it is in a different datasource from the earlier steps; a \
                     batch can change only one datasource, or one home if that is spread",
                    at.path()
                );
                return Err(Failure::new(ErrorCode::AcrossDatasources, why));
            }
        }
        if let Step::SetMeta { namespace, json, .. } | Step::SetOwnMeta { namespace, json, .. } =
            step
        {
            namespace
                .subject()
                .check(json, matches!(step, Step::SetOwnMeta { .. }))
                .map_err(|failure| failure.at(&format!("step {number}")))?;
        }
        if let Some(target) = step.target() {
            check_move(step.place(), target)
                .map_err(|failure| failure.at(&format!("step {number}")))?;
        }
        if let Step::PutFile { bytes, .. } = step
            && bytes.len() > INLINE_LENGTH_BYTES_MAX
        {
            let why = format!(
                "step {number}: {}: {} bytes; a batch can write files of up to \
                 {INLINE_LENGTH_BYTES_MAX} bytes, so upload larger files separately",
                step.place().path(),
                bytes.len()
            );
            return Err(Failure::new(ErrorCode::TooLarge, why));
        }
    }
    datasource.ok_or_else(|| Failure::new(ErrorCode::BadRequest, "the batch is empty"))
}
