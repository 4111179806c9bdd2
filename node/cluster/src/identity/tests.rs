//! Tests of the identity file and the lock of a data folder.

use super::*;

const CLUSTER: ClusterId = ClusterId([1; 16]);

fn member() -> StoredIdentity {
    StoredIdentity {
        cluster: CLUSTER,
        node: NodeId(3),
        system_raft_id: RaftId(9),
        system_generation: Generation(1),
        membership: MembershipStage::Member,
        boot: BootNumber(0),
    }
}

fn message(result: Result<impl Sized, IdentityError>) -> String {
    result.err().expect("the folder is rejected").to_string()
}

#[test]
fn each_start_has_a_boot_number_of_its_own() {
    let folder = tempfile::tempdir().unwrap();
    let data = DataFolder::lock(folder.path()).unwrap();
    data.write(member(), Level::ONE).unwrap();
    assert_eq!(data.begin_boot(CLUSTER).unwrap().boot, BootNumber(1));
    assert_eq!(data.begin_boot(CLUSTER).unwrap().boot, BootNumber(2));
    drop(data);
    let again = DataFolder::lock(folder.path()).unwrap();
    assert_eq!(
        again.begin_boot(CLUSTER).unwrap(),
        StoredIdentity { boot: BootNumber(3), ..member() }
    );
}

#[test]
fn a_restored_folder_skips_used_boot_numbers() {
    let folder = tempfile::tempdir().unwrap();
    let data = DataFolder::lock(folder.path()).unwrap();
    data.write(member(), Level::ONE).unwrap();
    data.record_boot(BootNumber(7)).unwrap();
    data.record_boot(BootNumber(5)).unwrap();
    assert_eq!(data.begin_boot(CLUSTER).unwrap().boot, BootNumber(8));
}

#[test]
fn a_running_process_keeps_others_out() {
    let folder = tempfile::tempdir().unwrap();
    let data = DataFolder::lock(folder.path()).unwrap();
    let refused = message(DataFolder::lock(folder.path()));
    assert!(refused.contains(&format!("process {}", std::process::id())), "{refused}");
    drop(data);
    DataFolder::lock(folder.path()).unwrap();
}

#[test]
fn another_cluster_another_format_and_damage_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    let data = DataFolder::lock(folder.path()).unwrap();
    assert!(message(data.begin_boot(CLUSTER)).contains("skep init"));
    data.write(StoredIdentity { membership: MembershipStage::Forming, ..member() }, Level::ONE)
        .unwrap();
    assert!(message(data.begin_boot(CLUSTER)).contains("interrupted"));
    data.check_vacant().unwrap();
    data.write(member(), Level::ONE).unwrap();
    assert!(
        message(data.begin_boot(ClusterId([2; 16])))
            .contains("belongs to node 3 of cluster 01010101")
    );
    assert!(message(data.check_vacant()).contains("already"));
    let path = folder.path().join(IDENTITY_FILE);
    let text = fs::read_to_string(&path).unwrap();
    fs::write(&path, text.replace("\"format\": 4", "\"format\": 5, \"new\": true")).unwrap();
    assert!(message(data.identity()).contains("has format 5; this version of skep knows format 4"));
    fs::write(&path, text.replace("\"format\": 4", "\"format\": 2")).unwrap();
    let old = format!(
        "the data folder {} has format 2, from a development version of skep. This version \
         needs format 4 and cannot convert it. Copy the files out with the version that \
         wrote them, then start with an empty folder.",
        folder.path().display()
    );
    assert_eq!(message(data.begin_boot(CLUSTER)), old);
    fs::write(&path, text.replace("\"node\": 3", "\"node\": 4")).unwrap();
    assert!(message(data.identity()).contains("damaged"));
    fs::write(&path, "").unwrap();
    assert!(message(data.identity()).contains("damaged"));
}

#[test]
fn a_folder_with_other_files_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let data = DataFolder::lock(folder.path()).unwrap();
    data.check_vacant().unwrap();
    fs::write(folder.path().join("photos.zip"), "").unwrap();
    assert!(message(data.check_vacant()).contains("photos.zip"));
}

#[test]
fn a_level_never_falls_and_a_newer_one_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let data = DataFolder::lock(folder.path()).unwrap();
    data.write(member(), Level::ONE).unwrap();
    let booted = data.begin_boot(CLUSTER).unwrap();
    assert_eq!(data.level().unwrap(), Level::ONE, "a start leaves the way back open");
    for level in [Level::TWO, Level::TWO, Level::ONE] {
        data.raise_level(level).unwrap();
        assert_eq!(data.identity().unwrap(), Some(booted));
    }
    data.begin_boot(CLUSTER).unwrap();
    assert_eq!(data.level().unwrap(), Level::TWO);
    data.raise_level(Level(Level::NEWEST.0 + 1)).unwrap();
    let before = fs::read(folder.path().join(IDENTITY_FILE)).unwrap();
    assert!(message(data.begin_boot(CLUSTER)).contains("install the release that wrote it"));
    assert_eq!(fs::read(folder.path().join(IDENTITY_FILE)).unwrap(), before);
}
