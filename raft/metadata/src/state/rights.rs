//! Authorization for all protocols. Each decision is a pure function of one snapshot of the system
//! group, and denies by default.
//!
//! Invariants:
//! - A disabled or deleted user has no access.
//! - Being an administrator does not grant access to files.
//! - Rights on files are the intersection of several sets of rights (*layers*), so a token, a cell
//!   or a link never gives more than its creator has.
//! - A denial applies through every workspace.

pub mod bits;
pub(crate) mod by_entry;
pub(crate) mod cache;
pub(crate) mod dates;
pub mod entry_rules;
mod explain;
mod files;
pub mod gate;
mod heir;
pub mod hiding;
pub(crate) mod lasting;
mod layers;
mod objects;
mod own_layer;
mod past_roots;
mod pattern;
mod public_bucket;
mod scopes;
mod who_may;

use std::sync::Arc;

use skep_placement::ids::{DatasourceId, EntryId, RecordId};

pub use by_entry::{
    grants_opening, has_restricted_entries, is_named, is_restricted, note_restrictions,
    restricted_relative,
};
pub use dates::{is_named_by_policy, restriction_dates};
pub use explain::{Cause, Explanation, Finding, LayerKind, Question, explain};
pub use files::{
    Target, confidential_entries, escapes_by_name, granted_entries, has_rules_on_notes,
    has_rules_on_paths, is_denied, member_rights, opens_any, restrictions, restricts_alike,
    restricts_any, rights_in, rights_on, workspaces_of,
};
pub use heir::{Obstacle, Prospect, Succession, Surroundings};
pub use past_roots::past_roots;
pub use scopes::scoped_ids;
pub use who_may::{Holder, HolderLine, Holders, who_may};

pub use crate::state::access::reach::rights_at;
pub use crate::state::people::ROOT_GROUP;
use crate::state::read;
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{Reach, RequestFacts, UserRecord, WorkspaceScope};

/// A placeholder workspace id. A role's denials are stored as a grant on this id.
pub const DENIALS: RecordId = RecordId([0; 16]);

/// The circumstances of a request, on which security policies can depend.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// The client and its request.
    pub request: Arc<RequestFacts>,
    /// The cluster's time. It never comes from the client.
    pub now_micros: u64,
}

impl Facts {
    /// Returns the addresses from which the request may come. It gets only what all of them get.
    pub fn addresses(&self) -> impl Iterator<Item = &str> {
        let all = std::iter::once(&self.request.address).chain(&self.request.forwarded_for);
        all.map(String::as_str)
    }
}

/// An authenticated caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The user's id, or the link's id if the caller is a visitor of a public link.
    pub user: RecordId,
    /// The login at the time of authentication, for display.
    pub login: String,
    /// The administrator flag at the time of authentication. Decisions use the current flag
    /// instead.
    pub admin: bool,
    /// The user's revision at the time of authentication, or 0 if the identity is not bound to one.
    pub revision: u64,
    /// The token's scopes, each `node:<uuid>:r` or `node:<uuid>:rw`. An empty list imposes no
    /// restriction.
    pub scopes: Vec<String>,
    /// True for a visitor of a public link, who has no account and acts as the link itself.
    pub link: bool,
}

impl Identity {
    /// Returns the identity of a user, without scopes and not bound to a revision.
    ///
    /// # Errors
    /// [`StateError`] if the record is corrupt.
    pub fn of_user(user: &UserRecord) -> Result<Self, StateError> {
        Ok(Self {
            user: read::stored_id(&user.id, "a user id")?,
            login: user.login.clone(),
            admin: user.admin,
            revision: 0,
            scopes: Vec::new(),
            link: false,
        })
    }

    /// Returns the identity of a link's visitors, bound to the link's revision unless that is 0.
    #[must_use]
    pub fn of_link(link: RecordId, revision: u64) -> Self {
        let login = link.to_string();
        Self { user: link, login, admin: false, revision, scopes: Vec::new(), link: true }
    }
}

/// An operation that requires authorization.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Action {
    /// See that a workspace exists.
    SeeWorkspace,
    /// List and stat entries, and read their version lists and notes.
    ReadTree,
    /// See a picture that the server has made of a file, but not the file's own bytes. A link's
    /// visitor needs the same rights as for [`Action::ViewContent`].
    PreviewContent,
    /// Show a file's own bytes in a browser. This needs the same rights as a download, except that
    /// a public link may permit it without permitting downloads.
    ViewContent,
    /// Download or copy file contents.
    ReadContent,
    /// Create folders, move or delete entries, copy into a folder, and write notes.
    WriteTree,
    /// Write file contents.
    WriteContent,
    /// Manage nodes, devices, datasources, users and workspaces.
    Administer,
    /// Read an account.
    ReadAccount,
    /// Change an account's own settings: password, tokens.
    ChangeAccount,
    /// Read a job.
    ReadJob,
    /// Cancel a job.
    ChangeJob,
    /// Read notes in a namespace.
    ReadNamespace,
    /// Write notes in a namespace.
    WriteNamespace,
}

/// The object of an action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resource {
    /// A workspace as a whole. An action is allowed if it is allowed at any of its roots.
    Workspace(RecordId),
    /// One root of a workspace, with everything below it.
    Root {
        /// The id of the workspace.
        workspace: RecordId,
        /// The datasource of the root.
        datasource: DatasourceId,
        /// The entry that the workspace's record names.
        root: EntryId,
    },
    /// The cluster.
    Cluster,
    /// A user's account.
    Account(RecordId),
    /// A job.
    Job(RecordId),
    /// A metadata namespace, by name. Access to the entry is authorized separately.
    Namespace(String),
}

/// The result of an authorization check.
#[derive(Clone, Debug, PartialEq)]
pub enum Decision {
    /// The action is allowed.
    Allowed {
        /// The caller's rights on each entry (the *reach*), which every command and query must
        /// carry. `None` if the action is allowed on every entry.
        reach: Option<Arc<Reach>>,
    },
    /// The action is denied.
    Denied {
        /// The reason for the denial.
        reason: Denial,
    },
}

impl Decision {
    /// Returns true if the action is allowed.
    #[must_use]
    pub fn is_allowed(&self) -> bool {
        matches!(self, Decision::Allowed { .. })
    }
}

/// The reason why an action is denied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum Denial {
    /// The user no longer exists.
    #[error("there is no such user any more")]
    NoUser,
    /// The user is disabled.
    #[error("the user is disabled")]
    Disabled,
    /// The password, administrator flag or disabled flag has changed since authentication.
    #[error("the user has changed since signing in")]
    Revised,
    /// The token's scopes do not cover the action.
    #[error("the token's scopes do not cover this")]
    Scope,
    /// There is no such workspace or job.
    #[error("the resource does not exist")]
    NoResource,
    /// The share has ended or has not begun, or its owner or parent workspace is gone.
    #[error("the share has ended")]
    Ended,
    /// The user lacks the required permission.
    #[error("the user was not granted this permission")]
    NotGranted,
    /// The datasource is frozen.
    #[error("an administrator has frozen these files, so they are read-only")]
    Frozen,
    /// The action requires an administrator.
    #[error("only an administrator may do this")]
    NotAdmin,
    /// The namespace's policies do not allow the action.
    #[error("the policies of the namespace do not allow it")]
    Policy,
    /// The namespace is reserved for the server.
    #[error("this name is reserved for the server")]
    Reserved,
    /// The action does not apply to this kind of resource.
    #[error("the action does not apply to this resource")]
    Meaningless,
}

/// Decides whether `identity` may perform `action` on `resource`.
///
/// # Errors
/// [`StateError`] if the state cannot be read. The caller must then deny access.
pub fn decide(
    view: &SystemView,
    identity: &Identity,
    facts: &Facts,
    action: Action,
    resource: &Resource,
) -> Result<Decision, StateError> {
    let principal = match Principal::of(view, identity)? {
        Ok(principal) => principal,
        Err(reason) => return Ok(Decision::Denied { reason }),
    };
    if let Resource::Workspace(workspace) | Resource::Root { workspace, .. } = resource {
        let evaluation = layers::Evaluation::new(view, &principal, &identity.scopes, facts)?;
        return lasting::decide(&evaluation, action, *workspace, resource);
    }
    let verdict = match &principal {
        Principal::Visitor(_) => Err(Denial::NotGranted),
        Principal::User(_) if !scopes::cover_object(view, identity, action, resource)? => {
            Err(Denial::Scope)
        }
        Principal::User(user) => of_object(view, user, facts, action, resource)?,
    };
    Ok(match verdict {
        Ok(()) => Decision::Allowed { reach: None },
        Err(reason) => Decision::Denied { reason },
    })
}

/// Decides about a workspace or a root as if every condition on requests, such as one on the
/// address or the time of day, had the result that gives more access. It authorizes nothing.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn decide_at_best(
    view: &SystemView,
    identity: &Identity,
    facts: &Facts,
    action: Action,
    resource: &Resource,
) -> Result<Decision, StateError> {
    let principal = match Principal::of(view, identity)? {
        Ok(principal) => principal,
        Err(reason) => return Ok(Decision::Denied { reason }),
    };
    let (Resource::Workspace(workspace) | Resource::Root { workspace, .. }) = resource else {
        return Ok(Decision::Denied { reason: Denial::Meaningless });
    };
    let mut evaluation = layers::Evaluation::new(view, &principal, &identity.scopes, facts)?;
    evaluation.facts = None;
    files::decide(&evaluation, action, *workspace, resource)
}

type Verdict = Result<(), Denial>;

/// Decides about a resource that is not a file.
fn of_object(
    view: &SystemView,
    user: &UserRecord,
    facts: &Facts,
    action: Action,
    resource: &Resource,
) -> Result<Verdict, StateError> {
    Ok(match resource {
        Resource::Workspace(_) | Resource::Root { .. } => Err(Denial::Meaningless),
        Resource::Cluster => objects::of_cluster(user, action),
        Resource::Account(account) => objects::of_account(user, *account, action),
        Resource::Job(job) => match view.job(*job)? {
            Some(job) => objects::of_job(user, &job, action),
            None => Err(Denial::NoResource),
        },
        Resource::Namespace(name) => objects::of_namespace(view, user, facts, name, action)?,
    })
}

/// The user or link visitor that an [`Identity`] resolves to.
enum Principal {
    User(Arc<UserRecord>),
    /// A visitor of the public link or public bucket with this id.
    Visitor(RecordId),
}

impl Principal {
    /// Looks up an identity, and checks that it is still valid.
    fn of(view: &SystemView, identity: &Identity) -> Result<Result<Self, Denial>, StateError> {
        let (revision, principal) = if identity.link {
            let workspace = view.shared_workspace(identity.user)?;
            if workspace.as_ref().is_some_and(|bucket| bucket.public_reading.is_some()) {
                return Ok(Ok(Self::Visitor(identity.user)));
            }
            let workspace = workspace.filter(|record| record.scope() == WorkspaceScope::Link);
            let Some(link) = workspace.as_ref().and_then(|record| record.link.as_ref()) else {
                return Ok(Err(Denial::Ended));
            };
            (link.revision, Self::Visitor(identity.user))
        } else {
            let Some(user) = view.shared_user(identity.user)? else {
                return Ok(Err(Denial::NoUser));
            };
            if user.disabled {
                return Ok(Err(Denial::Disabled));
            }
            (user.revision, Self::User(user))
        };
        let is_current = identity.revision == 0 || identity.revision == revision;
        Ok(if is_current { Ok(principal) } else { Err(Denial::Revised) })
    }
}
