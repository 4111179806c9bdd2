//! Reports the usage of workspace and user quotas.
//!
//! Invariant: the list is bounded, and the status warns if it was truncated.

use futures_util::future::join_all;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, GroupId, RecordId};
use skep_ports::home_name;
use skep_ports::{ClusterStatus, QuotaStatus, Warning};
use tokio::time::{Instant, timeout};

use super::{RESPONSE_TIMEOUT, StatusSource};

/// The maximum number of quotas to list.
const ROWS_MAX: usize = 100;
/// The number of users read per page.
const USERS_READ: usize = 1_000;

/// The quota rows and warnings for the status.
#[derive(Debug, Default)]
pub(super) struct Quotas {
    rows: Vec<QuotaStatus>,
    warnings: Vec<Warning>,
}

impl Quotas {
    pub(super) fn add_to(self, status: &mut ClusterStatus) {
        status.quotas.extend(self.rows);
        status.warnings.extend(self.warnings);
    }
}

/// A quota row, with the folder whose usage must be queried to complete it.
struct QuotaQuery {
    row: QuotaStatus,
    group: GroupId,
    path: meta::EntryPath,
}

impl StatusSource {
    /// Returns the configured quotas and their usage.
    pub(super) async fn quotas(&self, system: &SystemView) -> Quotas {
        let mut queries = match queries(system) {
            Ok(queries) => queries,
            Err(error) => {
                return Quotas {
                    warnings: vec![Warning::quotas_unreadable(error)],
                    ..Quotas::default()
                };
            }
        };
        let mut warnings = Vec::new();
        if queries.len() > ROWS_MAX {
            queries.truncate(ROWS_MAX);
            warnings.push(Warning::quotas_omitted(ROWS_MAX));
        }
        let rows: Vec<QuotaStatus> =
            join_all(queries.into_iter().map(|query| self.used(query))).await;
        warnings.extend(rows.iter().filter_map(exhausted_warning));
        Quotas { rows, warnings }
    }

    async fn used(&self, QuotaQuery { row, group, path }: QuotaQuery) -> QuotaStatus {
        let what = meta::query::What::Stat(meta::StatQuery {
            path: Some(path),
            ..meta::StatQuery::default()
        });
        let asked = self.metadata.query(
            group,
            meta::Query { what: Some(what), reach: None },
            Instant::now() + RESPONSE_TIMEOUT,
        );
        let sums = match timeout(RESPONSE_TIMEOUT, asked)
            .await
            .map(|answer| answer.map(|answer| answer.what))
        {
            Ok(Ok(Some(meta::answer::What::Entry(entry)))) => entry.sums.unwrap_or_default(),
            // The folder has not been created yet.
            Ok(Ok(Some(meta::answer::What::Absence(_)))) => meta::FolderSums::default(),
            Ok(Ok(_) | Err(_)) | Err(_) => return row,
        };
        let sums = sums.for_quota();
        QuotaStatus {
            used_bytes: sums.bytes,
            used_entries: sums.files.saturating_add(sums.folders),
            available: true,
            ..row
        }
    }
}

/// Returns a warning if a quota is exhausted.
fn exhausted_warning(row: &QuotaStatus) -> Option<Warning> {
    let is_full = |used: u64, most: u64| most != 0 && used >= most;
    let what = match (
        is_full(row.used_bytes, row.quota_bytes),
        is_full(row.used_entries, row.quota_entries),
    ) {
        (true, _) => "bytes",
        (false, true) => "entries",
        (false, false) => return None,
    };
    let whose = if row.login.is_empty() { String::new() } else { format!(" of {}", row.login) };
    Some(Warning::quota_used_up(what, &row.workspace, whose))
}

/// Lists the configured quotas. Stops reading users once there are more rows than can be shown.
fn queries(system: &SystemView) -> Result<Vec<QuotaQuery>, StateError> {
    let mut queries = Vec::new();
    let mut of_users = Vec::new();
    for workspace in system.admin_workspaces()? {
        for root in workspace.roots.clone() {
            if root.folder_per_user {
                of_users.push((workspace.clone(), root));
            } else {
                queries.extend(quota_query(
                    "workspace",
                    QuotaLimits::from(&workspace),
                    &workspace,
                    &root,
                    None,
                ));
            }
        }
    }
    let mut after = String::new();
    while !of_users.is_empty() && queries.len() <= ROWS_MAX {
        let users = system.users(&after, USERS_READ)?;
        let Some(last) = users.last() else { break };
        after.clone_from(&last.login);
        for user in &users {
            for (workspace, root) in &of_users {
                let id = RecordId::try_from(user.id.as_ref()).unwrap_or_default();
                let datasource = system.part_of_home(root, id)?.0;
                let root = &meta::WorkspaceRoot { datasource, ..root.clone() };
                let own = QuotaLimits { bytes: user.quota_bytes, entries: user.quota_entries };
                queries.extend(quota_query(
                    "workspace",
                    workspace.into(),
                    workspace,
                    root,
                    Some(user),
                ));
                queries.extend(quota_query("user", own, workspace, root, Some(user)));
            }
        }
    }
    Ok(queries)
}

/// The limits of a quota. 0 means no limit.
#[derive(Clone, Copy)]
struct QuotaLimits {
    bytes: u64,
    entries: u64,
}

impl From<&meta::WorkspaceRecord> for QuotaLimits {
    fn from(workspace: &meta::WorkspaceRecord) -> Self {
        Self { bytes: workspace.quota_bytes, entries: workspace.quota_entries }
    }
}

/// Builds the usage query for a workspace root, or for a user's folder in it. Returns `None` if no
/// limit is set.
fn quota_query(
    kind: &str,
    limits: QuotaLimits,
    workspace: &meta::WorkspaceRecord,
    root: &meta::WorkspaceRoot,
    user: Option<&meta::UserRecord>,
) -> Option<QuotaQuery> {
    let QuotaLimits { bytes: quota_bytes, entries: quota_entries } = limits;
    if quota_bytes == 0 && quota_entries == 0 {
        return None;
    }
    let home = user.map(|user| home_name(RecordId::try_from(user.id.as_ref()).unwrap_or_default()));
    Some(QuotaQuery {
        group: GroupId::from(DatasourceId(root.datasource)),
        path: meta::EntryPath::new(root.entry.clone(), home.into_iter().collect()),
        row: QuotaStatus {
            kind: kind.to_owned(),
            workspace: workspace.slug.clone(),
            login: user.map(|user| user.login.clone()).unwrap_or_default(),
            quota_bytes,
            quota_entries,
            ..QuotaStatus::default()
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exhausted_quota_is_reported() {
        let row = QuotaStatus {
            workspace: "plans".to_owned(),
            used_bytes: 9,
            quota_bytes: 10,
            ..QuotaStatus::default()
        };
        assert_eq!(exhausted_warning(&row), None);
        let row =
            QuotaStatus { login: "alice".to_owned(), used_entries: 3, quota_entries: 3, ..row };
        let text = exhausted_warning(&row).unwrap().text;
        assert_eq!(text, "the quota of entries in the workspace plans of alice is used up");
    }

    #[test]
    fn only_folders_with_a_limit_are_queried() {
        let workspace =
            meta::WorkspaceRecord { slug: "own".to_owned(), ..meta::WorkspaceRecord::default() };
        let root = meta::WorkspaceRoot {
            datasource: 2,
            folder_per_user: true,
            ..meta::WorkspaceRoot::default()
        };
        let alice = meta::UserRecord {
            id: vec![7; 16].into(),
            login: "alice".to_owned(),
            ..meta::UserRecord::default()
        };
        let limits = |entries| QuotaLimits { bytes: 0, entries };
        assert!(quota_query("workspace", limits(0), &workspace, &root, Some(&alice)).is_none());
        let query = quota_query("user", limits(7), &workspace, &root, Some(&alice))
            .expect("it has a limit");
        assert_eq!(
            (query.group, query.path.names, query.row.quota_entries),
            (GroupId(2), vec![home_name(RecordId([7; 16]))], 7)
        );
        assert_eq!(query.row.login, "alice");
    }
}
