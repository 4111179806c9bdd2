//! Records where an operator wants the leader and the voters of a Raft group.
//!
//! These are only preferences. The reconciler follows them when that is safe, so the checks here
//! merely refuse what would have no effect.

use skep_metadata::wire::meta::v1::{self as meta, operator_command::What};
use skep_placement::ids::{GroupId, NodeId};
use skep_ports::PreparedAction;
use skep_ports::error_code::Failure;

use super::nodes::{find, title};
use super::{ActionRequest, conflict, prepared};

impl ActionRequest<'_> {
    pub(super) fn set_leader(
        &self,
        name: &str,
        node: Option<&str>,
    ) -> Result<PreparedAction, Failure> {
        let group = self.group_named(name)?.id;
        let (node, message) = match node.map(|node| find(self.view, node)).transpose()? {
            Some(node) => (node.id, format!("{} will lead {name} whenever it can", title(&node))),
            None => (0, format!("the cluster chooses the leader of {name}")),
        };
        Ok(prepared(What::PreferLeader(meta::GroupPreference { group, node }), message))
    }

    pub(super) fn replace_voter(&self, name: &str, node: &str) -> Result<PreparedAction, Failure> {
        let (group, old) = (self.group_named(name)?, find(self.view, node)?);
        let avoid = meta::GroupPreference { group: group.id, node: old.id };
        self.check_command(What::AvoidVoter(avoid).into())?;
        let votes = |node: &meta::NodeRecord| {
            let member = group.members.iter().find(|member| member.node == node.id);
            member.is_some_and(|member| member.role() == meta::MemberRole::Voter)
        };
        let others = self.view.nodes()?.into_iter().filter(|node| node.id != old.id);
        let (voters, spare): (Vec<_>, Vec<_>) = others.partition(votes);
        let voters_in = |zone: &str| voters.iter().filter(|voter| voter.zone == zone).count();
        let alive = self.actions.health.alive();
        let can_take_over = |node: &meta::NodeRecord| {
            node.state() == meta::NodeState::Active
                && alive.get(&NodeId(node.id)) != Some(&false)
                && voters_in(&node.zone) <= voters_in(&old.zone)
        };
        if !spare.iter().any(can_take_over) {
            let why = "no other node can take this vote and keep the voters spread over the zones";
            return Err(conflict(format!("{why}; first add a node in zone {}", old.zone)));
        }
        let message = format!("another node will replace {} as a voter of {name}", title(&old));
        Ok(prepared(What::AvoidVoter(avoid), message))
    }

    fn group_named(&self, name: &str) -> Result<meta::GroupRecord, Failure> {
        let datasource = name.strip_prefix("datasource:").unwrap_or(name);
        let id = if name == "system" { GroupId::SYSTEM.0 } else { self.datasource(datasource)?.id };
        self.view.group(GroupId(id))?.ok_or_else(|| Failure::not_found(name))
    }
}
