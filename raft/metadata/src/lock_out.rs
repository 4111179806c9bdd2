//! Tests whether a command would leave its author unable to edit the security policies.
//!
//! The command is applied to a scratch copy of the state, and the policies are evaluated on that
//! copy. The same test therefore works whether the command changes the rules, roles or the author's
//! own account.
//!
//! Invariant: an administrator who could edit the policies before making such a change can still
//! edit them afterwards.

use std::sync::Arc;

use skep_placement::ids::RecordId;

use crate::command;
use crate::keys::UserKey;
use crate::state::rejection::Stop;
use crate::state::rights::Facts;
use crate::state::rights::gate::{self, Person, Rules};
use crate::state::transaction::Transaction;
use crate::state::{ApplyPosition, GroupKind, read};
use crate::store::{ReadState, StateError};
use crate::system_view::SystemView;
use crate::wire::meta::v1::identity_command::What;
use crate::wire::meta::v1::{self, Batch, Command, IdentityCommand, RequestFacts};

/// The API calls that an administrator needs to edit the policies: method, path and purpose.
const WAY_BACK: [(&str, &str, &str); 6] = [
    ("POST", "/a/frontend/session", "sign in"),
    ("GET", "/login", "sign in"),
    ("POST", "/login", "sign in"),
    ("POST", "/a/policy", "list security policies"),
    ("PUT", "/a/policy", "change security policies"),
    ("DELETE", "/a/policy/any", "delete security policies"),
];

/// Returns true if the command changes security policies or somebody's roles.
#[must_use]
pub fn is_risky(command: &Command) -> bool {
    changes_rules(command)
        || matches!(
            identity_command(command),
            Some(
                What::PutUser(_)
                    | What::SaveUser(_)
                    | What::PutRole(_)
                    | What::DeleteRole(_)
                    | What::SetRoles(_)
                    | What::SetMembers(_)
            )
        )
}

/// Returns the ability that `author` would lose if `command` were applied, assuming the address and
/// client in `facts`. Returns `None` if the command is safe, or if the group will refuse it anyway.
///
/// # Errors
/// The state cannot be read.
pub fn lost_ability(
    view: &SystemView,
    command: &Command,
    author: RecordId,
    facts: &Facts,
) -> Result<Option<&'static str>, StateError> {
    if !changes_rules(command)
        && (!Rules::of(view)?.names_roles() || closed_call(view.state(), author, facts)?.is_some())
    {
        return Ok(None);
    }
    let position = ApplyPosition { index: view.index()? + 1, term: 0 };
    let mut scratch = Transaction::begin(view.state(), GroupKind::System, position)?;
    scratch.advance(&Batch::default());
    // The scratch copy has no caller, so no limit on the rate of changes can refuse the command.
    match command::apply(&mut scratch, command) {
        Ok(_outcome) => closed_call(scratch.state(), author, facts),
        Err(Stop::Refused(_rejection)) => Ok(None),
        Err(Stop::Failed(error)) => Err(error),
    }
}

fn closed_call(
    state: &dyn ReadState,
    author: RecordId,
    facts: &Facts,
) -> Result<Option<&'static str>, StateError> {
    let Some(user) = read::get(state, &UserKey { user: author })? else {
        return Ok(Some("sign in"));
    };
    let (rules, person) = (Rules::in_state(state)?, Person::in_state(state, &user)?);
    Ok(WAY_BACK.into_iter().find_map(|(method, path, purpose)| {
        let request = RequestFacts {
            method: method.to_owned(),
            path: path.to_owned(),
            ..RequestFacts::clone(&facts.request)
        };
        let facts = Facts { request: Arc::new(request), now_micros: facts.now_micros };
        let is_closed = rules.admit(&person, &facts).is_err()
            || (gate::is_open_to_strangers(path)
                && rules.admit(&Person::anonymous(), &facts).is_err());
        is_closed.then_some(purpose)
    }))
}

fn changes_rules(command: &Command) -> bool {
    matches!(identity_command(command), Some(What::PutPolicyGroup(_) | What::DeletePolicyGroup(_)))
}

fn identity_command(command: &Command) -> Option<&What> {
    let Some(v1::command::What::Identity(IdentityCommand { what })) = &command.what else {
        return None;
    };
    what.as_ref()
}
