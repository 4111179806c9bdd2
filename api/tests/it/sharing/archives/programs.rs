//! Real programs unpack a folder's download in another time zone.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

use crate::sharing::{Office, PLANS};

struct Sample {
    name: &'static str,
    size: usize,
    mtime: i64,
}

const SAMPLES: [Sample; 4] = [
    Sample { name: "empty", size: 0, mtime: 1_500_000_001 },
    Sample { name: "東京.txt", size: 300_000, mtime: 1_700_000_003 },
    Sample { name: "of-1973", size: 65_535, mtime: 100_000_001 },
    Sample { name: "of-2039", size: 1, mtime: 2_200_000_001 },
];

impl Sample {
    fn text(&self) -> String {
        ('a'..='z').cycle().take(self.size).collect()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn java_and_unzip_restore_bytes_and_times_in_tokyo() {
    let office = Office::open().await;
    for sample in &SAMPLES {
        let name: String = form_urlencoded::byte_serialize(sample.name.as_bytes()).collect();
        let path = format!("/dav/{PLANS}/{name}");
        let mtime = sample.mtime.to_string();
        let answer = office.send_with("PUT", &path, ("x-oc-mtime", &mtime), &sample.text()).await;
        assert_eq!(answer.status, 201, "{}", answer.text());
    }
    let answer = office.send(&office.ana, "GET", &format!("/a/skep/archive?path={PLANS}")).await;
    office.close().await;

    // Java runs a source file only if it has its compiler.
    for [needed, program, argument] in [["javac", "java", "Unpack.java"], ["unzip", "unzip", "-q"]]
    {
        if Command::new(needed).arg("--version").output().is_err() {
            eprintln!("SKIPPED: an archive in {program}: {needed} is not installed");
            continue;
        }
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("plans.zip"), &answer.body).unwrap();
        fs::write(folder.path().join("Unpack.java"), include_str!("Unpack.java")).unwrap();
        let mut unpack = Command::new(program);
        unpack.args([argument, "plans.zip"]).current_dir(&folder);
        let output = unpack.env("TZ", "Asia/Tokyo").env("LC_ALL", "C.UTF-8").output().unwrap();
        assert!(output.status.success(), "{program}: {output:?}");
        for sample in &SAMPLES {
            let path = folder.path().join("plans").join(sample.name);
            assert!(fs::read_to_string(&path).unwrap() == sample.text(), "{program}: {path:?}");
            assert_eq!(path.metadata().unwrap().mtime(), sample.mtime, "{program}: {path:?}");
        }
    }
}
