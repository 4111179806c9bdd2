//! Finds the most recent changes below a folder, with a bounded amount of work.

use std::collections::BTreeMap;

use serde::Serialize;
use skep_metadata::state::policy::Rules;
use skep_metadata::wire::meta::v1::{
    ChangeKind, ChangesPage, ChangesQuery, FeedChange, StatQuery, answer, query,
};
use skep_placement::ids::EntryId;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::newest_first::{NewestFirst, Position};
use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree, if_allowed};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::files::tree::absent_or_fault;
use crate::service::paths::place::Place;
use crate::service::people::outsiders::conceal_changes;

/// The recent changes below a folder.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepRecentChanges)]
pub(crate) struct RecentChanges {
    /// The changes, oldest first.
    changes: Vec<RecentChange>,
    /// True if these are all changes that the history still has.
    is_complete: bool,
    /// The cluster's time, in microseconds since the Unix epoch.
    now: u64,
    /// The time before which contents may have been pruned, or 0 if all are kept. Its unit is that
    /// of `Now`.
    kept_since: u64,
}

/// A creation, new version, move or deletion.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepRecentChange)]
pub(crate) struct RecentChange {
    /// The time, in microseconds since the Unix epoch.
    stamp: u64,
    uuid: String,
    login: String,
    /// The path before a move or deletion.
    from: Option<String>,
    /// The path afterwards, unless the entry has left the workspace.
    to: Option<String>,
}

impl RecentChange {
    fn name_bytes(&self) -> usize {
        self.from.iter().chain(&self.to).map(String::len).sum()
    }
}

/// Returns the most recent changes whose path, at their time, was below the proof's place. For the
/// top level of a workspace with several roots, returns the changes of all roots.
pub(crate) async fn recent_changes(
    caller: &Caller,
    proof: Authorized<ReadTree, Place>,
) -> Result<RecentChanges, Failure> {
    if !proof.subject().is_top_level() && !proof.subject().spans_parts() {
        return changes_below(caller, proof, limits::RECENT_CHANGES_BYTES).await;
    }
    let mut roots = proof.subject().roots_by_part(caller.view(), caller.who())?;
    let (is_complete, now) =
        (roots.len() <= limits::RECENT_CHANGES_ROOTS, caller.service().now_micros());
    let mut all = RecentChanges { is_complete, now, ..RecentChanges::default() };
    roots.truncate(limits::RECENT_CHANGES_ROOTS);
    let bytes_max = limits::RECENT_CHANGES_BYTES / roots.len().max(1);
    for root in roots {
        let Some(proof) = if_allowed(caller.authorize(root))? else { continue };
        let Some(found) = if_allowed(changes_below(caller, proof, bytes_max).await)? else {
            continue;
        };
        all.changes.extend(found.changes);
        all.is_complete &= found.is_complete;
        all.kept_since = all.kept_since.max(found.kept_since);
    }
    all.changes.sort_by_key(|change| change.stamp);
    Ok(all)
}

async fn changes_below(
    caller: &Caller,
    mut proof: Authorized<ReadTree, Place>,
    bytes_max: usize,
) -> Result<RecentChanges, Failure> {
    let found = caller.service().scan_changes(&mut proof, bytes_max, caller.context()).await?;
    Ok(RecentChanges { kept_since: kept_since(caller, &mut proof, found.now).await?, ..found })
}

/// Returns the earliest stamp from which the tree can be read in full: the history has not expired,
/// and the versioning policy has pruned no contents.
async fn kept_since(
    caller: &Caller,
    proof: &mut Authorized<ReadTree, Place>,
    now: u64,
) -> Result<u64, Failure> {
    // To learn where the history starts, read at the earliest possible instant. If that has
    // expired, the answer contains the oldest instant that is still kept.
    let earliest = StatQuery { path: Some(proof.subject().root()), at: 1, ..StatQuery::default() };
    let context = caller.context().continued();
    let horizon =
        match caller.service().query(proof, query::What::Stat(earliest), &context).await?.what {
            Some(answer::What::Absence(absence)) => absence.horizon.min(now),
            _ => 0,
        };
    let Some(datasource) = caller.view().datasource(proof.subject().datasource())? else {
        return Ok(horizon);
    };
    let rules = Rules::of(&caller.view().policy_of(&datasource)?).ok();
    let period = rules.and_then(|rules| rules.keeps_all_micros());
    Ok(period.map_or(0, |period| now.saturating_sub(period)).max(horizon))
}

impl Service {
    async fn scan_changes(
        &self,
        proof: &mut Authorized<ReadTree, Place>,
        bytes_max: usize,
        context: &RequestContext,
    ) -> Result<RecentChanges, Failure> {
        let now = self.now_micros();
        let end = self.feed_page(proof, (u64::MAX, u32::MAX), context).await?.end_index;
        let mut plan = NewestFirst::new(end, limits::RECENT_CHANGES_PAGES);
        let (mut found, mut bytes, mut dropped) = (BTreeMap::new(), 0, None);
        while let Some(window) = plan.next_window() {
            let page = self.feed_page(proof, window.after, context).await?;
            plan.advance(window, &page);
            for shown in page.changes.into_iter().filter(|shown| shown.index <= window.end) {
                let position = (shown.index, shown.sub);
                if let Some(change) = change_below(proof.subject(), shown) {
                    bytes += change.name_bytes();
                    found.insert(position, change);
                }
            }
            while bytes > bytes_max
                && let Some(((index, _), oldest)) = found.pop_first()
            {
                bytes -= oldest.name_bytes();
                dropped = dropped.max(Some(index));
            }
            if dropped > plan.gap() {
                break;
            }
        }
        // A change before a gap would look like the latest one of its file.
        let gap = plan.gap().max(dropped);
        let changes = found.split_off(&(gap.unwrap_or(0), 0)).into_values().collect();
        Ok(RecentChanges { changes, is_complete: gap.is_none(), now, kept_since: 0 })
    }

    async fn feed_page(
        &self,
        proof: &mut Authorized<ReadTree, Place>,
        (after_index, after_sub): Position,
        context: &RequestContext,
    ) -> Result<ChangesPage, Failure> {
        let within = Some(proof.subject().root());
        let question = ChangesQuery { after_index, after_sub, limit: limits::FEED_CHANGES, within };
        let context = context.continued();
        match self.query_creating_home(proof, query::What::Changes(question), &context).await?.what
        {
            Some(answer::What::Changes(page)) => conceal_changes(self, proof.who(), page),
            other => Err(absent_or_fault(proof.subject(), other)),
        }
    }
}

fn change_below(place: &Place, shown: FeedChange) -> Option<RecentChange> {
    use ChangeKind::{Created, Deleted, Moved, NewVersion};
    let change = shown.change?;
    let from = shown.from_inside.then_some(shown.path_was);
    // A shared file is a root itself, so its new versions have an empty path.
    let is_of_root = shown.is_within && change.kind() == NewVersion && change.to.is_some();
    let to = (shown.to_inside || is_of_root).then_some(shown.path);
    let is_below = from.iter().chain(&to).any(|names| names.starts_with(place.below()));
    if !is_below || !matches!(change.kind(), Created | NewVersion | Moved | Deleted) {
        return None;
    }
    let path = |names: Vec<String>| [vec![place.root_path().to_string()], names].concat().join("/");
    Some(RecentChange {
        stamp: change.stamp,
        uuid: EntryId::try_from(change.entry.as_ref()).unwrap_or_default().to_string(),
        login: change.actor.map(|actor| actor.login).unwrap_or_default(),
        from: from.map(path),
        to: to.map(path),
    })
}
