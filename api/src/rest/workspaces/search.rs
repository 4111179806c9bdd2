//! The filters and the paging of `POST /a/workspace`.
//!
//! Invariant: filters see only what the caller is shown, so they cannot probe for other workspaces.

use serde::{Deserialize, Serialize};
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::{WorkspaceMessage, WorkspacesResponse};
use crate::exchange::wire::number;
use crate::limits;
use crate::rest::people::search::is_like;
use crate::service::people::malformed;

/// A search for workspaces. `CountOnly` is ignored, because Cells' command line client sends it
/// and still expects the list.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restSearchWorkspaceRequest)]
pub(crate) struct WorkspaceSearch {
    /// The filters.
    queries: Vec<WorkspaceFilter>,
    /// OR (the default) or AND, which combines the filters.
    operation: String,
    /// The number of results to skip.
    #[serde(deserialize_with = "number")]
    offset: i64,
    /// The maximum number of results, or 0 for all.
    #[serde(deserialize_with = "number")]
    limit: i64,
}

/// A filter, all of whose fields must match. A pattern may start or end with `*`.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
#[schema(as = idmWorkspaceSingleQuery)]
pub(crate) struct WorkspaceFilter {
    /// The id.
    uuid: String,
    /// A pattern for the slug.
    slug: String,
    /// A pattern for the display name.
    label: String,
    /// A pattern for the description.
    description: String,
    /// ADMIN, ROOM, LINK or ANY.
    scope: String,
    /// Inverts the filter.
    #[serde(rename = "not")]
    is_inverted: bool,
}

impl WorkspaceSearch {
    pub(super) fn has_filters(&self) -> bool {
        !self.queries.is_empty()
    }

    /// Returns the requested page of the workspaces that match.
    pub(super) fn page(
        &self,
        mut found: Vec<WorkspaceMessage>,
    ) -> Result<WorkspacesResponse, Failure> {
        if self.queries.len() > limits::PEOPLE_FILTERS {
            return Err(malformed(format!("Queries: send at most {}", limits::PEOPLE_FILTERS)));
        }
        let (Ok(offset), Ok(limit)) = (usize::try_from(self.offset), usize::try_from(self.limit))
        else {
            return Err(malformed("Offset and Limit cannot be negative"));
        };
        let needs_all = match self.operation.as_str() {
            "" | "OR" => !self.has_filters(),
            "AND" => true,
            _ => return Err(malformed("Operation must be OR or AND")),
        };
        found.retain(|shown| {
            let mut results = self.queries.iter().map(|filter| filter.matches(shown));
            if needs_all { results.all(|holds| holds) } else { results.any(|holds| holds) }
        });
        let total = i32::try_from(found.len()).unwrap_or(i32::MAX);
        let limit = if limit == 0 { usize::MAX } else { limit };
        let workspaces = found.into_iter().skip(offset).take(limit).collect();
        Ok(WorkspacesResponse { workspaces, total })
    }
}

impl WorkspaceFilter {
    fn matches(&self, shown: &WorkspaceMessage) -> bool {
        let fits = |pattern: &str, text: &str| pattern.is_empty() || is_like(pattern, text);
        let holds = (self.uuid.is_empty() || self.uuid == shown.uuid)
            && ["", "ANY", shown.scope].contains(&self.scope.as_str())
            && fits(&self.slug, &shown.slug)
            && fits(&self.label, &shown.label)
            && fits(&self.description, &shown.description);
        holds != self.is_inverted
    }
}
