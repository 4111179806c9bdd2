//! `/a/user-meta/namespace` and `/a/user-meta/tags`: the metadata namespaces that administrators
//! define, and their tag lists.

use axum::extract::{Path, State};
use http::HeaderMap;
use skep_metadata::wire::meta::v1::{NamespaceRecord, ResourcePolicy};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::{App, Caller};
use crate::auth::rights::{ReadNamespace, WriteNamespace};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestRequest, RestResult, answer};
use crate::limits;
use crate::rest::messages::{
    NamespaceCollection, NamespaceMessage, PolicyMessage, PutTagRequest, TagsChangedResponse,
    TagsResponse, UpdateNamespacesRequest,
};
use crate::service::files::metadata::SeenNamespace;
use crate::service::people::Viewer;

/// Lists the namespaces that the caller may read.
#[utoipa::path(
    get,
    path = "/a/user-meta/namespace",
    tag = "user-meta",
    operation_id = "list_namespaces",
    responses((status = 200, body = NamespaceCollection))
)]
pub(crate) async fn list(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let namespaces = caller.service().namespaces(caller.own()?, caller.view())?;
    Ok(answer(NamespaceCollection { namespaces: namespaces.iter().map(message_of).collect() }))
}

/// Creates, updates or deletes namespaces, all or nothing. For administrators only.
///
/// When a namespace becomes `Indexable`, its existing values are indexed in the background.
#[utoipa::path(
    put,
    path = "/a/user-meta/namespace",
    tag = "user-meta",
    operation_id = "update_namespaces",
    request_body = UpdateNamespacesRequest,
    responses(
        (status = 200, body = NamespaceCollection),
        (status = 400, body = RestError),
        (status = 403, body = RestError)
    )
)]
pub(crate) async fn update(request: RestRequest) -> RestResult {
    let message: UpdateNamespacesRequest = request.exact_json()?;
    let caller = request.caller().await?;
    if message.namespaces.is_empty() || message.namespaces.len() > limits::PATHS_PER_REQUEST {
        let why = format!("Namespaces: send 1 to {} namespaces", limits::PATHS_PER_REQUEST);
        return Err(Failure::new(ErrorCode::BadRequest, why).into());
    }
    let (service, proof) = (caller.service(), caller.administer()?);
    let done = match message.operation.as_str() {
        "" | "PUT" => {
            let mut records = Vec::new();
            for sent in &message.namespaces {
                records.push((record_of(&caller, sent)?, sent.revision.clone()));
            }
            let stored = service.put_namespaces(proof, records, caller.context()).await?;
            stored
                .into_iter()
                .map(|record| message_of(&SeenNamespace { record, editable: true }))
                .collect()
        }
        "DELETE" => {
            let names = message.namespaces.iter().map(|sent| sent.namespace.clone()).collect();
            service.delete_namespaces(proof, names, caller.context()).await?;
            message.namespaces
        }
        other => {
            let why = format!("Operation: {other:?} is neither PUT nor DELETE");
            return Err(Failure::new(ErrorCode::BadRequest, why).into());
        }
    };
    Ok(answer(NamespaceCollection { namespaces: done }))
}

/// Lists the tags of a namespace.
#[utoipa::path(
    get, path = "/a/user-meta/tags/{Namespace}", tag = "user-meta",
    params(("Namespace" = String, Path, description = "a namespace of tags")),
    responses((status = 200, body = TagsResponse), (status = 404, body = RestError))
)]
pub(crate) async fn tags(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path(name): Path<String>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let tags = caller.service().tags(caller.namespace::<ReadNamespace>(&name)?, caller.view())?;
    Ok(answer(TagsResponse { tags }))
}

/// Adds a tag to a namespace's list.
#[utoipa::path(
    post, path = "/a/user-meta/tags/{Namespace}", tag = "user-meta", request_body = PutTagRequest,
    params(("Namespace" = String, Path, description = "a namespace of tags")),
    responses((status = 200, body = TagsChangedResponse), (status = 403, body = RestError))
)]
pub(crate) async fn add_tag(Path(name): Path<String>, request: RestRequest) -> RestResult {
    let message: PutTagRequest = request.json()?;
    let caller = request.caller().await?;
    caller
        .service()
        .add_tag(caller.namespace::<WriteNamespace>(&name)?, message.tag, caller.context())
        .await?;
    Ok(answer(TagsChangedResponse { success: true }))
}

/// Removes tags from a namespace's list, but not from entries. For administrators only.
#[utoipa::path(
    delete, path = "/a/user-meta/tags/{Namespace}/{Tags}", tag = "user-meta",
    params(
        ("Namespace" = String, Path, description = "a namespace of tags"),
        ("Tags" = String, Path, description = "comma-separated tags, or * for all")
    ),
    responses((status = 200, body = TagsChangedResponse), (status = 403, body = RestError))
)]
pub(crate) async fn remove_tags(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path((name, tags)): Path<(String, String)>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let proof = caller.administer()?;
    let namespace = caller.namespace::<ReadNamespace>(&name)?;
    let tags = match tags.as_str() {
        "*" => Vec::new(),
        // Do not pass on an empty list of tags, because the service would take it to mean "remove
        // all tags".
        none if none.split(',').all(str::is_empty) => {
            let why = "Tags: name at least one tag, or * for all";
            return Err(Failure::new(ErrorCode::BadRequest, why).into());
        }
        some => some.split(',').filter(|tag| !tag.is_empty()).map(str::to_owned).collect(),
    };
    caller.service().remove_tags(proof, namespace.subject(), tags, caller.context()).await?;
    Ok(answer(TagsChangedResponse { success: true }))
}

fn message_of(seen: &SeenNamespace) -> NamespaceMessage {
    let record = &seen.record;
    let policy = |policy: &ResourcePolicy| PolicyMessage {
        resource: record.name.clone(),
        action: policy.action.clone(),
        subject: policy.subject.clone(),
        json_conditions: policy.conditions_json.clone(),
        effect: if policy.allow { "allow" } else { "deny" }.to_owned(),
        ..PolicyMessage::default()
    };
    NamespaceMessage {
        namespace: record.name.clone(),
        label: record.label.clone(),
        order: i32::try_from(record.order).unwrap_or(i32::MAX),
        indexable: record.indexable,
        json_definition: record.json_definition.clone(),
        policies: record.policies.iter().map(policy).collect(),
        revision: seen.record.changed_at.to_string(),
        policies_context_editable: seen.editable,
    }
}

/// Checks a row, and replaces a login by the user's id, so that a later user with that login
/// inherits nothing. The subject of one of the `earlier` rows is kept, even if it has been deleted.
fn stored_row(
    caller: &Caller,
    earlier: &[ResourcePolicy],
    mut row: ResourcePolicy,
) -> Result<ResourcePolicy, Failure> {
    if !row.conditions_json.is_empty() {
        Viewer::calling(caller)?.check_conditions(&row.conditions_json)?;
    }
    if !earlier.iter().any(|it| it.subject == row.subject) {
        row.subject = Viewer::calling(caller)?.stored_subject(&row.subject)?;
    }
    Ok(row)
}

fn record_of(caller: &Caller, sent: &NamespaceMessage) -> Result<NamespaceRecord, Failure> {
    let earlier = caller.view().namespace_definition(&sent.namespace)?.unwrap_or_default().policies;
    let policies = sent
        .policies
        .iter()
        .map(|policy| policy_of(policy).map_err(|failure| failure.at(&sent.namespace)));
    Ok(NamespaceRecord {
        name: sent.namespace.clone(),
        label: sent.label.clone(),
        order: u32::try_from(sent.order).map_err(|_negative| {
            Failure::new(ErrorCode::BadRequest, "Order: must not be negative")
        })?,
        indexable: sent.indexable,
        json_definition: sent.json_definition.clone(),
        policies: policies
            .map(|row| stored_row(caller, &earlier, row?))
            .collect::<Result<_, Failure>>()?,
        ..NamespaceRecord::default()
    })
}

pub(in crate::rest) fn policy_of(sent: &PolicyMessage) -> Result<ResourcePolicy, Failure> {
    let bad = |why: String| Failure::new(ErrorCode::BadRequest, format!("Policies: {why}"));
    let allow = match sent.effect.as_str() {
        "allow" => true,
        // Cells' API description makes `deny` the default, so clients may leave it out.
        "" | "deny" => false,
        other => return Err(bad(format!("the Effect {other:?} is neither allow nor deny"))),
    };
    if !matches!(sent.action.as_str(), "READ" | "WRITE" | "EDIT_RULES" | "OWNER" | "ANY") {
        return Err(bad(format!(
            "the Action {:?} is not one of READ, WRITE, EDIT_RULES, OWNER and ANY",
            sent.action
        )));
    }
    let known = ["profile:", "user:", "role:"]
        .iter()
        .any(|kind| sent.subject.strip_prefix(kind).is_some_and(|name| !name.is_empty()));
    if sent.subject != "*" && !known {
        return Err(bad(format!(
            "the Subject {:?} is not one of *, profile:…, user:… and role:…",
            sent.subject
        )));
    }
    Ok(ResourcePolicy {
        subject: sent.subject.clone(),
        action: sent.action.clone(),
        allow,
        conditions_json: sent.json_conditions.clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::{PolicyMessage, policy_of};

    #[test]
    fn invalid_policies_are_rejected() {
        let policy = |action: &str, subject: &str, effect: &str| {
            policy_of(&PolicyMessage {
                action: action.to_owned(),
                subject: subject.to_owned(),
                effect: effect.to_owned(),
                ..PolicyMessage::default()
            })
        };
        assert!(policy("READ", "*", "allow").is_ok_and(|policy| policy.allow));
        assert!(policy("WRITE", "profile:admin", "deny").is_ok_and(|policy| !policy.allow));
        for (action, subject, effect) in [
            ("DELETE", "*", "allow"),
            ("READ", "everybody", "allow"),
            ("READ", "user:", ""),
            ("READ", "*", "maybe"),
        ] {
            assert!(policy(action, subject, effect).is_err(), "{action} {subject} {effect}");
        }
    }
}
