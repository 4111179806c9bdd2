//! Plans one page of an undo. Each entry returns to its state before the author's last unbroken
//! *run* of changes. It is planned when the feed shows the last change of that run, and from the
//! present state alone. So an undo keeps only a cursor, and any page can be planned again.
//!
//! Invariants:
//! - No step changes an entry whose present state is somebody else's work.
//! - No step deletes permanently, or leaves the root of a workspace.
//! - An entry that stays overwritten or deleted is named, as a conflict or as a ruin.
//! - Only an unrestricted scope reports an entry that the caller may not read.

mod arrivals;
mod authors;
mod goals;
mod obstacles;
mod rewinding;
mod ruins;
mod scopes;
mod steps;
mod timeline;

use std::collections::{BTreeMap, BTreeSet};

use skep_placement::ids::EntryId;

use self::goals::{Goal, Holdings};
use self::obstacles::Destination;
use self::ruins::NewRun;
use self::scopes::UndoScopes;
use self::steps::PageFlow;
use self::timeline::{ChangedBy, EntryChange, FeedPlace, Timeline};
use super::readers::ReaderChanges;
use crate::keys::ChangeKey;
use crate::query::{Found, past};
use crate::state::access::reach::Sight;
use crate::state::past::last_place::LastPlace;
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{
    ChangeRecord, RestorePlan, UndoCursor, UndoObstacle, UndoPage, UndoPass, UndoPath, UndoQuery,
    UndoSkip,
};

type FeedRows<'a> = Box<dyn Iterator<Item = Result<(ChangeKey, ChangeRecord), StateError>> + 'a>;

pub(in crate::query) fn page(
    state: &dyn ReadState,
    query: &UndoQuery,
) -> Result<Found, StateError> {
    if query.pass() != UndoPass::Authors
        && let Some(absence) = past::reaches(&Sight::new(state, None), query.since)?
    {
        return Ok(Found::Absence(absence));
    }
    let mut planner = UndoPlanner {
        state,
        query,
        scopes: UndoScopes::resolve(state, query)?,
        timeline: Timeline::new(state, query),
        position: UndoCursor::default(),
        goals: BTreeMap::new(),
        destinations: BTreeMap::new(),
        moved: BTreeSet::new(),
        taken: BTreeSet::new(),
        path_bytes: 0,
        readers: ReaderChanges::default(),
        page: UndoPage::default(),
    };
    planner.read_feed()?;
    let readers = Some(Box::new(planner.readers.put_into(RestorePlan::default())));
    Ok(Found::Undo(UndoPage { readers, ..planner.page }))
}

struct UndoPlanner<'a> {
    state: &'a dyn ReadState,
    query: &'a UndoQuery,
    scopes: UndoScopes<'a>,
    timeline: Timeline<'a>,
    /// The key of the feed record that is being visited.
    position: UndoCursor,
    /// The goals of the folders that were examined.
    goals: BTreeMap<EntryId, Goal>,
    /// The places that folders will have, or `None` for those that stay deleted.
    destinations: BTreeMap<EntryId, Option<Destination>>,
    /// The entries that the page's steps take from their places.
    moved: BTreeSet<EntryId>,
    /// The names that the page's steps fill.
    taken: BTreeSet<(EntryId, String)>,
    path_bytes: usize,
    readers: ReaderChanges,
    page: UndoPage,
}

impl UndoPlanner<'_> {
    /// Visits the author's changes. Removals go forward, so that a new folder is recycled whole.
    fn read_feed(&mut self) -> Result<(), StateError> {
        let query = self.query;
        let is_forward = query.pass() == UndoPass::Removals;
        let seeks_arrivals = query.reports_arrivals && query.pass() == UndoPass::Returns;
        let mut cursor = match query.cursor {
            Some(cursor) => cursor,
            None if is_forward => {
                UndoCursor { index: self.timeline.index_at(query.since)?, sub: 0 }
            }
            // A home may have arrived after the period.
            None if seeks_arrivals => UndoCursor { index: u64::MAX, sub: 0 },
            None => UndoCursor { index: self.timeline.index_at(query.until)? + 1, sub: 0 },
        };
        let start = ChangeKey { index: cursor.index, sub: cursor.sub };
        let rows: FeedRows<'_> = if is_forward {
            Box::new(read::rows_from(self.state, &[], &start))
        } else {
            Box::new(read::rows_before(self.state, &start))
        };
        let mut left = query.limit;
        for row in rows {
            let (key, record) = row?;
            let is_over =
                if is_forward { record.stamp > query.until } else { record.stamp < query.since };
            if is_over {
                break;
            }
            if left == 0
                || self.timeline.rows > limits::UNDO_ROWS
                || self.path_bytes > limits::PAGE_PATHS_BYTES
            {
                self.page.next = Some(cursor);
                break;
            }
            self.timeline.rows += 1;
            self.page.reached = record.stamp;
            self.position = UndoCursor { index: key.index, sub: key.sub };
            let passed = UndoCursor { index: key.index, sub: key.sub + u32::from(is_forward) };
            if query.pass() == UndoPass::Authors {
                left -= u32::from(self.count_author(record)?);
            } else if seeks_arrivals && arrivals::is_of_home(&record) {
                self.report_arrival(&record)?;
            } else if timeline::is_of_tree(&record) && timeline::is_selected(query, &record) {
                left -= 1;
                self.page.past_steps = Some(passed);
                if self.visit(&record)? == PageFlow::Revisit {
                    self.page.next = Some(cursor);
                    break;
                }
            }
            cursor = passed;
        }
        Ok(())
    }

    fn visit(&mut self, record: &ChangeRecord) -> Result<PageFlow, StateError> {
        let entry: EntryId = read::stored_id(&record.entry, "an entry id")?;
        let change = self.timeline.in_index(self.position.index, entry, record.stamp)?;
        let change = change.filter(|it| it.sub == self.position.sub);
        let Some((change, last)) = change.zip(LastPlace::of(self.state, entry)?) else {
            return Ok(PageFlow::GoOn);
        };
        // Looking through an undo walks the whole run, which must not happen for each change.
        if change.by == ChangedBy::Author
            && !rewinding::may_have_made(record, &last)
            && self.timeline.has_later_run(entry, &change)?
        {
            return Ok(PageFlow::GoOn);
        } else if self.query.pass() == UndoPass::Bins {
            return self.refill_bin(&last, &change);
        }
        let is_return = self.query.pass() == UndoPass::Returns;
        if change.by != ChangedBy::Author {
            let place = change.to.iter().chain(&change.from).find(|it| it.is_in_tree());
            if change.by == ChangedBy::Transfer && is_return && !goals::is_bin(&last) {
                self.skip(&last, place, UndoObstacle::MovedBetweenWorkspaces)?;
            } else if change.by == ChangedBy::Editor
                && is_return
                && change.stamp == last.located.current.changed_at
            {
                self.skip(&last, place, UndoObstacle::HoldsOthersWork)?;
            }
            return Ok(PageFlow::GoOn);
        }
        match self.timeline.latest(&last)? {
            Some(latest) if latest.stamp == change.stamp => return self.plan_entry(&last, &change),
            Some(latest) if latest.by == ChangedBy::Author => {}
            Some(latest) if latest.by == ChangedBy::Undo && !is_return => {}
            Some(_) | None => self.report_overtaken(&last, change)?,
        }
        Ok(PageFlow::GoOn)
    }

    /// Plans an entry whose latest change is the author's.
    fn plan_entry(
        &mut self,
        last: &LastPlace,
        change: &EntryChange,
    ) -> Result<PageFlow, StateError> {
        let is_return = self.query.pass() == UndoPass::Returns;
        match self.goal(last)? {
            Goal::Return(former) if is_return => {
                if self.query.is_preview || !former.fills_bin(self.state, last)? {
                    return self.plan_return(last, &former);
                }
                self.page.has_deferred = true;
            }
            Goal::Unknown(obstacle) if is_return => self.skip(last, None, obstacle)?,
            // A new entry has left the datasource with its folder, so it cannot be recycled here.
            Goal::Absent { .. } if !is_return && goals::has_left_with_folder(last) => {
                let place = change.to.as_ref().filter(|it| it.is_in_tree());
                self.skip(last, place, UndoObstacle::MovedBetweenWorkspaces)?;
            }
            Goal::Absent { since, alive } if is_return => {
                let run = NewRun { last_change: change, since, alive: alive.as_deref() };
                return self.plan_new(last, run);
            }
            Goal::Absent { since, .. } if !last.is_deleted() => {
                if let Some(root) = self.scopes.for_removal(last)? {
                    return self.plan_removal(last, root, since);
                }
            }
            Goal::Stay | Goal::Return(_) | Goal::Unknown(_) | Goal::Absent { .. } => {}
        }
        Ok(PageFlow::GoOn)
    }

    /// Names or counts a new entry during the returns.
    fn plan_new(&mut self, last: &LastPlace, run: NewRun<'_>) -> Result<PageFlow, StateError> {
        // The author has deleted a new folder, perhaps with what others had put into it.
        if let Some(former) = run.alive.filter(|_| goals::is_deleted_itself(last))
            && matches!(self.holdings(last, run.since)?, Holdings::Foreign(_))
        {
            return self.plan_return(last, former);
        }
        if let Some(ruin) = self.ruin_of(last, run)? {
            self.report_ruin(last, ruin)?;
        } else if !last.is_deleted() && self.scopes.for_removal(last)?.is_some() {
            self.page.created += 1;
        }
        Ok(PageFlow::GoOn)
    }

    /// Plans a return that [`Self::plan_entry`] has deferred.
    fn refill_bin(
        &mut self,
        last: &LastPlace,
        change: &EntryChange,
    ) -> Result<PageFlow, StateError> {
        if self.timeline.latest(last)?.is_some_and(|latest| latest.stamp == change.stamp)
            && let Goal::Return(former) = self.goal(last)?
            && former.fills_bin(self.state, last)?
        {
            return self.plan_return(last, &former);
        }
        Ok(PageFlow::GoOn)
    }

    /// Reports an entry that somebody else has changed later, once, unless it is as it should be.
    fn report_overtaken(
        &mut self,
        last: &LastPlace,
        change: EntryChange,
    ) -> Result<(), StateError> {
        if self.timeline.has_later_run(last.located.entry, &change)? {
            return Ok(());
        }
        let is_return = self.query.pass() == UndoPass::Returns;
        let place = match self.goal_before(last, change.clone())? {
            Goal::Return(former) if is_return => Some(former.place),
            Goal::Unknown(_) if is_return => None,
            Goal::Absent { since, alive } => {
                let run = NewRun { last_change: &change, since, alive: alive.as_deref() };
                match self.ruin_of(last, run)? {
                    Some(mut ruin) if is_return && last.is_deleted() => {
                        ruin.found.is_overtaken = true;
                        return self.report_ruin(last, ruin);
                    }
                    Some(_) if is_return => None,
                    None if !is_return && !last.is_deleted() => None,
                    Some(_) | None => return Ok(()),
                }
            }
            Goal::Stay | Goal::Return(_) | Goal::Unknown(_) => return Ok(()),
        };
        self.skip(last, place.as_ref(), UndoObstacle::ChangedLater)
    }

    /// Reports a conflict.
    fn skip(
        &mut self,
        last: &LastPlace,
        former: Option<&FeedPlace>,
        obstacle: UndoObstacle,
    ) -> Result<(), StateError> {
        if let Some(path) = self.reported_path(last, former)? {
            self.page.skips.push(UndoSkip { path: Some(path), obstacle: obstacle.into() });
        }
        Ok(())
    }

    /// Names an entry's former place, or else its present one, if the caller may learn of it.
    fn reported_path(
        &mut self,
        last: &LastPlace,
        former: Option<&FeedPlace>,
    ) -> Result<Option<UndoPath>, StateError> {
        let present = FeedPlace::of_last(last);
        let places: Vec<&FeedPlace> = former.into_iter().chain([&present]).collect();
        if places.iter().any(|place| self.concerns(last.located.entry, &place.chain))
            && let Some((root, place)) = self.scopes.for_report(last, &places, self.page.reached)?
        {
            return self.path_of(root, place).map(Some);
        }
        Ok(None)
    }

    /// Returns false if the undo is limited to a folder that is not among these entries.
    fn concerns(&self, entry: EntryId, above: &[EntryId]) -> bool {
        let within = &self.query.within;
        within.is_empty() || above.iter().chain([&entry]).any(|id| *within == id.0.as_slice())
    }
}
