//! Lists the stored rules on single files for the status.

use std::time::Duration;

use futures_util::future::join_all;
use skep_metadata::level::Level;
use skep_metadata::state::lineage;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::DatasourceId;
use skep_ports::Warning;
use skep_ports::error_code::Failure;
use skep_raft::handle::Metadata;
use tokio::time::{Instant, timeout_at};

use super::stored::{self, HidingPolicies, RuledFile};
use crate::limits;

/// Names the files that a rule closes although their folders are open. It skips a datasource that
/// is silent for `wait`, as the status reports that.
///
/// Public: only administrators and the operator get the status.
pub async fn file_rule_warnings(
    metadata: &Metadata,
    view: &SystemView,
    wait: Duration,
) -> Vec<Warning> {
    warnings(metadata, view, Instant::now() + wait).await.unwrap_or_default()
}

async fn warnings(
    metadata: &Metadata,
    view: &SystemView,
    deadline: Instant,
) -> Result<Vec<Warning>, Failure> {
    if view.level()? < Level::SIX {
        return Ok(Vec::new());
    }
    let mut lineages = stored::restricted_lineages(view)?;
    let mut lines = Vec::new();
    if lineages.len() > limits::FILE_RULES_EXAMINED {
        lineages.truncate(limits::FILE_RULES_EXAMINED);
        lines.push(Warning::file_rules_unexamined(limits::FILE_RULES_EXAMINED));
    }
    let mut asked = Vec::new();
    for datasource in view.serving_datasources()? {
        let files = stored::files_in(metadata, DatasourceId(datasource.id), &lineages, deadline);
        asked.push(timeout_at(deadline, files));
    }
    let files: Vec<_> = join_all(asked).await.into_iter().flatten().flatten().flatten().collect();
    if !files.is_empty() {
        lines.extend(describe(view, files)?);
    }
    Ok(lines)
}

/// Words the first lines, beginning with the files whose copies the upgrade has left open.
fn describe(view: &SystemView, files: Vec<RuledFile>) -> Result<Vec<Warning>, Failure> {
    let policies = HidingPolicies::of(view)?;
    let left_open = view.cluster()?.unwrap_or_default().copy_closing.unwrap_or_default().left_open;
    let mut open = Vec::new();
    let mut others = Vec::new();
    for file in files {
        if !file.is_hidden_alone(view, &policies)? {
            continue;
        }
        let datasource = view.whole_datasource(file.datasource)?.unwrap_or_default().name;
        let path = format!("/{}", file.found.names.join("/"));
        if left_open.iter().any(|id| lineage::are_related(id, &file.id)) {
            open.push(Warning::copies_left_open(path, datasource));
        } else {
            others.push(Warning::rule_on_file(path, datasource));
        }
    }
    others.sort_by(|one, other| one.text.cmp(&other.text));
    let mut lines = [open, others].concat();
    let more = lines.len().saturating_sub(limits::FILE_RULES_SHOWN);
    lines.truncate(limits::FILE_RULES_SHOWN);
    lines.extend((more > 0).then(|| Warning::file_rules_omitted(more)));
    Ok(lines)
}
