//! Looks up system records by the names that clients use. A missing record is a `NotFound` failure.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{DatasourceRecord, VersioningPolicyRecord, WorkspaceRecord};
use skep_ports::error_code::{ErrorCode, Failure};

/// Looks up a datasource by name.
pub(crate) fn datasource_named(view: &SystemView, name: &str) -> Result<DatasourceRecord, Failure> {
    view.datasource_by_name(name)?.filter(|record| record.parent == 0).ok_or_else(|| {
        Failure::new(ErrorCode::NotFound, format!("there is no datasource named {name}"))
    })
}

/// Looks up a versioning policy by its Uuid.
pub(crate) fn policy_named(
    view: &SystemView,
    uuid: &str,
) -> Result<VersioningPolicyRecord, Failure> {
    let found = view.policies()?.into_iter().find(|policy| policy.uuid == uuid);
    found.ok_or_else(|| {
        let why =
            format!("there is no versioning policy {uuid:?}; GET /a/config/versioning lists them");
        Failure::new(ErrorCode::NotFound, why)
    })
}

/// Looks up a workspace by slug.
pub(crate) fn workspace_named(view: &SystemView, slug: &str) -> Result<WorkspaceRecord, Failure> {
    view.workspace_by_slug(slug)?
        .ok_or_else(|| Failure::new(ErrorCode::NotFound, format!("there is no workspace {slug}")))
}
