//! Finds the most recent changes below a folder, with a bounded amount of work.
//!
//! The feed can only be read forwards, so it is read in growing windows, from the newest back.

use serde::Serialize;
use skep_metadata::state::policy::Rules;
use skep_metadata::wire::meta::v1::{
    ChangeKind, ChangesPage, ChangesQuery, FeedChange, StatQuery, answer, query,
};
use skep_placement::ids::EntryId;
use utoipa::ToSchema;

use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree, if_allowed};
use crate::error_code::Failure;
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::files::tree::absent_or_fault;
use crate::service::paths::place::Place;

/// The number of log entries in the newest window.
const FIRST_WINDOW: u64 = 1_024;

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
        let mut found = RecentChanges { now: self.now_micros(), ..RecentChanges::default() };
        let mut end = self.feed_page(proof, (u64::MAX, u32::MAX), context).await?.end_index;
        let (mut start, mut bytes) = (end.saturating_sub(FIRST_WINDOW), 0);
        let mut after = (start, u32::MAX);
        for _ in 0..limits::RECENT_CHANGES_PAGES {
            let page = self.feed_page(proof, after, context).await?;
            after = (page.last_index, page.last_sub);
            let in_window = page.changes.into_iter().filter(|shown| shown.index <= end);
            for change in in_window.filter_map(|shown| change_below(proof.subject(), shown)) {
                bytes += change.from.iter().chain(&change.to).map(String::len).sum::<usize>();
                if bytes <= bytes_max {
                    found.changes.push(change);
                }
            }
            if bytes > bytes_max {
                break;
            }
            if page.too_old {
                // The window starts before the oldest retained change. The page says where the feed
                // begins, so read from there and make this window the last.
                start = 0;
            } else if !page.more || page.last_index > end {
                if start == 0 {
                    found.is_complete = true;
                    break;
                }
                (start, end) = (start.saturating_sub((end - start).saturating_mul(4)), start);
                after = (start, u32::MAX);
            }
        }
        found.changes.sort_by_key(|change| change.stamp);
        Ok(found)
    }

    async fn feed_page(
        &self,
        proof: &mut Authorized<ReadTree, Place>,
        (after_index, after_sub): (u64, u32),
        context: &RequestContext,
    ) -> Result<ChangesPage, Failure> {
        let within = Some(proof.subject().root());
        let question = ChangesQuery { after_index, after_sub, limit: limits::FEED_CHANGES, within };
        let context = context.continued();
        match self.query_creating_home(proof, query::What::Changes(question), &context).await?.what
        {
            Some(answer::What::Changes(page)) => Ok(page),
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
