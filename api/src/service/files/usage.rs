//! Adds up the sizes of the files below a folder by their extensions.
//!
//! Invariant: only files that the caller may see are counted. Like quotas, this counts the current
//! version of each file.

use std::collections::BTreeMap;

use serde::Serialize;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::tree::is_folder;
use super::tree_walk::TreeWalk;
use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree};
use crate::limits;
use crate::search::extension_of;
use crate::service::paths::place::{Place, RECYCLE_BIN};

/// The files in and below a folder.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepFolderUsage)]
pub(crate) struct FolderUsage {
    /// The files outside the recycle bin, by their extension in lower case. If there are very many
    /// extensions, the rest count as the empty one.
    extensions: BTreeMap<String, FileSums>,
    /// The files in the recycle bin, if the folder is the root of a workspace.
    recycled: FileSums,
    /// False if the folder has more entries than were counted.
    is_complete: bool,
}

/// The number of some files, and their total size.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepFileSums)]
pub(crate) struct FileSums {
    files: u64,
    bytes: u64,
}

impl FolderUsage {
    pub(crate) async fn of(
        caller: &Caller,
        proof: Authorized<ReadTree, Place>,
    ) -> Result<Self, Failure> {
        let has_bin = proof.subject().is_workspace_root();
        let (mut walk, mut usage, mut walked) = (TreeWalk::new(proof), Self::default(), 0);
        while walk.has_more() && walked < limits::WALKED_ENTRIES_MAX {
            for found in walk.next_page(caller).await? {
                walked += 1;
                let has_bin = has_bin && found.is_of_bin();
                let Some(file) = found.entry.filter(|entry| !is_folder(entry)) else { continue };
                let is_recycled =
                    has_bin && found.names.first().is_some_and(|it| it == RECYCLE_BIN);
                let sums =
                    if is_recycled { &mut usage.recycled } else { usage.sums_of(&file.name) };
                sums.files += 1;
                sums.bytes += file.size;
            }
        }
        Ok(Self { is_complete: !walk.has_more(), ..usage })
    }

    fn sums_of(&mut self, name: &str) -> &mut FileSums {
        let extension = extension_of(name);
        let has_room = self.extensions.len() < limits::USAGE_EXTENSIONS_MAX
            || self.extensions.contains_key(&extension);
        self.extensions.entry(if has_room { extension } else { String::new() }).or_default()
    }
}
