//! Decides which steps an account needs after its password.
//!
//! Invariant: while a step is pending, the password alone yields no token and opens no file.

use skep_metadata::state::people::profile_of;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{TokenKind, TokenRecord, UserRecord};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::service::people::identity::record_id;

/// A step between the password and the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SignInStep {
    /// The user enters a code of the second factor.
    Code,
    /// The user replaces a password that someone else chose.
    NewPassword,
    /// The user sets up the second factor that the rules require.
    Enrol,
    /// The user writes down the new recovery codes.
    RecoveryCodes,
}

/// Returns the next step. `second_factor_at` is 0 if the user has not entered a code yet.
pub(crate) fn pending(
    view: &SystemView,
    user: &UserRecord,
    second_factor_at: u64,
) -> Result<Option<SignInStep>, Failure> {
    let has_factor = view.factors(record_id(&user.id))?.is_some();
    Ok(if has_factor && second_factor_at == 0 {
        Some(SignInStep::Code)
    } else if user.must_change_password {
        Some(SignInStep::NewPassword)
    } else if !has_factor && requires_factor(view, user)? {
        Some(SignInStep::Enrol)
    } else {
        None
    })
}

/// Returns true if the rules require a second factor of this user.
pub(crate) fn requires_factor(view: &SystemView, user: &UserRecord) -> Result<bool, Failure> {
    Ok(view.sign_in_rules()?.second_factor_profiles.contains(&profile_of(user).into()))
}

/// Returns the account of someone who is signing in.
pub(crate) fn account(view: &SystemView, user: RecordId) -> Result<UserRecord, Failure> {
    view.user(user)?.ok_or_else(super::ticket::ended)
}

/// Refuses HTTP Basic with a password if the account needs another step.
pub(super) fn check_password_suffices(view: &SystemView, user: RecordId) -> Result<(), Failure> {
    let why = match pending(view, &account(view, user)?, 0)? {
        None => return Ok(()),
        Some(SignInStep::NewPassword) => "sign in on the web page first, and choose a new password",
        Some(_) => "this account needs a second factor; use a personal token as the password",
    };
    Err(Failure::new(ErrorCode::Unauthorized, why))
}

/// Refuses to renew a session that lacks a second factor that is now required. A factor that was
/// set up later does not count, because the session may belong to a thief of the password. Personal
/// tokens always pass.
pub(crate) fn check_renewable(view: &SystemView, token: &TokenRecord) -> Result<(), Failure> {
    let user = record_id(&token.user);
    let has_factor = token.second_factor_at != 0 && view.factors(user)?.is_some();
    if !has_factor
        && token.kind() != TokenKind::Personal
        && requires_factor(view, &account(view, user)?)?
    {
        let why = "a second factor is now required; sign in again to enter it or set it up";
        return Err(Failure::new(ErrorCode::Unauthorized, why));
    }
    Ok(())
}
