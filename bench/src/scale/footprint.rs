//! Measures the metadata and the search index that a user and a file take.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::people::BenchUser;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::workload::{as_f64, write_set};

const USERS: u16 = 100;
const FILES: u64 = 10_000;
/// Too large to be stored among the metadata.
const FILE_BYTES: u64 = 5 << 10;

/// Bytes in one replica, or in one copy of the index.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Footprint {
    pub(super) metadata_per_user: f64,
    pub(super) metadata_per_file: f64,
    pub(super) index_per_file: f64,
}

pub(super) async fn measure(cluster: BenchCluster) -> Result<Footprint, Fault> {
    let empty = metadata_bytes(&cluster, "empty").await?;
    let mut users = Vec::new();
    for number in 0..USERS {
        users.push(BenchUser::create(&cluster, number.into()).await?);
    }
    let with_users = metadata_bytes(&cluster, "users").await?;
    write_set(&cluster.side(), "files", FILES, FILE_BYTES).await?;
    let indexes = IndexSizes::build(&cluster, &users[..1]).await?;
    Ok(Footprint {
        metadata_per_user: (with_users - empty) / f64::from(USERS),
        metadata_per_file: (metadata_bytes(&cluster, "files").await? - with_users) / as_f64(FILES),
        index_per_file: indexes.whole_bytes() / as_f64(FILES),
    })
}

/// Returns the size of one snapshot of every group.
async fn metadata_bytes(cluster: &BenchCluster, name: &str) -> Result<f64, Fault> {
    let backup = cluster.node_folders()[0].join(format!("backup-{name}"));
    cluster.command(&["backup", &backup.display().to_string()]).await?;
    Ok(as_f64(folder_sizes(&backup).values().sum()))
}

/// The bytes of each index of each node. Copies of an index have the same path within their nodes.
#[derive(Debug)]
pub(super) struct IndexSizes(Vec<BTreeMap<PathBuf, u64>>);

impl IndexSizes {
    /// Lets the users search, which builds the indexes, and then measures those.
    pub(super) async fn build(cluster: &BenchCluster, users: &[BenchUser]) -> Result<Self, Fault> {
        for user in users {
            user.search(cluster).await?;
        }
        cluster.wait_calm().await?;
        let indexes = |node: &PathBuf| {
            let mut sizes = folder_sizes(node);
            sizes.retain(|folder, _bytes| node.join(folder).join("meta.json").exists());
            sizes
        };
        Ok(Self(cluster.node_folders().iter().map(indexes).collect()))
    }

    /// Returns the largest node's part of one whole index, from 0 to 1.
    pub(super) fn largest_share(&self) -> f64 {
        let largest = self.0.iter().map(|node| node.values().sum::<u64>()).max();
        as_f64(largest.unwrap_or(0)) / self.whole_bytes()
    }

    fn whole_bytes(&self) -> f64 {
        let mut whole = BTreeMap::<&PathBuf, u64>::new();
        for (index, bytes) in self.0.iter().flatten() {
            let largest = whole.entry(index).or_default();
            *largest = (*largest).max(*bytes);
        }
        as_f64(whole.values().sum())
    }
}

/// Returns the bytes of the files directly in each folder, by its path below `root`.
fn folder_sizes(root: &Path) -> BTreeMap<PathBuf, u64> {
    let (mut sizes, mut open) = (BTreeMap::new(), vec![PathBuf::new()]);
    while let Some(folder) = open.pop() {
        let mut bytes = 0;
        // A running node may delete files meanwhile.
        for entry in fs::read_dir(root.join(&folder)).into_iter().flatten().flatten() {
            match entry.metadata() {
                Ok(found) if found.is_dir() => open.push(folder.join(entry.file_name())),
                Ok(found) => bytes += found.len(),
                Err(_deleted) => {}
            }
        }
        sizes.insert(folder, bytes);
    }
    sizes
}

#[cfg(test)]
mod tests {
    use super::IndexSizes;

    #[test]
    fn copies_of_an_index_count_once_in_the_whole() {
        let node = |index: &str, bytes| [(index.into(), bytes)].into();
        assert_eq!(IndexSizes(vec![node("a", 30), node("a", 30)]).largest_share(), 1.0);
        let divided = IndexSizes(vec![node("a", 30), node("a", 30), node("b", 10)]);
        assert_eq!(divided.largest_share(), 0.75);
    }
}
