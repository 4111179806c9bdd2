//! The checkpoint of an undo, and the report that is made from it.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::{
    Credential, CredentialKind, JobRecord, JobState, UndoObstacle, UndoRuin, UndoStep,
};
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::ruins::{RuinTally, RuinedFile};
use super::{UndoParameters, limits, unreadable};
use crate::app::Caller;
use crate::service::jobs::undo_job::{JobPosition, is_undo};
use crate::service::jobs::{job_id, job_name};
use crate::service::paths::instant;

/// The state of an undo. A preview counts what an undo would do.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct UndoReport {
    /// The id of the job.
    id: String,
    /// Queued, Running, Finished, Error or Interrupted.
    status: &'static str,
    message: String,
    /// The code of the error that ended the job, or an empty string.
    error_code: String,
    /// The completed fraction, from 0 to 1.
    progress: f32,
    dry_run: bool,
    since: String,
    until: String,
    /// The credential by which this undo can be undone.
    undo_credential: String,
    /// The number of deleted entries brought back. A folder counts as one.
    undeleted: u32,
    /// The number of entries that got their former content or time.
    reverted: u32,
    moved_back: u32,
    recycled: u32,
    /// The number of the author's new entries, without the ruined ones.
    created: u32,
    /// True if the undo gives something new readers, and so needs `IntoShares`.
    needs_consent: bool,
    /// The first changes.
    changes: Vec<UndoChange>,
    conflict_count: u32,
    /// The first entries that are left as they are.
    conflicts: Vec<UndoConflict>,
    /// The number of files that the author has created in the period, and that stay overwritten
    /// or deleted.
    ruined_count: u32,
    /// The first of them.
    ruined: Vec<RuinedFile>,
    /// False if the undo began during the upgrade from 0.4.0, whose nodes miss such files.
    ruined_complete: bool,
    /// The start of a second undo that mends ruined files, or an empty string. Send it with the
    /// same request.
    mend_since: String,
}

/// An entry that an undo changes.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct UndoChange {
    path: String,
    /// Undelete, Revert, MoveBack or Recycle.
    action: String,
}

/// An entry that an undo leaves as it is.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct UndoConflict {
    path: String,
    /// ChangedLater, NameTaken, FolderGone, MovedBetweenWorkspaces, HomeMoved, HoldsOthersWork,
    /// ContentGone, TooLarge or Refused.
    reason: String,
    message: String,
}

impl UndoReport {
    /// Reports on a job that the caller may see. Only its starter gets the names.
    pub(crate) fn of(caller: &Caller, job: &JobRecord) -> Result<Self, Failure> {
        if !is_undo(job) {
            return Err(Failure::not_found(&job_name(job)));
        }
        let UndoParameters { selection, dry_run, mend_since, names_ruins, .. } =
            UndoParameters::of(job)?;
        let UndoCheckpoint { phase, mut tally, .. } = UndoCheckpoint::of(job)?;
        let offer = tally.ruins.largest_burst(mend_since).filter(|_| phase == UndoPhase::Done);
        let is_starter = !selection.by_operator && job.user == caller.user().0.as_slice();
        if !is_starter && !caller.who().is_operator() {
            tally.changes.clear();
            tally.conflicts.clear();
            tally.ruins.named.clear();
        }
        let small = |count: u64| u32::try_from(count).unwrap_or(u32::MAX);
        Ok(Self {
            id: job_name(job),
            status: match job.state() {
                JobState::Unspecified | JobState::Queued => "Queued",
                JobState::Running => "Running",
                JobState::Finished => "Finished",
                JobState::Failed => "Error",
                JobState::Cancelled => "Interrupted",
            },
            message: job.message.clone(),
            error_code: job.failure.clone(),
            progress: f32::from(u16::try_from(job.progress_permille).unwrap_or(1_000)) / 1_000.0,
            dry_run,
            since: instant::show(selection.since),
            until: instant::show(selection.until),
            undo_credential: Credential::new(CredentialKind::Undo, job_id(job)).to_string(),
            undeleted: small(tally.undeleted),
            reverted: small(tally.reverted),
            moved_back: small(tally.moved_back),
            recycled: small(tally.recycled),
            created: small(tally.created),
            needs_consent: tally.needs_consent,
            changes: tally.changes,
            conflict_count: small(tally.conflict_count),
            conflicts: tally.conflicts,
            ruined_count: small(tally.ruins.count),
            ruined: tally.ruins.named,
            ruined_complete: names_ruins,
            mend_since: offer.map(instant::show).unwrap_or_default(),
        })
    }
}

/// The passes of an undo, each over all datasources.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum UndoPhase {
    /// Counts the steps, and refuses the undo before its first change. A preview omits this.
    #[default]
    Check,
    Returns,
    /// Refills recycle bins with the room that the other returns have left.
    Bins,
    Removals,
    Done,
}

/// The undo to which a pass belongs. Only a job with `MendSince` has more than the first.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum UndoRound {
    #[default]
    First,
    /// The second undo. It reports no conflicts, because it meets those of the first again.
    Mend,
    /// A preview of the first undo, which finds the files that are still ruined.
    Census,
}

/// This is a stored format, so fields may only be added.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct UndoCheckpoint {
    pub(super) round: UndoRound,
    pub(super) phase: UndoPhase,
    /// The phase has finished the datasources with lower ids.
    pub(super) datasource: u64,
    /// The index and the sequence number in the feed of that datasource.
    pub(super) cursor: Option<(u64, u32)>,
    /// The number of steps that the check has found.
    pub(super) total: u64,
    /// True if the returns have left something for [`UndoPhase::Bins`].
    pub(super) has_deferred: bool,
    pub(super) tally: UndoTally,
}

impl UndoCheckpoint {
    pub(super) fn of(job: &JobRecord) -> Result<Self, Failure> {
        let stored = JobPosition::parse(&job.position_json).map_err(unreadable)?.undo;
        Ok(stored
            .map(serde_json::from_value::<Self>)
            .transpose()
            .map_err(unreadable)?
            .unwrap_or_default())
    }

    /// Moves to the start of the next pass. Both undos are checked before the first change.
    pub(super) fn begin_next_pass(&mut self, parameters: &UndoParameters) {
        use UndoPhase::{Bins, Check, Done, Removals, Returns};
        use UndoRound::{Census, First, Mend};
        let mends = parameters.mend_since.is_some();
        self.datasource = 0;
        self.cursor = None;
        (self.round, self.phase) = match (self.round, self.phase) {
            (First, Check) if mends => (Mend, Check),
            (Mend, Check) if parameters.dry_run => (Mend, Done),
            (_, Check) => (First, Returns),
            (First | Mend, Returns) if self.has_deferred => (self.round, Bins),
            (First, Returns | Bins) if parameters.recycle_new => (First, Removals),
            (First, _) if mends && parameters.dry_run => (Mend, Check),
            (First, _) if mends => (Mend, Returns),
            (Mend, _) => (Census, Returns),
            (First | Census, _) => (self.round, Done),
        };
    }

    /// Counts a conflict of the first undo. `detail` replaces the obstacle's usual message.
    pub(super) fn add_conflict(
        &mut self,
        obstacle: UndoObstacle,
        path: Option<String>,
        detail: Option<&str>,
    ) {
        if self.round == UndoRound::First {
            self.tally.add_conflict(obstacle, path, detail);
        }
    }

    /// Counts a ruin in the last round that meets it. A dry run foresees the second undo.
    pub(super) fn add_ruin(
        &mut self,
        parameters: &UndoParameters,
        ruin: &UndoRuin,
        path: Option<String>,
    ) {
        let mut losses = ruin.losses.as_slice();
        match (self.round, parameters.mend_since) {
            (UndoRound::First, None) | (UndoRound::Census, _) => {}
            (UndoRound::First, Some(since)) if parameters.dry_run => {
                let is_mended = !ruin.is_overtaken
                    && ruin.appeared_at < since
                    && losses.last().is_some_and(|last| *last >= since);
                if is_mended {
                    let step = UndoStep { is_undeletion: ruin.is_deleted, ..UndoStep::default() };
                    self.tally.add_step(&step, path.clone());
                    losses = losses.split_at(losses.partition_point(|it| *it < since)).0;
                }
            }
            (UndoRound::First | UndoRound::Mend, _) => return,
        }
        self.tally.ruins.add(ruin, losses, path);
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct UndoTally {
    pub(super) steps: u64,
    undeleted: u64,
    reverted: u64,
    moved_back: u64,
    recycled: u64,
    pub(super) created: u64,
    pub(super) needs_consent: bool,
    changes: Vec<UndoChange>,
    conflict_count: u64,
    conflicts: Vec<UndoConflict>,
    conflicts_bytes: usize,
    ruins: RuinTally,
}

impl UndoTally {
    pub(super) fn add_step(&mut self, step: &UndoStep, path: Option<String>) {
        let is_moved = step.back.as_ref().is_some_and(|back| back.to.is_some());
        let has_content = step.back.as_ref().is_some_and(|back| !back.of_version.is_empty());
        self.steps += step.removed.max(1);
        self.reverted += u64::from(is_moved && has_content);
        let (count, action) = if step.removed != 0 {
            (&mut self.recycled, "Recycle")
        } else if step.is_undeletion {
            (&mut self.undeleted, "Undelete")
        } else if is_moved {
            (&mut self.moved_back, "MoveBack")
        } else {
            (&mut self.reverted, "Revert")
        };
        *count += step.removed.max(1);
        if let Some(path) = path.filter(|_| self.changes.len() < limits::NAMED_CHANGES) {
            self.changes.push(UndoChange { path, action: action.to_owned() });
        }
    }

    fn add_conflict(&mut self, obstacle: UndoObstacle, path: Option<String>, detail: Option<&str>) {
        self.conflict_count += 1;
        let Some(path) = path.filter(|_| self.conflicts_bytes < limits::NAMED_CONFLICTS_BYTES)
        else {
            return;
        };
        let (reason, usual) = match obstacle {
            UndoObstacle::ChangedLater => ("ChangedLater", "it was changed again later"),
            UndoObstacle::NameTaken => ("NameTaken", "the entry that has its name must stay"),
            UndoObstacle::FolderGone => ("FolderGone", "its folder cannot return"),
            UndoObstacle::MovedBetweenWorkspaces => {
                let why = "it went to another workspace, from which you can move it back, or its \
                           whole home was moved";
                ("MovedBetweenWorkspaces", why)
            }
            UndoObstacle::HomeMoved => {
                let why = "its home has moved, so changes from before that cannot be undone; the \
                           operator can get the earlier files with `skep restore`";
                ("HomeMoved", why)
            }
            UndoObstacle::HoldsOthersWork => ("HoldsOthersWork", "it may hold the work of others"),
            UndoObstacle::ContentGone => ("ContentGone", "its content is no longer kept"),
            UndoObstacle::TooLarge => ("TooLarge", "it has too many changes or members to check"),
            UndoObstacle::Unspecified | UndoObstacle::Refused => {
                ("Refused", "you may not change it")
            }
        };
        let conflict = UndoConflict {
            path,
            reason: reason.to_owned(),
            message: detail.unwrap_or(usual).to_owned(),
        };
        if self.conflicts.last() != Some(&conflict) {
            self.conflicts_bytes += conflict.path.len() + reason.len() + conflict.message.len();
            self.conflicts.push(conflict);
        }
    }

    pub(super) fn summary(&self) -> String {
        let Self { undeleted, reverted, moved_back, recycled, conflict_count, .. } = self;
        let ruined = match self.ruins.count {
            0 => String::new(),
            count => format!(", {count} left ruined"),
        };
        format!(
            "{undeleted} undeleted, {reverted} reverted, {moved_back} moved back, \
             {recycled} recycled, {conflict_count} in conflict{ruined}"
        )
    }
}
