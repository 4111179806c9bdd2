//! The rules for resources other than files: namespaces, the cluster, accounts and jobs.

use skep_placement::ids::RecordId;

use super::{Action, Denial, Facts, Verdict};
use crate::state::namespace;
use crate::state::resource_policy::{self, ObjectAction, Subjects};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{JobRecord, UserRecord};

/// Authorizes access to a namespace.
///
/// A defined namespace follows its policies. Clients may use undefined names freely, with three
/// exceptions. Reserved names are read-only. Names with the custom prefix are inaccessible, which
/// hides the notes of deleted namespaces. WebDAV properties are never accessible as notes.
pub(super) fn of_namespace(
    view: &SystemView,
    user: &UserRecord,
    facts: &Facts,
    name: &str,
    action: Action,
) -> Result<Verdict, StateError> {
    let may = if action == Action::ReadNamespace {
        ObjectAction::Read
    } else if action == Action::WriteNamespace {
        ObjectAction::Write
    } else {
        return Ok(Err(Denial::Meaningless));
    };
    if name.starts_with(namespace::PROPERTY_PREFIX) {
        return Ok(Err(Denial::Reserved));
    }
    if let Some(record) = view.namespace_definition(name)? {
        let mut subjects = Subjects::of(view, user)?;
        subjects.facts = Some(facts.clone());
        let is_allowed = resource_policy::may(&record.policies, &subjects, may);
        return Ok(if is_allowed { Ok(()) } else { Err(Denial::Policy) });
    }
    Ok(if name.starts_with(namespace::OWN_PREFIX) {
        Err(Denial::NoResource)
    } else if may == ObjectAction::Write && namespace::is_reserved(name) {
        Err(Denial::Reserved)
    } else {
        Ok(())
    })
}

pub(super) fn of_cluster(user: &UserRecord, action: Action) -> Verdict {
    if action != Action::Administer {
        return Err(Denial::Meaningless);
    }
    if user.admin { Ok(()) } else { Err(Denial::NotAdmin) }
}

pub(super) fn of_account(user: &UserRecord, account: RecordId, action: Action) -> Verdict {
    if !matches!(action, Action::ReadAccount | Action::ChangeAccount) {
        return of_cluster(user, action);
    }
    if user.admin || user.id == account.0.as_slice() { Ok(()) } else { Err(Denial::NotGranted) }
}

pub(super) fn of_job(user: &UserRecord, job: &JobRecord, action: Action) -> Verdict {
    if !matches!(action, Action::ReadJob | Action::ChangeJob) {
        return Err(Denial::Meaningless);
    }
    if user.admin || job.user == user.id { Ok(()) } else { Err(Denial::NotGranted) }
}
