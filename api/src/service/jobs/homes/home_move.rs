//! Moves the home of a departing user to an heir whose home is in another part, or spreads a
//! home: then its user is the heir, and it keeps its name.
//!
//! This is an ordinary move job, except that it runs in the cluster's name and takes the recycle
//! bins along.
//!
//! Invariant: a hand-over goes on only while the heir is enabled, and the user is either deleted,
//! or disabled with this heir.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use skep_metadata::system_view::{JobFilter, SystemView};
use skep_metadata::wire::meta::v1::{EntryPath, WorkspaceRecord, WorkspaceRoot, WorkspaceScope};
use skep_placement::ids::{DatasourceId, EntryId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::home_name;
use tokio::time::Instant;

use super::home_route::spread_home;
use crate::app::Caller;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Action, Authorized};
use crate::service::id_bytes;
use crate::service::jobs::unrestricted::Unrestricted;
use crate::service::jobs::{
    JobKind, JobState, TransferParameters, failure_of, has_ended, job_id, job_name, leftovers,
};
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;

/// The first name in the job's paths. It stands for the top of the datasource.
const TOP: &str = "homes";
/// The time for which a request waits for the job. The command line gives up soon after it.
const JOB_WAIT: Duration = Duration::from_secs(20);
/// The time after which a request reports the progress of a job that spreads a home.
const PROGRESS_WAIT: Duration = Duration::from_secs(2);

/// The ends of such a move. This is a stored format, so fields may only be added.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HomeMove {
    pub(crate) user: [u8; 16],
    pub(crate) heir: [u8; 16],
    /// The part of the user's home.
    pub(crate) from: u64,
    /// The part of the heir's home.
    pub(crate) to: u64,
    /// True if the user's public links stay open.
    pub(crate) keeps_links: bool,
    /// True if a home that is spread is closed during the whole copy.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) closes_first: bool,
}

impl HomeMove {
    /// Moves the home, if it is still there, to `name` in the heir's home.
    ///
    /// # Errors
    /// [`ErrorCode::AlreadyExists`] if the name is taken; [`ErrorCode::Unknown`] if the job
    /// continues. A later call then waits for the same job.
    pub(crate) async fn run(self, caller: &Caller, name: &str) -> Result<(), Failure> {
        let [user, heir] = [self.user, self.heir].map(|id| home_name(RecordId(id)));
        let parameters = TransferParameters {
            nodes: vec![format!("{TOP}/{user}")],
            target: format!("{TOP}/{heir}/{name}"),
            home_move: Some(self),
            ..TransferParameters::default()
        };
        let is_taken = exists(caller, self.to, vec![heir, name.to_owned()]).await?;
        self.finish_earlier_jobs(caller).await?;
        if !exists(caller, self.from, vec![user]).await? {
            // A concurrent request may have begun and hidden the source in the meantime.
            return self.finish_earlier_jobs(caller).await;
        }
        if is_taken {
            return Err(Failure::new(ErrorCode::AlreadyExists, format!("{name} exists already")));
        }
        let (proof, context) = (caller.administer()?, caller.context().aside().once().continued());
        let (label, json) = (format!("Handing over: {name}"), parameters.to_json());
        let queued =
            caller.service().create_job(&proof, JobKind::Move, label, json, &context).await?;
        wait(caller, job_id(&queued.job)).await
    }

    /// Returns true if the home only changes its part.
    pub(in crate::service::jobs) fn is_spreading(self) -> bool {
        self.user == self.heir
    }

    /// Returns the job that spreads the home, and queues one if none does. Returns `None` if the
    /// home is in its new part already.
    pub(crate) async fn begin_spreading(
        self,
        caller: &Caller,
        login: &str,
    ) -> Result<Option<RecordId>, Failure> {
        let view = caller.view();
        if let Some(job) = Self::spreading_job(view, RecordId(self.user))? {
            return Ok(Some(job));
        }
        // The sweep has yet to open a home whose job was stopped without its node.
        let closed = view.datasource(DatasourceId(self.from))?.unwrap_or_default().closed_homes;
        for closed in closed.iter().filter(|closed| closed.user == self.user[..]) {
            Box::pin(leftovers::delete(caller.service(), record_id(&closed.job))).await?;
        }
        if self.from == self.to {
            return Ok(None);
        }
        let path = format!("{TOP}/{}", home_name(RecordId(self.user)));
        let parameters = TransferParameters {
            nodes: vec![path.clone()],
            target: path,
            home_move: Some(self),
            ..TransferParameters::default()
        };
        let proof = caller.administer()?;
        let label = format!("Spreading the home of {login}");
        let json = parameters.to_json();
        let queued =
            caller.service().create_job(&proof, JobKind::Move, label, json, caller.context());
        Ok(Some(job_id(&queued.await?.job)))
    }

    /// Returns an unfinished job that spreads a user's home.
    pub(crate) fn spreading_job(
        view: &SystemView,
        user: RecordId,
    ) -> Result<Option<RecordId>, Failure> {
        let states = vec![JobState::Running, JobState::Queued];
        for listed in view.jobs(&JobFilter { user: None, states, limit: 0 })? {
            let job = view.job(job_id(&listed))?.unwrap_or_default();
            if spread_home(&job).is_some_and(|running| running.user == user.0) {
                return Ok(Some(job_id(&job)));
            }
        }
        Ok(None)
    }

    /// Waits briefly for a job that spreads a home. Returns its permille, or `None` at its end.
    pub(crate) async fn spreading_progress(
        caller: &Caller,
        id: RecordId,
    ) -> Result<Option<u64>, Failure> {
        let service = caller.service();
        // The local view must have the job before it is watched.
        service.metadata().system(caller.context().deadline()).await?;
        let job = service.job_when_ended(id, Instant::now() + PROGRESS_WAIT).await?;
        let why = match job.state() {
            JobState::Finished => return Ok(None),
            JobState::Failed => failure_of(&job).detail,
            JobState::Cancelled => "its job was stopped".to_owned(),
            JobState::Unspecified | JobState::Queued | JobState::Running => {
                return Ok(Some(job.progress_permille));
            }
        };
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Authorizes an action on one of the job's paths, in one of its two parts.
    pub(in crate::service::jobs) fn authorize<A: Action>(
        self,
        view: &SystemView,
        part: u64,
        path: UserPath,
    ) -> Result<Authorized<A, Place>, Failure> {
        self.check(view)?;
        let root = WorkspaceRoot {
            datasource: part,
            entry: id_bytes(EntryId::ROOT.0),
            ..WorkspaceRoot::default()
        };
        let workspace = WorkspaceRecord {
            id: id_bytes(self.heir),
            slug: TOP.to_owned(),
            scope: WorkspaceScope::Admin.into(),
            roots: vec![root],
            ..WorkspaceRecord::default()
        };
        Authorized::for_hand_over(
            view,
            Place::in_workspace(workspace, &SignedIn::operator(), path)?,
        )
    }

    /// Fails if the hand-over has been called off.
    pub(in crate::service::jobs) fn check(self, view: &SystemView) -> Result<(), Failure> {
        let (user, heir) = (view.user(RecordId(self.user))?, view.user(RecordId(self.heir))?);
        let is_leaving = user.is_none_or(|it| it.disabled && it.heir == self.heir.as_slice());
        if self.is_spreading() || is_leaving && heir.is_some_and(|heir| !heir.disabled) {
            return Ok(());
        }
        let why = "the user has meanwhile been enabled, or the heir has been disabled";
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Waits for earlier attempts, and lets the shares follow if one has stopped just before that.
    async fn finish_earlier_jobs(self, caller: &Caller) -> Result<(), Failure> {
        use JobState::{Cancelled, Failed, Queued, Running};
        let service = caller.service();
        let view = service.metadata().system(caller.context().continued().deadline()).await?;
        let states = vec![Running, Queued, Failed, Cancelled];
        for listed in view.jobs(&JobFilter { user: None, states, limit: 0 })? {
            let job = view.job(job_id(&listed))?.unwrap_or_default();
            let parameters =
                TransferParameters::from_json(&job.parameters_json).unwrap_or_default();
            let hand_over = parameters.home_move.filter(|it| !it.is_spreading());
            let is_same = hand_over.is_some_and(|it| (it.user, it.from) == (self.user, self.from));
            match (is_same, has_ended(&job)) {
                (true, true) => Box::pin(leftovers::delete(service, job_id(&job))).await?,
                (true, false) => wait(caller, job_id(&job)).await?,
                (false, _) => {}
            }
        }
        Ok(())
    }
}

async fn exists(caller: &Caller, part: u64, names: Vec<String>) -> Result<bool, Failure> {
    let path = EntryPath::new(id_bytes(EntryId::ROOT.0), names);
    Ok(Unrestricted::new(caller.service(), DatasourceId(part)).stat(path).await?.is_some())
}

async fn wait(caller: &Caller, id: RecordId) -> Result<(), Failure> {
    let service = caller.service();
    // The local view must have the job before it is watched.
    service.metadata().system(caller.context().continued().deadline()).await?;
    let job = service.job_when_ended(id, Instant::now() + JOB_WAIT).await?;
    let (code, what) = match job.state() {
        JobState::Finished => return Ok(()),
        JobState::Failed => {
            let failure = failure_of(&job);
            // The hand-over would take these two codes for a missing home or a taken name.
            let is_ambiguous =
                matches!(failure.code, ErrorCode::NotFound | ErrorCode::AlreadyExists);
            let code = if is_ambiguous { ErrorCode::Conflict } else { failure.code };
            (code, format!("has failed ({})", failure.detail))
        }
        JobState::Cancelled => (ErrorCode::Conflict, "was stopped".to_owned()),
        JobState::Unspecified | JobState::Queued | JobState::Running => {
            (ErrorCode::Unknown, "is still moving the files".to_owned())
        }
    };
    let name = job_name(&job);
    Err(Failure::new(code, format!("the job {name} {what}; repeat this request later")))
}
