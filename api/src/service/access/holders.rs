//! Lists everyone who has a right on an entry, through any workspace.
//!
//! Invariant: people and links that the asker may not see are counted, not named.

use skep_metadata::state::people::RoleHolder;
use skep_metadata::state::rights::{self, Holder};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::explanation::Inquiry;
use crate::app::Caller;

/// A user, role or link that has the right.
#[derive(Debug)]
pub(crate) struct SeenHolder {
    pub(crate) id: RecordId,
    /// The login of a user, or else empty.
    pub(crate) login: String,
    pub(crate) label: String,
    /// The labels of the workspaces that give the right.
    pub(crate) through: Vec<String>,
    pub(crate) conditions: Vec<String>,
}

/// The holders of a right, as one asker sees them.
#[derive(Debug, Default)]
pub(crate) struct SeenHolders {
    pub(crate) people: Vec<SeenHolder>,
    pub(crate) groups: Vec<SeenHolder>,
    pub(crate) links: Vec<SeenHolder>,
    pub(crate) hidden: usize,
    /// True if there are too many people to name them.
    pub(crate) groups_only: bool,
}

/// The maximum number of workspaces, cells and links that are named for one holder.
const WAYS_NAMED_MAX: usize = 16;

impl Inquiry {
    /// Lists the holders of the rights in question.
    pub(crate) async fn holders(&self, caller: &Caller) -> Result<SeenHolders, Failure> {
        let (view, viewer) = (caller.view(), self.admit(caller, true).await?);
        let place = caller.place(self.path.clone())?;
        let found = caller.service().target_at(&place, caller.context()).await?;
        let target = found.target(place.datasource());
        let (state, now, needs, draft) =
            (view.clone(), caller.facts().now_micros, self.needs, self.draft.clone());
        let holders = crate::request::account::run_blocking(move || {
            let question = rights::Question { target: &target, needs, draft: draft.as_ref() };
            rights::who_may(&state, now, &question, Some(&found)).map_err(Failure::from)
        })
        .await?;
        let open = caller.workspaces()?;
        let mut seen = SeenHolders { groups_only: holders.groups_only, ..SeenHolders::default() };
        for line in holders.lines {
            skep_admission::fair_share::pause().await;
            let mut through = Vec::new();
            for id in line.through {
                if through.len() == WAYS_NAMED_MAX {
                    break;
                }
                let way = view.workspace(id)?.filter(|way| {
                    viewer.is_admin()
                        || way.owner == viewer.user.id
                        || open.iter().any(|own| own.id == way.id)
                });
                through.extend(way.map(|way| way.label));
            }
            let (Holder::User(id) | Holder::Role(id) | Holder::Link(id)) = line.holder;
            let (list, login, label) = match (through.first(), viewer.holder(id)?) {
                (Some(label), _) if line.holder == Holder::Link(id) => {
                    (&mut seen.links, String::new(), label.clone())
                }
                (Some(_), Some(ref holder @ RoleHolder::User(ref user))) => {
                    (&mut seen.people, user.login.clone(), holder.label().to_owned())
                }
                (Some(_), Some(holder)) => {
                    (&mut seen.groups, String::new(), holder.label().to_owned())
                }
                _ => {
                    seen.hidden += 1;
                    continue;
                }
            };
            let conditions = if viewer.is_admin() || line.conditions.is_empty() {
                line.conditions
            } else {
                vec!["a rule that you may not see".to_owned()]
            };
            list.push(SeenHolder { id, login, label, through, conditions });
        }
        seen.people.sort_by(|a, b| a.login.cmp(&b.login));
        Ok(seen)
    }
}
