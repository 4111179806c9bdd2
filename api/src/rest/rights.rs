//! `/a/skep/rights`: explains a user's rights at a path, and lists who has a right there.

use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_metadata::state::people::role_text;
use skep_metadata::state::rights::{Facts, bits};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::security::policies::PolicyGroupMessage;
use crate::app::Caller;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::limits;
use crate::service::access::explanation::Inquiry;
use crate::service::access::holders::SeenHolder;
use crate::service::paths::instant;

/// A question about the rights at a path.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepRightsRequest)]
pub(crate) struct RightsRequest {
    /// The path as the user in question would write it.
    path: String,
    /// `read` (the default), `download`, `add`, `change`, `remove` or `write`.
    action: String,
    /// The user in question. The default is the caller.
    user_login: String,
    /// The IP address to assume. The default is the caller's.
    address: String,
    /// The time to assume, as RFC 3339 or Unix time. The default is the present.
    #[schema(value_type = Option<String>)]
    time: Value,
    /// A policy group to assume instead of the stored one. For administrators only.
    draft: Option<PolicyGroupMessage>,
}

/// The rights of a user at a path.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepRights)]
pub(crate) struct RightsResponse {
    /// True if the action is allowed.
    allowed: bool,
    /// All rights that the user has there.
    rights: Vec<&'static str>,
    /// The answer and its decisive reasons.
    summary: String,
    /// The grants, denials and rules that were considered.
    steps: Vec<ReasonMessage>,
}

/// One grant, denial or rule.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepRightsStep)]
pub(crate) struct ReasonMessage {
    /// Its effect, as a sentence.
    text: String,
    /// True if it decides the question.
    decisive: bool,
}

/// Everyone who has a right at a path.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepRightsHolders)]
pub(crate) struct HoldersResponse {
    /// The users, sorted by login.
    people: Vec<HolderMessage>,
    /// The user groups and roles that are listed instead of their individual members.
    groups: Vec<HolderMessage>,
    /// The public links, which anyone with their URL can use.
    links: Vec<HolderMessage>,
    /// The number of further holders, whom the caller may not see.
    hidden: usize,
    /// True if there are too many people to name them.
    truncated: bool,
}

/// A user, group or link that has a right.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepRightsHolder)]
pub(crate) struct HolderMessage {
    /// Its id.
    uuid: String,
    /// The login of a user.
    login: String,
    /// The display name.
    label: String,
    /// The labels of the workspaces that give the right.
    through: Vec<String>,
    /// The conditions that a request must meet.
    conditions: Vec<String>,
}

/// Explains why a user may or may not do something. Users may ask about themselves. A share's
/// owner may ask about its members, and administrators and auditors about anyone.
#[utoipa::path(
    post, path = "/a/skep/rights", tag = "rights", request_body = RightsRequest,
    responses((status = 200, body = RightsResponse), (status = 404, body = RestError))
)]
pub(crate) async fn explain(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let mut sent: RightsRequest = request.small_json(limits::JSON_TREE_BYTES)?;
    let inquiry = sent.take_inquiry(&caller)?;
    let login = if sent.user_login.is_empty() { caller.login() } else { &sent.user_login };
    let explained = inquiry.explain(&caller, login, sent.facts(&caller)?).await?;
    let steps =
        explained.steps.into_iter().map(|(text, decisive)| ReasonMessage { text, decisive });
    Ok(answer(RightsResponse {
        allowed: explained.rights & inquiry.needs == inquiry.needs,
        rights: bits::names(explained.rights),
        summary: explained.summary,
        steps: steps.collect(),
    }))
}

/// Lists everyone who may do something. For administrators, auditors, and the owner of a share.
#[utoipa::path(
    post, path = "/a/skep/rights/who", tag = "rights", request_body = RightsRequest,
    responses((status = 200, body = HoldersResponse), (status = 404, body = RestError))
)]
pub(crate) async fn who(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let mut sent: RightsRequest = request.small_json(limits::JSON_TREE_BYTES)?;
    let seen = sent.take_inquiry(&caller)?.holders(&caller).await?;
    Ok(answer(HoldersResponse {
        people: messages_of(seen.people),
        groups: messages_of(seen.groups),
        links: messages_of(seen.links),
        hidden: seen.hidden,
        truncated: seen.groups_only,
    }))
}

impl RightsRequest {
    fn take_inquiry(&mut self, caller: &Caller) -> Result<Inquiry, Failure> {
        let needs = match self.action.as_str() {
            "" | "read" => bits::READ,
            "download" => bits::DOWNLOAD,
            "add" => bits::ADD,
            "change" => bits::CHANGE,
            "remove" => bits::REMOVE,
            "write" => bits::WRITING,
            _ => {
                let why = "Action: must be read, download, add, change, remove or write";
                return Err(Failure::new(ErrorCode::BadRequest, why));
            }
        };
        let draft = self.draft.take().map(|draft| {
            let _administers = caller.administer()?;
            draft.into_record(caller.view())
        });
        Ok(Inquiry { path: self.path.parse()?, needs, draft: draft.transpose()? })
    }

    fn facts(&self, caller: &Caller) -> Result<Facts, Failure> {
        let mut facts = caller.facts().clone();
        if !self.address.is_empty() {
            let address: IpAddr = self.address.parse().map_err(|_invalid| {
                Failure::new(ErrorCode::BadRequest, "Address: expected an IP address")
            })?;
            let request = Arc::make_mut(&mut facts.request);
            request.address = address.to_canonical().to_string();
            request.forwarded_for.clear();
        }
        let time = match &self.time {
            Value::Null => String::new(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        if !time.is_empty() {
            facts.now_micros = instant::parse(&time).map_err(|failure| failure.at("Time"))?;
        }
        Ok(facts)
    }
}

fn messages_of(holders: Vec<SeenHolder>) -> Vec<HolderMessage> {
    let message = |SeenHolder { id, login, label, through, conditions }| HolderMessage {
        uuid: role_text(id),
        login,
        label,
        through,
        conditions,
    };
    holders.into_iter().map(message).collect()
}
