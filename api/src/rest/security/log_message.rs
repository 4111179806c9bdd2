//! An audit line as clients see it.

use serde::Serialize;
use skep_metadata::state::audit::event;
use utoipa::ToSchema;

use crate::exchange::wire::seconds;
use crate::service::audit::export::uuid_text;
use crate::service::audit::reader::FoundLine;

/// One line of the audit log.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = logLogMessage)]
pub(crate) struct LogMessage {
    /// A text that no other line has.
    id: String,
    /// The time in Unix seconds.
    ts: u64,
    /// `info`, or `error` for a refusal.
    level: &'static str,
    /// The number of the event in Pydio Cells, or an empty text.
    msg_id: String,
    msg: String,
    action: String,
    /// `done`, or the code of the refusal.
    outcome: String,
    /// The reason of a refusal, or the changes as one text.
    detail: String,
    /// The values of accounts, grants and settings that have changed.
    changes: Vec<LogChange>,
    /// The security policy that refused the request, as `group/rule`.
    rule: String,
    /// The number of events that the line stands for.
    count: u64,
    /// The id of the node that answered the request.
    node: u64,
    user_name: String,
    user_uuid: String,
    profile: String,
    remote_address: String,
    user_agent: String,
    /// `rest`, `webdav`, `socket`, `link`, `web`, or `none` if there was no HTTP request.
    protocol: &'static str,
    http_protocol: String,
    request_method: String,
    #[serde(rename = "RequestURI")]
    request_uri: String,
    /// The path, name or id that the action concerns.
    node_path: String,
    node_uuid: String,
    ws_uuid: String,
    /// The size of the file in bytes.
    transfer_size: String,
    /// The id of the request, which all its lines share.
    span_uuid: String,
}

/// A value that has changed. A secret is only `set` or `replaced`.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepLogChange)]
pub(crate) struct LogChange {
    /// The name that the record had. It is empty for a setting that exists only once.
    object: String,
    /// The present path of the file or folder that the value is about, or its id if it is gone.
    item: String,
    field: String,
    /// The former value, which is empty if there was none.
    before: String,
    after: String,
}

impl LogMessage {
    /// Returns the fields that can contain the id of a person, team, workspace or share.
    pub(super) fn texts_with_ids(&self) -> [&str; 4] {
        [&self.user_uuid, &self.user_name, &self.node_path, &self.ws_uuid].map(String::as_str)
    }
}

impl From<FoundLine> for LogMessage {
    fn from(line: FoundLine) -> Self {
        let FoundLine { group, position: (index, sub), record } = line;
        let (message_id, level) = (event::message_id(&record), event::level(&record));
        let protocol = event::protocol(&record);
        let detail = event::detail(&record);
        let changes = record.changes.into_iter().map(|change| LogChange {
            item: event::item(&change),
            object: change.object,
            field: change.field,
            before: change.before,
            after: change.after,
        });
        let (actor, origin) = (record.actor.unwrap_or_default(), record.origin.unwrap_or_default());
        let facts = origin.facts.unwrap_or_default();
        Self {
            id: format!("{}.{index}.{sub}", group.0),
            ts: seconds(record.stamp),
            level,
            msg_id: message_id.map(|id| id.to_string()).unwrap_or_default(),
            msg: format!("{} {}: {}", record.action, record.subject, record.outcome),
            action: record.action,
            outcome: record.outcome,
            detail,
            changes: changes.collect(),
            rule: record.rule,
            count: record.count.max(1),
            node: origin.node,
            user_name: actor.login,
            user_uuid: uuid_text(&actor.user),
            profile: origin.profile,
            remote_address: record.from,
            user_agent: facts.user_agent,
            protocol,
            http_protocol: facts.protocol,
            request_method: facts.method,
            request_uri: facts.path,
            node_path: record.subject,
            node_uuid: uuid_text(&record.entry),
            ws_uuid: uuid_text(&origin.workspace),
            transfer_size: record.bytes.to_string(),
            span_uuid: record.request_id,
        }
    }
}
