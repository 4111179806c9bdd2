//! Puts names in place of the ids in an audit line of the system group. This begins at level 5.
//!
//! A line keeps the names of its time, also those of the records that its own command has deleted.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use prost::Message;
use skep_placement::ids::{DatasourceId, DeviceId, NodeId, RecordId};

use crate::keys::{
    DatasourceKey, DeviceKey, NodeKey, PolicyKey, RoleKey, StateKey, TokenByIdKey, TokenKey,
    UserGroupKey, UserKey, WorkspaceKey,
};
use crate::level::Level;
use crate::state::overlay::ChangedRow;
use crate::state::people::{ROOT_GROUP, optional_id};
use crate::state::policy::built_in_at;
use crate::state::rights::DENIALS;
use crate::state::transaction::Transaction;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::identity_command::What;
use crate::wire::meta::v1::{
    Command, DeviceRecord, IdentityCommand, VersioningPolicyRecord, cluster_command, command,
};

/// The number of grants that a subject names.
const GRANTS_MAX: usize = 20;

/// The state after a command, together with the rows that the command has changed.
pub(super) struct Names<'a> {
    state: &'a dyn ReadState,
    rows: BTreeMap<Bytes, ChangedRow>,
}

impl<'a> Names<'a> {
    pub(super) fn of(transaction: &'a Transaction<'_>) -> Result<Self, StateError> {
        Ok(Self { state: transaction.state(), rows: transaction.changed_rows()? })
    }

    pub(super) fn state(&self) -> &dyn ReadState {
        self.state
    }

    pub(super) fn rows(&self) -> &BTreeMap<Bytes, ChangedRow> {
        &self.rows
    }

    /// Returns a record as it is, or as it was if the command has deleted it.
    pub(super) fn record<K: StateKey>(&self, key: &K) -> Result<Option<K::Record>, StateError> {
        let key = key.to_bytes();
        let stored = self.state.get(K::FAMILY, &key)?;
        let stored = stored.or_else(|| self.rows.get(&key)?.was.clone());
        stored.as_ref().map(decoded).transpose()
    }

    /// Names a record, or returns its id if it is unknown. A user is named by login, because users
    /// can set their display name to anything.
    pub(super) fn of_id(&self, id: &[u8]) -> Result<String, StateError> {
        let Some(id) = optional_id(id) else { return Ok(String::new()) };
        Ok(self.find(id)?.unwrap_or_else(|| id.to_string()))
    }

    fn find(&self, id: RecordId) -> Result<Option<String>, StateError> {
        let is_meant = |policy: &VersioningPolicyRecord| policy.id.as_ref() == id.0.as_slice();
        Ok(if id == ROOT_GROUP {
            Some("everybody".to_owned())
        } else if let Some(user) = self.record(&UserKey { user: id })? {
            Some(user.login)
        } else if let Some(role) = self.record(&RoleKey { role: id })? {
            Some(role.label)
        } else if let Some(group) = self.record(&UserGroupKey { group: id })? {
            Some(group.name)
        } else if let Some(workspace) = self.record(&WorkspaceKey { workspace: id })? {
            Some(if workspace.label.is_empty() { workspace.slug } else { workspace.label })
        } else if let Some(policy) = self.record(&PolicyKey { policy: id })? {
            Some(policy.name)
        } else if let Some(policy) = built_in_at(Level::FIVE).into_iter().find(is_meant) {
            Some(policy.name)
        } else {
            let hash = self.record(&TokenByIdKey { token: id })?.unwrap_or_default();
            let Ok(hash) = hash.as_ref().try_into() else { return Ok(None) };
            self.record(&TokenKey { hash })?.map(|token| token.label)
        })
    }

    pub(super) fn of_grant(&self, role: &[u8], workspace: &[u8]) -> Result<String, StateError> {
        let role = self.of_id(role)?;
        if workspace == DENIALS.0 {
            return Ok(role);
        }
        Ok(format!("{role} in {}", self.of_id(workspace)?))
    }

    pub(super) fn of_node(&self, node: u64) -> Result<String, StateError> {
        Ok(self.record(&NodeKey { node: NodeId(node) })?.unwrap_or_default().name)
    }

    pub(super) fn of_device(&self, device: &DeviceRecord) -> Result<String, StateError> {
        Ok(format!("{}:{}", self.of_node(device.node)?, device.label))
    }

    /// Replaces each known id in a text, whether it has dashes or not.
    pub(super) fn in_text(&self, text: &str) -> Result<String, StateError> {
        let separates = |sign: char| !sign.is_ascii_alphanumeric() && sign != '-';
        let mut named = String::new();
        for piece in text.split_inclusive(separates) {
            let (word, end) = piece.split_at(piece.trim_end_matches(separates).len());
            let digits = word.replace('-', "");
            let id = u128::from_str_radix(&digits, 16).ok().filter(|_| digits.len() == 32);
            let name = id.map(|id| self.find(RecordId(id.to_be_bytes()))).transpose()?.flatten();
            named.extend([name.as_deref().filter(|it| !it.is_empty()).unwrap_or(word), end]);
        }
        Ok(named)
    }

    /// Returns the subject of a command's line. Older levels put values there, which the line's
    /// changes have now.
    pub(super) fn subject(
        &self,
        command: &Command,
        action: &str,
        older: &str,
    ) -> Result<String, StateError> {
        let first = older.split([' ', ';']).next().unwrap_or_default();
        if let Some(command::What::Identity(IdentityCommand { what })) = &command.what {
            match what {
                Some(What::PutGrant(put)) => return self.of_grant(&put.user, &put.workspace),
                Some(What::PutGrants(grants)) => {
                    let put = grants.put.iter().map(|it| (&it.user, &it.workspace));
                    let all = put.chain(grants.delete.iter().map(|it| (&it.role, &it.workspace)));
                    let named = all.take(GRANTS_MAX).map(|(role, of)| self.of_grant(role, of));
                    let named = named.collect::<Result<BTreeSet<_>, _>>()?;
                    return Ok(Vec::from_iter(named).join("; "));
                }
                Some(What::SaveUser(_)) => {
                    return Ok(older.split("; ").next().unwrap_or_default().to_owned());
                }
                Some(What::PutRole(put)) => {
                    return Ok(put.role.as_ref().map(|it| it.label.clone()).unwrap_or_default());
                }
                Some(_) | None => {}
            }
        }
        if let Some(command::What::Cluster(cluster)) = &command.what
            && let Some(cluster_command::What::DeletePolicy(delete)) = &cluster.what
        {
            return self.of_id(&delete.policy);
        }
        match action {
            "set-roles" | "set-members" => self.in_text(first),
            "put-sign-in-rules" => Ok(String::new()),
            _ => self.in_subject(action, older),
        }
    }

    /// Replaces the ids in a subject, and the number of a node, device or datasource at its start.
    pub(super) fn in_subject(&self, action: &str, subject: &str) -> Result<String, StateError> {
        let (first, rest) = subject.split_at(subject.find(' ').unwrap_or(subject.len()));
        let name = match (action, first.parse()) {
            (
                "drain-node" | "undrain-node" | "set-zone" | "replace-node" | "remove-node"
                | "forget-node" | "declare-node-lost" | "replace-voter",
                Ok(node),
            ) => Some(self.of_node(node)?),
            (
                "set-weight" | "set-device-state" | "device-out" | "device-back" | "remove-device"
                | "replace-device",
                Ok(device),
            ) => {
                let record = self.record(&DeviceKey { device: DeviceId(device) })?;
                record.map(|device| self.of_device(&device)).transpose()?
            }
            (
                "change-datasource"
                | "set-profile"
                | "freeze-datasource"
                | "unfreeze-datasource"
                | "spread-datasource",
                Ok(number),
            ) => {
                self.record(&DatasourceKey { datasource: DatasourceId(number) })?.map(|it| it.name)
            }
            _ => None,
        };
        name.filter(|it| !it.is_empty()).map_or_else(|| self.in_text(subject), |it| Ok(it + rest))
    }
}

pub(super) fn decoded<R: Message + Default>(stored: &Bytes) -> Result<R, StateError> {
    R::decode(stored.clone())
        .map_err(|error| StateError::corrupt(format!("an audited record is malformed: {error}")))
}
