//! A target of format 1 must stay readable. The fixture is from a throwaway cluster of one node.

use std::fs;

use skep_chaos_tests::processes::skep;

#[test]
fn a_recorded_target_is_extracted() {
    let fixture = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/off-site-1");
    let (target, sheet) = (format!("{fixture}/objects"), format!("{fixture}/sheet.txt"));
    let folder = tempfile::tempdir().unwrap();
    let (home, to) = ("personal-files/admin", folder.path().to_str().unwrap());
    let extract = ["backup", "extract", &target, home, "--to", to, "--sheet", &sheet];
    skep(&extract).into_stdout().unwrap();
    assert_eq!(fs::read(folder.path().join("inline")).unwrap(), b"hi\n");
    assert_eq!(fs::read(folder.path().join("chunked")).unwrap(), [b'a'; 5_000]);
}
