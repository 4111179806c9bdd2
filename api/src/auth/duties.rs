//! The duties that a request carries, and the proof for what auditors may read.
//!
//! Invariant: no decision about files looks at a duty.

use std::collections::BTreeSet;

use skep_metadata::state::rights;
use skep_metadata::state::rights::gate::Closed;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::Duty;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::authenticator::SignedIn;
use super::rights::{Authorized, ReadAccount, Subject};
use crate::app::Caller;

/// A user's reading of the audit log, of the list of all shares, or of other people's rights.
#[derive(Debug)]
pub(crate) struct Oversight(RecordId);

impl Subject for Oversight {
    fn resource(&self) -> rights::Resource {
        rights::Resource::Account(self.0)
    }

    fn shown(&self) -> String {
        "the cluster".to_owned()
    }

    fn check(&self, view: &SystemView, who: &SignedIn, _: rights::Action) -> Result<(), Failure> {
        let is_admin = view.user(self.0)?.is_some_and(|user| user.admin);
        if is_admin || held(view, who)?.contains(&Duty::Auditor) {
            return Ok(());
        }
        Err(Failure::new(ErrorCode::Forbidden, "only an administrator or an auditor may do this"))
    }
}

/// Authorizes the reading that administrators and auditors share.
pub(crate) fn oversee(caller: &Caller) -> Result<Authorized<ReadAccount, Oversight>, Failure> {
    caller.authorize(Oversight(caller.user()))
}

/// Returns the duties of a request. A token with scopes and an S3 key carry none.
pub(crate) fn held(view: &SystemView, who: &SignedIn) -> Result<BTreeSet<Duty>, Failure> {
    let user = view.shared_user(who.identity().user)?;
    let mut duties = user.map(|user| view.duties_of(&user)).transpose()?.unwrap_or_default();
    if !duties.is_empty() {
        let is_key = who.token(view)?.is_some_and(|token| !token.s3_access_key.is_empty());
        if is_key || !who.identity().scopes.is_empty() {
            duties.clear();
        }
    }
    Ok(duties)
}

/// Returns true if an auditor was kept from the audit log only because no rule allows the call.
/// The default rules cannot allow it: stored copies replace them, and old logs replay with them.
pub(super) fn admit(view: &SystemView, who: &SignedIn, closed: &Closed) -> Result<bool, Failure> {
    Ok(closed.rule.is_none()
        && !closed.is_sign_in
        && who.facts().request.path.starts_with("/a/log/audit")
        && held(view, who)?.contains(&Duty::Auditor))
}
