//! Creates and changes users, deciding for each field whether the caller may set it.
//!
//! Invariant: a request is one command, so a refused field leaves all others unchanged too.

use std::collections::BTreeMap;

use skep_metadata::state::people::{RoleHolder, group_of};
use skep_metadata::state::resource_policy::Visibility;
use skep_metadata::wire::meta::v1::identity_command::What;
use skep_metadata::wire::meta::v1::{
    DeleteUser, PutUser, ResourcePolicy, SaveUser, SetPassword, SetRoles, UserProfile, UserRecord,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::attributes::AttributeEdit;
use super::{Viewer, change, forbidden, groups, malformed, require, roles};
use crate::app::Caller;
use crate::auth::password::check_strength;
use crate::service::count_attempt;
use crate::service::id_bytes;
use crate::service::mail::{Mail, language_for};
use crate::service::paths::name::login_of;
use crate::service::people::identity::record_id;
use crate::service::sign_in::mailed::invite_new_address;

/// The fields that a client sent for a user. Those that are absent stay unchanged.
#[derive(Debug)]
pub(crate) struct UserForm {
    pub login: String,
    pub id: Option<RecordId>,
    pub group_path: Option<String>,
    pub attributes: BTreeMap<String, String>,
    pub password: Option<Secret>,
    pub old_password: Option<Secret>,
    /// The address that the user accepts as their own.
    pub confirm_email: Option<String>,
    pub roles: Option<Vec<RecordId>>,
    pub policies: Option<Vec<ResourcePolicy>>,
    /// Refuses the request if the user exists.
    pub create_only: bool,
}

/// Creates or changes a user.
pub(crate) async fn save(caller: &Caller, form: &UserForm) -> Result<Viewer, Failure> {
    let (service, authenticator) = (caller.service(), caller.app().authenticator());
    let viewer = Viewer::calling(caller)?;
    let new_id = form.id.filter(|_| viewer.is_admin());
    let new_id = new_id.unwrap_or_else(|| RecordId(service.draw_id()));
    let mut plan = UserPlan { form, new_id, password_phc: String::new(), confirmed: None };
    let is_own = viewer.view.user_by_login(&form.login)?.is_some_and(|it| it.id == viewer.user.id);
    if let Some(old) = form.old_password.as_ref().filter(|_| is_own) {
        if viewer.user.connected.is_some() {
            return Err(forbidden("your organisation manages your password and email address"));
        }
        let checked = authenticator.by_password(&form.login, old, caller.sign_in_context()).await?;
        plan.confirmed = Some(checked.identity().revision);
    }
    // Plan the command once before hashing the new password. Hashing is expensive, so an invalid
    // request should fail first.
    plan.command(&viewer)?;
    if !viewer.is_admin() && plan.stored(&viewer)?.is_none() {
        // Attempts are rate-limited, because each one reveals whether a login is free.
        let refusal = "you have tried to create too many users; try again later";
        count_attempt(&service.creations, caller.user(), refusal)?;
    }
    if let Some(password) = form.password.clone() {
        plan.password_phc = authenticator.passwords().hash(password, service.random()).await?;
    }
    let was = plan.stored(&viewer)?;
    let saved = change(caller, |viewer| plan.command(viewer)).await?;
    if let Some(was) = &was {
        invite_new_address(service, was, Some(&saved.user), caller.context()).await;
    }
    // The change is stored, so a failure to announce it must not fail the request.
    if let Some(was) = was
        && let Err(failure) = tell_old_address(caller, &saved, was).await
    {
        tracing::info!(%failure, "a change of an email address was not mailed to the old one");
    }
    Ok(saved)
}

/// Checks a form as [`save`] does, without changing anything.
pub(super) fn check(viewer: &Viewer, form: &UserForm) -> Result<(), Failure> {
    let new_id = RecordId([u8::MAX; 16]);
    UserPlan { form, new_id, password_phc: String::new(), confirmed: None }.command(viewer)?;
    form.password.as_ref().map_or(Ok(()), check_strength)
}

/// Mails a change of the address to the old one. The thief of a password could otherwise keep a way
/// to reset it, unnoticed.
async fn tell_old_address(caller: &Caller, saved: &Viewer, was: UserRecord) -> Result<(), Failure> {
    let Some(is) = saved.view.user(record_id(&was.id))? else { return Ok(()) };
    // An invitation's former address is probably mistyped, and so a stranger's.
    let is_unused = was.open_invitation().is_some() && was.password_phc.is_empty();
    if is.email == was.email || was.email.is_empty() || was.email_unconfirmed || is_unused {
        return Ok(());
    }
    let language = language_for(caller.service(), [&was]);
    let text = language.fill(
        "The account {0} no longer has this email address. If you did not ask for that, change \
         your password and correct the address, or ask an administrator to.",
        &[&was.login],
    );
    let subject = language.text("Your email address was changed").to_owned();
    let mail = Mail { to: was.email, subject, text, path: "/login".to_owned() };
    let sender = (!saved.is_admin()).then(|| caller.user());
    caller.service().queue_mails(sender, vec![mail], &caller.context().continued().once()).await?;
    Ok(())
}

/// Deletes an external user on behalf of its owner, unless that user has signed in.
pub(crate) async fn withdraw(caller: &Caller, login: &str) -> Result<(), Failure> {
    let plan = |viewer: &Viewer| {
        let user = viewer.user_named(login)?;
        if !viewer.looks_after(&user) || user.first_sign_in != 0 {
            return Err(forbidden("only an administrator can delete this user"));
        }
        Ok(Some(What::DeleteUser(DeleteUser { user: user.id, revision_was: 0 })))
    };
    change(caller, plan).await.map(drop)
}

/// A form, and the results that can be reused if the change has to be planned again.
struct UserPlan<'a> {
    form: &'a UserForm,
    new_id: RecordId,
    password_phc: String,
    /// The revision of the caller's own account at which the old password was checked.
    confirmed: Option<u64>,
}

impl UserPlan<'_> {
    fn stored(&self, viewer: &Viewer) -> Result<Option<UserRecord>, Failure> {
        if self.form.create_only { Ok(None) } else { viewer.user_by_login(&self.form.login) }
    }

    fn command(&self, viewer: &Viewer) -> Result<Option<What>, Failure> {
        let stored = self.stored(viewer)?;
        let is_new = stored.is_none();
        let was = stored.map_or_else(|| self.blank(viewer), Ok)?;
        if !is_new && self.form.id.is_some_and(|id| id != record_id(&was.id)) {
            return Err(Failure::new(ErrorCode::Conflict, "Uuid: another user has this login"));
        }
        if let Some(id) = self.form.id.filter(|_| is_new)
            && (viewer.is_admin() || id == record_id(&viewer.user.id))
            && viewer.view.user(id)?.is_some_and(|user| user.login != was.login)
        {
            let why = "Uuid: an account has this id, and it keeps its login";
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        let is_confirmed = viewer.user.id == was.id && self.confirmed == Some(was.revision);
        let edit = AttributeEdit { viewer, was: &was, is_confirmed };
        let mut user = edit.apply(&self.form.attributes)?;
        if let Some(seen) = &self.form.confirm_email {
            edit.confirm_email(&mut user, seen)?;
        }
        // An external user who is created by a non-administrator is always put in the root group.
        if let Some(path) = self.form.group_path.as_ref().filter(|_| viewer.is_admin() || !is_new)
            && path.trim_matches('/') != viewer.view.group_path(group_of(&was))?.trim_matches('/')
        {
            viewer.require_admin("GroupPath")?;
            user.group = groups::at(viewer, path)?.id;
        }
        let policies = self.form.policies.as_ref().filter(|rows| !is_new || !rows.is_empty());
        let policies = policies.map(|rows| self.without_own_rights(rows));
        viewer.set_policies(&Visibility::of_user(&was), policies.as_ref(), &mut user.policies)?;
        let roles = self.roles(viewer, &was)?;
        // Anybody can create an external user under the login of a future colleague.
        let is_guessed = !is_new && !was.owner.is_empty() && self.form.id.is_none();
        let is_promoted = user.profile != was.profile;
        let sets_password = viewer.is_admin() && self.form.password.is_some() && !is_promoted;
        if is_guessed && (user.group != was.group || roles.is_some() || sets_password) {
            let detail = "this login belongs to an external user; send its Uuid too";
            return Err(Failure::new(ErrorCode::Conflict, detail));
        }
        let password = if is_new { None } else { self.password(&edit)? };
        let is_changed = is_new || user != was;
        let put = PutUser { user: Some(user), changed_at_was: was.changed_at };
        Ok(match (roles, password) {
            (None, None) => is_changed.then_some(What::PutUser(put)),
            (None, Some(password)) if !is_changed => Some(What::SetPassword(password)),
            (roles, password) => {
                Some(What::SaveUser(SaveUser { user: Some(put), roles, password }))
            }
        })
    }

    /// Drops the rows that let the user, named by login, read or change their own account. Every
    /// user may do that anyway, and the login of a new user cannot be resolved yet.
    fn without_own_rights(&self, rows: &[ResourcePolicy]) -> Vec<ResourcePolicy> {
        let is_implied = |row: &ResourcePolicy| {
            row.allow
                && matches!(row.action.as_str(), "READ" | "WRITE")
                && row.subject.strip_prefix("user:") == Some(self.form.login.as_str())
        };
        rows.iter().filter(|row| !is_implied(row)).cloned().collect()
    }

    /// Returns a new user before any field is set.
    fn blank(&self, viewer: &Viewer) -> Result<UserRecord, Failure> {
        viewer.require_internal()?;
        let login = login_of(&self.form.login)?;
        if self.form.login.parse::<RecordId>().is_ok() {
            return Err(malformed("a login cannot be a UUID, which would name another user"));
        }
        let mut user = UserRecord {
            id: id_bytes(self.new_id.0),
            login,
            password_phc: self.password_phc.clone(),
            ..UserRecord::default()
        };
        if !viewer.is_admin() {
            user.set_profile(UserProfile::Shared);
            user.owner = viewer.user.id.clone();
            user.must_change_password = self.form.password.is_some();
        }
        Ok(user)
    }

    fn roles(&self, viewer: &Viewer, was: &UserRecord) -> Result<Option<SetRoles>, Failure> {
        let Some(sent) = &self.form.roles else { return Ok(None) };
        if viewer.is_admin() {
            return roles::replacement(viewer, was, sent);
        }
        let shown = roles::shown(viewer, was)?;
        let is_as_shown = shown.iter().map(RoleHolder::id).eq(sent.iter().copied());
        require(sent.is_empty() || is_as_shown, "Roles").map(|()| None)
    }

    fn password(&self, edit: &AttributeEdit<'_>) -> Result<Option<SetPassword>, Failure> {
        if self.form.password.is_none() {
            return Ok(None);
        }
        let is_own = edit.viewer.user.id == edit.was.id;
        if is_own && !edit.is_confirmed {
            return Err(forbidden("OldPassword: send it to change your password"));
        }
        require(is_own || edit.viewer.is_admin(), "Password")?;
        Ok(Some(SetPassword {
            user: edit.was.id.clone(),
            password_phc: self.password_phc.clone(),
            revision_was: if is_own { edit.was.revision } else { 0 },
            // Someone who knew the old password may have created a token.
            end_tokens: true,
        }))
    }
}
