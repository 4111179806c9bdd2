//! All rows, and which of them a run measures. `bench/README.md` derives the aims.

use super::{Aim, Family, Row, S3Work, Setting, TransferSize, Workload};
use crate::fault::Fault;

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
const SIZES: [u64; 4] = [4 * KIB, 16 * KIB, 100 * KIB, MIB];
const CLIENTS: [usize; 4] = [1, 16, 64, 256];
/// The folders listed at a past instant, as (entries, percentage changed since). Preparing a fully
/// changed folder takes 21 writes per entry.
const PAST_FOLDERS: [(u64, u64); 7] = [
    (10_000, 0),
    (10_000, 5),
    (2_000, 100),
    (10_000, 100),
    (100_000, 0),
    (100_000, 5),
    (100_000, 100),
];
/// Entries of the largest folder.
const MANY: u64 = 1_000_000;
/// The large-file rows, as (bytes, clients).
const LARGE: [(u64, usize); 2] = [(GIB, 1), (64 * MIB, 16)];

const fn setting(nodes: usize, one_dead: bool) -> Setting {
    Setting { nodes, one_dead }
}

const SETTINGS: [Setting; 5] =
    [setting(3, false), setting(3, true), setting(1, false), setting(6, false), setting(6, true)];

/// The rows that the default run measures on the other clusters, that is, all but `3n` (the healthy
/// three-node cluster).
const DEFAULT_ELSEWHERE: [(&str, &[&str]); 4] = [
    (
        "3n-1",
        &[
            "put/4k/c64",
            "get/4k/c64",
            "put/1m/c16",
            "get/1m/c16",
            "put-if/16k/c16",
            "feed/4k/c1",
            "mixed/16k/c64",
        ],
    ),
    ("1n", &["put/4k/c64", "get/4k/c64", "put/64m/c16", "get/64m/c16"]),
    ("6n", &["put/4k/c64", "get/4k/c64", "put/64m/c16", "get/64m/c16"]),
    ("6n-1", &[]),
];
/// The rows that the default run skips on `3n`.
const LEFT_OUT: [&str; 28] = [
    "s3/memory-whole/c1",
    "s3/memory-parts/c1",
    "put/4k/c16",
    "get/4k/c16",
    "put/16k/c1",
    "get/16k/c1",
    "put/16k/c16",
    "get/16k/c16",
    "put/16k/c256",
    "get/16k/c256",
    "put/100k/c1",
    "get/100k/c1",
    "put/100k/c16",
    "get/100k/c16",
    "put/100k/c256",
    "get/100k/c256",
    "put/1m/c1",
    "get/1m/c1",
    "put/1m/c64",
    "get/1m/c64",
    "put/1m/c256",
    "get/1m/c256",
    "cold-get/16k/c16",
    "cold-get/1m/c16",
    "cold-get/64m/c16",
    "range/4k-of-64m/c16",
    "feed/4k/c16",
    "move-across/64m/c1",
];

/// Returns all rows, grouped by setting.
pub fn all() -> Vec<Row> {
    let mut rows = Vec::new();
    for setting in SETTINGS {
        rows.extend(of_setting(setting));
    }
    rows
}

fn of_setting(setting: Setting) -> Vec<Row> {
    let mut rows = Vec::new();
    let mut row = |family, work, clients, aim| {
        let mut row = Row { setting, family, work, clients, aim, is_long: false };
        row.is_long = is_long(&row);
        rows.push(row);
    };
    if setting.one_dead {
        row(Family::Node, Workload::TakeOver, 1, Some(Aim::Below(10.0)));
    } else {
        row(Family::Node, Workload::IdleMemory, 1, Some(Aim::Below(64.0 * 1_048_576.0)));
    }
    for size in SIZES {
        for clients in CLIENTS {
            row(Family::Put, Workload::Put(size), clients, put_aim(setting, size, clients));
        }
        for clients in CLIENTS {
            row(
                Family::Get,
                Workload::Get { size, cold: false },
                clients,
                get_aim(setting, size, clients),
            );
        }
        row(Family::Parts, Workload::Get { size, cold: true }, 16, None);
    }
    for work in [
        Workload::Range { size: 64 * MIB, length: 64 * KIB },
        Workload::Range { size: 64 * MIB, length: 4 * KIB },
    ] {
        row(Family::Parts, work, 16, None);
    }
    row(
        Family::Tree,
        Workload::CreateFiles(1),
        64,
        aim_on_three(setting, Aim::PercentOfLimit(16.0)),
    );
    row(
        Family::Tree,
        Workload::CreateFiles(100),
        16,
        aim_on_three(setting, Aim::PercentOfLimit(2.0)),
    );
    row(Family::Tree, Workload::CreateFolder, 64, aim_on_three(setting, Aim::PerLogSyncAbove(8.0)));
    row(Family::Tree, Workload::Stat, 1, None);
    row(Family::Tree, Workload::Stat, 64, aim_on_three(setting, Aim::PercentOfLimit(33.0)));
    for (work, clients, aim) in folder_of(10_000, setting) {
        row(Family::Tree, work, clients, aim);
    }
    row(Family::Tree, Workload::RenameFile, 16, None);
    row(Family::Tree, Workload::Delete, 16, None);
    row(Family::Tree, Workload::Copy(16 * KIB), 16, None);
    for (work, clients, aim) in history(setting) {
        row(Family::History, work, clients, aim);
    }
    row(Family::Mixed, Workload::Mixed(16 * KIB), 64, None);
    for (size, clients) in LARGE {
        row(Family::Large, Workload::Put(size), clients, Some(Aim::PercentOfLimit(50.0)));
        row(
            Family::Large,
            Workload::Get { size, cold: false },
            clients,
            Some(Aim::PercentOfLimit(50.0)),
        );
    }
    row(Family::Parts, Workload::Get { size: 64 * MIB, cold: true }, 16, None);
    add_final_rows(setting, row);
    rows
}

/// Adds the rows that must run last because they disturb the cluster.
fn add_final_rows(setting: Setting, mut row: impl FnMut(Family, Workload, usize, Option<Aim>)) {
    if !setting.one_dead {
        // These run late, because compaction of their writes would disturb the following rows.
        row(Family::History, Workload::Restore { entries: 10_000 }, 1, None);
        row(
            Family::History,
            Workload::Restore { entries: 100_000 },
            1,
            aim_on_three(setting, Aim::TimesOfBase(12.0)),
        );
        row(
            Family::Node,
            Workload::MemoryWith { entries: MANY },
            1,
            Some(Aim::Below(1_024.0 * 1_048_576.0)),
        );
    }
    for (work, clients, aim) in folder_of(MANY, setting) {
        row(Family::Tree, work, clients, aim);
    }
    if setting == SETTINGS[0] {
        // The base's time is 0.85 of this.
        let near_webdav = Some(Aim::TimesOfBase(1.176));
        row(Family::Put, Workload::S3(S3Work::Put(4 * KIB)), 64, near_webdav);
        row(Family::Get, Workload::S3(S3Work::Get(4 * KIB)), 64, near_webdav);
        row(Family::Tree, Workload::S3(S3Work::List(MANY)), 16, Some(Aim::TimesOfBase(2.0)));
        for in_parts in [false, true] {
            row(Family::Node, Workload::S3(S3Work::UploadMemory { in_parts }), 1, None);
        }
    }
    // The restart must come last. A later row would kill another node, leaving the limit program
    // with two dead nodes.
    if setting.one_dead {
        row(Family::Node, Workload::Restart { entries: 0 }, 1, Some(Aim::Below(10.0)));
    } else {
        if setting.nodes > 1 {
            row(Family::Node, Workload::Restart { entries: MANY }, 1, Some(Aim::Below(10.0)));
        }
        row(Family::Node, Workload::LoadedMemory, 1, Some(Aim::Below(512.0 * 1_048_576.0)));
    }
}

/// Returns the workloads for a folder with the given number of entries.
fn folder_of(entries: u64, setting: Setting) -> [(Workload, usize, Option<Aim>); 2] {
    let list = Workload::List { entries, page: 1_000 };
    [
        (list, 16, aim_on_three(setting, Aim::PercentOfLimit(14.0))),
        (Workload::RenameFolder { entries }, 1, Some(Aim::P99TimesOfLimit(16.0))),
    ]
}

/// Returns the workloads for history, batches and concurrency control.
fn history(setting: Setting) -> Vec<(Workload, usize, Option<Aim>)> {
    let mut rows = vec![
        (Workload::PutIf(16 * KIB), 16, None),
        (Workload::LockedPut(4 * KIB), 16, None),
        (Workload::SetTag, 16, None),
        (Workload::FindTag, 16, None),
        (Workload::Recycle, 16, None),
        (Workload::Revert, 16, None),
        (Workload::Versions, 16, None),
        (Workload::StatAt, 64, None),
        (Workload::GetAt(16 * KIB), 64, None),
    ];
    for (entries, changed) in PAST_FOLDERS {
        let aim = (changed == 5).then_some(Aim::TimesOfBase(1.5));
        rows.push((Workload::ListAt { entries, page: 1_000, changed }, 16, aim));
    }
    rows.extend([(Workload::Batch(1_000), 4, None), (Workload::Changes(1_000), 16, None)]);
    if setting.nodes > 1 {
        rows.push((Workload::Feed(4 * KIB), 1, None));
        rows.push((Workload::Feed(4 * KIB), 16, None));
    }
    for what in
        [TransferSize { files: 200, size: 4 * KIB }, TransferSize { files: 1, size: 64 * MIB }]
    {
        rows.push((Workload::CopyAcross(what), 1, None));
        rows.push((Workload::MoveAcross(what), 1, None));
    }
    // This comes last because it leaves an extra workspace behind.
    rows.push((Workload::PutInQuota(4 * KIB), 64, None));
    rows
}

fn is_long(row: &Row) -> bool {
    let id = row.id();
    let (setting, rest) = id.split_once('/').unwrap_or_default();
    let is_rare = match row.work {
        Workload::ListAt { entries, changed, .. } => {
            entries >= 100_000 || (changed == 100 && entries >= 10_000)
        }
        Workload::Restore { entries } => entries < 100_000,
        _usual => false,
    };
    match DEFAULT_ELSEWHERE.iter().find(|(name, _)| *name == setting) {
        Some((_, wanted)) => {
            is_rare
                || !(wanted.contains(&rest) || (setting == "3n-1" && row.family == Family::Node))
        }
        None => is_rare || LEFT_OUT.contains(&rest),
    }
}

/// Applies an aim only to the healthy three-node cluster.
fn aim_on_three(setting: Setting, aim: Aim) -> Option<Aim> {
    (setting == SETTINGS[0]).then_some(aim)
}

fn put_aim(setting: Setting, size: u64, clients: usize) -> Option<Aim> {
    match (size, clients) {
        (4096, 64) => aim_on_three(setting, Aim::PercentOfLimit(21.0)),
        (16_384, 64) => aim_on_three(setting, Aim::PercentOfLimit(25.0)),
        _no_aim => None,
    }
}

fn get_aim(setting: Setting, size: u64, clients: usize) -> Option<Aim> {
    if (size, clients) == (4096, 64) {
        aim_on_three(setting, Aim::PercentOfLimit(39.0))
    } else {
        None
    }
}

/// Selects the rows that match the filter or, without one, all rows or the default rows.
///
/// A filter is a comma-separated list of substrings of row names.
///
/// # Errors
/// If a substring matches no row.
pub fn select(rows: Vec<Row>, filter: Option<&str>, long: bool) -> Result<Vec<Row>, Fault> {
    let Some(filter) = filter else {
        return Ok(rows.into_iter().filter(|row| long || !row.is_long).collect());
    };
    let words: Vec<&str> =
        filter.split(',').map(str::trim).filter(|word| !word.is_empty()).collect();
    for word in &words {
        if !rows.iter().any(|row| row.id().contains(word)) {
            return Err(Fault::new(format!("no row matches `{word}`"))
                .advise("`cargo xtask bench --list` lists the rows"));
        }
    }
    let named = |row: &Row| {
        words.iter().any(|word| row.id().contains(word))
            && (long || !row.is_long || words.contains(&row.id().as_str()))
    };
    let selected: Vec<Row> = rows.iter().filter(|row| named(row)).cloned().collect();
    // If the filter matches only long rows, run those.
    if selected.is_empty() {
        Ok(rows
            .into_iter()
            .filter(|row| words.iter().any(|word| row.id().contains(word)))
            .collect())
    } else {
        Ok(selected)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{Aim, DEFAULT_ELSEWHERE, Family, LEFT_OUT, SETTINGS, all, select};

    fn ids(filter: Option<&str>, long: bool) -> Vec<String> {
        select(all(), filter, long).unwrap().iter().map(super::Row::id).collect()
    }

    #[test]
    fn names_are_unique_and_grouped_by_setting() {
        let names = ids(None, true);
        assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), names.len());
        let mut settings: Vec<String> =
            names.iter().map(|name| name.split('/').next().unwrap().to_owned()).collect();
        settings.dedup();
        assert_eq!(settings, ["3n", "3n-1", "1n", "6n", "6n-1"]);
        for setting in ["3n-1/", "6n-1/"] {
            let last = names.iter().rfind(|name| name.starts_with(setting)).unwrap();
            assert!(last.ends_with("recovery/restart"), "{last} would run with a second node dead");
        }
    }

    #[test]
    fn the_default_lists_refer_to_existing_rows() {
        let names: BTreeSet<String> = ids(None, true).into_iter().collect();
        for rest in LEFT_OUT {
            assert!(names.contains(&format!("3n/{rest}")), "{rest}");
        }
        for (setting, wanted) in DEFAULT_ELSEWHERE {
            assert!(
                wanted.iter().all(|rest| names.contains(&format!("{setting}/{rest}"))),
                "{setting}"
            );
        }
    }

    #[test]
    fn the_default_run_has_every_kind_of_request_and_every_aim() {
        let names = ids(None, false);
        for part in [
            "3n/put/4k/c64",
            "get/1g",
            "range/",
            "cold-get/",
            "create/100",
            "stat",
            "list/",
            "rename/folder",
            "delete",
            "copy",
            "mixed",
            "list-at/",
            "restore/",
            "batch/",
            "put-if/",
            "lock-put-unlock/",
            "put-in-quota/",
            "tag/set",
            "tag/find",
            "feed/",
            "copy-across/64m",
            "copy-across/200-files",
            "move-across/",
            "recycle-restore",
            "revert",
            "versions/",
            "stat-at",
            "get-at/",
            "of-2000-changed-100",
        ] {
            assert!(names.iter().any(|name| name.contains(part)), "{part}");
        }
        let judged =
            all().into_iter().filter(|row| row.setting == SETTINGS[0] && row.aim.is_some());
        let left_out: Vec<String> =
            judged.map(|row| row.id()).filter(|id| !names.contains(id)).collect();
        assert_eq!(
            left_out,
            ["3n/list-at/1000-of-100000-changed-5/c16"],
            "of three nodes, these would not be judged"
        );
        assert!(
            names.contains(&"3n-1/recovery/restart".to_owned())
                && names.contains(&"6n/put/4k/c64".to_owned())
        );
        assert!(names.len() < 77, "{} rows take more than a quarter of an hour", names.len());
    }

    #[test]
    fn only_memory_and_recovery_have_absolute_aims() {
        for row in all().iter().filter(|row| row.family != Family::Node) {
            let is_absolute =
                matches!(row.aim, Some(Aim::RateAtLeast(_) | Aim::P99Below(_) | Aim::Below(_)));
            assert!(!is_absolute, "{}", row.id());
        }
    }

    #[test]
    fn a_filter_selects_rows_by_name() {
        assert_eq!(ids(Some("3n/put/4k/c64"), false), ["3n/put/4k/c64"]);
        assert_eq!(
            ids(Some("3n/put/4k/c16,3n/stat/c1"), false),
            ["3n/put/4k/c16", "3n/stat/c1"],
            "a long row is selected by its full name"
        );
        assert_eq!(ids(Some("3n/list/1000-of-1000000"), false), ["3n/list/1000-of-1000000/c16"]);
        assert!(
            select(all(), Some("nothing-like-it"), false)
                .unwrap_err()
                .to_string()
                .contains("--list")
        );
    }
}
