//! Writes an audit record for each client command that succeeds or is rejected.
//!
//! Invariants: a change and its audit record are committed together. A rejected command leaves only
//! its audit record. Idempotent replays and internal maintenance are not recorded.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::audited_facts::{Facts, bucket};
use super::audited_names::Names;
use super::audited_object::AuditedObject;
use super::rights_change::{Statements, workspace_of};
use super::{audited_changes, audited_hold, audited_settings};
use crate::command::{AuditDescription, about, about_refused_step, about_step, about_upload, hex};
use crate::level::Level;
use crate::state::audit::{put, shortened};
use crate::state::buckets::root_rules;
use crate::state::files::path::{self, Lookup};
use crate::state::transaction::Transaction;
use crate::state::{GroupKind, limits};
use crate::store::StateError;
use crate::wire::meta::v1::outcome::What as Outcome;
use crate::wire::meta::v1::{
    AuditRecord, Command, Done, EntryKind, EntryPath, Rejection, RejectionCode, TreeBatch,
    TreeCommand, batch_step, command, key_command, tree_command,
};

/// The rights and the object that a command may change, at one moment.
#[derive(Default)]
pub(super) struct AuditedState {
    rights: Statements,
    object: Option<AuditedObject>,
    /// The root and the rules of a bucket, from level 5 on.
    bucket: Option<(EntryId, Facts)>,
}

impl AuditedState {
    fn of(transaction: &Transaction<'_>, command: &Command) -> Result<Self, StateError> {
        let rights = if lists_changes(transaction) {
            Statements::default()
        } else {
            Statements::of(transaction.state(), command)?
        };
        if transaction.level() < Level::TWO {
            return Ok(Self { rights, ..Self::default() });
        }
        let bucket = match bucket_of(command).filter(|_| transaction.level() >= Level::FIVE) {
            Some(root) => Some((root, bucket::rules(&root_rules::of(transaction.state(), root)?))),
            None => None,
        };
        Ok(Self { rights, object: AuditedObject::of(transaction.state(), command)?, bucket })
    }

    /// Describes how a later state differs.
    fn until(&self, after: &Self, level: Level) -> String {
        let Some((was, is)) = self.object.as_ref().zip(after.object.as_ref()) else {
            return self.rights.until(&after.rights);
        };
        let mut old = was.visibility.clone();
        let mut new = is.visibility.clone();
        if level >= Level::THREE
            && let (Some(was), Some(is)) = (&was.workspace, &is.workspace)
        {
            old.extend(audited_settings::statements(was));
            new.extend(audited_settings::statements(is));
            if let (Some(was), Some(is)) = (&was.link, &is.link) {
                new.extend(audited_settings::new_secrets(was, is));
            }
        }
        self.rights.with(&old).until(&after.rights.with(&new))
    }
}

/// Captures what a command may change, before it runs.
pub(super) fn before(
    transaction: &Transaction<'_>,
    command: &Command,
) -> Result<AuditedState, StateError> {
    if is_audited(transaction) {
        AuditedState::of(transaction, command)
    } else {
        Ok(AuditedState::default())
    }
}

fn is_audited(transaction: &Transaction<'_>) -> bool {
    !transaction.actor().login.is_empty() || !transaction.client_address().is_empty()
}

/// Returns true if a line lists the changed values, instead of describing them in its detail.
fn lists_changes(transaction: &Transaction<'_>) -> bool {
    transaction.kind() == GroupKind::System && transaction.level() >= Level::FIVE
}

/// Writes the audit record of a completed command. A successful batch gets one record per change.
pub(super) fn record_outcome(
    transaction: &mut Transaction<'_>,
    command: &Command,
    outcome: &Outcome,
    before: &AuditedState,
) -> Result<(), StateError> {
    if !is_audited(transaction) {
        return Ok(());
    }
    match outcome {
        Outcome::Done(done) if done.replayed => {}
        Outcome::Done(done) => record_success(transaction, command, done, before)?,
        Outcome::Rejection(rejection) => record_rejection(transaction, command, rejection)?,
        Outcome::SessionOpened(_)
        | Outcome::SessionExpired(_)
        | Outcome::Busy(_)
        | Outcome::GivenUp(_) => {}
    }
    Ok(())
}

fn record_success(
    transaction: &mut Transaction<'_>,
    command: &Command,
    done: &Done,
    before: &AuditedState,
) -> Result<(), StateError> {
    let result = |done: &Done| {
        let entry = done.entry.as_ref();
        AuditRecord {
            entry: entry.map(|entry| entry.entry.clone()).unwrap_or_default(),
            bytes: entry
                .filter(|entry| entry.kind() == EntryKind::File)
                .map_or(0, |file| file.size),
            created: done.created,
            outcome: "done".to_owned(),
            ..AuditRecord::default()
        }
    };
    // A command that makes sure of a folder has changed nothing if the folder was there.
    let level = transaction.level();
    let was_there = |done: &Done| level >= Level::THREE && !done.created;
    if creates_folder(command) && was_there(done) {
        return Ok(());
    }
    if let Some(batch) = batch(command) {
        let mut bases = BasePaths::default();
        for (step, done) in batch.steps.iter().zip(&done.steps) {
            if matches!(step.what, Some(batch_step::What::CreateFolder(_))) && was_there(done) {
                continue;
            }
            if let Some(about) = about_step(step) {
                write_record(transaction, command, about, result(done), &mut bases)?;
            }
        }
    } else if let Some(mut about) = about(command) {
        let after = AuditedState::of(transaction, command)?;
        let mut record = result(done);
        if lists_changes(transaction) {
            let names = Names::of(transaction)?;
            record.changes = audited_changes::changes(&names)?;
            about.subject = names.subject(command, about.action, &about.subject)?;
        } else if let (Some((root, was)), Some((_, is))) = (&before.bucket, &after.bucket) {
            audited_changes::add_differences(&mut record.changes, was, is);
            let path = path::of_id(*root);
            about.subject =
                BasePaths::default().readable(transaction, about.subject, Some(&path))?;
            record.entry = path.base;
        } else {
            let detail = audited_hold::detail(command, done);
            record.detail = shortened(detail.unwrap_or_else(|| before.until(&after, level)));
        }
        let objects = || after.object.iter().chain(&before.object);
        if let Some(object) = objects().next() {
            about.subject = object.subject(command, about.subject);
            record.entry.clone_from(&object.entry);
            record.within = objects().flat_map(|object| object.within.clone()).collect();
            record.within.sort_unstable();
            record.within.dedup();
        }
        write_record(transaction, command, about, record, &mut BasePaths::default())?;
    }
    Ok(())
}

/// Records a rejection, with the id of the affected entry if it exists. For a batch, records the
/// step that failed.
fn record_rejection(
    transaction: &mut Transaction<'_>,
    command: &Command,
    rejection: &Rejection,
) -> Result<(), StateError> {
    if matches!(rejection.code(), RejectionCode::RightsStale | RejectionCode::TooFrequent)
        || (command.can_raise_allowance && rejection.exceeds_allowance())
        || (transaction.kind() == GroupKind::System && rejection.code() == RejectionCode::Stale)
    {
        // Do not record this rejection: the gateway will read the state again and retry, and the
        // retry is audited instead.
        return Ok(());
    }
    let step = usize::try_from(rejection.value)
        .ok()
        .and_then(|number| batch(command)?.steps.get(number.checked_sub(1)?));
    let about = step
        .and_then(about_refused_step)
        .or_else(|| about(command))
        .or_else(|| about_upload(command));
    let Some(mut about) = about else { return Ok(()) };
    if lists_changes(transaction) {
        // No changes say what was tried, so the subject keeps its values.
        about.subject =
            Names::of(transaction)?.in_subject(about.action, &shortened(about.subject))?;
    }
    let result = AuditRecord {
        entry: entry_id_at(transaction, about.path)?,
        outcome: code_name(rejection.code()).to_owned(),
        detail: shortened(rejection.detail.clone()),
        ..AuditRecord::default()
    };
    let mut bases = BasePaths::default();
    write_record(transaction, command, about, result, &mut bases)
}

/// Returns the root of the bucket whose rules a command sets.
fn bucket_of(command: &Command) -> Option<EntryId> {
    let Some(command::What::Tree(tree)) = &command.what else { return None };
    let Some(tree_command::What::Key(key)) = &tree.what else { return None };
    let Some(key_command::What::SetRules(set)) = &key.what else { return None };
    EntryId::try_from(set.root.as_ref()).ok()
}

fn creates_folder(command: &Command) -> bool {
    let Some(command::What::Tree(tree)) = &command.what else { return false };
    matches!(tree.what, Some(tree_command::What::CreateFolder(_)))
}

fn batch(command: &Command) -> Option<&TreeBatch> {
    match &command.what {
        Some(command::What::Tree(TreeCommand { what: Some(tree_command::What::Batch(batch)) })) => {
            Some(batch)
        }
        Some(_) | None => None,
    }
}

/// Returns the id of the entry at a path, or an empty id if there is none.
fn entry_id_at(
    transaction: &Transaction<'_>,
    path: Option<&EntryPath>,
) -> Result<Bytes, StateError> {
    let Some(path) = path.filter(|path| path.names.len() <= limits::PATH_NAMES_MAX) else {
        return Ok(Bytes::new());
    };
    let Ok(base) = EntryId::try_from(path.base.as_ref()) else { return Ok(Bytes::new()) };
    Ok(match path::look_up(transaction.state(), path::PathStart::of(base, path), &path.names)? {
        Lookup::Found(located) => Bytes::copy_from_slice(&located.entry.0),
        Lookup::Missing { .. } | Lookup::NoBase | Lookup::NotAFolder { .. } => Bytes::new(),
    })
}

/// The paths of the entries at which the paths of one command start. The command has already taken
/// effect and cannot be refused any more, so the reads for them have a limit of their own.
#[derive(Default)]
struct BasePaths {
    known: BTreeMap<EntryId, String>,
    reads: usize,
}

impl BasePaths {
    /// Replaces the id of the base entry in `subject` with that entry's path.
    fn readable(
        &mut self,
        transaction: &Transaction<'_>,
        subject: String,
        path: Option<&EntryPath>,
    ) -> Result<String, StateError> {
        let base = path
            .and_then(|path| EntryId::try_from(path.base.as_ref()).ok())
            .filter(|base| *base != EntryId::ROOT);
        let Some(base) = base else { return Ok(subject) };
        if !self.known.contains_key(&base) && self.reads <= limits::UPKEEP_READS {
            let before = transaction.reads();
            let names = path::names_of(transaction.state(), base)?;
            self.reads += transaction.reads() - before;
            self.known.insert(base, shortened(names.join("/")).as_str().to_owned());
        }
        // A subject has at most two paths, so replace only two matches. Any further match is a file
        // name that looks like the id.
        Ok(match self.known.get(&base).filter(|path| !path.is_empty()) {
            Some(path) => subject.replacen(&hex(&base.0), path, 2),
            None => subject,
        })
    }
}

/// Completes `result` with the caller and the request, and stores it.
fn write_record(
    transaction: &mut Transaction<'_>,
    command: &Command,
    about: AuditDescription<'_>,
    result: AuditRecord,
    bases: &mut BasePaths,
) -> Result<(), StateError> {
    let mut origin = command.origin.clone();
    if let (Some(origin), Some(workspace)) = (&mut origin, workspace_of(command)) {
        origin.workspace.clone_from(workspace);
    }
    let subject = bases.readable(transaction, about.subject, about.path)?;
    let record = AuditRecord {
        stamp: transaction.stamp(),
        actor: Some(transaction.actor().clone()),
        from: transaction.client_address().to_owned(),
        request_id: transaction.request_id().to_owned(),
        action: about.action.to_owned(),
        subject: shortened(subject),
        rights_index: transaction.rights_index(),
        origin,
        ..result
    };
    put(transaction, &record)
}

/// Returns the protobuf name of a rejection code, without the common prefix.
fn code_name(code: RejectionCode) -> &'static str {
    code.as_str_name().strip_prefix("REJECTION_CODE_").unwrap_or("UNSPECIFIED")
}
