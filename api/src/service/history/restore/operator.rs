//! The restore of `skep restore`. Unlike a user's, it also reaches the home of somebody who is
//! disabled or deleted, follows a home to its heir or out of its former part, and brings back a
//! deleted bucket.

use skep_metadata::system_view::SystemView;
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::former_bucket::BucketFinder;
use super::former_home::{FormerPlace, HomeFinder, PreparedRestore};
use super::plan::ASK_OPERATOR;
use super::{RestorePoint, RestoreSettings, Restored, leavers_locks, unrestored};
use crate::auth::rights::{Administer, Authorized, Cluster, Subject, WriteTree};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::cluster::freeze::refuse_frozen;
use crate::service::jobs::homes::home_past;
use crate::service::objects::buckets::is_bucket;
use crate::service::paths::instant;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;

/// The operator's request for a restore.
#[derive(Clone, Debug)]
pub struct OperatorRestore {
    /// The path to restore.
    pub path: UserPath,
    /// The login or id of the user whose path it is, or an empty string.
    pub user: String,
    /// The instant, and the operator's consent.
    pub point: RestorePoint,
    /// Only reports what would change.
    pub dry_run: bool,
}

impl OperatorRestore {
    /// Returns a request that is no dry run.
    ///
    /// Public: it is a pure function.
    #[must_use]
    pub fn new(path: UserPath, user: &str, point: RestorePoint) -> Self {
        Self { path, user: user.to_owned(), point, dry_run: false }
    }
}

/// The result of the operator's restore.
#[derive(Clone, Debug, Default)]
pub struct RestoreOutcome {
    /// The changes. They are not counted for a job or a copy.
    pub done: Restored,
    /// The first skipped entries, with the reasons.
    pub skipped_notes: Vec<String>,
    /// The job that does the work, if it needs one.
    pub job: Option<RecordId>,
    /// The place of the restored files, unless it is the one that the request named.
    pub destination: Option<RestoreDestination>,
}

/// A path in somebody's home, or a bucket that has come back.
#[derive(Clone, Debug)]
pub struct RestoreDestination {
    /// The login of the home's user, or the id of a deleted one. It is empty for a bucket.
    pub user: String,
    /// The path, as that user names it.
    pub path: String,
    /// True if the past is copied there, because it cannot be restored in place.
    pub is_copy: bool,
}

impl Service {
    /// Restores a path with one command if possible, and otherwise queues a job.
    ///
    /// # Errors
    /// [`ErrorCode::OutsideRetention`], [`ErrorCode::Gone`] if nothing of the place is kept,
    /// [`ErrorCode::Conflict`] if the subtree keeps changing, [`ErrorCode::Forbidden`] if the proof
    /// is not the operator's; [`ErrorCode::IntoShares`], [`ErrorCode::Unknown`].
    pub async fn restore_as_operator(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        wanted: OperatorRestore,
        context: &RequestContext,
    ) -> Result<RestoreOutcome, Failure> {
        if !proof.who().is_operator() {
            return Err(Failure::new(ErrorCode::Forbidden, "only the operator can do this"));
        }
        let call = RestoreCall { service: self, proof, view, wanted, context };
        if let Some(outcome) = Box::pin(call.deleted_bucket()).await? {
            return Ok(outcome);
        }
        Box::pin(call.run()).await.map_err(|failure| Failure {
            detail: failure.detail.replace(ASK_OPERATOR, ""),
            ..failure
        })
    }
}

struct RestoreCall<'a> {
    service: &'a Service,
    proof: Authorized<Administer, Cluster>,
    view: &'a SystemView,
    wanted: OperatorRestore,
    context: &'a RequestContext,
}

impl RestoreCall<'_> {
    async fn run(&self) -> Result<RestoreOutcome, Failure> {
        let path = self.wanted.path.clone();
        let (named, own) = match self.absent_user()? {
            Some(user) => (self.home_place(user)?, None),
            None => {
                let own = Authorized::operator_at(self.view, path, &self.wanted.user)?;
                (own.subject().clone(), Some(own))
            }
        };
        if self.wanted.user.is_empty() && named.home().is_some() {
            let why = "each user has their own files in this workspace; say whose with --as LOGIN";
            return Err(Failure::new(ErrorCode::BadRequest, why).at(&named.path().to_string()));
        }
        self.check_thawed(named.datasource())?;
        self.service
            .check_restore_instant(&named, self.wanted.point.at)
            .await
            .map_err(unrestored)?;
        let is_personal = named.home().is_some();
        if is_personal && let Some(former) = self.finder().inherited(&named).await? {
            return Box::pin(self.follow(&named, former)).await;
        }
        let mut place = named.clone();
        if is_personal {
            place = self.finder().in_part_then(place).await?;
        }
        let has_left = is_personal && self.finder().has_left(&place, &named).await?;
        if let Some(own) = own.filter(|_| !has_left) {
            return Box::pin(self.at_path(own)).await;
        }
        Box::pin(self.follow(&named, FormerPlace { place, is_copied: false })).await
    }

    fn check_thawed(&self, datasource: DatasourceId) -> Result<(), Failure> {
        if !self.context.even_if_frozen && !self.wanted.dry_run {
            refuse_frozen(self.view, datasource).map_err(|mut failure| {
                failure.detail += ", or pass --even-if-frozen";
                failure
            })?;
        }
        Ok(())
    }

    /// Restores a deleted bucket. Returns `None` if the request names none.
    async fn deleted_bucket(&self) -> Result<Option<RestoreOutcome>, Failure> {
        let ([named], "") = (self.wanted.path.names(), self.wanted.user.as_str()) else {
            return Ok(None);
        };
        let Self { service, view, context, .. } = *self;
        let finder = BucketFinder { service, view, point: self.wanted.point, context };
        let Some(bucket) = finder.find(named).await? else { return Ok(None) };
        let path = bucket.name.clone();
        let destination = Some(RestoreDestination { user: String::new(), path, is_copy: false });
        if !bucket.is_back {
            self.check_thawed(bucket.folder.part)?;
            let done = finder.preview(&bucket.folder).await.map_err(unrestored)?;
            if self.wanted.dry_run {
                return Ok(Some(RestoreOutcome { done, destination, ..RestoreOutcome::default() }));
            }
            finder.revive(&bucket).await?;
        }
        let context = &context.continued();
        let view = &service.metadata().system(context.deadline()).await?;
        let wanted = OperatorRestore { path: bucket.name.parse()?, ..self.wanted.clone() };
        let call =
            RestoreCall { service, proof: Authorized::operator(view)?, view, wanted, context };
        let outcome = Box::pin(call.run()).await.map_err(|mut failure| {
            failure.detail =
                format!("{}, but the bucket {} exists again", failure.detail, bucket.name);
            failure
        })?;
        Ok(Some(RestoreOutcome { destination, ..outcome }))
    }

    fn finder(&self) -> HomeFinder<'_> {
        HomeFinder { service: self.service, view: self.view, point: self.wanted.point }
    }

    /// Returns the user, if that is disabled or named by id. The operator's rights then apply.
    fn absent_user(&self) -> Result<Option<RecordId>, Failure> {
        Ok(match self.view.user_by_login(&self.wanted.user)? {
            Some(user) => user.disabled.then(|| record_id(&user.id)),
            None => self.wanted.user.parse().ok(),
        })
    }

    fn home_place(&self, user: RecordId) -> Result<Place, Failure> {
        let place = Place::of_user(self.view, user, self.wanted.path.clone())?;
        let why = if place.is_past() {
            "past versions are read-only"
        } else if place.home().is_none() {
            "only personal files can be restored as a disabled or deleted user; leave out --as"
        } else {
            return Ok(place);
        };
        Err(Failure::new(ErrorCode::Forbidden, why))
    }

    /// Restores the named path, as its user could.
    async fn at_path(
        &self,
        proof: Authorized<WriteTree, Place>,
    ) -> Result<RestoreOutcome, Failure> {
        let point = self.wanted.point;
        let mut restore = PreparedRestore { proof, settings: RestoreSettings::new(point) };
        if let Some(outcome) = self.at_once(&mut restore).await? {
            return Ok(outcome);
        }
        let context = self.context.continued();
        let job = if self.wanted.user.is_empty() {
            let place = restore.proof.subject();
            home_past::queue_restore(self.service, &self.proof, place, point, &context).await?
        } else {
            record_id(&self.service.queue_restore(restore.proof, None, point, &context).await?.id)
        };
        Ok(RestoreOutcome { job: Some(job), ..RestoreOutcome::default() })
    }

    /// Restores a place in a home, wherever that is now.
    async fn follow(&self, named: &Place, former: FormerPlace) -> Result<RestoreOutcome, Failure> {
        let FormerPlace { place, is_copied } = former;
        let prepared = if is_copied { None } else { self.finder().prepare(&place).await? };
        let Some(mut restore) = prepared else { return self.copy(named, &place).await };
        let is_leaver = self.view.user(named.home_user())?.is_none_or(|user| user.disabled);
        if is_leaver && !self.wanted.dry_run {
            leavers_locks::release(self.service, &self.proof, named, self.context).await?;
        }
        let present = restore.settings.present.as_deref().filter(|it| it.entry() != named.entry());
        let destination = present.map(|present| self.destination(present)).transpose()?;
        if let Some(outcome) = self.at_once(&mut restore).await? {
            return Ok(RestoreOutcome { destination, ..outcome });
        }
        let point = self.wanted.point;
        let job = home_past::queue_restore(self.service, &self.proof, &place, point, self.context)
            .await?;
        Ok(RestoreOutcome { job: Some(job), destination, ..RestoreOutcome::default() })
    }

    /// Restores with one command. Returns `None` if a job must do it.
    async fn at_once(
        &self,
        PreparedRestore { proof, settings }: &mut PreparedRestore,
    ) -> Result<Option<RestoreOutcome>, Failure> {
        settings.dry_run = self.wanted.dry_run;
        let may_queue = !self.wanted.dry_run
            && (!self.wanted.user.is_empty() || is_bucket(proof.subject().workspace()));
        let confirm = |_planned, _began_at| std::future::ready(Ok(()));
        match self.service.restore_step(proof, settings, self.context, confirm).await {
            Ok(done) => {
                let skipped_notes = std::mem::take(&mut settings.plan.skipped_notes);
                Ok(Some(RestoreOutcome { done, skipped_notes, ..RestoreOutcome::default() }))
            }
            Err(failure) if failure.code == ErrorCode::TooLarge && may_queue => Ok(None),
            Err(failure) => Err(unrestored(failure)),
        }
    }

    /// Copies the past of a home that has left its part to a new name, so that nothing is replaced.
    async fn copy(&self, named: &Place, former: &Place) -> Result<RestoreOutcome, Failure> {
        let at = self.wanted.point.at;
        let name = match former.below().last() {
            Some(name) => name.clone(),
            None => format!("Files of {}", self.destination(former)?.user),
        };
        let target = self.free_place(named, &name).await?;
        self.finder().check_copy(former, &target).await?;
        let destination = Some(RestoreDestination { is_copy: true, ..self.destination(&target)? });
        let mut outcome = RestoreOutcome { destination, ..RestoreOutcome::default() };
        if !self.wanted.dry_run {
            let source = former.clone().at(at);
            let queued =
                home_past::queue_copy(self.service, &self.proof, &source, &target, self.context);
            outcome.job = Some(queued.await?);
        }
        Ok(outcome)
    }

    /// Returns an unused place for a copy. A number goes before `name`, to keep its extension.
    async fn free_place(&self, named: &Place, name: &str) -> Result<Place, Failure> {
        let time = instant::show(self.wanted.point.at).replace('T', " ").replace(':', ".");
        let stem = format!("Restored {time:.19}");
        let top = named.root_path();
        let receiver = self.receiver(named.home_user())?;
        for number in 1..=limits::NUMBERED_FOLDERS {
            let prefix = if number == 1 { stem.clone() } else { format!("{stem} ({number})") };
            let path = top
                .child(&format!("{prefix} {name}"))
                .or_else(|_too_long| top.child(&format!("{prefix} {name:.50}")))?;
            let place = Place::of_user(self.view, receiver, path)?;
            if !self.finder().is_taken(&place).await? {
                return Ok(place);
            }
        }
        let why = format!("there are too many restored copies of {name:?}; move some away");
        Err(Failure::new(ErrorCode::AlreadyExists, why))
    }

    /// Returns the heir of a disabled user if that heir is enabled, and otherwise the user.
    fn receiver(&self, user: RecordId) -> Result<RecordId, Failure> {
        let Some(leaver) = self.view.user(user)?.filter(|it| it.disabled) else { return Ok(user) };
        let heir = self.view.user(record_id(&leaver.heir))?.filter(|heir| !heir.disabled);
        Ok(heir.map_or(user, |heir| record_id(&heir.id)))
    }

    fn destination(&self, place: &Place) -> Result<RestoreDestination, Failure> {
        let id = place.home_user();
        let user = self.view.user(id)?.map_or_else(|| id.to_string(), |user| user.login);
        Ok(RestoreDestination { user, path: place.path().to_string(), is_copy: false })
    }
}
