//! Keeps the tags of a bucket in an attribute of its workspace. They have no effect.

use std::collections::BTreeMap;

use skep_metadata::wire::meta::v1::{
    PutWorkspace, WorkspaceCommand, WorkspaceRecord, command, workspace_command,
};
use skep_placement::ids::GroupId;
use skep_ports::error_code::Failure;

use super::buckets;
use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::service::is_outdated;
use crate::service::people::identity::record_id;

/// The attribute, whose value is a JSON object of texts.
const ATTRIBUTE: &str = "S3_TAGS";

/// Returns the tags of a workspace. An attribute of another shape counts as none.
pub(crate) fn of(bucket: &WorkspaceRecord) -> BTreeMap<String, String> {
    let json = bucket.attributes.get(ATTRIBUTE);
    json.and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
}

/// Returns the attribute's value for these tags.
pub(crate) fn encoded(tags: &BTreeMap<String, String>) -> String {
    serde_json::json!(tags).to_string()
}

/// Replaces the tags of a bucket, if the caller may configure it.
pub(crate) async fn set(
    caller: &Caller,
    name: &str,
    tags: &BTreeMap<String, String>,
) -> Result<(), Failure> {
    let bucket = buckets::configurable(caller, name)?;
    let proof = caller.at::<ReadTree>(&name.parse()?)?;
    let service = caller.service();
    let context = caller.context().continued();
    loop {
        let view = service.metadata().system(context.deadline()).await?;
        let found = view.workspace(record_id(&bucket.id))?;
        let mut workspace = found.ok_or_else(|| Failure::not_found(name))?;
        if of(&workspace) == *tags {
            return Ok(());
        }
        if tags.is_empty() {
            workspace.attributes.remove(ATTRIBUTE);
        } else {
            workspace.attributes.insert(ATTRIBUTE.to_owned(), encoded(tags));
        }
        let put = workspace_command::What::PutWorkspace(PutWorkspace {
            changed_at_was: workspace.changed_at,
            workspace: Some(workspace),
            may_overlap: false,
        });
        let what = command::What::Workspace(WorkspaceCommand { what: Some(put) });
        let done = service.propose(&proof, GroupId::SYSTEM, what, &context).await.map(drop);
        if !is_outdated(&done, &context) {
            return done;
        }
    }
}
