//! `/a/tree/batch`: applies many changes to one datasource atomically.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::Precondition;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::entry::entry_nodes;
use crate::app::Proofs;
use crate::auth::rights::{WriteContent, WriteTree};
use crate::exchange::conditions::version_id;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, number};
use crate::rest::messages::TreeNode;
use crate::service::files::batch::{Step, check_step_count};
use crate::service::files::batch_memory::BatchSize;
use crate::service::files::tree::{parse_entry_id, same_entry};
use crate::service::objects::spelling;
use crate::service::paths::user_path::UserPath;

/// A batch of changes to one datasource.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepBatchRequest)]
pub(crate) struct BatchRequest {
    /// The operations, which are applied in order. If one fails, nothing is changed.
    pub operations: Vec<BatchOperation>,
}

/// One operation of a batch.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepBatchOperation)]
pub(crate) struct BatchOperation {
    /// CREATE_FOLDER, PUT_FILE, MOVE, DELETE or REVERT.
    #[serde(rename = "Type")]
    pub kind: String,
    /// The path, as `slug/dir/file`.
    pub path: String,
    /// MOVE: the new path.
    pub target: String,
    /// MOVE: the id of a folder that the new path must be in, so that no other folder with its
    /// path gets the node.
    pub target_folder_uuid: String,
    /// PUT_FILE: the text, at most 4 KiB.
    pub contents: String,
    /// REVERT: the version to restore.
    pub version_id: String,
    /// CREATE_FOLDER, PUT_FILE: creates missing parent folders.
    pub recursive: bool,
    /// MOVE: moves an existing target to the recycle bin.
    pub overwrite: bool,
    /// DELETE: bypasses the recycle bin.
    pub remove_permanently: bool,
    /// The modification time in seconds since the Unix epoch, or 0 for the current time.
    #[serde(rename = "MTime", deserialize_with = "number")]
    pub mtime: i64,
    /// The ETag that the node must have, or `*` if it only has to exist.
    pub if_match: String,
    /// The ETag that the node must not have, or `*` if it must not exist.
    pub if_none_match: String,
    /// The id that the node must have, so that no other node with its path is changed.
    pub uuid: String,
}

/// The result of a batch.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepBatchResponse)]
pub(crate) struct BatchResponse {
    /// For each operation, its node right after it was applied. A permanently deleted node has no
    /// id.
    pub nodes: Vec<TreeNode>,
}

/// Changes many nodes of one datasource atomically.
#[utoipa::path(
    post,
    path = "/a/tree/batch",
    tag = "tree",
    request_body = BatchRequest,
    responses(
        (status = 200, body = BatchResponse),
        (status = 400, body = RestError),
        (status = 412, body = RestError)
    )
)]
pub(crate) async fn batch(request: RestRequest) -> RestResult {
    let message: BatchRequest = request.json()?;
    let caller = request.caller().await?;
    check_step_count(message.operations.len())?;
    let mut size = BatchSize::default();
    for operation in &message.operations {
        size.add(&operation.path, operation.recursive)?;
        if matches!(operation.kind.as_str(), "MOVE" | "DELETE") {
            size.forget_parents();
        }
    }
    let mut memory = caller.service().batch_memory.reserve(size.in_steps()).await?;
    let mut steps = Vec::with_capacity(message.operations.len());
    let mut places = Vec::with_capacity(message.operations.len());
    let (mut tree, mut content) = (caller.proofs::<WriteTree>(), caller.proofs::<WriteContent>());
    for (place, operation) in message.operations.iter().enumerate() {
        let step = step_of(&mut tree, &mut content, operation)
            .map_err(|failure| failure.at(&format!("Operations[{place}]")))?;
        places.push(step.final_place().clone());
        steps.push(step);
    }
    memory.keep_until_applied(caller.service(), places[0].datasource());
    let context = caller.context().clone().waiting(size.wait());
    let entries = caller.service().batch(steps, &context).await?;
    let nodes = entry_nodes(entries.iter().zip(&places), true);
    Ok(answer(BatchResponse { nodes }))
}

fn step_of(
    tree: &mut Proofs<'_, WriteTree>,
    content: &mut Proofs<'_, WriteContent>,
    operation: &BatchOperation,
) -> Result<Step, Failure> {
    let path: UserPath = operation.path.parse()?;
    let condition = condition_of(operation)?;
    let mtime = u64::try_from(operation.mtime).unwrap_or(0).saturating_mul(1_000_000);
    match operation.kind.as_str() {
        "CREATE_FOLDER" => {
            Ok(Step::CreateFolder { at: tree.at(&path)?, recursive: operation.recursive, mtime })
        }
        "PUT_FILE" => Ok(Step::PutFile {
            at: content.at(&path)?,
            bytes: Bytes::from(operation.contents.clone()),
            mtime,
            recursive: operation.recursive,
            condition,
        }),
        "MOVE" => {
            let from = tree.at(&path)?;
            let target = spelling::target(from.subject(), operation.target.parse()?);
            let to = Box::new(tree.at(&target)?);
            let folder = Some(operation.target_folder_uuid.as_str()).filter(|id| !id.is_empty());
            let target_folder = folder.map(parse_entry_id).transpose()?;
            Ok(Step::Move { from, to, overwrite: operation.overwrite, condition, target_folder })
        }
        "DELETE" => Ok(Step::Delete {
            at: tree.at(&path)?,
            permanently: operation.remove_permanently,
            condition,
        }),
        "REVERT" => {
            let version = version_id(&operation.version_id)?;
            Ok(Step::UseVersion { at: content.at(&path)?, version, condition })
        }
        other => {
            let why = format!(
                "Type: {other:?} is not one of CREATE_FOLDER, PUT_FILE, MOVE, DELETE and REVERT"
            );
            Err(Failure::new(ErrorCode::BadRequest, why))
        }
    }
}

fn condition_of(operation: &BatchOperation) -> Result<Option<Precondition>, Failure> {
    let etags = |text: &str| {
        if matches!(text, "" | "*") { Vec::new() } else { vec![text.trim_matches('"').to_owned()] }
    };
    let condition = Precondition {
        must_exist: operation.if_match == "*",
        must_not_exist: operation.if_none_match == "*",
        etags_any: etags(&operation.if_match),
        etags_none: etags(&operation.if_none_match),
        ..same_entry(&operation.uuid)?.unwrap_or_default()
    };
    Ok((condition != Precondition::default()).then_some(condition))
}

#[cfg(test)]
mod tests {
    use super::{BatchOperation, condition_of};
    use crate::exchange::conditions::version_id;

    #[test]
    fn conditions_are_parsed_like_http_headers() {
        let of = |if_match: &str, if_none_match: &str| {
            condition_of(&BatchOperation {
                if_match: if_match.to_owned(),
                if_none_match: if_none_match.to_owned(),
                ..BatchOperation::default()
            })
            .expect("it has no id")
        };
        assert_eq!(of("", ""), None);
        assert!(
            of("*", "")
                .is_some_and(|condition| condition.must_exist && condition.etags_any.is_empty())
        );
        assert!(of("", "*").is_some_and(|condition| condition.must_not_exist));
        assert_eq!(
            of("\"e1\"", "").map(|condition| condition.etags_any),
            Some(vec!["e1".to_owned()])
        );
    }

    #[test]
    fn invalid_version_id_error_names_the_field() {
        assert!(version_id("soon").expect_err("refused").detail.starts_with("VersionId"));
        assert!(version_id("01234567-89ab-cdef-0123-456789abcdef").is_ok());
    }
}
