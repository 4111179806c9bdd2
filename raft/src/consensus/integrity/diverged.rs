//! Stops a replica whose state differs from its group's, and sets that state aside.
//!
//! Invariant: **only a person deletes a diverged state.** The majority can be the side that is
//! wrong, and the state is then the only one with some acknowledged writes.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use skep_placement::ids::GroupId;
use tokio::time::Instant;

use super::blocking;
use super::damage::Severity;
use super::state_files::children;
use super::warnings::WarningTopic;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::snapshot::sync_parent;
use crate::consensus::replica::{Replica, replica_state};
use crate::metrics as names;

const PREFIX: &str = "diverged-";

/// Halts a replica until it is rebuilt from a copy that covers the entries before `next_index_min`.
///
/// # Cancel safety
/// The work completes even if the future is dropped.
pub(super) async fn halt(replica: &Replica, next_index_min: u64, cause: String) {
    let (state, alarm) = (Arc::clone(&replica.state), replica.alarm.clone());
    let marked = blocking(move || {
        // The rebuild drops the log, so the state's own files must have every applied entry.
        let flushed = state.build_snapshot().map(drop);
        let marked = state.mark_diverged(next_index_min);
        if !alarm.is_diverged() {
            let group = alarm.key.group.to_string();
            metrics::counter!(names::REPLICAS_DIVERGED_TOTAL, "group" => group).increment(1);
        }
        alarm.raise(Severity::Diverged, cause);
        flushed.and(marked)
    });
    if let Err(error) = marked.await {
        tracing::warn!(group = %replica.group, %error, "cannot mark a state as diverged");
    }
}

/// Moves the folder of a stopped replica out of `groups`, under a name that is still free. Blocks.
pub(super) fn set_aside(folder: &Path) -> io::Result<()> {
    let (Some(group), Some(metadata)) = (group_of(folder), folder.ancestors().nth(2)) else {
        return Err(io::Error::other(format!("{} holds no replica", folder.display())));
    };
    let (mut target, mut number) = (metadata.join(format!("{PREFIX}{group}")), 1);
    while fs::exists(&target)? {
        number += 1;
        target = metadata.join(format!("{PREFIX}{group}-{number}"));
    }
    fs::rename(folder, &target)?;
    sync_parent(&target)?;
    sync_parent(folder)
}

/// Deletes the folder of a stopped replica, or sets it aside if it has diverged. Blocks.
pub(crate) fn remove_or_set_aside(folder: &Path) -> io::Result<()> {
    if replica_state::is_diverged(folder)? { set_aside(folder) } else { fs::remove_dir_all(folder) }
}

/// Returns the group after which a replica's folder is named, also after it was set aside.
pub(crate) fn group_of(folder: &Path) -> Option<GroupId> {
    let name = folder.file_name()?.to_str()?;
    name.trim_start_matches(PREFIX).split('-').next()?.parse().ok().map(GroupId)
}

/// Warns of the states that are set aside, for as long as they exist.
pub(crate) async fn run(context: Arc<Context>) {
    while context.sleep_until(Instant::now() + limits::SET_ASIDE_INTERVAL).await {
        let metadata = context.options.data_dir.clone();
        let is_set_aside = |path: &&PathBuf| {
            path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(PREFIX))
        };
        let all = blocking(move || Ok(children(&metadata))).await.unwrap_or_default();
        let found: Vec<String> =
            all.iter().filter(is_set_aside).map(|path| path.display().to_string()).collect();
        if found.is_empty() {
            context.warnings.clear(WarningTopic::SetAside);
            continue;
        }
        let text = format!(
            "a state that differed from its group was set aside, and may hold writes that the \
             cluster has lost. If files are missing, run `skep worker pause sweep` and see `skep \
             backup --help` for --with-state. Otherwise delete {}",
            found.join(" and ")
        );
        context.warnings.raise(WarningTopic::SetAside, text, limits::WARNING_LIFETIME);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_diverged_state_does_not_replace_the_first() {
        let metadata = tempfile::tempdir().unwrap();
        let folder = metadata.path().join("groups/7-12");
        for file in ["DIVERGED", "CURRENT", "DIVERGED"] {
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join(file), "").unwrap();
            remove_or_set_aside(&folder).unwrap();
            assert!(!folder.exists());
        }
        let expected = ["diverged-7", "diverged-7-2", "groups"].map(|it| metadata.path().join(it));
        assert_eq!(children(metadata.path()), expected);
        assert_eq!(group_of(&expected[1]), Some(GroupId(7)));
    }
}
