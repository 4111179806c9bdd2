//! Per-client files for workloads that repeatedly change one file: conditional writes, locks, tags,
//! recycling and reverts.
//!
//! Invariant: after a round, every client's file is read back and must match its last write.

use http::Method;
use serde_json::json;

use super::data::{KnownFile, all, fresh_seed};
use super::steps::{ClientState, TimedStep};
use crate::content::Content;
use crate::fault::Fault;
use crate::protocol::skep::rest_path;
use crate::protocol::{Operation, Protocol};
use crate::row::Workload;
use crate::side::Side;

/// The file size for workloads that do not specify one.
const SMALL: u64 = 1 << 10;

/// A version that a client can revert to.
#[derive(Clone, Debug, Default)]
struct RevertTarget {
    id: String,
    content: Option<Content>,
}

/// The file of one client.
#[derive(Debug)]
struct OwnFile {
    name: String,
    content: Content,
    /// The file's id, if the workload needs it.
    uuid: String,
    /// The two versions written during setup.
    versions: [RevertTarget; 2],
}

/// The files of all clients of a round.
#[derive(Debug, Default)]
pub(super) struct OwnFiles {
    files: Vec<OwnFile>,
}

impl OwnFiles {
    /// Returns whether a workload needs per-client files.
    pub(super) fn are_used_by(work: Workload) -> bool {
        matches!(
            work,
            Workload::PutIf(_)
                | Workload::LockedPut(_)
                | Workload::SetTag
                | Workload::Recycle
                | Workload::Revert
        )
    }

    /// Creates one file per client in the round's folder.
    pub(super) async fn make(
        side: &Side,
        work: Workload,
        clients: usize,
        folder: &str,
    ) -> Result<Self, Fault> {
        let size =
            if let Workload::PutIf(size) | Workload::LockedPut(size) = work { size } else { SMALL };
        let content = || Content { seed: fresh_seed(), length: size };
        // Names must be unique across rounds, because all rounds share the recycle bin.
        let name = |client: usize| format!("{folder}/{folder}-c{client}");
        let first: Vec<KnownFile> = (0..clients).map(|client| (name(client), content())).collect();
        put(side, &first).await?;
        if work != Workload::Revert || !matches!(side.client.protocol(), Protocol::Skep) {
            let own = |(name, content): KnownFile| OwnFile {
                name,
                content,
                uuid: String::new(),
                versions: Default::default(),
            };
            return Ok(Self { files: first.into_iter().map(own).collect() });
        }
        // Use a different length, so that responses identify the version.
        let longer = || Content { seed: fresh_seed(), length: size + 1 };
        let second: Vec<KnownFile> =
            first.iter().map(|(name, _)| (name.clone(), longer())).collect();
        put(side, &second).await?;
        let mut files = Vec::with_capacity(clients);
        for ((name, old), (_, new)) in first.into_iter().zip(second) {
            files.push(with_versions(side, name, [old, new]).await?);
        }
        Ok(Self { files })
    }

    /// The next requests of a client.
    pub(super) fn next(
        &self,
        work: Workload,
        state: &mut ClientState,
        count: usize,
    ) -> Option<TimedStep> {
        let own = self.files.get(state.client)?;
        let (name, content) =
            (own.name.clone(), Content { seed: fresh_seed(), length: own.content.length });
        let operations = match work {
            // The first write is unconditional, to obtain an ETag.
            Workload::PutIf(_) if count == 0 => vec![Operation::Put(name.clone(), content)],
            Workload::PutIf(_) => vec![Operation::PutIf(name.clone(), content)],
            Workload::LockedPut(_) => {
                vec![
                    Operation::Lock(name.clone()),
                    Operation::PutLocked(name.clone(), content),
                    Operation::Unlock(name.clone()),
                ]
            }
            Workload::SetTag => {
                return Some(TimedStep::one(Operation::SetTag(
                    name,
                    format!("tag-{}", content.seed),
                )));
            }
            Workload::Recycle => {
                let in_bin = name.rsplit('/').next().unwrap_or_default().to_owned();
                return Some(TimedStep::of(
                    vec![Operation::Recycle(name), Operation::Unrecycle(in_bin)],
                    1.0,
                ));
            }
            Workload::Revert => return Some(self.revert(state, count)),
            _no_own_file => return None,
        };
        state.left = Some((name, content));
        Some(TimedStep::of(operations, 1.0))
    }

    /// Reverts to the older and the newer version alternately.
    fn revert(&self, state: &mut ClientState, count: usize) -> TimedStep {
        let own = &self.files[state.client];
        let version = own.versions[count % 2].clone();
        let content = version.content.unwrap_or(own.content);
        state.left = version.content.map(|content| (own.name.clone(), content));
        let file = if own.uuid.is_empty() { own.name.clone() } else { own.uuid.clone() };
        TimedStep::one(Operation::Revert { file, version: version.id, length: content.length })
    }

    /// Verifies the final content of each client's file.
    pub(super) async fn compare(&self, side: &Side, states: &[ClientState]) -> Result<(), Fault> {
        let left = self.files.iter().enumerate().map(|(client, own)| {
            let left = states
                .iter()
                .find(|state| state.client == client)
                .and_then(|state| state.left.clone());
            left.unwrap_or_else(|| {
                (own.name.clone(), own.versions[1].content.unwrap_or(own.content))
            })
        });
        let reads = left.map(|(name, content)| Operation::Get(name, content, None)).collect();
        all(side, reads).await.map_err(|fault| fault.at("verifying the clients' files"))
    }
}

async fn put(side: &Side, files: &[KnownFile]) -> Result<(), Fault> {
    all(side, files.iter().map(|(name, content)| Operation::Put(name.clone(), *content)).collect())
        .await
}

/// Looks up the ids of a file and its two versions.
async fn with_versions(
    side: &Side,
    name: String,
    contents: [Content; 2],
) -> Result<OwnFile, Fault> {
    let asked = json!({"NodePaths": [rest_path(&name)], "Versions": true});
    let listed = side.send(Method::POST, "/a/tree/stats", &asked).await?;
    let of_size = |content: Content| {
        let size = content.length.to_string();
        let nodes = listed["Nodes"].as_array().into_iter().flatten();
        let mut ids = nodes
            .filter(|node| node["Size"] == size.as_str())
            .filter_map(|node| node["Etag"].as_str());
        let id = ids.next().ok_or_else(|| {
            Fault::new(format!("{name} has no version of {size} bytes: {listed}"))
        })?;
        Ok::<_, Fault>(RevertTarget { id: id.to_owned(), content: Some(content) })
    };
    let versions = [of_size(contents[0])?, of_size(contents[1])?];
    let uuid = listed["Nodes"][0]["Uuid"].as_str().unwrap_or_default().to_owned();
    Ok(OwnFile { name, content: contents[1], uuid, versions })
}
