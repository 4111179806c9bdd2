//! Refuses a security rule that names something which does not exist, and so would protect nothing.

use std::collections::BTreeSet;

use skep_metadata::state::namespace::OWN_PREFIX;
use skep_metadata::state::people::parse_role;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{PolicyGroupRecord, ResourceGroup};
use skep_ports::error_code::Failure;

use super::bad;

/// Checks the subjects and the namespaces of a group. Those that the stored group already names may
/// stay, so that a deletion never blocks another change.
pub(super) fn check_new(view: &SystemView, group: &PolicyGroupRecord) -> Result<(), Failure> {
    let stored = view.policy_group(&group.uuid)?.unwrap_or_default();
    for named in references(group).difference(&references(&stored)) {
        let (kind, name) = named.split_once(':').unwrap_or_default();
        if group.group() == ResourceGroup::Oidc && (kind == "link" || *named == "profile:anon") {
            return Err(bad(format!(
                "{named}: visitors do not sign in; use a rule of the kind rest"
            )));
        }
        let exists = match (kind, parse_role(name)) {
            // Notes under other names need no definition.
            ("NodeMeta", _) => {
                !name.starts_with(OWN_PREFIX) || view.namespace_definition(name)?.is_some()
            }
            ("role", Some(id)) => view.role_holder(id)?.is_some(),
            ("user", Some(id)) => view.user(id)?.is_some(),
            ("link", Some(id)) => view.workspace(id)?.is_some_and(|share| share.link.is_some()),
            _ => true,
        };
        if !exists {
            let kind = if kind == "NodeMeta" { "namespace" } else { kind };
            return Err(bad(format!("{named}: there is no such {kind}")));
        }
    }
    Ok(())
}

fn references(group: &PolicyGroupRecord) -> BTreeSet<&str> {
    let keys = group.rules.iter().flat_map(|rule| &rule.conditions).map(|test| &test.key);
    group.rules.iter().flat_map(|rule| &rule.subjects).chain(keys).map(String::as_str).collect()
}
