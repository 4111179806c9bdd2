//! Administers datasource settings: the versioning policy, quotas, history retention and recycle
//! bin limits.
//!
//! Invariant: a change leaves all settings that it does not mention unchanged.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{ChangeDatasource, DatasourceRecord, cluster_command};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::lookup::{datasource_named, policy_named};

/// An update to a datasource. Fields that are `None` stay unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DatasourceChange {
    /// The Uuid of the versioning policy. An empty string removes the policy, so that only current
    /// versions are kept.
    pub policy: Option<String>,
    /// The limit on stored bytes. 0 means unlimited.
    pub quota_bytes: Option<u64>,
    /// The limit on entries. 0 means unlimited.
    pub quota_entries: Option<u64>,
    /// The retention period for reads of the past. Must be at least one second.
    pub history_seconds: Option<u64>,
    /// The time after which recycled entries are deleted. 0 means never.
    pub recycle_seconds: Option<u64>,
    /// The size limit of a recycle bin, enforced by deleting the oldest entries. 0 means unlimited.
    pub recycle_bytes: Option<u64>,
    /// If true, writes may use several devices in one failure domain when too few domains are up.
    /// Otherwise such writes are refused.
    pub degraded_writes_device: Option<bool>,
    /// If true, the versioning policy removes no versions.
    pub pruning_paused: Option<bool>,
}

impl Service {
    /// Lists all datasources, for administrators.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] for a damaged record.
    pub fn all_datasources(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
    ) -> Result<Vec<DatasourceRecord>, Failure> {
        Ok(view.whole_datasources()?)
    }

    /// Looks up a datasource by name, for administrators.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`].
    pub fn datasource(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        name: &str,
    ) -> Result<DatasourceRecord, Failure> {
        datasource_named(view, name)
    }

    /// Updates a datasource. A new policy is applied to all existing files.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`] for an unknown datasource or policy; [`ErrorCode::BadRequest`] for a
    /// history of zero seconds; [`ErrorCode::Unknown`].
    pub async fn change_datasource(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        name: &str,
        change: DatasourceChange,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let record = datasource_named(view, name)?;
        let change = command_of_change(view, &record, change)?;
        self.propose_cluster(&proof, cluster_command::What::ChangeDatasource(change), context)
            .await
            .map(|_done| ())
    }
}

fn command_of_change(
    view: &SystemView,
    record: &DatasourceRecord,
    change: DatasourceChange,
) -> Result<ChangeDatasource, Failure> {
    if change.history_seconds == Some(0) {
        return Err(Failure::new(
            ErrorCode::BadRequest,
            "history must be kept for at least one second; the default is 604800 seconds (one \
             week)",
        ));
    }
    let policy = match change.policy.as_deref() {
        None | Some("") => bytes::Bytes::new(),
        Some(uuid) => policy_named(view, uuid)?.id,
    };
    Ok(ChangeDatasource {
        datasource: record.id,
        policy,
        clear_policy: change.policy.as_deref() == Some(""),
        quota_bytes: change.quota_bytes,
        quota_entries: change.quota_entries,
        history_seconds: change.history_seconds.unwrap_or(0),
        recycle_seconds: change.recycle_seconds,
        recycle_bytes: change.recycle_bytes,
        degraded_writes_device: change.degraded_writes_device,
        pruning_paused: change.pruning_paused,
    })
}

#[cfg(test)]
mod tests {
    use skep_metadata::store::{MemoryStore, StateStore};
    use skep_metadata::system_view::SystemView;
    use skep_metadata::wire::meta::v1::{ChangeDatasource, DatasourceRecord};

    use super::{DatasourceChange, command_of_change};
    use skep_ports::error_code::ErrorCode;

    #[test]
    fn omitted_fields_stay_unchanged() {
        let view = SystemView::new(MemoryStore::new().snapshot());
        let record = DatasourceRecord {
            id: 3,
            quota_bytes: 5,
            quota_entries: 6,
            recycle_seconds: 7,
            recycle_bytes: 8,
            ..DatasourceRecord::default()
        };
        let of = |change| command_of_change(&view, &record, change);
        let nothing = of(DatasourceChange::default()).expect("the change is valid");
        assert_eq!(nothing, ChangeDatasource { datasource: 3, ..ChangeDatasource::default() });
        let entries =
            of(DatasourceChange { quota_entries: Some(0), ..DatasourceChange::default() })
                .expect("the change is valid");
        assert_eq!(
            (entries.quota_bytes, entries.quota_entries),
            (None, Some(0)),
            "a concurrent change to the byte quota is preserved"
        );
        let recycle =
            of(DatasourceChange { recycle_seconds: Some(9), ..DatasourceChange::default() })
                .expect("the change is valid");
        assert_eq!(
            (recycle.recycle_seconds, recycle.recycle_bytes, recycle.degraded_writes_device),
            (Some(9), None, None)
        );
        let degraded = of(DatasourceChange {
            degraded_writes_device: Some(true),
            ..DatasourceChange::default()
        })
        .expect("the change is valid");
        assert_eq!((degraded.degraded_writes_device, degraded.recycle_seconds), (Some(true), None));
        let cleared =
            of(DatasourceChange { policy: Some(String::new()), ..DatasourceChange::default() })
                .expect("the change is valid");
        assert!(cleared.clear_policy && cleared.policy.is_empty());
        let none = of(DatasourceChange { history_seconds: Some(0), ..DatasourceChange::default() })
            .expect_err("refused");
        assert_eq!(none.code, ErrorCode::BadRequest);
        let unknown =
            of(DatasourceChange { policy: Some("none".to_owned()), ..DatasourceChange::default() })
                .expect_err("refused");
        assert_eq!(unknown.code, ErrorCode::NotFound);
    }
}
