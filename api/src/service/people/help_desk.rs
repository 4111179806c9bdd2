//! Decides on whose accounts a help desk may act.
//!
//! Invariants:
//! - It acts only on people whom it sees, and who are no administrators and have no duty.
//! - Its mails go only to confirmed addresses, which it cannot change.

use std::sync::Arc;

use skep_metadata::state::resource_policy::{ObjectAction, Visibility};
use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{EndSessions, UserRecord, sign_in_command};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::identity::record_id;
use super::{Viewer, forbidden};
use crate::app::Caller;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Authorized, ChangeAccount, Subject};

impl Viewer {
    /// Returns true if the viewer may act on this account as a help desk.
    pub(crate) fn helps(&self, user: &UserRecord) -> Result<bool, Failure> {
        Ok(self.is_help_desk
            && !user.admin
            && self.may(&Visibility::of_user(user), ObjectAction::Read)
            && self.view.duties_of(user)?.is_empty())
    }
}

/// The proof that the caller may do a help desk's work on one account.
pub(crate) type AssistanceProof = Authorized<ChangeAccount, Assistance>;

/// The work of an administrator or a help desk on an account. It is checked before each proposal.
#[derive(Debug)]
pub(crate) struct Assistance {
    helper: RecordId,
    user: RecordId,
}

impl Subject for Assistance {
    fn resource(&self) -> rights::Resource {
        rights::Resource::Account(self.helper)
    }

    fn shown(&self) -> String {
        "the account".to_owned()
    }

    fn check(&self, view: &SystemView, who: &SignedIn, _: rights::Action) -> Result<(), Failure> {
        let viewer = Viewer::asking(view, who)?;
        let user = view.user(self.user)?.ok_or_else(|| Failure::not_found("the user"))?;
        if viewer.is_admin() || viewer.helps(&user)? {
            return Ok(());
        }
        Err(forbidden("only an administrator can do this for this account"))
    }
}

/// Authorizes a help desk's work on an account.
pub(crate) fn assist(
    view: &SystemView,
    who: &Arc<SignedIn>,
    user: &UserRecord,
) -> Result<AssistanceProof, Failure> {
    let subject = Assistance { helper: who.identity().user, user: record_id(&user.id) };
    Authorized::decide(view, Arc::clone(who), subject)
}

/// Looks up an account for an administrator or a help desk. Others do not learn whether it exists.
pub(crate) fn account_named(caller: &Caller, login: &str) -> Result<UserRecord, Failure> {
    let viewer = Viewer::calling(caller)?;
    if !viewer.is_admin() && !viewer.is_help_desk {
        return Err(forbidden("only an administrator or a help desk may do this"));
    }
    viewer.user_named(login)
}

/// Refuses an address that may belong to the creator of the account.
pub(crate) fn check_confirmed(user: &UserRecord) -> Result<(), Failure> {
    if user.email_unconfirmed {
        let why = format!("the email address of {} is not confirmed", user.login);
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    Ok(())
}

/// Ends all sessions of somebody else's account, and revokes its personal tokens, which a lost
/// device may hold.
pub(crate) async fn sign_out(caller: &Caller, login: &str) -> Result<(), Failure> {
    let user = account_named(caller, login)?;
    let proof = assist(caller.view(), caller.who(), &user)?;
    let end = EndSessions { user: user.id, revokes_tokens: true, ..EndSessions::default() };
    let what = sign_in_command::What::EndSessions(end);
    caller.service().propose_sign_in(&proof, what, caller.context()).await?;
    Ok(())
}
