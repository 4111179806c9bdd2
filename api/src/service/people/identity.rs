//! Users, their passwords, and their rights on workspaces.

use skep_metadata::state::rights::{Facts, Identity, bits, rights_in};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    DeleteUser, GrantRecord, IdentityCommand, Permission, PutGrant, PutUser, SetPassword,
    UserRecord, command, identity_command,
};
use skep_placement::ids::{GroupId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use crate::auth::authenticator::Authenticator;
use crate::auth::rights::{Action, Administer, Authorized, Cluster, Subject};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::lookup::workspace_named;
use crate::service::paths::name::login_of;
use crate::service::sign_in::mailed::invite_new_address;
use crate::service::{Service, id_bytes, is_outdated};

/// The settings of a new user.
#[derive(Clone, Debug)]
pub struct UserRequest {
    /// The login, which must be unique.
    pub login: String,
    /// The password. If `None`, the user cannot sign in with a password.
    pub password: Option<Secret>,
    /// True for an administrator.
    pub admin: bool,
    /// The name shown to other people.
    pub display_name: String,
    /// The user's email address.
    pub email: String,
    /// The limit on logical bytes in each of the user's home folders. 0 means unlimited.
    pub quota_bytes: u64,
    /// The limit on entries in each of the user's home folders. 0 means unlimited.
    pub quota_entries: u64,
}

/// An administrator's update to a user. Fields that are `None` stay unchanged.
#[derive(Clone, Debug, Default)]
pub struct UserChange {
    /// True for an administrator.
    pub admin: Option<bool>,
    /// True to prevent the user from signing in.
    pub disabled: Option<bool>,
    /// The name shown to other people.
    pub display_name: Option<String>,
    /// The user's email address.
    pub email: Option<String>,
    /// The limit on logical bytes in each of the user's home folders. 0 means unlimited.
    pub quota_bytes: Option<u64>,
    /// The limit on entries in each of the user's home folders. 0 means unlimited.
    pub quota_entries: Option<u64>,
    /// The heir of a hand-over that is about to move the user's files.
    pub heir: Option<RecordId>,
}

impl UserChange {
    /// Refuses to replace the heir of a disabled user. The earlier hand-over may have moved the
    /// files, or may still be running, and the new one would then report success without them.
    pub(in crate::service) fn check_heir(
        &self,
        view: &SystemView,
        was: &UserRecord,
    ) -> Result<(), Failure> {
        let is_other = self.heir.is_some_and(|heir| was.heir != heir.0.as_slice());
        if !is_other || !was.disabled || was.heir.is_empty() {
            return Ok(());
        }
        let earlier = view.user(record_id(&was.heir))?;
        let earlier = earlier.map_or_else(|| "a user who has left".to_owned(), |heir| heir.login);
        let why = format!(
            "an earlier hand-over may have given the files to {earlier}. Repeat it with that heir, \
             or enable the account again to hand over only what is left"
        );
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Applies the update to a record.
    fn of(&self, was: UserRecord) -> UserRecord {
        UserRecord {
            admin: self.admin.unwrap_or(was.admin),
            // When an external user becomes an administrator, clear the owner. Otherwise the user
            // who created the account would control an administrator.
            owner: if self.admin == Some(true) { bytes::Bytes::new() } else { was.owner },
            disabled: self.disabled.unwrap_or(was.disabled),
            heir: self.heir.map_or(was.heir, |heir| id_bytes(heir.0)),
            disabled_with_owner: was.disabled_with_owner && self.disabled.is_none(),
            display_name: self.display_name.clone().unwrap_or(was.display_name),
            email: self.email.clone().unwrap_or(was.email),
            email_unconfirmed: was.email_unconfirmed && self.email.is_none(),
            quota_bytes: self.quota_bytes.unwrap_or(was.quota_bytes),
            quota_entries: self.quota_entries.unwrap_or(was.quota_entries),
            ..was
        }
    }
}

/// An administrator's request to set a user's password.
#[derive(Clone, Debug)]
pub struct PasswordReset<'a> {
    /// The user's login.
    pub login: &'a str,
    /// The new password.
    pub password: Secret,
}

/// A user's permission on a workspace.
#[derive(Clone, Copy, Debug)]
pub struct WorkspaceGrant<'a> {
    /// The user's login.
    pub login: &'a str,
    /// The workspace's slug.
    pub slug: &'a str,
    /// The permission to grant, or `None` to revoke the grant.
    pub permission: Option<Permission>,
}

impl Service {
    /// Lists users sorted by login, starting after `after`.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] for a damaged record.
    pub fn users(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        after: &str,
    ) -> Result<Vec<UserRecord>, Failure> {
        Ok(view.users(after, limits::USERS_LISTED)?)
    }

    /// Creates a user.
    ///
    /// # Errors
    /// [`ErrorCode::AlreadyExists`], [`ErrorCode::NameInvalid`], [`ErrorCode::BadRequest`] for a
    /// weak password; [`ErrorCode::Unknown`].
    pub async fn create_user(
        &self,
        proof: Authorized<Administer, Cluster>,
        authenticator: &Authenticator,
        request: UserRequest,
        context: &RequestContext,
    ) -> Result<RecordId, Failure> {
        let login = login_of(&request.login)?;
        let password_phc = match request.password {
            Some(password) => authenticator.passwords().hash(password, self.random()).await?,
            None => String::new(),
        };
        let id = RecordId(self.draw_id());
        let user = UserRecord {
            id: id_bytes(id.0),
            login,
            password_phc,
            admin: request.admin,
            display_name: request.display_name,
            email: request.email,
            quota_bytes: request.quota_bytes,
            quota_entries: request.quota_entries,
            ..UserRecord::default()
        };
        let put = PutUser { user: Some(user), changed_at_was: 0 };
        self.propose_identity(&proof, identity_command::What::PutUser(put), context).await?;
        Ok(id)
    }

    /// Updates a user without overwriting concurrent updates.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`]; [`ErrorCode::Conflict`] if conflicts persist until the deadline, or
    /// if the user already has another heir; [`ErrorCode::Unknown`].
    pub async fn change_user(
        &self,
        proof: Authorized<Administer, Cluster>,
        login: &str,
        change: UserChange,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        loop {
            let view = self.metadata().system(context.deadline()).await?;
            let was = by_login(&view, login)?;
            change.check_heir(&view, &was)?;
            let put =
                PutUser { changed_at_was: was.changed_at, user: Some(change.of(was.clone())) };
            let done =
                self.propose_identity(&proof, identity_command::What::PutUser(put), context).await;
            if done.is_ok() && change.email.is_some() {
                invite_new_address(self, &was, None, context).await;
            }
            if !is_outdated(&done, context) {
                return done;
            }
        }
    }

    /// Deletes a user with their grants and tokens. Their files are kept. After a hand-over, pass
    /// the revision that it returned.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`]; [`ErrorCode::Conflict`] if the user has another revision;
    /// [`ErrorCode::Unknown`].
    pub async fn delete_user(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        login: &str,
        revision_was: Option<u64>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let user = by_login(view, login)?;
        if user.id.as_ref() == proof.who().identity().user.0 && !proof.who().is_operator() {
            return Err(Failure::new(
                ErrorCode::Forbidden,
                "you cannot delete the account you are signed in with",
            ));
        }
        let delete = DeleteUser { user: user.id, revision_was: revision_was.unwrap_or(0) };
        self.propose_identity(&proof, identity_command::What::DeleteUser(delete), context).await
    }

    /// Resets any user's password, including a lost administrator password. Revokes all sessions
    /// and personal tokens of the account, because it may have been compromised.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`], [`ErrorCode::BadRequest`] for a weak password;
    /// [`ErrorCode::Unknown`].
    pub async fn reset_password(
        &self,
        proof: Authorized<Administer, Cluster>,
        authenticator: &Authenticator,
        view: &SystemView,
        reset: PasswordReset<'_>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let user = by_login(view, reset.login)?;
        let password_phc = authenticator.passwords().hash(reset.password, self.random()).await?;
        let set = SetPassword { user: user.id, password_phc, revision_was: 0, end_tokens: true };
        self.propose_identity(&proof, identity_command::What::SetPassword(set), context).await
    }

    /// Lists a user's grants.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`].
    pub fn grants(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        login: &str,
    ) -> Result<Vec<GrantRecord>, Failure> {
        let user = by_login(view, login)?;
        Ok(view.grants_of(record_id(&user.id))?)
    }

    /// Sets a user's permission in a whole workspace. To get one, somebody else's external user
    /// must be named by its id.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] for an unknown login or slug; [`ErrorCode::Conflict`] if it was
    /// stored, but an overriding role still gives the user more; [`ErrorCode::Unknown`].
    pub async fn grant(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        grant: WorkspaceGrant<'_>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let WorkspaceGrant { login, slug, permission } = grant;
        let by_id = login.parse().ok().map(|id| view.user(id)).transpose()?.flatten();
        let user = by_id.map_or_else(|| by_login(view, login), Ok)?;
        if permission.is_some() {
            check_meant(&user, login, proof.who().identity().user)?;
        }
        let workspace = workspace_named(view, slug)?;
        let (who, permission) = (Identity::of_user(&user)?, permission.unwrap_or_default());
        let put = PutGrant {
            user: user.id.clone(),
            workspace: workspace.id.clone(),
            permission: permission.into(),
        };
        self.propose_identity(&proof, identity_command::What::PutGrant(put), context).await?;
        // The change is made, so an unavailable group must not turn it into a failure.
        let Ok(view) = self.metadata().system(context.continued().deadline()).await else {
            return Ok(());
        };
        let facts = Facts { request: context.facts.clone(), now_micros: self.now_micros() };
        // Somebody may have granted more in the meantime. No role is to blame for those rights.
        let own = view.grant(record_id(&user.id), record_id(&workspace.id))?;
        let granted = bits::of_permission(permission) | own.and_then(|it| it.rights).unwrap_or(0);
        let further = rights_in(&view, &who, &facts, &workspace)? & !granted;
        if further == 0 {
            return Ok(());
        }
        let why = format!(
            "the permission was saved, but a role or group still lets {login} {} in {slug} or a \
             folder of it; change that role's access too",
            bits::names(further).join(", ")
        );
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    pub(crate) async fn propose_identity<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        what: identity_command::What,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let what = command::What::Identity(IdentityCommand { what: Some(what) });
        self.propose(proof, GroupId::SYSTEM, what, context).await.map(|_done| ())
    }
}

pub(crate) fn by_login(view: &SystemView, login: &str) -> Result<UserRecord, Failure> {
    view.user_by_login(login)?
        .ok_or_else(|| Failure::new(ErrorCode::NotFound, format!("there is no user {login}")))
}

/// Fails if `name` is only the login of an external user that `giver` does not own. Anybody can
/// create one under the login of a future colleague, and would get what is meant for that person.
pub(super) fn check_meant(user: &UserRecord, name: &str, giver: RecordId) -> Result<(), Failure> {
    let id = record_id(&user.id);
    let is_foreign = !user.owner.is_empty() && record_id(&user.owner) != giver;
    if is_foreign && name.parse::<RecordId>().ok() != Some(id) {
        let why = format!("{name} is somebody's external user; if you mean it, name it as {id}");
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    Ok(())
}

pub(crate) fn record_id(bytes: &[u8]) -> RecordId {
    RecordId::try_from(bytes).unwrap_or_default()
}
