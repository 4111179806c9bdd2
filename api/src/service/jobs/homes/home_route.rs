//! Changes the route of a home that a job takes to another part, as in the model `home_move`.
//!
//! The job stages a copy while the user works on. It then *closes* the home, catches up, links the
//! copy and hides the source. Once the shares and comments have followed, it *switches* the route,
//! which opens the home in its new part.
//!
//! Invariants:
//! - Before its source is hidden, the old part rejects all that was authorized before the closing.
//! - A hidden source is deleted only after the switch, and a copy only if its source is in place.
//! - A job that has ended can no longer hide the source once the home is open again.

use bytes::Bytes;
use skep_metadata::state::lineage;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Actor, ClosedHome, ClusterCommand, Command, DeleteEntry, EntryPath, HomeStep, JobRecord,
    MoveEntry, OpenHidden, RejectionCode, TreeCommand, command, part_command, tree_command,
};
use skep_placement::ids::{DatasourceId, EntryId, GroupId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::home_name;
use skep_raft::errors::ProposeError;
use tokio::time::Instant;

use super::freed_paths::FreedPaths;
use crate::limits;
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::leftovers::accept_gone;
use crate::service::jobs::position::JobPosition;
use crate::service::jobs::transfer::duplicates::by_id;
use crate::service::jobs::transfer::remove_source::hidden_source_path;
use crate::service::jobs::transfer::staged_copy::staged_root;
use crate::service::jobs::unrestricted::Unrestricted;
use crate::service::jobs::worker::cluster_context;
use crate::service::jobs::{HomeMove, TransferParameters, job_id, recoveries};
use crate::service::{Service, command_of, id_bytes};

/// The move of one home by one job.
#[derive(Clone, Copy)]
pub(in crate::service::jobs) struct RouteChange<'a> {
    service: &'a Service,
    job: RecordId,
    user: RecordId,
    from: DatasourceId,
    to: DatasourceId,
}

impl<'a> RouteChange<'a> {
    /// Returns the change that a job makes, if it spreads a home.
    pub(in crate::service::jobs) fn of(service: &'a Service, job: &JobRecord) -> Option<Self> {
        let home = spread_home(job)?;
        Some(Self {
            service,
            job: job_id(job),
            user: RecordId(home.user),
            from: DatasourceId(home.from),
            to: DatasourceId(home.to),
        })
    }

    /// Begins the move. Returns true if nothing is left to do, as for a user who has no home yet.
    pub(in crate::service::jobs) async fn begin(
        self,
        running: &ClaimedJob,
    ) -> Result<bool, Failure> {
        recoveries::check(running).await?;
        if self.has_switched(&self.view().await?)? {
            return Ok(true);
        }
        if let Some(folder) = self.side(self.from).stat(self.place()).await? {
            let mut freed = FreedPaths::of(self.service, self.from, folder.entry.clone());
            freed.check(&self.view().await?).await?;
            if spread_home(&running.job).is_some_and(|home| home.closes_first) {
                self.close(running, folder.entry).await?;
            }
            return Ok(false);
        }
        let closed = self.close(running, Bytes::new()).await?;
        // The user's first request may have created it in the meantime.
        if self.side(self.from).stat(self.place()).await?.is_some() {
            return Ok(false);
        }
        self.propose(part_command::What::SwitchHome(self.step(closed))).await.map(|()| true)
    }

    /// Closes the home whose folder is `entry` for its switch, unless it must stay for now.
    pub(in crate::service::jobs) async fn close_for_switch(
        self,
        running: &ClaimedJob,
        entry: Bytes,
    ) -> Result<(), Failure> {
        let mut freed = FreedPaths::of(self.service, self.from, entry.clone());
        // This reads most of the changes while the home is still open.
        freed.check(&self.view().await?).await?;
        self.close(running, entry).await?;
        freed.check(&self.view().await?).await
    }

    /// Closes the home whose folder is `entry`, and waits until its part knows that.
    async fn close(self, running: &ClaimedJob, entry: Bytes) -> Result<ClosedHome, Failure> {
        let user = id_bytes(self.user.0);
        let closed = ClosedHome { user, job: id_bytes(self.job.0), to: self.to.0, entry };
        let step = HomeStep { lease: running.job.lease_number, ..self.step(closed.clone()) };
        self.propose(part_command::What::CloseHome(step)).await?;
        fail::fail_point!("home-closed");
        self.fence().await.map(|()| closed)
    }

    /// Makes the old part reject commands from before the closing, and a removal of the source that
    /// is under way. That one compares the ETag of the hidden folder, which this changes.
    async fn fence(self) -> Result<(), Failure> {
        let hidden = OpenHidden { entry: self.hidden_source().base };
        let command = self.tree_command(tree_command::What::OpenHidden(hidden));
        loop {
            let view = self.view().await?;
            let rights_index = view.index()?;
            let rights_revision = view.rights_revision()?;
            let command = Command { rights_index, rights_revision, ..command.clone() };
            match self.service.metadata().propose(self.from.into(), command, deadline()).await {
                Err(ProposeError::Rejected(it)) if it.code() == RejectionCode::RightsStale => {
                    tokio::time::sleep(limits::RIGHTS_CHANGE_INTERVAL).await;
                }
                proposed => return Ok(proposed.map(drop)?),
            }
        }
    }

    /// Returns true if the move cannot be taken back: the source has left its place, and its copy
    /// is linked. Otherwise it returns a hidden source to its place.
    pub(in crate::service::jobs) async fn goes_on(self) -> Result<bool, Failure> {
        let view = self.view().await?;
        if self.has_switched(&view)? {
            return Ok(true);
        }
        if let Some(closed) = self.closed(&view)?.filter(|closed| !closed.entry.is_empty())
            && self.side(self.from).stat(by_id(&closed.entry)).await?.is_none()
            && let Some(copy) = self.side(self.to).stat(self.place()).await?
            && lineage::are_related(&copy.entry, &closed.entry)
        {
            return Ok(true);
        }
        // Only a recovery can have lost the copy or the closing.
        if self.side(self.from).stat(self.place()).await?.is_none()
            && self.side(self.from).stat(self.hidden_source()).await?.is_some()
        {
            let from = Some(self.hidden_source());
            let back = MoveEntry { from, to: Some(self.place()), ..MoveEntry::default() };
            self.change(self.from, tree_command::What::MoveEntry(back)).await?;
        }
        Ok(false)
    }

    /// Switches the route of a move that [goes on](Self::goes_on).
    pub(in crate::service::jobs) async fn switch(self) -> Result<(), Failure> {
        fail::fail_point!("home-before-switch");
        let view = self.view().await?;
        match self.closed(&view)? {
            Some(closed) => self.propose(part_command::What::SwitchHome(self.step(closed))).await,
            None => self.check_switched().await,
        }
    }

    pub(in crate::service::jobs) async fn check_switched(self) -> Result<(), Failure> {
        if self.has_switched(&self.view().await?)? {
            return Ok(());
        }
        let why = "a part of the move was lost in a recovery, so the home has stayed where it was";
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Decides the fate of a home whose job has ended early. If it stays, it is open again at once,
    /// even while the other part is unavailable.
    pub(in crate::service::jobs) async fn stop(self) -> Result<(), Failure> {
        let Some(closed) = self.closed(&self.view().await?)? else { return Ok(()) };
        self.fence().await?;
        if self.goes_on().await? {
            return Ok(());
        }
        self.propose(part_command::What::ReopenHome(self.step(closed))).await
    }

    /// Switches the route if [`Self::stop`] has left the home closed.
    async fn conclude(self) -> Result<(), Failure> {
        let is_closed = self.closed(&self.view().await?)?.is_some();
        if is_closed && self.goes_on().await? { self.switch().await } else { Ok(()) }
    }

    /// Follows [`Self::stop`] and the removal of hidden entries: deletes a copy that is not used.
    pub(in crate::service::jobs) async fn clean_up(
        self,
        job: &JobRecord,
        position: &JobPosition,
    ) -> Result<(), Failure> {
        self.conclude().await?;
        let copy = by_id(&staged_root(job, position).0);
        if !position.is_linking
            || self.has_switched(&self.view().await?)?
            || self.side(self.to).stat(copy.clone()).await?.is_none()
            || self.side(self.from).stat(by_id(&position.source_bytes())).await?.is_none()
        {
            return Ok(());
        }
        let delete = DeleteEntry { path: Some(copy), permanently: true, ..DeleteEntry::default() };
        self.change(self.to, tree_command::What::DeleteEntry(delete)).await.or_else(accept_gone)
    }

    fn has_switched(self, view: &SystemView) -> Result<bool, Failure> {
        Ok(view.part_of_space(view.whole_of(self.from)?, &home_name(self.user))? != self.from)
    }

    fn closed(self, view: &SystemView) -> Result<Option<ClosedHome>, Failure> {
        let homes = view.datasource(self.from)?.unwrap_or_default().closed_homes;
        Ok(homes.into_iter().find(|closed| closed.job == self.job.0[..]))
    }

    fn step(self, home: ClosedHome) -> HomeStep {
        HomeStep { part: self.from.0, home: Some(home), lease: 0 }
    }

    fn place(self) -> EntryPath {
        EntryPath::new(id_bytes(EntryId::ROOT.0), vec![home_name(self.user)])
    }

    fn hidden_source(self) -> EntryPath {
        hidden_source_path(self.job, 0)
    }

    fn side(self, part: DatasourceId) -> Unrestricted<'a> {
        Unrestricted::new(self.service, part)
    }

    async fn view(self) -> Result<SystemView, Failure> {
        Ok(self.service.metadata().system(deadline()).await?)
    }

    async fn propose(self, what: part_command::What) -> Result<(), Failure> {
        let what = command::What::Cluster(ClusterCommand { what: Some(what.into()) });
        let command =
            command_of(Actor::default(), 0, what, &cluster_context(&self.job.to_string()));
        self.service.metadata().propose(GroupId::SYSTEM, command, deadline()).await?;
        Ok(())
    }

    async fn change(self, part: DatasourceId, what: tree_command::What) -> Result<(), Failure> {
        self.service.metadata().propose(part.into(), self.tree_command(what), deadline()).await?;
        Ok(())
    }

    /// Builds a command that a freeze lets through, or else the home would stay closed.
    fn tree_command(self, what: tree_command::What) -> Command {
        let what = command::What::Tree(TreeCommand { what: Some(what) });
        let command = command_of(Actor::default(), 0, what, &cluster_context("job-cleanup"));
        Command { even_if_frozen: true, ..command }
    }
}

/// Returns the home that a job spreads.
pub(in crate::service::jobs) fn spread_home(job: &JobRecord) -> Option<HomeMove> {
    let parameters = TransferParameters::from_json(&job.parameters_json).ok()?;
    parameters.home_move.filter(|home| home.is_spreading())
}

/// Opens the homes whose jobs were pruned before anybody could clean up after them.
pub(in crate::service::jobs) async fn reopen_orphans(service: &Service) -> Result<(), Failure> {
    let view = service.metadata().system_stale();
    for part in view.serving_datasources()? {
        for closed in part.closed_homes.iter().filter(|closed| closed.to != part.id) {
            let [job, user] = [&closed.job, &closed.user]
                .map(|id| RecordId::try_from(id.as_ref()).unwrap_or_default());
            if view.job(job)?.is_none() {
                let from = DatasourceId(part.id);
                let change = RouteChange { service, job, user, from, to: DatasourceId(closed.to) };
                change.stop().await?;
                change.conclude().await?;
            }
        }
    }
    Ok(())
}

fn deadline() -> Instant {
    Instant::now() + limits::JOB_STEP_WAIT
}
