//! Authorization proofs. They are created only here, by a decision against a linearizable view of
//! the system group.
//!
//! [`Authorized`] has private fields and is not `Clone`. It records the user, the subject, and the
//! system index of the decision. Use cases take it by value, so each use needs its own decision. If
//! no decision can be made, access is denied.

use std::marker::PhantomData;
use std::sync::Arc;

use bytes::Bytes;
use skep_metadata::state::rights::{self, Decision, Denial};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Actor, QuotaLimit};
use skep_placement::ids::RecordId;
use skep_raft::handle::Metadata;
use tokio::time::Instant;

use crate::auth::authenticator::SignedIn;
use crate::error_code::{AuditRule, ErrorCode, Failure};
use crate::limits;
use crate::service::place::Place;
use crate::service::user_path::UserPath;

/// A kind of action, as a type.
pub trait Action: Send + Sync + 'static {
    /// The runtime value of this action.
    const ACTION: rights::Action;
}

/// The object of an authorization decision, such as a place or an account.
pub trait Subject: Send + Sync {
    /// Returns the resource whose permissions apply.
    fn resource(&self) -> rights::Resource;
    /// Returns the name to use in messages.
    fn shown(&self) -> String;
    /// Returns true if the subject is viewed at a past instant, which makes it read-only.
    fn is_past(&self) -> bool {
        false
    }
    /// Returns the quotas that a change to the subject must respect.
    fn quotas(&self) -> Vec<QuotaLimit> {
        Vec::new()
    }
}

/// Defines an action's type.
macro_rules! action {
    ($(#[$meta:meta])* $name:ident) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug)]
        pub struct $name;

        impl Action for $name {
            const ACTION: rights::Action = rights::Action::$name;
        }
    };
}

action!(
    /// See names, sizes, times and versions.
    ReadTree
);
action!(
    /// Create, rename, move and delete entries.
    WriteTree
);
action!(
    /// Read the bytes of files.
    ReadContent
);
action!(
    /// Write the bytes of files.
    WriteContent
);
action!(
    /// Administer the cluster: users, workspaces and status.
    Administer
);
action!(
    /// See an account.
    ReadAccount
);
action!(
    /// Change an account's tokens and password.
    ChangeAccount
);
action!(
    /// See a job.
    ReadJob
);
action!(
    /// Stop a job.
    ChangeJob
);
action!(
    /// Read the notes in a namespace.
    ReadNamespace
);
action!(
    /// Write notes in a namespace.
    WriteNamespace
);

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
    index: u64,
    decided_at: Instant,
    action: PhantomData<fn() -> A>,
}

impl<A: Action, S: Subject> Authorized<A, S> {
    /// Checks the user's rights against a linearizable view. This is the only way for a client to
    /// obtain a proof.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] if the user may not even see the subject, otherwise
    /// [`ErrorCode::Forbidden`].
    pub fn decide(view: &SystemView, who: Arc<SignedIn>, subject: S) -> Result<Self, Failure> {
        decide_value(view, &who, A::ACTION, &subject)?;
        let index = view.index()?;
        Ok(Self { who, subject, index, decided_at: Instant::now(), action: PhantomData })
    }

    /// Repeats the decision against a fresh view. This is needed after a long upload, during long
    /// streams, and after reading data that was written under newer rights.
    ///
    /// # Errors
    /// As [`Authorized::decide`], and [`ErrorCode::Unauthorized`] if the account or token no longer
    /// exists.
    pub async fn renew(
        self,
        metadata: &Metadata,
        now_micros: u64,
        deadline: Instant,
    ) -> Result<Self, Failure> {
        let view = metadata.system(deadline).await?;
        let who = Arc::new(self.who.still_valid(&view, now_micros)?);
        Self::decide(&view, who, self.subject)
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
        let who = Arc::new(self.who.still_valid(&view, now_micros)?);
        decide_value(&view, &who, A::ACTION, &self.subject)?;
        self.who = who;
        self.index = view.index()?;
        self.decided_at = Instant::now();
        Ok(())
    }

    /// Repeats the decision and returns the system index to put into a command. Any revocation
    /// acknowledged before this call stops the command, however recent the proof is.
    ///
    /// # Errors
    /// As [`Authorized::renew`].
    pub async fn index_for_proposal(
        &self,
        metadata: &Metadata,
        now_micros: u64,
        deadline: Instant,
    ) -> Result<u64, Failure> {
        if self.who.is_operator() {
            return Ok(self.index);
        }
        let view = metadata.system(deadline).await?;
        let who = self.who.still_valid(&view, now_micros)?;
        decide_value(&view, &who, A::ACTION, &self.subject)?;
        Ok(view.index()?)
    }

    /// Returns the subject of the proof.
    pub fn subject(&self) -> &S {
        &self.subject
    }

    /// Returns the system index at which the decision was made.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Returns true if an open stream should renew the proof.
    pub fn is_old(&self) -> bool {
        self.decided_at.elapsed() >= limits::STREAM_RIGHTS_CHECK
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
    /// Extends the proof to another path in the same workspace, since rights apply to a whole
    /// workspace. Returns `None` for a path in another workspace.
    pub(crate) fn also_at(&self, path: &UserPath) -> Option<Self> {
        (path.slug() == self.subject.path().slug()).then(|| Self {
            who: Arc::clone(&self.who),
            subject: self.subject.with_path(path.clone()),
            index: self.index,
            decided_at: self.decided_at,
            action: PhantomData,
        })
    }
}

impl Authorized<Administer, Cluster> {
    /// Creates the proof for an operator command that arrived over mutual TLS from a node of this
    /// cluster. A node's key grants full control of the cluster. Never use this for an API client.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] if the view cannot be read.
    pub fn operator(view: &SystemView) -> Result<Self, Failure> {
        let who = Arc::new(SignedIn::operator());
        Ok(Self {
            who,
            subject: Cluster,
            index: view.index()?,
            decided_at: Instant::now(),
            action: PhantomData,
        })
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
            let who = Arc::new(SignedIn::operator());
            let subject = Place::find(view, &who, path)?;
            if subject.is_past() {
                return Err(Failure::new(ErrorCode::Forbidden, "past versions are read-only"));
            }
            return Ok(Self {
                who,
                subject,
                index: view.index()?,
                decided_at: Instant::now(),
                action: PhantomData,
            });
        }
        let who = Arc::new(SignedIn::named(view, login)?);
        let subject = Place::find(view, &who, path)?;
        Self::decide(view, who, subject)
    }
}

fn decide_value(
    view: &SystemView,
    who: &SignedIn,
    action: rights::Action,
    subject: &impl Subject,
) -> Result<(), Failure> {
    if subject.is_past()
        && matches!(action, rights::Action::WriteTree | rights::Action::WriteContent)
    {
        let why = format!(
            "{}: past versions are read-only; restore or copy them instead",
            subject.shown()
        );
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    let resource = subject.resource();
    let Decision::Denied { reason } = rights::decide(view, who.identity(), action, &resource)?
    else {
        return Ok(());
    };
    if matches!(reason, Denial::NoUser | Denial::Disabled | Denial::Revised) {
        return Err(Failure::new(ErrorCode::Unauthorized, format!("{reason}; sign in again")));
    }
    let hidden = match &resource {
        rights::Resource::Workspace(_) => {
            !rights::decide(view, who.identity(), rights::Action::ReadTree, &resource)?.is_allowed()
        }
        rights::Resource::Job(_) => true,
        rights::Resource::Namespace(_) => {
            !rights::decide(view, who.identity(), rights::Action::ReadNamespace, &resource)?
                .is_allowed()
        }
        _ => false,
    };
    if hidden {
        return Err(Failure::not_found(&subject.shown()).audit(AuditRule::Always));
    }
    Err(Failure::new(ErrorCode::Forbidden, format!("{}: {reason}", subject.shown())))
}

impl SignedIn {
    /// Returns the user as recorded in versions and in the audit log.
    #[must_use]
    pub fn actor(&self) -> Actor {
        let user = if self.is_operator() {
            Bytes::new()
        } else {
            Bytes::copy_from_slice(&self.identity().user.0)
        };
        Actor { user, login: self.identity().login.clone() }
    }
}
