//! Tests which folders are accepted as a device, and the errors for the others.

use super::*;
use crate::device_store::adoption::AdoptError;

fn refused(options: DeviceOptions) -> OpenError {
    let folder = options.folder.display().to_string();
    let error = DeviceStore::open(options, None).expect_err("the folder is refused");
    assert!(error.to_string().contains(&folder), "the message includes the folder: {error}");
    error
}

/// Returns a device that was opened and closed once.
async fn closed() -> TestDevice {
    let bench = TestDevice::new();
    let store = bench.open();
    store.put(shard(1, 100)).await.expect("stored");
    store.close().await.expect("closed");
    bench
}

#[tokio::test]
async fn subfolders_are_closed_to_others_but_not_to_the_group() {
    use std::os::unix::fs::PermissionsExt;

    let bench = closed().await;
    let folders = ["segments", "index"].map(|name| bench.folder.path().join(name));
    let modes = || folders.each_ref().map(|it| it.metadata().unwrap().permissions().mode());
    assert_eq!(folders[0].metadata().unwrap().permissions().mode() & 0o007, 0);
    for folder in &folders {
        // This device has its index in memory.
        std::fs::create_dir_all(folder).unwrap();
        std::fs::set_permissions(folder, Permissions::from_mode(0o2775)).unwrap();
    }
    bench.open().close().await.expect("closed");
    assert_eq!(modes().map(|mode| mode & 0o7777), [0o2770; 2]);
}

#[tokio::test]
async fn other_folders_are_refused() {
    let bench = TestDevice::new();
    let not_asked_for = DeviceOptions { initialize: false, ..bench.options() };
    assert!(matches!(refused(not_asked_for), OpenError::NotADevice { .. }));
    std::fs::write(bench.folder.path().join("letter.txt"), "dear").expect("a file");
    assert!(matches!(refused(bench.options()), OpenError::NotEmpty { .. }));
    let missing = DeviceOptions { folder: bench.folder.path().join("none"), ..bench.options() };
    assert!(matches!(refused(missing), OpenError::Missing { .. }));
}

#[tokio::test]
async fn foreign_device_is_refused() {
    let bench = closed().await;
    let others = [
        DeviceIdentity { cluster: ClusterId([8; 16]), ..identity() },
        DeviceIdentity { node: NodeId(2), ..identity() },
        DeviceIdentity { device: DeviceId(13), ..identity() },
    ];
    for identity in others {
        assert!(matches!(
            refused(DeviceOptions { identity, ..bench.options() }),
            OpenError::Foreign { .. }
        ));
    }
    bench.open().close().await.expect("its own still opens");
}

#[tokio::test]
async fn nothing_is_written_to_a_foreign_device() {
    let bench = closed().await;
    let names = || {
        let files = std::fs::read_dir(bench.folder.path()).expect("a folder");
        files
            .map(|file| file.expect("a file").file_name())
            .collect::<std::collections::BTreeSet<_>>()
    };
    std::fs::remove_file(bench.folder.path().join("skep-device.lock")).expect("removed");
    let before = names();
    let foreign = DeviceIdentity { node: NodeId(2), ..identity() };
    assert!(matches!(
        refused(DeviceOptions { identity: foreign, ..bench.options() }),
        OpenError::Foreign { .. }
    ));
    assert_eq!(names(), before);
}

#[tokio::test]
async fn second_process_is_refused_until_the_first_ends() {
    let bench = TestDevice::new();
    let store = bench.open();
    assert!(matches!(refused(bench.options()), OpenError::Locked { .. }));
    store.close().await.expect("closed");
    bench.open().close().await.expect("closed");
}

#[tokio::test]
async fn copy_is_refused_until_it_is_adopted() {
    let bench = closed().await;
    let copy = tempfile::tempdir().expect("a folder");
    let folder = copy.path().to_owned();
    std::fs::create_dir(folder.join(SEGMENT_FOLDER)).expect("a folder");
    for name in [IDENTITY_FILE, &format!("{SEGMENT_FOLDER}/small-0000000000000001.seg")] {
        std::fs::copy(bench.folder.path().join(name), folder.join(name)).expect("copied");
    }
    let options = DeviceOptions { folder, ..bench.options() };
    assert!(matches!(refused(options.clone()), OpenError::Cloned { .. }));
    assert_eq!(adopt(&options.folder).expect("adopted"), identity());
    let store = DeviceStore::open(options.clone(), None).expect("accepted");
    assert!(store.has_unreported_loss(), "the copy may be incomplete");
    assert!(matches!(adopt(&options.folder), Err(AdoptError::Open(OpenError::Locked { .. }))));
    assert_stored(&store, &shard(1, 100)).await;
    store.close().await.expect("closed");
    DeviceStore::open(options, None)
        .expect("it is the original now")
        .close()
        .await
        .expect("closed");
}

#[tokio::test]
async fn damaged_or_newer_identity_is_refused() {
    let bench = closed().await;
    let path = bench.folder.path().join(IDENTITY_FILE);
    let text = std::fs::read_to_string(&path).expect("an identity");
    let damages = [
        text.replace("\"node\": 1", "\"node\": 2"),
        text[..text.len() / 2].to_owned(),
        String::new(),
    ];
    for damage in damages {
        std::fs::write(&path, damage).expect("written");
        assert!(matches!(refused(bench.options()), OpenError::IdentityDamaged { .. }));
    }
    std::fs::write(&path, r#"{"format": 5, "anything": "else"}"#).expect("written");
    assert!(matches!(refused(bench.options()), OpenError::Format { found: 5, .. }));
    std::fs::write(&path, r#"{"format": 2, "anything": "else"}"#).expect("written");
    let old = refused(bench.options()).to_string();
    let expected = "has format 2, from a development version of skep. \
                    This version needs format 4 and cannot convert it.";
    assert!(old.contains(expected), "{old}");
    std::fs::write(&path, text).expect("written");
    bench.open().close().await.expect("closed");
}

#[tokio::test]
async fn unfinished_initialization_is_done_again() {
    let bench = closed().await;
    for path in bench.segment_paths() {
        std::fs::remove_file(path).expect("removed");
    }
    std::fs::remove_file(bench.folder.path().join(IDENTITY_FILE)).expect("removed");
    bench.indexes.destroy(&bench.folder.path().join("index")).expect("removed");
    bench.open().close().await.expect("closed");
}

#[tokio::test]
async fn all_invalid_options_are_reported() {
    let bench = TestDevice::new();
    let options = DeviceOptions {
        segment_bytes: 1,
        readers: 0,
        queue_max: 0,
        open_files_max: 0,
        reserve_thousandths: 1000,
        ..bench.options()
    };
    let Err(OpenError::Options(faults)) = DeviceStore::open(options, None) else {
        panic!("refused for its options")
    };
    assert_eq!(faults.len(), 5);
}

#[tokio::test]
async fn a_damaged_or_missing_identity_is_rewritten() {
    let bench = closed().await;
    let path = bench.folder.path().join(IDENTITY_FILE);
    let text = std::fs::read_to_string(&path).expect("an identity");
    let other_device = text.replace("\"device\": 12", "\"device\": 13").into_bytes();
    let other_format = text.replace("\"format\": 4", "\"format\": 5").into_bytes();
    for damage in [Some(other_device), Some(other_format), Some(vec![0xff; 9]), None] {
        match damage {
            Some(bytes) => std::fs::write(&path, bytes).expect("written"),
            None => std::fs::remove_file(&path).expect("removed"),
        }
        assert_eq!(adopt(bench.folder.path()).expect("adopted"), identity());
        let store = bench.open();
        assert_stored(&store, &shard(1, 100)).await;
        store.close().await.expect("closed");
    }
    std::fs::write(&path, r#"{"format": 5}"#).expect("written");
    assert!(matches!(adopt(bench.folder.path()), Err(AdoptError::Open(OpenError::Format { .. }))));
}

#[tokio::test]
async fn adoption_never_takes_one_disk_for_another() {
    let ours = closed().await;
    let other = TestDevice::new();
    let folder = other.folder.path();
    assert!(matches!(adopt(folder), Err(AdoptError::NoDevice { .. })));
    assert_eq!(std::fs::read_dir(folder).expect("a folder").count(), 0);
    let identity = DeviceIdentity { device: DeviceId(13), ..identity() };
    let store =
        DeviceStore::open(DeviceOptions { identity, ..other.options() }, None).expect("opens");
    store.put(shard(2, 100_000)).await.expect("stored");
    store.close().await.expect("closed");

    let label = folder.join(IDENTITY_FILE);
    std::fs::copy(ours.folder.path().join(IDENTITY_FILE), &label).expect("copied");
    assert!(matches!(adopt(folder), Err(AdoptError::Mislabelled { .. })));
    std::fs::remove_file(&label).expect("removed");
    assert_eq!(adopt(folder).expect("adopted"), identity);
    assert!(matches!(refused(other.options()), OpenError::Foreign { .. }));

    std::fs::remove_file(&label).expect("removed");
    flip_bit(&other.segment_path("large"), (segment::DATA_START + 4) * 8);
    assert!(matches!(adopt(folder), Err(AdoptError::Unknown { .. })), "another format");
    let stray = folder.join(SEGMENT_FOLDER).join("small-0000000000000001.seg");
    std::fs::copy(ours.segment_path("small"), stray).expect("copied");
    assert!(matches!(adopt(folder), Err(AdoptError::Mixed { .. })));
}
