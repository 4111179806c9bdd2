//! Users, user groups, roles and teams, as one user may see and change them.
//!
//! Invariants:
//! - An object that the viewer may not read is reported exactly like one that does not exist.
//! - A change is applied only if rights have not changed since it was planned.

pub(crate) mod attributes;
pub(crate) mod directory;
pub(crate) mod groups;
pub(crate) mod help_desk;
pub mod identity;
pub(crate) mod import;
pub(crate) mod names;
mod newcomers;
pub(crate) mod outsiders;
mod policies;
pub(crate) mod roles;
pub(crate) mod users;

use skep_metadata::state::people::{RoleHolder, is_internal};
use skep_metadata::state::resource_policy::{ObjectAction, Subjects, Visibility};
use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::identity_command::What;
use skep_metadata::wire::meta::v1::{Duty, UserRecord};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::is_outdated;
use crate::app::Caller;
use crate::auth::authenticator::SignedIn;
use crate::auth::duties;
use crate::auth::rights::{ChangeAccount, ReadAccount, Subject};
use crate::limits;

/// A user who looks at other people, and the system view that decides whom that user may see.
#[derive(Clone, Debug)]
pub(crate) struct Viewer {
    pub view: SystemView,
    pub user: UserRecord,
    pub subjects: Subjects,
    /// True if the viewer's request carries the duty of a help desk.
    pub is_help_desk: bool,
}

impl Viewer {
    pub(crate) fn of(view: &SystemView, user: RecordId) -> Result<Self, Failure> {
        let user = view.user(user)?.ok_or_else(|| forbidden("this needs a user account"))?;
        Ok(Self {
            view: view.clone(),
            subjects: Subjects::of(view, &user)?,
            user,
            is_help_desk: false,
        })
    }

    /// Returns a viewer for whom the conditions of resource policies are evaluated.
    pub(crate) fn asking(view: &SystemView, who: &SignedIn) -> Result<Self, Failure> {
        let mut viewer = Self::of(view, who.identity().user)?;
        viewer.subjects.facts = Some(who.facts().clone());
        viewer.is_help_desk = duties::held(view, who)?.contains(&Duty::HelpDesk);
        Ok(viewer)
    }

    /// Returns the viewer of a request. Scoped tokens and link visitors are refused.
    pub(crate) fn calling(caller: &Caller) -> Result<Self, Failure> {
        Self::asking(caller.view(), caller.own::<ReadAccount>()?.who())
    }

    pub(crate) fn is_admin(&self) -> bool {
        self.subjects.is_admin()
    }

    /// Returns true if the viewer owns an external user, and has not become external since.
    pub(crate) fn looks_after(&self, user: &UserRecord) -> bool {
        user.owner == self.user.id && is_internal(&self.user)
    }

    pub(crate) fn may(&self, object: &Visibility, action: ObjectAction) -> bool {
        object.allows(&self.subjects, action)
    }

    pub(crate) fn sees(&self, holder: &RoleHolder) -> bool {
        self.may(&Visibility::of_holder(holder), ObjectAction::Read)
    }

    /// Returns true if the viewer is kept apart from this holder, and so must not learn its name
    /// even where other hidden people are named.
    fn is_outsider(&self, holder: &RoleHolder) -> bool {
        Visibility::of_holder(holder).is_apart_from(&self.subjects)
    }

    /// Like [`Viewer::is_outsider`], for an id. A deleted holder counts, because its circles are no
    /// longer known.
    pub(crate) fn is_apart_from(&self, id: RecordId) -> Result<bool, Failure> {
        if self.subjects.circles().is_empty() {
            return Ok(false);
        }
        match self.view.role_holder(id)? {
            Some(holder) => Ok(self.is_outsider(&holder)),
            None => Ok(self.view.is_retired(id)?),
        }
    }

    /// Looks up a visible user, user group, role or team.
    pub(crate) fn holder(&self, role: RecordId) -> Result<Option<RoleHolder>, Failure> {
        Ok(self.view.role_holder(role)?.filter(|holder| self.sees(holder)))
    }

    /// Looks up a visible user by login.
    pub(crate) fn user_by_login(&self, login: &str) -> Result<Option<UserRecord>, Failure> {
        let user = self.view.user_by_login(login)?;
        Ok(user.filter(|user| self.may(&Visibility::of_user(user), ObjectAction::Read)))
    }

    /// Looks up a visible user by id or by login.
    pub(crate) fn user_named(&self, name: &str) -> Result<UserRecord, Failure> {
        if let Ok(id) = name.parse()
            && let Some(RoleHolder::User(user)) = self.holder(id)?
        {
            return Ok(user);
        }
        self.user_by_login(name)?.ok_or_else(|| Failure::not_found("the user"))
    }

    /// Refuses a field that only administrators may set.
    fn require_admin(&self, field: &str) -> Result<(), Failure> {
        require(self.is_admin(), field)
    }

    fn require_internal(&self) -> Result<(), Failure> {
        if is_internal(&self.user) {
            return Ok(());
        }
        Err(forbidden("external users cannot create users or teams"))
    }
}

/// Plans a command on a fresh view and proposes it. If rights or the record change in between,
/// plans it again. A plan of `None` changes nothing. Returns a viewer that sees the result.
async fn change(
    caller: &Caller,
    plan: impl Fn(&Viewer) -> Result<Option<What>, Failure>,
) -> Result<Viewer, Failure> {
    let context = caller.context().continued();
    loop {
        let caller = caller.refreshed(&context).await?;
        let planned = Planned { user: caller.user(), revision: caller.view().rights_revision()? };
        let proof = caller.authorize::<ChangeAccount, _>(planned)?;
        let viewer = Viewer::calling(&caller)?;
        let Some(what) = plan(&viewer)? else { return Ok(viewer) };
        let joining = newcomers::of(&viewer.view, &what)?;
        let done = caller.service().propose_identity(&proof, what, &context).await;
        if !is_outdated(&done, &context) {
            done?;
            let view = caller.service().metadata().system(context.continued().deadline()).await?;
            // The change is stored, so a failure to announce it must not fail the request.
            if let Err(failure) = Box::pin(newcomers::announce(&caller, &view, &joining)).await {
                tracing::info!(%failure, "the owners of cells were not told about newcomers");
            }
            return Viewer::asking(&view, caller.who());
        }
    }
}

/// A change that was authorized for a user at one revision of the rights.
struct Planned {
    user: RecordId,
    revision: u64,
}

impl Subject for Planned {
    fn resource(&self) -> rights::Resource {
        rights::Resource::Account(self.user)
    }

    fn shown(&self) -> String {
        "the address book".to_owned()
    }

    fn check(
        &self,
        view: &SystemView,
        _who: &SignedIn,
        _action: rights::Action,
    ) -> Result<(), Failure> {
        if view.rights_revision()? == self.revision {
            return Ok(());
        }
        Err(Failure::new(ErrorCode::Conflict, "rights kept changing meanwhile; try again"))
    }
}

/// Refuses a name that would not fit on one line of a list or in the header of a mail.
fn check_label(label: &str, field: &str) -> Result<(), Failure> {
    if label.len() <= limits::NAME_BYTES && !label.chars().any(char::is_control) {
        return Ok(());
    }
    Err(malformed(format!("{field}: send one line of at most {} bytes", limits::NAME_BYTES)))
}

fn require(is_allowed: bool, field: &str) -> Result<(), Failure> {
    if is_allowed { Ok(()) } else { Err(forbidden(format!("{field}: you may not change this"))) }
}

fn forbidden(why: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::Forbidden, why)
}

pub(crate) fn malformed(why: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::BadRequest, why)
}
