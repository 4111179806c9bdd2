//! `/a/policy` and `/a/skep/policy/try`: the groups of security policies.
//!
//! Unknown fields are refused here. A rule whose misspelt conditions were ignored would apply to
//! every request.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Path;
use http::Uri;
use serde::{Deserialize, Serialize};
use skep_metadata::state::policy_groups;
use skep_metadata::state::rights::gate;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    AuditSearch, PolicyCondition, PolicyGroupRecord, PolicyRule, ResourceGroup,
};
use skep_placement::ids::{DatasourceId, EntryId, RecordId};
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::log_message::LogMessage;
use super::{administrator, auditor, bad};
use crate::app::Caller;
use crate::auth::duties::oversee;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, number, seconds};
use crate::rest::messages::DoneResponse;
use crate::service::access::example_policies::made_up_values;
use crate::service::access::file_rules;
use crate::service::access::security::dry_run::JudgedLines;
use crate::service::audit::export::uuid_text;
use crate::service::audit::syntax;

const KINDS: [(&str, ResourceGroup); 3] =
    [("rest", ResourceGroup::Rest), ("acl", ResourceGroup::Acl), ("oidc", ResourceGroup::Oidc)];

/// A named set of rules.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
#[schema(as = idmPolicyGroup)]
pub(crate) struct PolicyGroupMessage {
    /// Letters, digits, dashes and underscores. Without one, a new group is created.
    uuid: String,
    name: String,
    description: String,
    /// `rest` for calls of any protocol, `acl` for files, or `oidc` for signing in.
    resource_group: String,
    policies: Vec<RuleMessage>,
    owner_uuid: String,
    last_updated: u64,
    /// If it is sent back, the group is replaced only if nobody has changed it since.
    revision: String,
    /// True if deleting the group restores its default rules.
    is_default: bool,
    /// Only when storing: takes a new rule that withholds reading from a single file, although the
    /// copies that programs write beside that file stay open.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    even_on_file: bool,
}

/// A rule. Its lists hold literal text, with regular expressions between `<` and `>`.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
#[schema(as = idmPolicy)]
pub(crate) struct RuleMessage {
    id: String,
    description: String,
    /// `allow` or `deny`.
    effect: String,
    subjects: Vec<String>,
    resources: Vec<String>,
    actions: Vec<String>,
    /// The conditions, by the fact that they test. All must hold.
    conditions: BTreeMap<String, ConditionMessage>,
}

/// A condition of a rule.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
#[schema(as = idmPolicyCondition)]
pub(crate) struct ConditionMessage {
    #[serde(rename = "type")]
    kind: String,
    json_options: String,
}

/// All policy groups.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = idmListPolicyGroupsResponse)]
pub(crate) struct PolicyGroupCollection {
    policy_groups: Vec<PolicyGroupMessage>,
    total: usize,
}

/// A draft, and the period in Unix seconds to try it on.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct DryRunRequest {
    policy_group: PolicyGroupMessage,
    #[serde(default, deserialize_with = "number")]
    since: i64,
    #[serde(default, deserialize_with = "number")]
    until: i64,
}

/// The effect that a draft would have had on the requests in the audit log.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct DryRunResponse {
    /// The number of audit lines that were read.
    read: usize,
    /// False if older lines of the period were left unread.
    complete: bool,
    unchanged: DryRunLines,
    refused: DryRunLines,
    allowed: DryRunLines,
}

/// A number of audit lines, and the newest of them.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct DryRunLines {
    count: u64,
    examples: Vec<LogMessage>,
}

/// Lists the security policies, including the default ones.
#[utoipa::path(
    post,
    path = "/a/policy",
    tag = "security",
    responses((status = 200, body = PolicyGroupCollection), (status = 403, body = RestError))
)]
pub(crate) async fn list_policy_groups(request: RestRequest) -> RestResult {
    let caller = administrator(&request).await?;
    let groups = caller.view().policy_groups().map_err(Failure::from)?;
    let shown = groups.into_iter().map(|group| PolicyGroupMessage::of(caller.view(), group));
    let policy_groups = shown.collect::<Result<Vec<_>, Failure>>()?;
    Ok(answer(PolicyGroupCollection { total: policy_groups.len(), policy_groups }))
}

/// Creates or replaces a policy group. Rules that would lock the caller out are refused.
#[utoipa::path(
    put,
    path = "/a/policy",
    tag = "security",
    request_body = PolicyGroupMessage,
    responses(
        (status = 200, body = PolicyGroupMessage),
        (status = 400, body = RestError),
        (status = 403, body = RestError),
        (status = 409, body = RestError)
    )
)]
pub(crate) async fn put_policy_group(request: RestRequest) -> RestResult {
    let caller = administrator(&request).await?;
    let (service, context) = (caller.service(), caller.context());
    let mut sent: PolicyGroupMessage = request.exact_json()?;
    if sent.uuid.is_empty() {
        if sent.name.is_empty() {
            return Err(bad("Name: a new policy group needs one").into());
        }
        let repeated = context.repeatable.as_ref().map(|request| request.new_id(caller.user()));
        sent.uuid = repeated.unwrap_or_else(|| RecordId(service.draw_id())).to_string();
    }
    let even_on_file = sent.even_on_file;
    let group = sent.into_record(caller.view())?;
    super::references::check_new(caller.view(), &group)?;
    super::in_use::check(caller.view(), &group)?;
    check_new_folders(&caller, &group).await?;
    if !even_on_file {
        file_rules::check_policy(&caller, &group).await?;
    }
    let stored =
        service.put_policy_group(caller.administer()?, group, &context.continued()).await?;
    Ok(answer(PolicyGroupMessage::of(caller.view(), stored)?))
}

/// Deletes a policy group, or restores a default one. Refused while a grant depends on it.
#[utoipa::path(
    delete,
    path = "/a/policy/{Uuid}",
    tag = "security",
    params(
        ("Uuid" = String, Path, description = "the uuid of the policy group"),
        ("force" = Option<bool>, Query, description = "grants that name it give nothing afterwards")
    ),
    responses(
        (status = 200, body = DoneResponse),
        (status = 404, body = RestError),
        (status = 409, body = RestError)
    )
)]
pub(crate) async fn delete_policy_group(
    Path(uuid): Path<String>,
    uri: Uri,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let is_forced = uri.query().is_some_and(|query| query.split('&').any(|it| it == "force=true"));
    // The reset of an example could prolong a grant, so it cannot be forced.
    if !is_forced || made_up_values(&uuid).is_some() {
        let emptied = PolicyGroupRecord { uuid: uuid.clone(), ..PolicyGroupRecord::default() };
        super::in_use::check(caller.view(), &emptied)?;
    }
    caller.service().delete_policy_group(proof, &uuid, caller.context()).await?;
    let fate = if policy_groups::is_default(&uuid) { "reset" } else { "deleted" };
    Ok(answer(DoneResponse { success: true, message: format!("{uuid} was {fate}") }))
}

/// Tries a draft on the requests in the audit log, without storing it.
#[utoipa::path(
    post,
    path = "/a/skep/policy/try",
    tag = "security",
    request_body = DryRunRequest,
    responses((status = 200, body = DryRunResponse), (status = 400, body = RestError))
)]
pub(crate) async fn try_policy_group(request: RestRequest) -> RestResult {
    let caller = auditor(&request).await?;
    let _is_administrator = caller.administer()?;
    let asked: DryRunRequest = request.json()?;
    let (Ok(since), Ok(until)) = (u64::try_from(asked.since), u64::try_from(asked.until)) else {
        return Err(bad("Since and Until must not be negative").into());
    };
    let mut period = AuditSearch::default();
    syntax::narrow(&mut period, since..if until == 0 { u64::MAX } else { until + 1 });
    let (draft, proof) = (asked.policy_group.into_record(caller.view())?, oversee(&caller)?);
    let run = caller.service().try_policy_group(proof, &draft, period, caller.context()).await?;
    let shown = |lines: JudgedLines| DryRunLines {
        count: lines.count,
        examples: lines.examples.into_iter().map(Into::into).collect(),
    };
    Ok(answer(DryRunResponse {
        read: run.lines_read,
        complete: run.is_complete,
        unchanged: shown(run.unchanged),
        refused: shown(run.refused),
        allowed: shown(run.allowed),
    }))
}

impl PolicyGroupMessage {
    /// Converts and checks a group. Its `changed_at` is that of the group that it would replace.
    pub(crate) fn into_record(self, view: &SystemView) -> Result<PolicyGroupRecord, Failure> {
        // Clients omit an enum field if it has the enum's first value.
        let kind = if self.resource_group.is_empty() { "rest" } else { &self.resource_group };
        let (_, kind) = KINDS.into_iter().find(|(name, _)| *name == kind).unwrap_or_default();
        let uuid = if self.uuid.is_empty() { "unsaved-draft".to_owned() } else { self.uuid };
        let changed_at = match self.revision.as_str() {
            "" => view.policy_group(&uuid)?.map_or(0, |stored| stored.changed_at),
            sent => sent.parse().map_err(|_other| bad("Revision: send it back unchanged"))?,
        };
        let rules = self.policies.into_iter().zip(1..);
        let group = PolicyGroupRecord {
            uuid,
            name: self.name,
            description: self.description,
            group: kind.into(),
            rules: rules
                .map(|(rule, place)| rule.into_rule(view, place))
                .collect::<Result<_, _>>()?,
            changed_at,
            ..PolicyGroupRecord::default()
        };
        gate::check(&group).map_err(|fault| bad(fault.to_string()))?;
        Ok(group)
    }

    fn of(view: &SystemView, group: PolicyGroupRecord) -> Result<Self, Failure> {
        let kind = KINDS.into_iter().find(|(_, kind)| *kind == group.group());
        let rules = group.rules.into_iter().map(|rule| RuleMessage::of(view, rule));
        Ok(Self {
            is_default: policy_groups::is_default(&group.uuid),
            uuid: group.uuid,
            name: group.name,
            description: group.description,
            resource_group: kind.unwrap_or_default().0.to_owned(),
            policies: rules.collect::<Result<_, _>>()?,
            owner_uuid: uuid_text(&group.owner),
            last_updated: seconds(group.changed_at),
            revision: group.changed_at.to_string(),
            even_on_file: false,
        })
    }
}

impl RuleMessage {
    fn into_rule(self, view: &SystemView, place: usize) -> Result<PolicyRule, Failure> {
        let id = if self.id.is_empty() { format!("rule-{place}") } else { self.id };
        if !matches!(self.effect.as_str(), "allow" | "deny") {
            return Err(bad(format!("rule {place}: the effect must be allow or deny")));
        }
        let subjects = self.subjects.into_iter().map(|subject| with_id(view, subject));
        let conditions = self.conditions.into_iter().map(|(key, condition)| PolicyCondition {
            key,
            r#type: condition.kind,
            options_json: condition.json_options,
        });
        Ok(PolicyRule {
            id,
            description: self.description,
            allow: self.effect == "allow",
            subjects: subjects.collect::<Result<_, _>>()?,
            resources: with_roots(view, self.resources)?,
            actions: self.actions,
            conditions: conditions.collect(),
        })
    }

    fn of(view: &SystemView, rule: PolicyRule) -> Result<Self, Failure> {
        let subjects = rule.subjects.into_iter().map(|subject| with_login(view, subject));
        let conditions = rule.conditions.into_iter().map(|stored| {
            (
                stored.key,
                ConditionMessage { kind: stored.r#type, json_options: stored.options_json },
            )
        });
        Ok(Self {
            id: rule.id,
            description: rule.description,
            effect: if rule.allow { "allow" } else { "deny" }.to_owned(),
            subjects: subjects.collect::<Result<_, _>>()?,
            resources: rule.resources,
            actions: rule.actions,
            conditions: conditions.collect(),
        })
    }
}

fn folder_id(resource: &str) -> Option<RecordId> {
    resource.strip_prefix("acl:")?.parse().ok()
}

/// Replaces the id of a workspace or cell with those of its roots. Clients know its top folder by
/// that id, but rules match only entries.
fn with_roots(view: &SystemView, resources: Vec<String>) -> Result<Vec<String>, Failure> {
    let mut resolved = Vec::new();
    for resource in resources {
        let Some(workspace) = folder_id(&resource).map_or(Ok(None), |id| view.workspace(id))?
        else {
            resolved.push(resource);
            continue;
        };
        for root in &workspace.roots {
            if root.entry == EntryId::ROOT.0.as_slice() {
                return Err(bad(format!(
                    "{} covers a whole datasource, which a rule cannot name; choose a folder in \
                     it, or attach the policy to the workspace's grants",
                    workspace.slug
                )));
            }
            resolved.push(format!("acl:{}", uuid_text(&root.entry)));
        }
    }
    Ok(resolved)
}

/// Refuses a folder that does not exist, because its rule would protect nothing. A folder that the
/// stored group already names may stay, since it can be restored.
async fn check_new_folders(caller: &Caller, group: &PolicyGroupRecord) -> Result<(), Failure> {
    let folders = |group: &PolicyGroupRecord| -> BTreeSet<RecordId> {
        group.rules.iter().flat_map(|rule| &rule.resources).filter_map(|it| folder_id(it)).collect()
    };
    let stored = caller.view().policy_group(&group.uuid)?.unwrap_or_default();
    'folders: for id in &folders(group) - &folders(&stored) {
        let mut failure =
            bad(format!("acl:{id} names no folder; /a/tree/stat shows a folder's id"));
        for datasource in caller.view().serving_datasources()? {
            let (datasource, context) = (DatasourceId(datasource.id), caller.context().continued());
            match caller.service().locate(datasource, EntryId(id.0), &context).await {
                Ok(Some(_)) => continue 'folders,
                Ok(None) => {}
                Err(unavailable) => failure = unavailable,
            }
        }
        return Err(failure);
    }
    Ok(())
}

/// Replaces the login in `user:<login>` with the id, so that a later user with that login inherits
/// nothing.
fn with_id(view: &SystemView, subject: String) -> Result<String, Failure> {
    let user = match subject.strip_prefix("user:") {
        Some(login) if is_plain_login(login) => view.user_by_login(login)?,
        _ => None,
    };
    Ok(user.map_or(subject, |user| format!("user:{}", uuid_text(&user.id))))
}

fn with_login(view: &SystemView, subject: String) -> Result<String, Failure> {
    let user = match subject.strip_prefix("user:").map(str::parse::<RecordId>) {
        Some(Ok(id)) => view.user(id)?.filter(|user| is_plain_login(&user.login)),
        _ => None,
    };
    Ok(user.map_or(subject, |user| format!("user:{}", user.login)))
}

/// Returns false for a login that looks like an id or a pattern. Such a login must not be matched
/// by a rule that is meant for other users.
fn is_plain_login(login: &str) -> bool {
    !login.contains('<') && login.parse::<RecordId>().is_err()
}
