//! The copy and move job. It processes items in order and reauthorizes each one as the job's user.
//! Every step is idempotent.
//!
//! Within a datasource, an item takes one command. An item that is too large or crosses datasources
//! is staged in a hidden folder and linked by one command, so a partial copy is never visible.

use std::sync::Arc;

use skep_admission::out_of_line;
use skep_metadata::state::lineage;
use skep_metadata::wire::meta::v1::{
    CopyEntry, Entry, EntryKind, FolderSums, MoveEntry, Precondition, tree_command,
};
use skep_placement::chunk::FileHasher;
use skep_placement::ids::{DatasourceId, EntryId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::endpoints::TransferEndpoints;
use super::inheritance;
use super::move_across::move_across;
use super::staged_copy::StagedCopy;
use super::work::ItemProgress;
use crate::auth::rights::{Authorized, WriteTree};
use crate::limits;
use crate::request::quirks::Quirk;
use crate::service::files::tree::{StatRequest, check_same_entry, entry_id, is_folder};
use crate::service::history::past_copy::keeps_lineage;
use crate::service::id_bytes;
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::homes::home_route::RouteChange;
use crate::service::jobs::position::{JobPosition, MoveRoute};
use crate::service::jobs::record::{JobKind, TransferParameters, derived_id};
use crate::service::jobs::steps::transfer_step;
use crate::service::jobs::{leftovers, recoveries};
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::sharing::hand_over::after_job::give_shares;

/// Processes all remaining items.
pub(in crate::service::jobs) async fn run(
    running: &ClaimedJob,
    kind: JobKind,
) -> Result<(), Failure> {
    let parameters = TransferParameters::from_json(&running.job.parameters_json)?;
    let route_change = RouteChange::of(running.service(), &running.job);
    if let Some(change) = route_change.filter(|_| !running.position().is_started())
        && Box::pin(change.begin(running)).await?
    {
        let parts = parameters.home_move.map(|home| DatasourceId(home.from));
        leftovers::close_folders(running.service(), (running.id(), 0), parts.as_slice()).await;
        return Ok(());
    }
    let items = parameters.nodes.len();
    let mut dropped_versions = false;
    while let Some(node) = parameters.nodes.get(running.position().item) {
        let position = running.position();
        let begins = permille(position.item, items);
        let share = permille(position.item + 1, items) - begins;
        running.show_item(begins, share, format!("item {} of {items}: {node}", position.item + 1));
        let used =
            item(running, kind, &parameters, node).await.map_err(|failure| failure.at(node))?;
        let done = running.position();
        dropped_versions |= kind == JobKind::Move && done.linked && done.route.is_none();
        running.set_position(done.next_item());
        if done.linked {
            // A node that resumed this item would still need its hidden folders.
            running.save().await?;
            leftovers::close_folders(running.service(), (running.id(), done.item), &used).await;
        }
    }
    recoveries::check(running).await?;
    if let Some(change) = route_change {
        Box::pin(change.check_switched()).await?;
    } else if let Some(moved) = parameters.home_move {
        Box::pin(give_shares(running.service(), moved, &running.context())).await?;
    }
    let incomplete = running.position().incomplete_items;
    if dropped_versions {
        let said = "done; the move began during an upgrade, so its items kept their notes, but \
                    not their comments, shares or older versions";
        running.show(1_000, said.to_owned());
    } else if incomplete > 0 {
        let what = "skipped what is no longer kept or has been moved out of your reach";
        let missing = running.position().missing.join("; ");
        let named = if missing.is_empty() { missing } else { format!(", such as {missing}") };
        running.show(1_000, format!("done; {what}, in {incomplete} of {items} items{named}"));
    }
    Ok(())
}

fn permille(done: usize, all: usize) -> u64 {
    u64::try_from(done * 1_000 / all.max(1)).unwrap_or(1_000)
}

/// Transfers one item, and returns the datasources of its source and its target.
async fn item(
    running: &ClaimedJob,
    kind: JobKind,
    parameters: &TransferParameters,
    node: &str,
) -> Result<[DatasourceId; 2], Failure> {
    let mut endpoints = TransferEndpoints::decide(
        running,
        kind,
        parameters,
        node,
        &target_path(running, parameters, node)?,
    )
    .await?;
    let mut position = running.position();
    let used = [endpoints.source.subject().datasource(), endpoints.target.subject().datasource()];
    let is_moved_across = endpoints.removal.is_some() && endpoints.is_across();
    if position.is_started()
        && is_already_transferred(running, &mut endpoints, &mut position).await?
        && !is_moved_across
    {
        running.set_position(position);
        return Ok(used);
    }
    let (source, stamp) = source(running, &mut endpoints, &position)
        .await?
        .ok_or_else(|| Failure::not_found(node))?;
    if !position.is_started() {
        check_same_entry(&source, parameters.node_ids.get(position.item).map_or("", |id| id))?;
        let there = running
            .service()
            .stat_if_exists(&mut endpoints.target, StatRequest::default(), &running.context())
            .await?;
        if let Some(there) = there.as_ref().filter(|_| !endpoints.overwrite) {
            free_name(running, kind, &mut endpoints, there).await?;
        }
        let ends = (endpoints.source.subject(), endpoints.target.subject());
        position.keeps_lineage =
            keeps_lineage(ends, &source, there.as_ref().filter(|_| endpoints.overwrite));
        let kept = running.service().kept_lineages(ends.0, &endpoints.target)?;
        position.keeps_restriction = kept.contains(&source.entry);
        position.has_overwritten |= there.is_some() && endpoints.overwrite;
        endpoints.check_return(running).await?;
        if there.as_ref().is_none_or(is_folder)
            && let Some(restored) = Box::pin(endpoints.restore(running)).await?
        {
            position.is_incomplete |= restored.skipped != 0;
            running.set_position(position);
            return Ok(used);
        }
        // A move within a datasource is one command, which inherits by itself.
        let may_stage = endpoints.removal.is_none() || is_moved_across;
        if there.is_none() && running.inherits() && may_stage {
            Box::pin(inheritance::plan(running, &endpoints, &source, &mut position)).await?;
        }
        begin(running, &endpoints, &source, stamp, &mut position).await?;
    }
    running.work().begin(position.work, position.work_done);
    if is_moved_across {
        running.service().ensure_home(&mut endpoints.target, &running.context()).await?;
        move_across(running, &mut endpoints, &source, &mut position).await?;
    } else {
        transfer(running, &mut endpoints, &source, &mut position).await?;
    }
    Ok(used)
}

/// Returns the source entry and the stamp it was read at. Once a folder's snapshot instant is
/// fixed, the folder is addressed by id, even if it has moved.
async fn source(
    running: &ClaimedJob,
    endpoints: &mut TransferEndpoints,
    position: &JobPosition,
) -> Result<Option<(Entry, u64)>, Failure> {
    if position.at != 0 || position.linked {
        let kind = if position.at == 0 { EntryKind::File } else { EntryKind::Folder };
        return Ok(Some((
            Entry { entry: position.source_bytes(), kind: kind.into(), ..Entry::default() },
            position.at,
        )));
    }
    if endpoints.source.subject().instant() != 0 {
        let was = running
            .service()
            .stat_if_exists(&mut endpoints.source, StatRequest::default(), &running.context())
            .await?;
        let stamp = running.service().last_stamp(endpoints.source.subject().datasource()).await?;
        return Ok(was.map(|was| (was, stamp)));
    }
    let path = endpoints.source.subject().entry();
    let found = endpoints.stat_source(running, path).await?;
    if position.is_started()
        && found.as_ref().is_some_and(|(found, _)| found.entry != position.source_bytes())
    {
        return Err(Failure::new(
            ErrorCode::Conflict,
            "the source was replaced by another entry after the job started; nothing was done",
        ));
    }
    Ok(found)
}

/// Checks the source and persists the item's plan before making any change.
async fn begin(
    running: &ClaimedJob,
    endpoints: &TransferEndpoints,
    source: &Entry,
    stamp: u64,
    position: &mut JobPosition,
) -> Result<(), Failure> {
    endpoints.check_source(running, source).await?;
    if endpoints.is_across() {
        endpoints.check_removable(running).await?;
    }
    let groups = [endpoints.source.subject().group(), endpoints.target.subject().group()];
    recoveries::note(running, position, &groups).await?;
    // A copy that may overwrite its target is always staged. If it were a single command, a retry
    // would overwrite the copy that the first attempt made, whereas a staged copy is linked only
    // once. An heir's name is free, and its command inherits by itself.
    position.stepwise =
        endpoints.overwrite && position.predecessor.is_none() && endpoints.removal.is_none();
    position.source = Some(entry_id(source).to_string());
    position.source_etag = Some(source.etag.clone());
    // A share does not allow reading the state from before the share was created.
    let since = endpoints.source.reach().map_or(0, |reach| reach.since.max(reach.shared_at));
    let (from, to) = (endpoints.source.subject(), endpoints.target.subject());
    position.begun_at = stamp.max(since);
    position.at = if is_folder(source) && from.instant() == 0 { position.begun_at } else { 0 };
    if endpoints.removal.is_some() && endpoints.is_across() {
        let parent = EntryId::try_from(source.parent.as_ref()).unwrap_or_default().0;
        let (from, to) = (from.datasource().0, to.datasource().0);
        position.route = Some(MoveRoute { from, to, parent, name: source.name.clone() });
    }
    position.work = ItemProgress::of(&source.sums.unwrap_or_else(|| FolderSums {
        bytes: source.size,
        files: 1,
        ..FolderSums::default()
    }));
    position.target = Some(endpoints.target.subject().path().to_string());
    running.set_position(position.clone());
    running.save().await
}

/// Returns the item's target: the saved one if there is one, or else the one from the parameters.
fn target_path(
    running: &ClaimedJob,
    parameters: &TransferParameters,
    node: &str,
) -> Result<UserPath, Failure> {
    if let Some(decided) = running.position().target {
        return decided.parse();
    }
    let target: UserPath = parameters.target.parse()?;
    if !parameters.target_parent {
        return Ok(target);
    }
    let source: UserPath = node.parse()?;
    let name = source
        .last()
        .ok_or_else(|| Failure::new(ErrorCode::BadRequest, "nodes: a path is empty"))?;
    target.child(name)
}

/// Returns true if an earlier attempt already put the item at its target.
async fn is_already_transferred(
    running: &ClaimedJob,
    endpoints: &mut TransferEndpoints,
    position: &mut JobPosition,
) -> Result<bool, Failure> {
    // For a move, `linked` may be stale, because the copy may have been hidden again since.
    if position.taken || (position.linked && endpoints.removal.is_none()) {
        return Ok(true);
    }
    if endpoints.removal.is_some() && endpoints.is_across() {
        StagedCopy::fence_earlier_owners(running, &endpoints.target).await?;
    }
    position.linked = StagedCopy::is_linked(running, &endpoints.target).await?;
    if position.linked {
        return Ok(true);
    }
    let Some(there) = running
        .service()
        .stat_if_exists(&mut endpoints.target, StatRequest::default(), &running.context())
        .await?
    else {
        return Ok(false);
    };
    let source: EntryId =
        position.source.as_deref().unwrap_or_default().parse().unwrap_or_default();
    let there = entry_id(&there);
    // Only a move brings the source itself. The past of an entry has the same id as its present.
    let is_moved = endpoints.removal.is_some() && there == source;
    if is_moved || was_made_as(there, copied_entry(running.id(), position.item, source)) {
        return Ok(true);
    }
    if endpoints.overwrite {
        return Ok(false);
    }
    Err(Failure::new(
        ErrorCode::AlreadyExists,
        format!("{}: something else has this name now", endpoints.target.subject().path()),
    ))
}

/// Picks an unused name for a copy in the same folder as its source, or for one by `cec`. Any other
/// name collision is an error.
async fn free_name(
    running: &ClaimedJob,
    kind: JobKind,
    endpoints: &mut TransferEndpoints,
    there: &Entry,
) -> Result<(), Failure> {
    let place = endpoints.target.subject().clone();
    let beside = endpoints.source.subject().path().parent() == place.path().parent();
    let wants_number =
        beside || Quirk::IgnoresFailedCopies.applies(&endpoints.target.who().facts().request);
    if kind != JobKind::Copy || !wants_number {
        let what = if is_folder(there) { "folder" } else { "file" };
        return Err(Failure::new(
            ErrorCode::AlreadyExists,
            format!("{}: a {what} with this name already exists", place.path()),
        ));
    }
    let view = running.service().metadata().system(running.context().deadline()).await?;
    for number in 1..=limits::COPY_NAMES {
        let name = numbered(place.name().unwrap_or_default(), number, is_folder(there));
        let parent = place.path().parent().unwrap_or_default();
        let candidate = place.with_path(parent.child(&name)?);
        let mut proof: Authorized<WriteTree, Place> =
            Authorized::decide(&view, Arc::clone(endpoints.target.who()), candidate)?;
        if running
            .service()
            .stat_if_exists(&mut proof, StatRequest::default(), &running.context())
            .await?
            .is_none()
        {
            endpoints.target = proof;
            return Ok(());
        }
    }
    Err(Failure::new(
        ErrorCode::AlreadyExists,
        format!("{}: no free name for a copy was found", place.path()),
    ))
}

/// Numbers a name: `plan.pdf` becomes `plan-1.pdf`.
fn numbered(name: &str, number: u32, is_folder: bool) -> String {
    match name.rsplit_once('.') {
        Some((stem, ending)) if !stem.is_empty() && !is_folder => {
            format!("{stem}-{number}.{ending}")
        }
        _ => format!("{name}-{number}"),
    }
}

/// Transfers the item in one command if possible, or else entry by entry.
async fn transfer(
    running: &ClaimedJob,
    endpoints: &mut TransferEndpoints,
    source: &Entry,
    position: &mut JobPosition,
) -> Result<(), Failure> {
    running.service().ensure_home(&mut endpoints.target, &running.context()).await?;
    let same = endpoints.source.subject().datasource() == endpoints.target.subject().datasource();
    // A source at a past instant is always staged entry by entry.
    if same && !position.stepwise && endpoints.source.subject().instant() == 0 {
        let done = if endpoints.removal.is_some() {
            move_at_once(running, endpoints, source).await
        } else {
            copy_at_once(running, endpoints, position.item).await
        };
        match done {
            Err(failure) if failure.code == ErrorCode::TooLarge && endpoints.removal.is_none() => {
                position.stepwise = true;
                running.set_position(position.clone());
            }
            other => return other,
        }
    }
    out_of_line::boxed(|| StagedCopy::new(running, endpoints, source).build(position)).await
}

async fn move_at_once(
    running: &ClaimedJob,
    endpoints: &mut TransferEndpoints,
    source: &Entry,
) -> Result<(), Failure> {
    let move_to_target =
        endpoints.move_to_target(running, endpoints.source.subject().entry(), entry_id(source));
    let command = MoveEntry { condition: endpoints.condition.clone(), ..move_to_target };
    step_and_verify(running, endpoints, tree_command::What::MoveEntry(command), entry_id(source))
        .await
}

async fn copy_at_once(
    running: &ClaimedJob,
    endpoints: &mut TransferEndpoints,
    item: usize,
) -> Result<(), Failure> {
    let source: EntryId =
        running.position().source.as_deref().unwrap_or_default().parse().unwrap_or_default();
    let command = CopyEntry {
        from: Some(endpoints.source.subject().entry()),
        to: Some(endpoints.target.subject().entry()),
        seed: id_bytes(derived_id(running.id(), item, "copy", b"")),
        keeps_version_ids: running.keeps_version_ids(),
        condition: Some(Precondition {
            entry: id_bytes(source.0),
            ..endpoints.condition.clone().unwrap_or_default()
        }),
        target_condition: endpoints.in_same_folder(endpoints.target_condition.clone()),
        ..CopyEntry::default()
    };
    step_and_verify(
        running,
        endpoints,
        tree_command::What::CopyEntry(command),
        copied_entry(running.id(), item, source),
    )
    .await
}

/// Proposes a step. If it may have been applied despite an error, checks whether the `wanted` entry
/// is at the target.
async fn step_and_verify(
    running: &ClaimedJob,
    endpoints: &mut TransferEndpoints,
    what: tree_command::What,
    wanted: EntryId,
) -> Result<(), Failure> {
    let taken = transfer_step(running, endpoints, what, &running.commit_context()).await;
    let Err(failure) = taken else { return Ok(()) };
    if !matches!(
        failure.code,
        ErrorCode::Unknown
            | ErrorCode::NotFound
            | ErrorCode::AlreadyExists
            | ErrorCode::Conflict
            | ErrorCode::PreconditionFailed
    ) {
        return Err(failure);
    }
    let there = running
        .service()
        .stat_if_exists(&mut endpoints.target, StatRequest::default(), &running.context())
        .await?;
    if there.is_some_and(|it| was_made_as(entry_id(&it), wanted)) { Ok(()) } else { Err(failure) }
}

/// Returns true if an entry has the id that was drawn for it, or has inherited a lineage with it.
pub(in crate::service::jobs) fn was_made_as(entry: EntryId, drawn: EntryId) -> bool {
    lineage::successor(&entry.0, drawn.0) == entry.0
}

/// Predicts the id that the state machine assigns to a copy made with this job's seed. The id is
/// only used to recognize a finished copy. If this function ever disagreed with the state machine,
/// a finished copy would be reported as a name collision.
pub(in crate::service::jobs) fn copied_entry(
    job: RecordId,
    item: usize,
    source: EntryId,
) -> EntryId {
    let mut hasher = FileHasher::new();
    hasher.update(&derived_id(job, item, "copy", b""));
    hasher.update(&source.0);
    hasher.update(b"entry");
    let hash = hasher.hash();
    EntryId(*hash.first_chunk::<16>().expect("a hash has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use super::{numbered, permille};

    #[test]
    fn copies_are_numbered_before_the_extension() {
        assert_eq!(numbered("plan.pdf", 1, false), "plan-1.pdf");
        assert_eq!(numbered("a.tar.gz", 2, false), "a.tar-2.gz");
        assert_eq!(numbered(".profile", 1, false), ".profile-1");
        assert_eq!(numbered("v1.2", 1, true), "v1.2-1");
        assert_eq!(numbered("notes", 3, false), "notes-3");
    }

    #[test]
    fn progress_is_counted_in_items() {
        assert_eq!(
            (permille(0, 4), permille(1, 4), permille(4, 4), permille(0, 0)),
            (0, 250, 1_000, 0)
        );
    }
}
