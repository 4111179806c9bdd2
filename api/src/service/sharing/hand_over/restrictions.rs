//! Finds the restrictions that an heir has beyond those of the user who leaves. They bind the
//! members of every share that the heir takes over.

use skep_metadata::state::rights::Succession;
use skep_ports::error_code::Failure;

use super::Heir;
use super::fates::{Fate, Judged, Parties};
use crate::app::Caller;
use crate::service::people::identity::by_login;

/// The restrictions that a hand-over would add.
#[derive(Debug, Default)]
pub(crate) struct HeirRestrictions {
    /// The names of the security policies that bind only the heir.
    pub(crate) policies: Vec<String>,
    /// The labels of the kept shares that the heir's grants or denials may narrow.
    pub(crate) narrowed: Vec<String>,
}

/// Compares an heir with the user who leaves. `shares` are those of the preview.
pub(crate) async fn of_heir(
    caller: &Caller,
    login: &str,
    heir: Heir<'_>,
    shares: &[Judged],
) -> Result<HeirRestrictions, Failure> {
    let _is_administrator = caller.administer()?;
    let view = caller.view();
    let keeps_links = heir.keeps_links;
    let user = &by_login(view, login)?;
    let heir = &by_login(view, heir.login)?;
    let kept: Vec<&Judged> = shares.iter().filter(|it| matches!(it.fate, Fate::Kept)).collect();
    let mut concerned = view.admin_workspaces()?;
    concerned.retain(|workspace| {
        let mut shared = kept.iter().flat_map(|it| &it.share.roots);
        workspace.roots.iter().any(|root| root.folder_per_user)
            || shared.any(|root| root.from_workspace == workspace.id)
    });
    let mut found = HeirRestrictions::default();
    for uuid in Succession::new(view, user, heir).added_policies(&concerned)? {
        let name = view.policy_group(&uuid)?.map(|group| group.name);
        found.policies.push(name.filter(|name| !name.is_empty()).unwrap_or(uuid));
    }
    let parties = Parties { service: caller.service(), view, user, heir, keeps_links };
    for judged in kept {
        if parties.may_narrow(&judged.share).await? {
            found.narrowed.push(judged.share.label.clone());
        }
    }
    Ok(found)
}
