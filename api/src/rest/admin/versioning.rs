//! `/a/config/versioning`: versioning policies and pruning previews, for administrators.
//!
//! The messages follow Cells, with 64-bit numbers as strings. `KeepAllSeconds` is a Skep extension.

use axum::extract::{Path, State};
use http::HeaderMap;
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::{DeletedStrategy, KeepPeriod, VersioningPolicyRecord};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::app::App;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestRequest, RestResult, answer, number};
use crate::rest::messages::DoneResponse;
use crate::service::lookup::policy_named;

/// The value that disables a limit.
const UNLIMITED: i64 = -1;

/// A versioning policy.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = treeVersioningPolicy)]
pub(crate) struct VersioningPolicyMessage {
    /// The immutable identifier of the policy.
    pub uuid: String,
    /// The display name.
    pub name: String,
    /// A human-readable description.
    pub description: String,
    /// Stored only for clients. Versions are always kept in the datasource of their file.
    pub versions_data_source_name: String,
    /// Not used.
    pub versions_data_source_bucket: String,
    /// The maximum size in bytes of all versions of a file, including the current one, or -1 for no
    /// limit. The oldest versions are pruned first.
    #[serde(deserialize_with = "number", serialize_with = "text")]
    #[schema(value_type = String)]
    pub max_total_size: i64,
    /// The maximum size in bytes of the old versions of a file, excluding the current one, or -1
    /// for no limit. The oldest versions are pruned first.
    #[serde(deserialize_with = "number", serialize_with = "text")]
    #[schema(value_type = String)]
    pub max_size_per_file: i64,
    /// The file size in bytes above which no old versions are kept, or -1 for no limit.
    #[serde(deserialize_with = "number", serialize_with = "text")]
    #[schema(value_type = String)]
    pub ignore_files_greater_than: i64,
    /// The retention periods, in order of increasing age.
    pub keep_periods: Vec<KeepPeriodMessage>,
    /// The versions to keep of a permanently deleted file: KeepAll, KeepLast or KeepNone.
    pub node_deleted_strategy: String,
    /// A version that was current within this many seconds is never pruned. 0 means one day.
    #[serde(deserialize_with = "number", serialize_with = "text")]
    #[schema(value_type = String)]
    pub keep_all_seconds: i64,
    /// True for the read-only policies that every cluster has.
    pub built_in: bool,
}

impl Default for VersioningPolicyMessage {
    fn default() -> Self {
        Self {
            uuid: String::new(),
            name: String::new(),
            description: String::new(),
            versions_data_source_name: "default".to_owned(),
            versions_data_source_bucket: String::new(),
            max_total_size: UNLIMITED,
            max_size_per_file: UNLIMITED,
            ignore_files_greater_than: UNLIMITED,
            keep_periods: Vec::new(),
            node_deleted_strategy: "KeepAll".to_owned(),
            keep_all_seconds: 0,
            built_in: false,
        }
    }
}

/// A retention period of a versioning policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = treeVersioningKeepPeriod)]
pub(crate) struct KeepPeriodMessage {
    /// The age at which the period starts, such as `0`, `10m`, `3h` or `1d`.
    pub interval_start: String,
    /// The number of versions to keep in this period, or -1 for all.
    pub max_number: i32,
}

/// A list of versioning policies.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restVersioningPolicyCollection)]
pub(crate) struct PoliciesResponse {
    /// The policies, built-in ones first.
    pub policies: Vec<VersioningPolicyMessage>,
}

/// The body of `POST /config/versioning/{Uuid}/preview`.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepPreviewPolicyRequest)]
pub(crate) struct PreviewRequest {
    /// The name of the datasource to examine.
    pub datasource: String,
    /// An unsaved policy to try out. If omitted, the stored policy with this Uuid is used.
    pub policy: Option<VersioningPolicyMessage>,
}

/// The amount of data that a policy would prune now.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepPreviewPolicyResponse)]
pub(crate) struct PreviewResponse {
    /// The number of files examined.
    pub files: String,
    /// The number of versions that would be pruned.
    pub versions: String,
    /// The total size of those versions, in bytes.
    pub bytes: String,
    /// The size in bytes of the contents that would become unreferenced. Chunks that they share
    /// with other files are kept.
    pub bytes_freed: String,
    /// The time at which the oldest remaining version was made, in seconds since the Unix epoch.
    /// Current versions do not count. It is omitted if no other version would remain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oldest_kept: Option<String>,
    /// The number of files with an old version that `KeepAllSeconds` still protects.
    pub files_protected: String,
}

/// Lists the versioning policies.
#[utoipa::path(
    get, path = "/a/config/versioning", tag = "config",
    operation_id = "list_versioning_policies",
    responses((status = 200, body = PoliciesResponse), (status = 403, body = RestError))
)]
pub(crate) async fn list(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let policies = caller.service().policies(caller.administer()?, caller.view())?;
    Ok(answer(PoliciesResponse { policies: policies.iter().map(message).collect() }))
}

/// Returns a policy.
#[utoipa::path(
    get,
    path = "/a/config/versioning/{Uuid}",
    tag = "config",
    operation_id = "get_versioning_policy",
    params(("Uuid" = String, Path, description = "the policy id")),
    responses((status = 200, body = VersioningPolicyMessage), (status = 404, body = RestError))
)]
pub(crate) async fn get(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path(uuid): Path<String>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let _proof = caller.administer()?;
    Ok(answer(message(&policy_named(caller.view(), &uuid)?)))
}

/// Creates or updates a policy. The datasources that use it are rescanned, and versions that it no
/// longer keeps are pruned.
#[utoipa::path(
    post,
    path = "/a/config/versioning/{Uuid}",
    tag = "config",
    operation_id = "put_versioning_policy",
    request_body = VersioningPolicyMessage,
    params(("Uuid" = String, Path, description = "the policy id")),
    responses(
        (status = 200, body = VersioningPolicyMessage),
        (status = 400, body = RestError),
        (status = 403, body = RestError)
    )
)]
pub(crate) async fn put(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let sent: VersioningPolicyMessage = request.json()?;
    let caller = request.caller().await?;
    if !sent.uuid.is_empty() && sent.uuid != uuid {
        let why = format!(
            "Uuid: {} in the body differs from {uuid} in the path; a Uuid cannot be changed",
            sent.uuid
        );
        return Err(Failure::new(ErrorCode::BadRequest, why).into());
    }
    let policy = record(sent, &uuid)?;
    caller.service().put_policy(caller.administer()?, policy.clone(), caller.context()).await?;
    Ok(answer(message(&policy)))
}

/// Deletes a policy that no datasource uses.
#[utoipa::path(
    delete,
    path = "/a/config/versioning/{Uuid}",
    tag = "config",
    operation_id = "delete_versioning_policy",
    params(("Uuid" = String, Path, description = "the policy id")),
    responses(
        (status = 200, body = DoneResponse),
        (status = 404, body = RestError),
        (status = 409, body = RestError)
    )
)]
pub(crate) async fn delete(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path(uuid): Path<String>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    caller
        .service()
        .delete_policy(caller.administer()?, caller.view(), &uuid, caller.context())
        .await?;
    Ok(answer(DoneResponse { success: true, message: format!("the policy {uuid} was deleted") }))
}

/// Counts what a policy would prune from a datasource now, without changing anything.
#[utoipa::path(
    post,
    path = "/a/config/versioning/{Uuid}/preview",
    tag = "config",
    request_body = PreviewRequest,
    params(("Uuid" = String, Path, description = "the policy id")),
    responses(
        (status = 200, body = PreviewResponse),
        (status = 400, body = RestError),
        (status = 404, body = RestError)
    )
)]
pub(crate) async fn preview(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let sent: PreviewRequest = request.json()?;
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let policy = match sent.policy {
        Some(policy) => record(policy, &uuid)?,
        None => policy_named(caller.view(), &uuid)?,
    };
    let preview = caller
        .service()
        .preview_policy(proof, caller.view(), policy, &sent.datasource, caller.context())
        .await?;
    Ok(answer(PreviewResponse {
        files: preview.files.to_string(),
        versions: preview.versions.to_string(),
        bytes: preview.bytes.to_string(),
        bytes_freed: preview.bytes_freed.to_string(),
        oldest_kept: preview
            .oldest_kept
            .map(|stamp| crate::exchange::wire::seconds(stamp).to_string()),
        files_protected: preview.files_protected.to_string(),
    }))
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn text<S: serde::Serializer>(number: &i64, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(number)
}

fn message(record: &VersioningPolicyRecord) -> VersioningPolicyMessage {
    let strategy = match record.node_deleted() {
        DeletedStrategy::Unspecified | DeletedStrategy::KeepAll => "KeepAll",
        DeletedStrategy::KeepLast => "KeepLast",
        DeletedStrategy::KeepNone => "KeepNone",
    };
    let period = |period: &KeepPeriod| KeepPeriodMessage {
        interval_start: period.interval_start.clone(),
        max_number: period.max_number,
    };
    VersioningPolicyMessage {
        uuid: record.uuid.clone(),
        name: record.name.clone(),
        description: record.description.clone(),
        versions_data_source_name: record.versions_data_source_name.clone(),
        versions_data_source_bucket: String::new(),
        max_total_size: record.max_total_size,
        max_size_per_file: record.max_size_per_file,
        ignore_files_greater_than: record.ignore_files_greater_than,
        keep_periods: record.keep_periods.iter().map(period).collect(),
        node_deleted_strategy: strategy.to_owned(),
        keep_all_seconds: i64::try_from(record.keep_all_seconds).unwrap_or(i64::MAX),
        built_in: record.built_in,
    }
}

fn record(message: VersioningPolicyMessage, uuid: &str) -> Result<VersioningPolicyRecord, Failure> {
    let bad = |why: String| Failure::new(ErrorCode::BadRequest, why);
    let strategy = match message.node_deleted_strategy.as_str() {
        "" | "KeepAll" => DeletedStrategy::KeepAll,
        "KeepLast" => DeletedStrategy::KeepLast,
        "KeepNone" => DeletedStrategy::KeepNone,
        other => {
            return Err(bad(format!(
                "NodeDeletedStrategy: {other} is not KeepAll, KeepLast or KeepNone"
            )));
        }
    };
    let keep_all_seconds = u64::try_from(message.keep_all_seconds).map_err(|_negative| {
        bad(format!("KeepAllSeconds: {} must not be negative", message.keep_all_seconds))
    })?;
    let period = |period: KeepPeriodMessage| KeepPeriod {
        interval_start: period.interval_start,
        max_number: period.max_number,
    };
    Ok(VersioningPolicyRecord {
        uuid: uuid.to_owned(),
        name: if message.name.is_empty() { uuid.to_owned() } else { message.name },
        description: message.description,
        versions_data_source_name: message.versions_data_source_name,
        max_total_size: message.max_total_size,
        max_size_per_file: message.max_size_per_file,
        ignore_files_greater_than: message.ignore_files_greater_than,
        keep_periods: message.keep_periods.into_iter().map(period).collect(),
        node_deleted: strategy.into(),
        keep_all_seconds,
        ..VersioningPolicyRecord::default()
    })
}

#[cfg(test)]
mod tests {
    use skep_metadata::state::policy::built_in;
    use skep_metadata::wire::meta::v1::VersioningPolicyRecord;

    use super::{VersioningPolicyMessage, message, record};

    #[test]
    fn a_policy_has_the_fields_and_forms_of_cells() {
        let json = serde_json::to_value(message(&built_in()[1])).expect("plain fields");
        assert_eq!(
            (&json["Uuid"], &json["NodeDeletedStrategy"]),
            (&"default-policy".into(), &"KeepLast".into())
        );
        assert_eq!(
            (&json["MaxTotalSize"], &json["KeepAllSeconds"]),
            (&"-1".into(), &"86400".into()),
            "64-bit numbers are strings"
        );
        assert_eq!(
            json["KeepPeriods"][1],
            serde_json::json!({"IntervalStart": "15d", "MaxNumber": 10})
        );
    }

    #[test]
    fn policies_round_trip_through_json() {
        for policy in built_in() {
            let text = serde_json::to_string(&message(&policy)).expect("plain fields");
            let sent: VersioningPolicyMessage = serde_json::from_str(&text).expect("read");
            let read = record(sent, &policy.uuid).expect("a policy");
            assert_eq!(
                read,
                VersioningPolicyRecord { id: read.id.clone(), built_in: false, ..policy }
            );
        }
    }

    #[test]
    fn errors_name_the_invalid_field() {
        let refused = |json: &str| {
            let sent: VersioningPolicyMessage = serde_json::from_str(json).expect("read");
            record(sent, "mine").expect_err("refused").detail
        };
        assert!(
            refused(r#"{"NodeDeletedStrategy":"KeepSome"}"#).starts_with("NodeDeletedStrategy")
        );
        assert!(refused(r#"{"KeepAllSeconds":"-1"}"#).starts_with("KeepAllSeconds"));
    }
}
