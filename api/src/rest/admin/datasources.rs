//! `/a/config/datasource`: datasources and their settings, for administrators.
//!
//! Settings that Cells has no field for are in `StorageConfiguration`, as numeric strings under
//! keys that start with `skep:`.

use std::collections::BTreeMap;

use axum::extract::{Path, State};
use http::HeaderMap;
use serde::{Deserialize, Serialize};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::DatasourceRecord;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::app::App;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestRequest, RestResult, answer, seconds};
use crate::service::cluster::datasources::DatasourceChange;
use crate::service::history::policies::uuid_of_policy;
use crate::service::lookup::datasource_named;
use crate::service::revision::{check_fixed, fixed_text};

const QUOTA_BYTES: &str = "skep:quota_bytes";
const QUOTA_ENTRIES: &str = "skep:quota_entries";
const HISTORY_SECONDS: &str = "skep:history_seconds";
const RECYCLE_SECONDS: &str = "skep:recycle_seconds";
const RECYCLE_BYTES: &str = "skep:recycle_bytes";
const PRUNING_PAUSED: &str = "skep:pruning_paused";

/// A datasource and its settings.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = objectDataSource)]
pub(crate) struct DatasourceMessage {
    /// The name of the datasource.
    pub name: String,
    /// Always LOCAL, because data is stored on the cluster's own devices.
    pub storage_type: &'static str,
    /// MASTER if its contents are encrypted, else CLEAR.
    pub encryption_mode: &'static str,
    /// The Uuid of the versioning policy, or empty if there is none.
    pub versioning_policy_name: String,
    /// The creation time, in seconds since the Unix epoch.
    pub creation_date: i32,
    /// Always true, because contents are not stored as a tree of files.
    pub flat_storage: bool,
    /// The limits `skep:quota_bytes`, `skep:quota_entries`, `skep:recycle_seconds` and
    /// `skep:recycle_bytes` (0 means unlimited), and `skep:history_seconds` (0 means one week).
    /// `skep:pruning_paused` is 1 while the versioning policy may remove no versions.
    pub storage_configuration: BTreeMap<String, String>,
}

/// A list of datasources.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restDataSourceCollection)]
pub(crate) struct DatasourcesResponse {
    /// All datasources of the cluster.
    pub data_sources: Vec<DatasourceMessage>,
    /// The number of datasources.
    pub total: i32,
}

/// The body of `POST /config/datasource/{Name}`. Omitted fields are left unchanged.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepChangeDataSourceRequest)]
pub(crate) struct ChangeRequest {
    /// The name, which cannot change.
    #[schema(value_type = Option<String>)]
    pub name: serde_json::Value,
    /// The kind of storage, which cannot change.
    #[schema(value_type = Option<String>)]
    pub storage_type: serde_json::Value,
    /// The kind of encryption, which cannot change.
    #[schema(value_type = Option<String>)]
    pub encryption_mode: serde_json::Value,
    /// Refused if true.
    #[schema(value_type = Option<bool>)]
    pub disabled: serde_json::Value,
    /// The Uuid of a versioning policy. An empty string removes the policy, so that only the
    /// current version of each file is kept.
    pub versioning_policy_name: Option<String>,
    /// `skep:quota_bytes`, `skep:quota_entries`, `skep:history_seconds`, `skep:recycle_seconds`,
    /// `skep:recycle_bytes`, `skep:pruning_paused`.
    pub storage_configuration: BTreeMap<String, String>,
}

/// Lists the datasources.
#[utoipa::path(
    get, path = "/a/config/datasource", tag = "config",
    operation_id = "list_datasources",
    responses((status = 200, body = DatasourcesResponse), (status = 403, body = RestError))
)]
pub(crate) async fn list(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let records = caller.service().all_datasources(caller.administer()?, caller.view())?;
    let data_sources = records
        .iter()
        .map(|record| message(caller.view(), record))
        .collect::<Result<Vec<_>, Failure>>()?;
    let total = i32::try_from(data_sources.len()).unwrap_or(i32::MAX);
    Ok(answer(DatasourcesResponse { data_sources, total }))
}

/// Returns a datasource.
#[utoipa::path(
    get,
    path = "/a/config/datasource/{Name}",
    tag = "config",
    operation_id = "get_datasource",
    params(("Name" = String, Path, description = "the datasource name")),
    responses((status = 200, body = DatasourceMessage), (status = 404, body = RestError))
)]
pub(crate) async fn get(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path(name): Path<String>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let record = caller.service().datasource(caller.administer()?, caller.view(), &name)?;
    Ok(answer(message(caller.view(), &record)?))
}

/// Changes the versioning policy, quota, history retention or recycle bin limits of a datasource.
#[utoipa::path(
    post,
    path = "/a/config/datasource/{Name}",
    tag = "config",
    request_body = ChangeRequest,
    params(("Name" = String, Path, description = "the datasource name")),
    responses(
        (status = 200, body = DatasourceMessage),
        (status = 400, body = RestError),
        (status = 404, body = RestError)
    )
)]
pub(crate) async fn change(Path(name): Path<String>, request: RestRequest) -> RestResult {
    let sent: ChangeRequest = request.json()?;
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let view = caller.view();
    if view.datasource_by_name(&name).map_err(Failure::from)?.is_none() {
        let why = format!(
            "there is no datasource named {name}; run `skep datasource create {name}` on a node"
        );
        return Err(Failure::new(ErrorCode::NotFound, why).into());
    }
    check_fixed_fields(&message(view, &datasource_named(view, &name)?)?, &sent)?;
    let mut change = parse_change(&sent)?;
    // Responses show the default history as 0, and a client may send that value back unchanged. In
    // any other case, 0 is refused.
    if change.history_seconds == Some(0) && datasource_named(view, &name)?.history_seconds == 0 {
        change.history_seconds = None;
    }
    caller.service().change_datasource(proof, view, &name, change, caller.context()).await?;
    let context = caller.context().continued();
    let view =
        caller.service().metadata().system(context.deadline()).await.map_err(Failure::from)?;
    Ok(answer(message(&view, &datasource_named(&view, &name)?)?))
}

fn check_fixed_fields(stored: &DatasourceMessage, sent: &ChangeRequest) -> Result<(), Failure> {
    let name = fixed_text(&sent.name).to_lowercase();
    check_fixed("Name", (&stored.name.to_lowercase(), &name), "a datasource keeps its name")?;
    let storage = chosen_name(&sent.storage_type, ["LOCAL", "S3"]);
    check_fixed(
        "StorageType",
        (stored.storage_type, &storage),
        "files stay on the nodes' devices",
    )?;
    let mode = chosen_name(&sent.encryption_mode, ["CLEAR", "MASTER"]);
    check_fixed("EncryptionMode", (stored.encryption_mode, &mode), "a datasource keeps its mode")?;
    let disabled = chosen_name(&sent.disabled, ["false", "true"]);
    check_fixed("Disabled", ("false", &disabled), "`skep datasource freeze` makes it read-only")
}

/// Reads a choice that is sent by name or by number. The default counts as empty, because generated
/// clients send it for a field that was not set.
fn chosen_name(sent: &serde_json::Value, [default, second]: [&str; 2]) -> String {
    match fixed_text(sent).as_str() {
        text if text == "0" || text.eq_ignore_ascii_case(default) => String::new(),
        text if text == "1" || text.eq_ignore_ascii_case(second) => second.to_owned(),
        text => text.to_owned(),
    }
}

fn parse_change(sent: &ChangeRequest) -> Result<DatasourceChange, Failure> {
    let known = [
        QUOTA_BYTES,
        QUOTA_ENTRIES,
        HISTORY_SECONDS,
        RECYCLE_SECONDS,
        RECYCLE_BYTES,
        PRUNING_PAUSED,
    ];
    if let Some(unknown) = sent
        .storage_configuration
        .keys()
        .find(|name| name.starts_with("skep:") && !known.contains(&name.as_str()))
    {
        let why =
            format!("StorageConfiguration: unknown key {unknown}; use one of {}", known.join(", "));
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    let number = |name: &str| match sent.storage_configuration.get(name) {
        None => Ok(None),
        Some(text) => text.parse::<u64>().map(Some).map_err(|_no_number| {
            Failure::new(
                ErrorCode::BadRequest,
                format!("StorageConfiguration.{name}: {text:?} is not a whole number"),
            )
        }),
    };
    Ok(DatasourceChange {
        policy: sent.versioning_policy_name.clone(),
        quota_bytes: number(QUOTA_BYTES)?,
        quota_entries: number(QUOTA_ENTRIES)?,
        history_seconds: number(HISTORY_SECONDS)?,
        recycle_seconds: number(RECYCLE_SECONDS)?,
        recycle_bytes: number(RECYCLE_BYTES)?,
        degraded_writes_device: None,
        pruning_paused: number(PRUNING_PAUSED)?.map(|paused| paused != 0),
    })
}

fn message(view: &SystemView, record: &DatasourceRecord) -> Result<DatasourceMessage, Failure> {
    let numbers = [
        (QUOTA_BYTES, record.quota_bytes),
        (QUOTA_ENTRIES, record.quota_entries),
        (HISTORY_SECONDS, record.history_seconds),
        (RECYCLE_SECONDS, record.recycle_seconds),
        (RECYCLE_BYTES, record.recycle_bytes),
        (PRUNING_PAUSED, u64::from(record.pruning_paused)),
    ];
    Ok(DatasourceMessage {
        name: record.name.clone(),
        storage_type: "LOCAL",
        encryption_mode: if record.encrypted { "MASTER" } else { "CLEAR" },
        versioning_policy_name: if record.policy.is_empty() && !record.current_only {
            // A datasource that never had a policy keeps all versions, so report it as `keep-all`.
            "keep-all".to_owned()
        } else {
            uuid_of_policy(view, &record.policy)?
        },
        creation_date: i32::try_from(seconds(record.created_at)).unwrap_or(i32::MAX),
        flat_storage: true,
        storage_configuration: numbers
            .into_iter()
            .map(|(name, number)| (name.to_owned(), number.to_string()))
            .collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::{ChangeRequest, parse_change};
    use crate::service::cluster::datasources::DatasourceChange;
    use skep_ports::error_code::ErrorCode;

    fn read(json: &str) -> Result<DatasourceChange, skep_ports::error_code::Failure> {
        parse_change(&serde_json::from_str::<ChangeRequest>(json).expect("read"))
    }

    #[test]
    fn omitted_fields_are_unchanged_and_empty_policy_is_passed_on() {
        assert_eq!(
            read(r#"{"Name":"pydiods1","StorageType":"LOCAL"}"#).expect("good"),
            DatasourceChange::default()
        );
        let change = read(
            r#"{"VersioningPolicyName":"",
                "StorageConfiguration":{"skep:quota_bytes":"7","folder":"/x"}}"#,
        )
        .expect("good");
        assert_eq!(
            (change.policy.as_deref(), change.quota_bytes, change.quota_entries),
            (Some(""), Some(7), None)
        );
    }

    #[test]
    fn invalid_or_unknown_settings_are_named_in_the_error() {
        for bad in [
            r#"{"StorageConfiguration":{"skep:quota_bytes":"lots"}}"#,
            r#"{"StorageConfiguration":{"skep:quota":"1"}}"#,
        ] {
            let failure = read(bad).expect_err("refused");
            assert!(
                failure.code == ErrorCode::BadRequest && failure.detail.contains("skep:quota"),
                "{failure}"
            );
        }
    }
}
