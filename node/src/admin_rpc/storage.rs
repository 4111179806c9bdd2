//! Admin calls for datasources and versioning policies.

use skep_api::service::cluster::datasources::DatasourceChange;
use skep_cluster::admin_wire::{
    ChangeDatasourceReply, ChangeDatasourceRequest, CreateDatasourceReply, CreateDatasourceRequest,
    Datasource, ListDatasourcesReply, ListDatasourcesRequest, ListPoliciesReply,
    ListPoliciesRequest, ListUnreadableReply, ListUnreadableRequest, Policy, UnreadableVersion,
};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::DatasourceId;
use skep_placement::profile::Code;
use skep_ports::NewDatasource;
use tonic::Status;

use super::{AdminCall, AdminParts, status};

/// Names the home in a path by its user's login. The home of a deleted user keeps its id.
fn with_login(view: &SystemView, path: String) -> String {
    let named = path.split('/').find_map(|name| {
        let user = view.user(name.parse().ok()?).ok()??;
        Some(path.replacen(name, &user.login, 1))
    });
    named.unwrap_or(path)
}

impl AdminParts {
    pub(super) async fn list_datasources(
        &self,
        call: AdminCall,
        _request: ListDatasourcesRequest,
    ) -> Result<ListDatasourcesReply, Status> {
        let records =
            self.app.service().all_datasources(call.proof()?, &call.view).map_err(status)?;
        let pools = call.view.pools().map_err(|error| status(error.into()))?;
        let datasources = records.into_iter().map(|record| {
            let profile = pools
                .iter()
                .find(|pool| pool.id == record.pool)
                .and_then(|pool| pool.profile.as_ref());
            let policy = call
                .view
                .policy_of(&record)
                .map_or_else(|error| error.to_string(), |policy| policy.name);
            Datasource {
                policy,
                quota_entries: record.quota_entries,
                history_seconds: record.history_seconds,
                recycle_seconds: record.recycle_seconds,
                recycle_bytes: record.recycle_bytes,
                id: record.id,
                name: record.name,
                pool: record.pool,
                profile: profile.map(shown).unwrap_or_default(),
                automatic: profile.is_some_and(|profile| profile.automatic),
                encrypted: record.encrypted,
                quota_bytes: record.quota_bytes,
                degraded_writes_device: record.degraded_writes_device,
            }
        });
        Ok(ListDatasourcesReply { datasources: datasources.collect() })
    }

    pub(super) async fn list_unreadable(
        &self,
        call: AdminCall,
        request: ListUnreadableRequest,
    ) -> Result<ListUnreadableReply, Status> {
        let ListUnreadableRequest { datasource, after_entry, after_number } = request;
        let id = DatasourceId(datasource);
        let parts = call.view.parts_of(id).map_err(|error| status(error.into()))?;
        let next_part = parts
            .iter()
            .find(|part| part.id > datasource)
            .map(|part| ListUnreadableRequest { datasource: part.id, ..Default::default() });
        if self.actions.totals(id).await.map_err(status)?.unreadable_chunks == 0 {
            return Ok(ListUnreadableReply { versions: Vec::new(), next: next_part });
        }
        let query = meta::UnreadableQuery { after_entry, after_number, limit: 0 };
        let answer = self.actions.ask(id, meta::query::What::Unreadable(query)).await;
        let Some(meta::answer::What::Unreadable(page)) = answer.map_err(status)? else {
            return Err(Status::internal("the group returned an unexpected reply type"));
        };
        let versions = page.versions.into_iter().map(|version| {
            let meta::UnreadableVersion { path, number, is_current } = version;
            UnreadableVersion { path: with_login(&call.view, path), number, is_current }
        });
        let next = page.next.map(|meta::UnreadableQuery { after_entry, after_number, .. }| {
            ListUnreadableRequest { datasource, after_entry, after_number }
        });
        Ok(ListUnreadableReply { versions: versions.collect(), next: next.or(next_part) })
    }

    pub(super) async fn create_datasource(
        &self,
        call: AdminCall,
        request: CreateDatasourceRequest,
    ) -> Result<CreateDatasourceReply, Status> {
        let CreateDatasourceRequest { name, profile, quota_bytes, degraded_writes_device } =
            request;
        let new = NewDatasource { name, profile, quota_bytes, degraded_writes_device };
        let create = self.actions.create_datasource(new).map_err(status)?;
        let proposed = self.propose_cluster(&call, create).await?;
        self.metadata.wait_for_first_voters(DatasourceId(proposed.done.number)).await;
        Ok(CreateDatasourceReply { id: proposed.done.number })
    }

    pub(super) async fn change_datasource(
        &self,
        call: AdminCall,
        request: ChangeDatasourceRequest,
    ) -> Result<ChangeDatasourceReply, Status> {
        let change = DatasourceChange {
            policy: request.policy,
            quota_bytes: request.quota_bytes,
            quota_entries: request.quota_entries,
            history_seconds: request.history_seconds,
            recycle_seconds: request.recycle_seconds,
            recycle_bytes: request.recycle_bytes,
            degraded_writes_device: request.degraded_writes_device,
            pruning_paused: None,
        };
        let service = self.app.service();
        let changed = service
            .change_datasource(call.proof()?, &call.view, &request.name, change, &call.context)
            .await;
        changed.map(|()| ChangeDatasourceReply {}).map_err(status)
    }

    pub(super) async fn list_policies(
        &self,
        call: AdminCall,
        _request: ListPoliciesRequest,
    ) -> Result<ListPoliciesReply, Status> {
        let service = self.app.service();
        let records = service.policies(call.proof()?, &call.view).map_err(status)?;
        let datasources = service.all_datasources(call.proof()?, &call.view).map_err(status)?;
        let policies = records.into_iter().map(|record| {
            let users = datasources
                .iter()
                .filter(|datasource| datasource.policy == record.id)
                .map(|datasource| datasource.name.clone());
            Policy {
                datasources: users.collect(),
                periods: record.keep_periods.iter().map(period_text).collect::<Vec<_>>().join(", "),
                deleted: deleted_text(record.node_deleted()).to_owned(),
                max_total_size: limit(record.max_total_size),
                max_size_per_file: limit(record.max_size_per_file),
                ignore_files_greater_than: limit(record.ignore_files_greater_than),
                uuid: record.uuid,
                name: record.name,
                built_in: record.built_in,
            }
        });
        Ok(ListPoliciesReply { policies: policies.collect() })
    }
}

/// Converts a stored byte limit. Returns `None` if there is no limit.
fn limit(bytes: i64) -> Option<u64> {
    u64::try_from(bytes).ok().filter(|bytes| *bytes > 0)
}

/// Formats a retention period for display.
fn period_text(period: &meta::KeepPeriod) -> String {
    match period.max_number {
        -1 => format!("from {}: all", period.interval_start),
        0 => format!("from {}: none", period.interval_start),
        most => format!("from {}: {most}", period.interval_start),
    }
}

fn deleted_text(strategy: meta::DeletedStrategy) -> &'static str {
    match strategy {
        meta::DeletedStrategy::Unspecified | meta::DeletedStrategy::KeepAll => "KeepAll",
        meta::DeletedStrategy::KeepLast => "KeepLast",
        meta::DeletedStrategy::KeepNone => "KeepNone",
    }
}

fn shown(profile: &meta::Profile) -> String {
    let domain = match profile.domain() {
        meta::DomainKind::Device => "device",
        meta::DomainKind::Node | meta::DomainKind::Unspecified => "node",
        meta::DomainKind::Zone => "zone",
    };
    profile.code.as_ref().and_then(code).map_or_else(String::new, |code| format!("{code}/{domain}"))
}

/// Converts a stored erasure code. Returns `None` if it is invalid.
pub(super) fn code(code: &meta::Code) -> Option<Code> {
    Code::new(u8::try_from(code.data).ok()?, u8::try_from(code.parity).ok()?).ok()
}
