//! Joins an entry with the one that has its name in another folder.
//!
//! Invariant: what is merged gets no readers beyond those of the target's folder. So neither entry
//! may have shares, grants or restrictions of its own: those of the source would stay behind, and
//! those of the target would open what arrives.

use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Entry, JobRecord, Precondition};
use skep_ports::error_code::{ErrorCode, Failure};

use super::transfer::TransferRequest;
use super::tree::{StatRequest, entry_id, is_folder};
use crate::app::Caller;
use crate::auth::rights::{ReadContent, ReadTree, WriteTree};
use crate::service::jobs::TransferSources;
use crate::service::paths::user_path::UserPath;

/// Two entries that are to become one.
#[derive(Debug)]
pub(crate) struct MergePair {
    pub(crate) source: MergeEnd,
    pub(crate) target: MergeEnd,
}

/// The source or the target of a merge.
#[derive(Debug)]
pub(crate) struct MergeEnd {
    pub(crate) path: UserPath,
    /// The ETag that a file must have. An empty one stands for its present one.
    pub(crate) etag: String,
}

/// Tells for each pair whether it can be merged without a change of who has access.
pub(crate) async fn check(caller: &Caller, pairs: &[MergePair]) -> Result<Vec<bool>, Failure> {
    let rules = AccessRules::of(caller.view())?;
    let mut verdicts = Vec::with_capacity(pairs.len());
    for pair in pairs {
        let source = rules.examine(caller, &pair.source).await?;
        let target = rules.examine(caller, &pair.target).await?;
        verdicts.push(rules.allow(&source, &target));
    }
    Ok(verdicts)
}

/// Adds the content of the source to the target as a new version, and leaves the source as it is.
/// Between datasources, it returns the job that does so.
pub(crate) async fn add_version(
    caller: &Caller,
    pair: &MergePair,
) -> Result<Option<JobRecord>, Failure> {
    let from = caller.at::<ReadContent>(&pair.source.path)?;
    let to = caller.at::<WriteTree>(&pair.target.path)?;
    let rules = AccessRules::of(caller.view())?;
    let source = rules.examine(caller, &pair.source).await?;
    let target = rules.examine(caller, &pair.target).await?;
    if is_folder(&source.entry) || is_folder(&target.entry) {
        return Err(Failure::new(ErrorCode::IsAFolder, "only files have versions"));
    }
    if !rules.allow(&source, &target) {
        let why = "one of the two files has shares or rights of its own; keep both instead";
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    let request = TransferRequest {
        overwrite: true,
        shallow: false,
        condition: Some(source.unchanged(&pair.source)),
        target_condition: Some(target.unchanged(&pair.target)),
    };
    let service = caller.service();
    if from.subject().datasource() == to.subject().datasource() {
        Box::pin(service.copy_entry(from, to, request, caller.context())).await?;
        return Ok(None);
    }
    let sources = TransferSources::Copy(vec![from]);
    Ok(Some(Box::pin(service.queue_one(to, sources, request, caller.context())).await?.job))
}

/// The rules on which access to single entries depends, apart from their shares and grants.
struct AccessRules {
    /// The namespaces of the notes that security policies test.
    namespaces: Vec<String>,
}

/// An entry that the caller may read.
struct ExaminedEntry {
    entry: Entry,
    has_own_access: bool,
}

impl AccessRules {
    fn of(view: &SystemView) -> Result<Self, Failure> {
        Ok(Self { namespaces: rights::note_restrictions(view)?.namespaces })
    }

    async fn examine(&self, caller: &Caller, end: &MergeEnd) -> Result<ExaminedEntry, Failure> {
        let mut proof = caller.at::<ReadTree>(&end.path)?;
        proof.subject().refuse_top_level()?;
        if proof.subject().instant() != 0 {
            return Err(Failure::new(ErrorCode::BadRequest, "past versions cannot be merged"));
        }
        let context = caller.context().continued();
        let wanted = StatRequest { with_meta: true };
        let found = Box::pin(caller.service().stat_if_exists(&mut proof, wanted, &context)).await?;
        let entry = found.ok_or_else(|| Failure::not_found(&end.path.to_string()))?;
        let is_shared = caller.view().is_root(proof.subject().datasource(), entry_id(&entry))?;
        let is_named = rights::is_named(caller.view(), &entry.entry)?;
        Ok(ExaminedEntry { entry, has_own_access: is_shared || is_named })
    }

    fn allow(&self, source: &ExaminedEntry, target: &ExaminedEntry) -> bool {
        source.entry.kind == target.entry.kind
            && !source.has_own_access
            && !target.has_own_access
            && self.namespaces.iter().all(|name| source.note(name) == target.note(name))
    }
}

impl ExaminedEntry {
    fn note(&self, namespace: &str) -> Option<&str> {
        let note = self.entry.meta.iter().find(|note| note.namespace == namespace);
        note.map(|note| note.json.as_str())
    }

    fn unchanged(&self, end: &MergeEnd) -> Precondition {
        let etag = if end.etag.is_empty() { &self.entry.etag } else { &end.etag };
        Precondition {
            entry: self.entry.entry.clone(),
            etags_any: vec![etag.trim_matches('"').to_owned()],
            ..Precondition::default()
        }
    }
}
