//! The status of an upgrade, and the decision whether it can be finished. This module does no I/O.

use serde::{Deserialize, Serialize};
use skep_metadata::level::Level;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::NodeRecord;
use skep_ports::Warning;

/// The output of `skep upgrade status --json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UpgradeStatus {
    /// The level at which the cluster runs.
    pub level: u32,
    /// The highest level that any member supports.
    pub newest_level: u32,
    /// True if the cluster has the highest level of this release.
    pub finished: bool,
    /// True if the level does not rise by itself.
    pub held: bool,
    /// True if a data folder has risen, but the cluster has not yet.
    pub finishing: bool,
    /// The members of the cluster.
    pub nodes: Vec<MemberLevels>,
    /// The reasons why the level cannot rise now, each with the next step.
    pub obstacles: Vec<String>,
}

/// The levels of one member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberLevels {
    /// The node's id.
    pub id: u64,
    /// The node's name.
    pub name: String,
    pub(crate) boot: u64,
    /// The release that the node runs.
    pub version: String,
    /// The highest level that its release knows.
    pub supported_level: u32,
    /// `None` if the node does not answer or runs release 0.1.0.
    pub folder_level: Option<u32>,
}

impl UpgradeStatus {
    pub(super) fn new(Level(level): Level, nodes: Vec<MemberLevels>) -> Self {
        let supported = nodes.iter().map(|node| node.supported_level);
        let newest_level = supported.fold(Level::NEWEST.0, u32::max);
        let finished = level >= newest_level;
        let awaited = nodes.iter().filter(|_node| !finished);
        let obstacles = awaited.filter_map(|node| node.obstacle(newest_level)).collect();
        let finishing = nodes.iter().any(|node| node.folder_level > Some(level));
        Self { level, newest_level, finished, held: false, finishing, nodes, obstacles }
    }
}

impl MemberLevels {
    pub(super) fn new(node: NodeRecord, folder: Option<Level>) -> Self {
        let NodeRecord { id, name, boot, version, .. } = node;
        let supported_level = Level::announced_in(&version).0;
        Self { id, name, boot, version, supported_level, folder_level: folder.map(|it| it.0) }
    }

    fn obstacle(&self, level: u32) -> Option<String> {
        let Self { id, name, version, .. } = self;
        let removal = format!(", or run `skep node remove {name}` if it is gone for good");
        let removal = self.folder_level.is_none().then_some(removal);
        if self.supported_level < level {
            return Some(format!(
                "node {id} ({name}) last started as {version}: install the new release there and \
                 restart it{}",
                removal.unwrap_or_default()
            ));
        }
        removal.map(|removal| format!("node {id} ({name}) does not answer: start it{removal}"))
    }
}

/// Returns the warning for `skep status` while the cluster runs below this node's level.
pub(crate) fn warning(view: &SystemView) -> Result<Option<Warning>, StateError> {
    let level = view.level()?;
    let is_unfinished = level < Level::NEWEST && view.cluster()?.is_some();
    Ok(is_unfinished.then(|| match level.check_served() {
        Ok(()) => Warning::upgrade_unfinished(),
        Err(too_old) => Warning::not_served(too_old),
    }))
}
