//! Finds the mount that holds a folder in `/proc/self/mountinfo`. Source: `proc_pid_mountinfo(5)`.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, Dev, StatxFlags, makedev, statx};

/// A line of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mount {
    id: u64,
    /// The number of the file system until it is unmounted. Unlike `st_dev`, it is the same for
    /// all subvolumes of a btrfs.
    pub(super) file_system: Dev,
    /// The folder of the file system that appears at `point`.
    pub(super) root: PathBuf,
    pub(super) point: PathBuf,
}

impl Mount {
    /// Returns the mount that holds a folder, or would hold it.
    pub(super) fn of(folder: &Path) -> Option<Self> {
        let real = folder.ancestors().find_map(|path| path.canonicalize().ok())?;
        Self::find(&std::fs::read("/proc/self/mountinfo").ok()?, &real, mount_id(&real))
    }

    /// Without an id, this takes the newest of the deepest mounts above the path.
    fn find(table: &[u8], path: &Path, id: Option<u64>) -> Option<Self> {
        parse(table)
            .filter(|mount| path.starts_with(&mount.point) && id.is_none_or(|id| id == mount.id))
            .max_by_key(|mount| mount.point.components().count())
    }
}

/// Returns the id of the mount that holds a path. Linux tells it from version 5.8.
pub(super) fn mount_id(path: &Path) -> Option<u64> {
    let found = statx(CWD, path, AtFlags::empty(), StatxFlags::MNT_ID).ok()?;
    (found.stx_mask & StatxFlags::MNT_ID.bits() != 0).then_some(found.stx_mnt_id)
}

/// Skips malformed lines. Paths need not be UTF-8.
fn parse(table: &[u8]) -> impl Iterator<Item = Mount> {
    table.split(|byte| *byte == b'\n').filter_map(|line| {
        let mut fields = line.split(|byte| *byte == b' ');
        let id = str::from_utf8(fields.next()?).ok()?.parse().ok()?;
        let _parent = fields.next()?;
        let (major, minor) = str::from_utf8(fields.next()?).ok()?.split_once(':')?;
        let file_system = makedev(major.parse().ok()?, minor.parse().ok()?);
        let root = unescape(fields.next()?)?;
        let point = unescape(fields.next()?)?;
        fields.any(|field| field == b"-").then_some(Mount { id, file_system, root, point })
    })
}

/// Decodes a path in which a backslash and three octal digits stand for a byte.
fn unescape(field: &[u8]) -> Option<PathBuf> {
    let mut pieces = field.split(|byte| *byte == b'\\');
    let mut path = pieces.next()?.to_vec();
    for piece in pieces {
        let (digits, rest) = piece.split_at_checked(3)?;
        path.push(u8::from_str_radix(str::from_utf8(digits).ok()?, 8).ok()?);
        path.extend_from_slice(rest);
    }
    Some(OsString::from_vec(path).into())
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStrExt;

    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::{Index, select};
    use proptest::test_runner::RngSeed;

    use super::*;

    fn bytes() -> impl Strategy<Value = Vec<u8>> {
        vec(prop_oneof![1 => any::<u8>(), 4 => select(b" \t\n\\/-:0147".to_vec())], 0..24)
    }

    fn path() -> impl Strategy<Value = PathBuf> {
        bytes().prop_map(|name| Path::new("/").join(OsString::from_vec(name)))
    }

    prop_compose! {
        /// A mount, and its line as the kernel writes it.
        fn listed()(
            id in any::<u64>(),
            major in 0..4096_u32,
            minor in any::<u32>(),
            root in path(),
            point in path(),
            tags in 0..3_usize,
        ) -> (Mount, Vec<u8>) {
            let mut line = format!("{id} 1 {major}:{minor} ").into_bytes();
            for path in [&root, &point] {
                for byte in path.as_os_str().as_bytes() {
                    if b" \t\n\\".contains(byte) {
                        line.extend(format!("\\{byte:03o}").bytes());
                    } else {
                        line.push(*byte);
                    }
                }
                line.push(b' ');
            }
            line.extend(format!("rw {}- ext4 /dev/a rw\n", "shared:7 ".repeat(tags)).bytes());
            (Mount { id, file_system: makedev(major, minor), root, point }, line)
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn every_table_is_read_back(rows in vec(listed(), 0..6)) {
            let (mounts, lines): (Vec<_>, Vec<_>) = rows.into_iter().unzip();
            let table = lines.concat();
            prop_assert_eq!(parse(&table).collect::<Vec<_>>(), mounts);
        }

        #[test]
        fn a_broken_line_harms_no_other(
            (mount, line) in listed(),
            cut in any::<Index>(),
            noise in bytes(),
        ) {
            let front = &line[..cut.index(line.len())];
            let is_true = parse(front).all(|found| found == mount);
            prop_assert!(is_true);
            let table = [front, &noise[..], &b"\n"[..], &line[..]].concat();
            prop_assert_eq!(parse(&table).last(), Some(mount));
        }
    }

    #[test]
    fn the_id_decides_between_mounts_that_hide_each_other() {
        let table = b"1 0 8:1 / / rw - ext4 a rw\n\
            2 1 8:2 / /srv/d rw - xfs b rw\n\
            3 1 8:1 /x /srv rw - ext4 a rw\n\
            4 3 8:1 /y /srv rw - ext4 a rw\n";
        let find = |path: &str, id| Mount::find(table, Path::new(path), id).map(|it| it.id);
        assert_eq!(find("/srv/d", Some(4)), Some(4));
        assert_eq!(find("/srv/d", Some(9)), None);
        assert_eq!(find("/srv/d2", None), Some(4));
    }
}
