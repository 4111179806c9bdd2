//! Authorization for all protocols. Each decision is a pure function of one snapshot of the system
//! group, and denies by default.
//!
//! Invariants:
//! - A disabled or deleted user has no access.
//! - Being an administrator does not grant access to files.
//! - A token's scopes can only restrict its user's rights, never extend them.

use skep_placement::ids::{EntryId, RecordId};

use crate::state::namespace::{self, NamespaceAccess};
use crate::state::read;
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{JobRecord, Permission, UserRecord, WorkspaceRecord};

/// An authenticated caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The id of the user.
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
}

/// An operation that requires authorization.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Action {
    /// See that a workspace exists.
    SeeWorkspace,
    /// List and stat entries, and read their version lists and notes.
    ReadTree,
    /// Read file contents.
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
    /// A workspace as a whole.
    Workspace(RecordId),
    /// An entry in a workspace.
    Entry {
        /// The workspace through which the entry is accessed.
        workspace: RecordId,
        /// The ids of the entry and its ancestors, as far as they are known.
        chain: Vec<EntryId>,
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
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The action is allowed.
    Allowed,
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
        *self == Decision::Allowed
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
    /// The user lacks the required permission.
    #[error("the user was not granted this permission")]
    NotGranted,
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
    action: Action,
    resource: &Resource,
) -> Result<Decision, StateError> {
    let verdict = judge(view, identity, action, resource)?;
    Ok(verdict.map_or_else(|reason| Decision::Denied { reason }, |()| Decision::Allowed))
}

type Verdict = Result<(), Denial>;

fn judge(
    view: &SystemView,
    identity: &Identity,
    action: Action,
    resource: &Resource,
) -> Result<Verdict, StateError> {
    let Some(user) = view.user(identity.user)? else { return Ok(Err(Denial::NoUser)) };
    if user.disabled {
        return Ok(Err(Denial::Disabled));
    }
    if identity.revision != 0 && identity.revision != user.revision {
        return Ok(Err(Denial::Revised));
    }
    match resource {
        Resource::Workspace(workspace) => in_workspace(view, identity, action, *workspace, &[]),
        Resource::Entry { workspace, chain } => {
            in_workspace(view, identity, action, *workspace, chain)
        }
        Resource::Cluster | Resource::Account(_) | Resource::Job(_)
            if !identity.scopes.is_empty() =>
        {
            Ok(Err(Denial::Scope))
        }
        Resource::Cluster => Ok(of_cluster(&user, action)),
        Resource::Account(account) => Ok(of_account(&user, identity.user == *account, action)),
        Resource::Job(job) => match view.job(*job)? {
            Some(job) => Ok(of_job(&user, &job, action)),
            None => Ok(Err(Denial::NoResource)),
        },
        // Notes are visible to other users, so a read-only token cannot write them.
        Resource::Namespace(_)
            if action == Action::WriteNamespace && !may_write_anything(identity) =>
        {
            Ok(Err(Denial::Scope))
        }
        Resource::Namespace(name) => of_namespace(view, &user, name, action),
    }
}

/// Returns false if the identity's token has only read-only scopes.
fn may_write_anything(identity: &Identity) -> bool {
    let writes = |scope: &String| {
        scope_of(scope).is_some_and(|(_, permission)| permission == Permission::ReadWrite)
    };
    identity.scopes.is_empty() || identity.scopes.iter().any(writes)
}

/// Authorizes access to a namespace.
///
/// A defined namespace follows its policies. Clients may use undefined names freely, with three
/// exceptions. Reserved names are read-only. Names with the custom prefix are inaccessible, which
/// hides the notes of deleted namespaces. WebDAV properties are never accessible as notes.
fn of_namespace(
    view: &SystemView,
    user: &UserRecord,
    name: &str,
    action: Action,
) -> Result<Verdict, StateError> {
    let may = match action {
        Action::ReadNamespace => NamespaceAccess::Read,
        Action::WriteNamespace => NamespaceAccess::Write,
        Action::SeeWorkspace
        | Action::ReadTree
        | Action::ReadContent
        | Action::WriteTree
        | Action::WriteContent
        | Action::Administer
        | Action::ReadAccount
        | Action::ChangeAccount
        | Action::ReadJob
        | Action::ChangeJob => return Ok(Err(Denial::Meaningless)),
    };
    if name.starts_with(namespace::PROPERTY_PREFIX) {
        return Ok(Err(Denial::Reserved));
    }
    if let Some(record) = view.namespace(name)? {
        return Ok(if namespace::allows(&record.policies, user, may) {
            Ok(())
        } else {
            Err(Denial::Policy)
        });
    }
    Ok(if name.starts_with(namespace::OWN_PREFIX) {
        Err(Denial::NoResource)
    } else if may == NamespaceAccess::Write && namespace::is_reserved(name) {
        Err(Denial::Reserved)
    } else {
        Ok(())
    })
}

fn of_cluster(user: &UserRecord, action: Action) -> Verdict {
    match action {
        Action::Administer if user.admin => Ok(()),
        Action::Administer => Err(Denial::NotAdmin),
        Action::SeeWorkspace
        | Action::ReadTree
        | Action::ReadContent
        | Action::WriteTree
        | Action::WriteContent
        | Action::ReadAccount
        | Action::ChangeAccount
        | Action::ReadJob
        | Action::ChangeJob
        | Action::ReadNamespace
        | Action::WriteNamespace => Err(Denial::Meaningless),
    }
}

fn of_account(user: &UserRecord, own: bool, action: Action) -> Verdict {
    match action {
        Action::ReadAccount | Action::ChangeAccount if own || user.admin => Ok(()),
        Action::ReadAccount | Action::ChangeAccount => Err(Denial::NotGranted),
        Action::Administer if user.admin => Ok(()),
        Action::Administer => Err(Denial::NotAdmin),
        Action::SeeWorkspace
        | Action::ReadTree
        | Action::ReadContent
        | Action::WriteTree
        | Action::WriteContent
        | Action::ReadJob
        | Action::ChangeJob
        | Action::ReadNamespace
        | Action::WriteNamespace => Err(Denial::Meaningless),
    }
}

fn of_job(user: &UserRecord, job: &JobRecord, action: Action) -> Verdict {
    match action {
        Action::ReadJob | Action::ChangeJob if user.admin || job.user == user.id => Ok(()),
        Action::ReadJob | Action::ChangeJob => Err(Denial::NotGranted),
        Action::SeeWorkspace
        | Action::ReadTree
        | Action::ReadContent
        | Action::WriteTree
        | Action::WriteContent
        | Action::Administer
        | Action::ReadAccount
        | Action::ChangeAccount
        | Action::ReadNamespace
        | Action::WriteNamespace => Err(Denial::Meaningless),
    }
}

fn in_workspace(
    view: &SystemView,
    identity: &Identity,
    action: Action,
    workspace: RecordId,
    chain: &[EntryId],
) -> Result<Verdict, StateError> {
    let needed = match action {
        Action::SeeWorkspace | Action::ReadTree | Action::ReadContent => Permission::Read,
        Action::WriteTree | Action::WriteContent => Permission::ReadWrite,
        Action::Administer
        | Action::ReadAccount
        | Action::ChangeAccount
        | Action::ReadJob
        | Action::ChangeJob
        | Action::ReadNamespace
        | Action::WriteNamespace => {
            return Ok(Err(Denial::Meaningless));
        }
    };
    let Some(record) = view.workspace(workspace)? else { return Ok(Err(Denial::NoResource)) };
    let granted = view.grant(identity.user, workspace)?.map_or(0, |grant| grant.permission);
    let owned = if record.owner.as_ref() == identity.user.0.as_slice() {
        i32::from(Permission::ReadWrite)
    } else {
        0
    };
    let most =
        [granted, owned, record.default_permission].into_iter().map(strength).max().unwrap_or(0);
    if most < strength(needed.into()) {
        return Ok(Err(Denial::NotGranted));
    }
    if identity.scopes.is_empty() {
        return Ok(Ok(()));
    }
    let places = scoped_places(workspace, &record, chain)?;
    let covers = |scope: &String| {
        scope_of(scope).is_some_and(|(place, permission)| {
            strength(permission.into()) >= strength(needed.into()) && places.contains(&place)
        })
    };
    Ok(if identity.scopes.iter().any(covers) { Ok(()) } else { Err(Denial::Scope) })
}

/// Ranks a permission for comparison. An unknown permission grants nothing.
fn strength(permission: i32) -> u8 {
    match Permission::try_from(permission).unwrap_or_default() {
        Permission::Unspecified => 0,
        Permission::Read => 1,
        Permission::ReadWrite => 2,
    }
}

/// Returns the ids through which a scope can cover a resource: the workspace, its roots, the entry
/// and its ancestors. The tree root is excluded, because it has the same id in every datasource.
fn scoped_places(
    workspace: RecordId,
    record: &WorkspaceRecord,
    chain: &[EntryId],
) -> Result<Vec<RecordId>, StateError> {
    let mut places = vec![workspace];
    for root in record.roots.iter().filter(|root| !root.folder_per_user) {
        places.push(RecordId(read::stored_id::<EntryId>(&root.entry, "an entry id")?.0));
    }
    places.extend(chain.iter().map(|entry| RecordId(entry.0)));
    places.retain(|place| place.0 != EntryId::ROOT.0);
    Ok(places)
}

/// Parses a scope into its target and permission. Returns `None` if it is malformed.
fn scope_of(scope: &str) -> Option<(RecordId, Permission)> {
    let (place, permission) = scope.strip_prefix("node:")?.split_once(':')?;
    let permission = match permission {
        "r" => Permission::Read,
        "rw" => Permission::ReadWrite,
        _ => return None,
    };
    Some((place.parse().ok()?, permission))
}
