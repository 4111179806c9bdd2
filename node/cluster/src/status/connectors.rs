//! Warns about connectors whose accounts may not agree with their provider or directory.

use std::collections::BTreeMap;

use skep_metadata::keys::KeptRoleKey;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_ports::Warning;

/// The number of people that the warning about one role names.
const LOGINS_SHOWN: usize = 50;

/// Returns a warning for each connector that has a problem, and for each role that people keep.
pub(super) fn warnings(system: &SystemView) -> Vec<Warning> {
    let connectors = system.connectors().unwrap_or_default().into_iter();
    let failing = connectors.filter(|connector| !connector.sync_problem.is_empty());
    let failing = failing.map(|it| Warning::connector_failing(it.name, it.sync_problem));
    failing.chain(kept_roles(system).unwrap_or_default()).collect()
}

/// Names the people who have a role only because it restricts them. Those who cannot sign in, or
/// whose account has become a local one, need no decision.
fn kept_roles(system: &SystemView) -> Result<Vec<Warning>, StateError> {
    let mut holders = BTreeMap::<_, Vec<String>>::new();
    for key in system.each_kept_role() {
        let KeptRoleKey { role, user } = key?;
        if holders.get(&role).is_none_or(|logins| logins.len() <= LOGINS_SHOWN)
            && let Some(user) = system.user(user)?
            && user.connected.is_some()
            && !user.disabled
        {
            holders.entry(role).or_default().push(user.login);
        }
    }
    let mut warnings = Vec::new();
    for (role, mut logins) in holders {
        logins.sort();
        if let Some(surplus) = logins.get_mut(LOGINS_SHOWN) {
            "…".clone_into(surplus);
        }
        let label = system.role(role)?.unwrap_or_default().label;
        warnings.push(Warning::role_kept(label, logins.join(", ")));
    }
    Ok(warnings)
}
