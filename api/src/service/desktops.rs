//! Decides what desktop sync clients are shown, beyond what their user can read now.
//!
//! Such a client removes a folder that a listing lacks, together with its unsent changes. It leaves
//! a folder alone if that is listed but cannot be opened. Such a folder is called a *stub*.
//!
//! Invariant: a stub discloses its name and its id, and nothing that it contains.

pub(crate) mod closed_folders;
pub(crate) mod hashed_ids;
pub(crate) mod workspaces;

use skep_metadata::state::rights::{self, Action, Decision, Resource};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::Caller;
use crate::request::quirks::Quirk;

/// The one reason for all stubs, so that it does not tell what has become of a workspace.
pub(crate) const CLOSED: &str = "you have no access to this folder at present, so it is not \
                                 synced; move any unsent changes out of it";

/// Returns the refusal to open a stub.
pub(crate) fn closed() -> Failure {
    Failure::new(ErrorCode::Forbidden, CLOSED)
}

/// Returns true for a desktop sync client. Other programs would fail on a stub.
pub(crate) fn is_desktop(caller: &Caller) -> bool {
    Quirk::MirrorsListings.applies(&caller.context().facts)
}

/// Returns the decision on listing that another request of the caller could get, if a condition of
/// this one, such as its address or time, takes something away.
fn better_decision(caller: &Caller, resource: &Resource) -> Result<Option<Decision>, Failure> {
    let (view, who, facts) = (caller.view(), caller.identity(), caller.facts());
    let best = rights::decide_at_best(view, who, facts, Action::ReadTree, resource)?;
    let actual = rights::decide(view, who, facts, Action::ReadTree, resource)?;
    Ok((best.is_allowed() && best != actual).then_some(best))
}
