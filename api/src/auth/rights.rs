//! Authorization proofs. They are created only here, by a decision against a linearizable view of
//! the system group.
//!
//! [`Authorized`] has private fields and is not `Clone`. It records the user, the subject, and the
//! system index of the decision. Use cases take it by value, so each use needs its own decision. If
//! no decision can be made, access is denied.
//!
//! A proof for a place does not guarantee access to each entry there. Instead it holds the *reach*:
//! the rights that the caller has in each folder. The service attaches the reach to each query and
//! command, and the datasource's Raft group enforces it.

mod action;
mod past;

use std::marker::PhantomData;
use std::sync::Arc;

use bytes::Bytes;
use skep_admission::budget::BudgetPermit;
use skep_metadata::state::rights::{self, Decision, Denial, bits};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Actor, Command, Query, QuotaLimit, Reach, ReadPurpose, query};
use skep_placement::ids::RecordId;
use skep_raft::handle::Metadata;
use tokio::time::Instant;

pub use self::action::{
    Action, Administer, ChangeAccount, ChangeJob, ContentAction, PreviewContent, ReadAccount,
    ReadContent, ReadJob, ReadNamespace, ReadTree, ViewContent, WriteContent, WriteNamespace,
    WriteTree,
};
use crate::auth::authenticator::SignedIn;
use crate::auth::gate;
use crate::limits;
use crate::request::read_ids;
use crate::service::audit::refused_item::refused_at;
use crate::service::paths::place::{Place, moving_home};
use crate::service::paths::user_path::UserPath;
use skep_ports::error_code::{AuditRule, ErrorCode, Failure};

/// The object of an authorization decision, such as a place or an account.
pub trait Subject: Send + Sync {
    /// Returns the resource whose permissions apply.
    fn resource(&self) -> rights::Resource;
    /// Returns the name to use in messages.
    fn shown(&self) -> String;
    /// Returns the subject itself if it is a place.
    fn as_place(&self) -> Option<&Place> {
        None
    }
    /// Returns the memory of the subject's path, or `None` if it has none.
    fn path_bytes(&self) -> Option<usize> {
        None
    }
    /// Returns true if the subject is viewed at a past instant, which makes it read-only.
    fn is_past(&self) -> bool {
        false
    }
    /// Returns the reach to use for reading the past, if the caller has no restrictions in the
    /// present and so has no reach.
    fn reach_of_past(&self, _who: &SignedIn) -> Option<Reach> {
        None
    }
    /// Returns the quotas that a change to the subject must respect.
    fn quotas(&self) -> Vec<QuotaLimit> {
        Vec::new()
    }
    /// Runs the subject's own additional checks. This is called after each decision that allows an
    /// action on the subject's resource.
    ///
    /// # Errors
    /// Any failure refuses the action.
    fn check(
        &self,
        _view: &SystemView,
        _who: &SignedIn,
        _action: rights::Action,
    ) -> Result<(), Failure> {
        Ok(())
    }
}

/// The cluster as a whole.
#[derive(Clone, Copy, Debug)]
pub struct Cluster;

impl Subject for Cluster {
    fn resource(&self) -> rights::Resource {
        rights::Resource::Cluster
    }

    fn shown(&self) -> String {
        "the cluster".to_owned()
    }
}

/// A user's account.
#[derive(Clone, Copy, Debug)]
pub struct Account(pub RecordId);

impl Subject for Account {
    fn resource(&self) -> rights::Resource {
        rights::Resource::Account(self.0)
    }

    fn shown(&self) -> String {
        format!("the account {}", self.0)
    }
}

/// A job.
#[derive(Clone, Copy, Debug)]
pub struct Job(pub RecordId);

impl Subject for Job {
    fn resource(&self) -> rights::Resource {
        rights::Resource::Job(self.0)
    }

    fn shown(&self) -> String {
        format!("the job {}", self.0)
    }
}

/// The proof that `A` is allowed on a subject.
#[derive(Debug)]
#[must_use = "a proof that is not used proves nothing"]
pub struct Authorized<A, S> {
    who: Arc<SignedIn>,
    subject: S,
    /// The action that was authorized. It is `A`, or an action that implies `A`.
    action: rights::Action,
    clearance: Clearance,
    is_browsing: bool,
    /// True if an operator acts in the name of `who`.
    is_by_operator: bool,
    /// The charge for the proof's memory, if its request has made many proofs or a large one.
    memory: Option<BudgetPermit<RecordId>>,
    proves: PhantomData<fn() -> A>,
}

/// The result of one decision in the caller's favour.
#[derive(Clone, Debug)]
struct Clearance {
    /// The system group's log index at which the view was read.
    index: u64,
    /// The system group's log index of the latest change of rights in the view.
    revision: u64,
    reach: Option<Arc<Reach>>,
    decided_at: Instant,
    /// True if the subject's home is moving to another part, so that its group must not be used.
    is_moving: bool,
}

impl Clearance {
    fn new(view: &SystemView, reach: Option<Arc<Reach>>) -> Result<Self, Failure> {
        Ok(Self {
            index: view.index()?,
            revision: view.rights_revision()?,
            reach,
            decided_at: Instant::now(),
            is_moving: false,
        })
    }

    fn refuse_moving(&self) -> Result<(), Failure> {
        if self.is_moving { Err(moving_home()) } else { Ok(()) }
    }
}

impl<A: Action, S: Subject> Authorized<A, S> {
    /// Checks the user's rights against a linearizable view. This is the only way for a client to
    /// obtain a proof.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] if the user may not even see the subject, otherwise
    /// [`ErrorCode::Forbidden`].
    pub fn decide(view: &SystemView, who: Arc<SignedIn>, subject: S) -> Result<Self, Failure> {
        let clearance = decide_value(view, &who, A::ACTION, &subject)?;
        Ok(Self::cleared(who, subject, clearance))
    }

    fn of_operator(view: &SystemView, subject: S) -> Result<Self, Failure> {
        let (who, clearance) = (Arc::new(SignedIn::operator()), Clearance::new(view, None)?);
        Ok(Self::cleared(who, subject, clearance))
    }

    fn cleared(who: Arc<SignedIn>, subject: S, clearance: Clearance) -> Self {
        let (action, proves) = (A::ACTION, PhantomData);
        Self {
            who,
            subject,
            action,
            clearance,
            is_browsing: false,
            is_by_operator: false,
            memory: None,
            proves,
        }
    }

    /// Keeps a charge until the proof is dropped.
    pub(crate) fn holding(self, memory: BudgetPermit<RecordId>) -> Self {
        Self { memory: Some(memory), ..self }
    }

    /// Repeats the decision against a fresh view. This is needed after a long upload, during long
    /// streams, and after reading data that was written under newer rights.
    ///
    /// # Errors
    /// As [`Authorized::decide`], and [`ErrorCode::Unauthorized`] if the account or token no longer
    /// exists.
    pub async fn renew(
        mut self,
        metadata: &Metadata,
        now_micros: u64,
        deadline: Instant,
    ) -> Result<Self, Failure> {
        self.renew_in_place(metadata, now_micros, deadline).await?;
        Ok(self)
    }

    /// Like [`Authorized::renew`], but in place. After an error the proof is unchanged and must not
    /// be used.
    ///
    /// # Errors
    /// As [`Authorized::renew`].
    pub async fn renew_in_place(
        &mut self,
        metadata: &Metadata,
        now_micros: u64,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let view = metadata.system(deadline).await?;
        read_ids::forget();
        self.clearance = self.decide_again(&view, now_micros)?;
        Ok(())
    }

    /// Repeats the decision if `view` is newer. The view need not be confirmed by its group, so the
    /// proof must still be renewed at the same time as before.
    pub(crate) fn catch_up(&mut self, view: &SystemView, now_micros: u64) -> Result<(), Failure> {
        if view.index()? > self.clearance.index {
            let decided_at = self.clearance.decided_at;
            self.clearance = Clearance { decided_at, ..self.decide_again(view, now_micros)? };
        }
        Ok(())
    }

    /// Repeats the decision against `view` and puts its result into a command. If the view contains
    /// a revocation, the command is refused, even if the proof was only just created.
    pub(crate) fn authorize_command(
        &self,
        view: &SystemView,
        now_micros: u64,
        command: &mut Command,
    ) -> Result<(), Failure> {
        let clearance = self.decide_again(view, now_micros)?;
        clearance.refuse_moving()?;
        command.rights_index = clearance.index;
        command.rights_revision = if self.who.is_operator() { 0 } else { clearance.revision };
        command.reach = clearance.reach.map(Arc::unwrap_or_clone);
        if past::names_version(command)
            || self.is_deleted_in_inner_bin()
            || self.empties_inner_bin(command)
        {
            command.reach = self.with_past(view, command.reach.take())?;
        }
        Ok(())
    }

    /// Repeats the decision against `view` and returns its reach, for a command with several
    /// proofs.
    pub(crate) fn reach_in(
        &self,
        view: &SystemView,
        now_micros: u64,
    ) -> Result<Option<Reach>, Failure> {
        let clearance = self.decide_again(view, now_micros)?;
        clearance.refuse_moving()?;
        let reach = clearance.reach.map(Arc::unwrap_or_clone);
        if self.is_deleted_in_inner_bin() { self.with_past(view, reach) } else { Ok(reach) }
    }

    /// Fails if the subject's group may no longer hold its home, which would then look deleted.
    pub(crate) fn refuse_moving(&self) -> Result<(), Failure> {
        self.clearance.refuse_moving()
    }

    fn decide_again(&self, view: &SystemView, now_micros: u64) -> Result<Clearance, Failure> {
        if self.who.is_operator() {
            return Ok(self.clearance.clone());
        }
        decide_value(view, &self.who.still_valid(view, now_micros)?, self.action, &self.subject)
    }

    /// Returns true if the proof allows only viewing the content in the page.
    pub(crate) fn is_preview(&self) -> bool {
        matches!(self.action, rights::Action::PreviewContent | rights::Action::ViewContent)
    }

    /// Returns true for an operator, and for an administrator whose credential has no scopes.
    pub(crate) fn is_by_administrator(&self) -> bool {
        let who = self.who.identity();
        self.is_by_operator || self.who.is_operator() || (who.admin && who.scopes.is_empty())
    }

    /// Returns the subject of the proof.
    pub fn subject(&self) -> &S {
        &self.subject
    }

    /// Estimates the memory of the reach, which has a copy of all of the user's denials.
    pub(crate) fn reach_bytes(&self) -> usize {
        self.reach().map_or(0, |reach| reach.memory_bytes())
    }

    /// Returns the system index at which the decision was made.
    pub fn index(&self) -> u64 {
        self.clearance.index
    }

    /// Returns the revision of rights at which the decision was made.
    pub(crate) fn revision(&self) -> u64 {
        self.clearance.revision
    }

    /// Returns the caller's rights in each folder, or `None` if the action is allowed on every
    /// entry.
    pub fn reach(&self) -> Option<&Arc<Reach>> {
        self.clearance.reach.as_ref()
    }

    /// Returns true if an open stream should renew the proof.
    pub fn is_old(&self) -> bool {
        self.clearance.decided_at.elapsed() >= limits::STREAM_RIGHTS_CHECK
    }

    /// Returns the authorized user.
    pub fn who(&self) -> &Arc<SignedIn> {
        &self.who
    }

    /// Returns the subject's quotas, as of the time of the decision.
    pub fn quotas(&self) -> Vec<QuotaLimit> {
        self.subject.quotas()
    }

    /// Returns the authorized user in the form that commands carry.
    pub fn actor(&self) -> Actor {
        self.who.actor()
    }
}

impl<A: Action> Authorized<A, Place> {
    /// Extends the proof to another path below the same root, which has the same reach. Returns
    /// `None` for any other path.
    pub(crate) fn also_at(&self, path: &UserPath) -> Option<Self> {
        self.below_same_root(path).filter(|_| self.subject.has_same_part(path))
    }

    /// Like [`Authorized::also_at`], for a path that may be in another part of the datasource.
    pub(crate) fn also_in_part(&self, view: &SystemView, path: &UserPath) -> Result<Self, Failure> {
        let mut proof =
            self.below_same_root(path).ok_or_else(|| Failure::not_found(&path.to_string()))?;
        proof.subject = proof.subject.routed(view)?;
        proof.clearance.is_moving = proof.subject.is_moving(view)?;
        Ok(proof)
    }

    fn below_same_root(&self, path: &UserPath) -> Option<Self> {
        self.subject.has_same_root(path).then(|| Self {
            who: Arc::clone(&self.who),
            subject: self.subject.with_path(path.clone()),
            clearance: self.clearance.clone(),
            memory: None,
            ..*self
        })
    }

    /// Creates a proof on a leaver's home, for a hand-over's job or for the operator's restore.
    pub(crate) fn for_hand_over(view: &SystemView, place: Place) -> Result<Self, Failure> {
        Self::of_operator(view, place)
    }

    /// Builds a query whose answer is filtered by the proof's reach.
    pub(crate) fn query(&self, what: query::What) -> Query {
        let mut reach = self.clearance.reach.as_deref().cloned();
        if let Some(reach) = reach.as_mut().filter(|_| self.is_browsing) {
            reach.set_purpose(ReadPurpose::Browse);
        }
        // A restore has a proof for writing in the present, but its comparison reads the past. So
        // the limits on reading the past must apply to it too.
        if self.action == rights::Action::WriteTree
            && matches!(what, query::What::Diff(_) | query::What::Restore(_))
        {
            reach = reach.or_else(|| self.subject.reach_of_past(&self.who));
        }
        Query { what: Some(what), reach }
    }

    /// Makes listings and stats also show the folders on the way to a deeper entry on which the
    /// caller has a right. A stat can then find a folder that the caller may not read.
    pub(crate) fn browsing(self) -> Self {
        Self { is_browsing: self.action == rights::Action::ReadTree, ..self }
    }
}

impl<A: ContentAction> Authorized<A, Place> {
    /// Converts a proof for content to one common type. Renewals still check the original action.
    pub(crate) fn into_reading(self) -> Authorized<PreviewContent, Place> {
        let Self {
            who,
            subject,
            action,
            clearance,
            is_browsing,
            is_by_operator,
            memory,
            proves: _,
        } = self;
        Authorized {
            who,
            subject,
            action,
            clearance,
            is_browsing,
            is_by_operator,
            memory,
            proves: PhantomData,
        }
    }
}

impl Authorized<Administer, Cluster> {
    /// Creates the proof for an operator command that arrived over mutual TLS from a node of this
    /// cluster. A node's key grants full control of the cluster. Never use this for an API client.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] if the view cannot be read.
    pub fn operator(view: &SystemView) -> Result<Self, Failure> {
        Self::of_operator(view, Cluster)
    }
}

impl Authorized<WriteTree, Place> {
    /// Like [`Authorized::operator`], for a command on a path. If `login` is not empty, that user's
    /// rights and home folders apply.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] for an unknown workspace or user; [`ErrorCode::Forbidden`] if the
    /// user lacks the right.
    pub fn operator_at(view: &SystemView, path: UserPath, login: &str) -> Result<Self, Failure> {
        if login.is_empty() {
            let subject = Place::find(view, &SignedIn::operator(), path)?;
            if subject.is_past() {
                return Err(Failure::new(ErrorCode::Forbidden, "past versions are read-only"));
            }
            return Self::of_operator(view, subject);
        }
        let who = Arc::new(SignedIn::named(view, login)?);
        let subject = Place::find(view, &who, path)?;
        Ok(Self { is_by_operator: true, ..Self::decide(view, who, subject)? })
    }
}

/// Returns true if [`Authorized::decide`] would give a proof.
pub(crate) fn is_allowed<A: Action>(view: &SystemView, who: &SignedIn, place: &Place) -> bool {
    decide_value(view, who, A::ACTION, place).is_ok()
}

/// Turns a refused decision into `None`, and keeps all other failures.
pub(crate) fn if_allowed<T>(decided: Result<T, Failure>) -> Result<Option<T>, Failure> {
    match decided {
        Err(failure) if matches!(failure.code, ErrorCode::NotFound | ErrorCode::Forbidden) => {
            Ok(None)
        }
        other => other.map(Some),
    }
}

/// Returns true for the actions that change entries.
pub(crate) fn is_write(action: rights::Action) -> bool {
    matches!(action, rights::Action::WriteTree | rights::Action::WriteContent)
}

fn decide_value(
    view: &SystemView,
    who: &SignedIn,
    action: rights::Action,
    subject: &impl Subject,
) -> Result<Clearance, Failure> {
    if subject.is_past() && is_write(action) {
        let why = format!(
            "{}: past versions are read-only; restore or copy them instead",
            subject.shown()
        );
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    let resource = subject.resource();
    let decide = |action| rights::decide(view, who.identity(), who.facts(), action, &resource);
    let reason = match decide(action)? {
        Decision::Allowed { reach } => {
            subject.check(view, who, action)?;
            if who.identity().link && is_write(action) {
                gate::admit_upload(view, who)?;
            }
            let of_past = || subject.is_past().then(|| subject.reach_of_past(who)).flatten();
            let clearance = Clearance::new(view, reach.or_else(|| of_past().map(Arc::new)))?;
            let is_moving = subject.as_place().map_or(Ok(false), |place| place.is_moving(view))?;
            return Ok(Clearance { is_moving, ..clearance });
        }
        Decision::Denied { reason } => reason,
    };
    if matches!(reason, Denial::NoUser | Denial::Disabled | Denial::Revised) {
        return Err(Failure::new(ErrorCode::Unauthorized, format!("{reason}; sign in again")));
    }
    let hidden = match &resource {
        rights::Resource::Workspace(_) | rights::Resource::Root { .. } => {
            // For a write, it is enough to see the workspace, because a caller who may only upload
            // has no right to read.
            let visible = if is_write(action) {
                rights::Action::SeeWorkspace
            } else {
                rights::Action::ReadTree
            };
            !decide(visible)?.is_allowed()
        }
        rights::Resource::Job(_) => true,
        rights::Resource::Namespace(_) => !decide(rights::Action::ReadNamespace)?.is_allowed(),
        _ => false,
    };
    let failure = if hidden {
        Failure::not_found(&subject.shown()).audit(AuditRule::Always)
    } else {
        Failure::new(ErrorCode::Forbidden, format!("{}: {reason}", subject.shown()))
    };
    let failure = gate::blame_proxy(view, who, action, &resource, failure);
    Err(match subject.as_place() {
        Some(place) => refused_at(place, rights_for(action), failure),
        None => failure,
    })
}

/// Returns the rights on an entry that an action can need.
fn rights_for(action: rights::Action) -> u32 {
    match action {
        rights::Action::WriteTree => bits::WRITING,
        rights::Action::WriteContent => bits::ADD | bits::CHANGE,
        rights::Action::ReadContent | rights::Action::ViewContent => bits::READING,
        _ => bits::READ,
    }
}

impl SignedIn {
    /// Returns the user as recorded in versions and in the audit log.
    #[must_use]
    pub fn actor(&self) -> Actor {
        if self.is_operator() {
            return Actor { user: Bytes::new(), login: "operator".to_owned() };
        }
        let user = Bytes::copy_from_slice(&self.identity().user.0);
        Actor { user, login: self.identity().login.clone() }
    }
}
