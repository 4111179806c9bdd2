//! Real databases in the encrypted environment.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use rocksdb::checkpoint::Checkpoint;
use rocksdb::{DB, DBCompressionType, Options, WriteOptions};
use tempfile::TempDir;

use super::*;

const MARKER: &[u8] = b"a name that nobody may read";

fn options(master: Option<u8>) -> Options {
    let mut options = Options::default();
    options.create_if_missing(true);
    options.set_compression_type(DBCompressionType::None);
    options.set_enable_blob_files(true);
    options.set_max_log_file_size(1 << 20);
    if let Some(master) = master {
        options.set_env(&encrypted_env(&DiskKey::derive(&[master; 32])).unwrap());
    }
    options
}

fn database(master: Option<u8>) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let db = DB::open(&options(master), folder.path()).unwrap();
    let mut unlogged = WriteOptions::default();
    unlogged.disable_wal(true);
    db.put_opt(MARKER, MARKER, &unlogged).unwrap();
    db.flush().unwrap();
    folder
}

fn read(folder: &Path, master: u8) -> Result<Vec<u8>, rocksdb::Error> {
    Ok(DB::open(&options(Some(master)), folder)?.get(MARKER)?.expect("the row is there"))
}

fn files(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
    paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

fn change(folder: &Path, name: &str, how: fn(&mut Vec<u8>)) {
    let is_meant = |path: &Path| path.file_name().unwrap().to_str().unwrap().contains(name);
    let (path, mut bytes) = files(folder).into_iter().find(|(path, _)| is_meant(path)).unwrap();
    how(&mut bytes);
    fs::write(path, bytes).unwrap();
}

#[test]
fn every_file_is_encrypted() {
    let shows = |bytes: &Vec<u8>| bytes.windows(MARKER.len()).any(|part| part == MARKER);
    assert!(files(database(None).path()).values().any(shows));
    let folder = database(Some(1));
    assert_eq!(read(folder.path(), 1).unwrap(), MARKER);
    for (path, bytes) in files(folder.path()) {
        assert!(bytes.is_empty() || (crate::is_encrypted(&bytes) && !shows(&bytes)), "{path:?}");
    }
}

#[test]
fn a_file_has_the_common_format() {
    let mut bytes = fs::read(database(Some(1)).path().join("CURRENT")).unwrap();
    let stream = DiskKey::derive(&[1; 32]).open_file(Purpose::State, &bytes).unwrap();
    stream.apply(0, &mut bytes[PREFIX_BYTES..]);
    assert!(bytes[PREFIX_BYTES..].starts_with(b"MANIFEST-"));
}

#[test]
fn a_checkpoint_opens_in_another_environment() {
    let folder = database(Some(1));
    let copy = folder.path().join("copy");
    let db = DB::open(&options(Some(1)), folder.path()).unwrap();
    Checkpoint::new(&db).unwrap().create_checkpoint(&copy).unwrap();
    assert_eq!(read(&copy, 1).unwrap(), MARKER);
}

#[test]
fn a_wrong_key_is_not_damage_and_changes_nothing() {
    let folder = database(Some(1));
    let before = files(folder.path());
    let error = read(folder.path(), 2).unwrap_err().into_string();
    assert!(error.contains("another master key") && !error.contains("Corruption"), "{error}");
    assert_eq!(files(folder.path()), before);
}

#[test]
fn flipped_bits_and_short_files_are_damage() {
    let faults: [fn(&mut Vec<u8>); 4] = [
        |bytes| bytes[40] ^= 1,
        |bytes| bytes[PREFIX_BYTES + 1] ^= 1,
        |bytes| bytes.truncate(PREFIX_BYTES - 1),
        Vec::clear,
    ];
    for name in ["CURRENT", "MANIFEST", ".sst", ".blob"] {
        for fault in faults {
            let folder = database(Some(1));
            change(folder.path(), name, fault);
            let error = read(folder.path(), 1).unwrap_err();
            assert!(error.as_ref().contains("Corruption"), "{name}: {error}");
        }
    }
}

#[test]
fn a_power_cut_may_tear_the_unused_write_ahead_log() {
    let faults: [fn(&mut Vec<u8>); 3] =
        [|bytes| bytes.fill(0), |bytes| bytes.truncate(9), Vec::clear];
    for fault in faults {
        let folder = database(Some(1));
        change(folder.path(), ".log", fault);
        assert_eq!(read(folder.path(), 1).unwrap(), MARKER);
    }
}

#[test]
fn no_file_is_continued_after_a_restart() {
    let folder = database(Some(1));
    let before = files(folder.path());
    let mut reusing = options(None).get_options_from_string("reuse_manifest_on_open=true").unwrap();
    reusing.set_env(&encrypted_env(&DiskKey::derive(&[1; 32])).unwrap());
    let db = DB::open(&reusing, folder.path()).unwrap();
    db.put("another", "row").unwrap();
    db.flush().unwrap();
    drop(db);
    for (path, new) in files(folder.path()) {
        let same_salt = |old: &&Vec<u8>| old.get(..PREFIX_BYTES) == new.get(..PREFIX_BYTES);
        assert!(before.values().filter(same_salt).all(|old| *old == new), "{path:?}");
    }
}
