//! Tests that every kind of upload in parts keeps its place.

use skep_metadata::wire::meta::v1::{PruneHistory, tree_command};

use super::{Office, request, texts_of};
use crate::access::now;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Parts,
    CopiedParts,
    Chunks,
    /// The first version of the sync clients' protocol. Its parts wait in another datasource.
    ChunksWithoutTarget,
    Resumable,
}

const KINDS: [Kind; 5] =
    [Kind::Parts, Kind::CopiedParts, Kind::Chunks, Kind::ChunksWithoutTarget, Kind::Resumable];

impl Office {
    /// Sends a part for a path in the common files, awaits `meanwhile`, and completes the upload.
    /// Returns false if that is refused.
    async fn completes(&self, kind: Kind, path: &str, meanwhile: impl Future<Output = ()>) -> bool {
        let ana = &self.ana;
        let status = match kind {
            Kind::Parts | Kind::CopiedParts => {
                let upload = self.begin_parts(&format!("common-files/{path}")).await;
                let part = format!("{upload}&partNumber=1");
                let etag = if kind == Kind::Parts {
                    self.s3(ana, "PUT", &part, "x").await.header("etag").to_owned()
                } else {
                    self.expect_s3(ana, "PUT personal-files/source x 200").await;
                    let mut copy = request(&ana.token, "PUT", &format!("/io/{part}"), "");
                    let source = "/io/personal-files/source".parse().expect("a header");
                    copy.headers_mut().insert("x-amz-copy-source", source);
                    texts_of(&self.node.send(copy).await, "ETag").remove(0)
                };
                meanwhile.await;
                let part = format!("<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>");
                let list = format!("<CompleteMultipartUpload>{part}</CompleteMultipartUpload>");
                self.s3(ana, "POST", &upload, &list).await.status.as_u16()
            }
            Kind::Chunks | Kind::ChunksWithoutTarget => {
                let upload = format!("/remote.php/dav/uploads/ana/{}", path.replace('/', "-"));
                let target = format!("/remote.php/dav/files/ana/common-files/{path}");
                let to = [("destination", target.as_str())];
                let early = &to[..usize::from(kind == Kind::Chunks)];
                assert_eq!(self.call_upload("MKCOL", &upload, early, "").await, 201, "{path}");
                // A long body takes a second pin if it is copied.
                let long = "x".repeat(5_000);
                assert_eq!(
                    self.call_upload("PUT", &format!("{upload}/1"), early, &long).await,
                    201,
                    "{path}"
                );
                meanwhile.await;
                self.call_upload("MOVE", &format!("{upload}/.file"), &to, "").await
            }
            Kind::Resumable => {
                let url = self.send_parts(path).await;
                meanwhile.await;
                self.call_upload("POST", &format!("{url}/{path}"), &[], "").await
            }
        };
        assert!(matches!(status, 200..=204 | 403 | 404 | 409 | 412), "{path}: {status}");
        let read = self.dav(ana, "GET", &format!("common-files/{path}"), "").await;
        assert_eq!(read.text().starts_with('x'), status < 300, "{path}: {status}");
        status < 300
    }

    /// Plays Ana's steps in the folder of a kind of upload. A step can also be `DENY` or `LINK`.
    async fn steps(&self, kind: Kind, steps: &str) {
        for step in steps.split_terminator("; ") {
            let step = step.replace('~', &format!("common-files/{kind:?}"));
            match step.split_once(' ') {
                Some(("DENY", path)) => drop(self.set(&self.bob.id, "deny", path).await),
                Some(("LINK", path)) => {
                    self.node.create_link(&self.ana.token, path, &["Download"]).await;
                }
                _ => self.expect(&self.ana, &step).await,
            }
        }
    }
}

/// Tries each case: the steps before an upload, its path, and the steps during it.
async fn check(kinds: &[Kind], is_stored: bool, cases: &[[&str; 3]]) {
    let office = Office::with(&[]).await;
    for &kind in kinds {
        office.steps(kind, "MKCOL ~ 201").await;
        for [before, path, during] in cases {
            office.steps(kind, before).await;
            let path = format!("{kind:?}/{path}");
            let stored = office.completes(kind, &path, office.steps(kind, during)).await;
            assert_eq!(stored, is_stored, "{path}: {during}");
        }
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_is_refused_if_a_restricted_entry_has_left_its_path() {
    let cases = [
        ["MKCOL ~/a 201; DENY ~/a", "a/f", "MOVE ~/a ~/a2 201"],
        ["MKCOL ~/b 201; DENY ~/b", "b/f", "MOVE ~/b ~/b2 201; MKCOL ~/b 201"],
        ["PUT ~/c old 201; DENY ~/c", "c", "MOVE ~/c ~/c2 201"],
        ["MKCOL ~/d 201", "d/f", "DENY ~/d; MOVE ~/d ~/d2 201; MKCOL ~/d 201"],
        ["", "e/f", "MKCOL ~/e 201; DENY ~/e; MOVE ~/e ~/e2 201"],
        ["", "g/h/f", "MKCOL ~/g 201; MKCOL ~/g/h 201; DENY ~/g/h; MOVE ~/g ~/g2 201"],
        ["", "i", "PUT ~/i old 201; DENY ~/i; MOVE ~/i ~/i2 201"],
    ];
    check(&KINDS, false, &cases).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_is_refused_if_a_shared_entry_has_arrived_on_its_path() {
    let cases = [
        ["PUT ~/a2 old 201; LINK ~/a2", "a", "MOVE ~/a2 ~/a 201"],
        ["", "b", "PUT ~/b old 201; LINK ~/b"],
        ["MKCOL ~/c2 201; LINK ~/c2", "c/f", "MOVE ~/c2 ~/c 201"],
        ["MKCOL ~/d2 201; PUT ~/d2/f old 201; LINK ~/d2/f", "d/f", "MOVE ~/d2 ~/d 201"],
    ];
    check(&KINDS, false, &cases).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_outlasts_the_changes_that_give_it_no_other_readers() {
    let cases = [
        ["PUT ~/a old 201; LINK ~/a; DENY ~/a", "a", "PUT ~/a new 204"],
        ["", "b", "PUT ~/b old 201"],
        ["PUT ~/c old 201", "c", "DELETE ~/c 204"],
        ["", "d/f", "MKCOL ~/d 201; LINK ~/d"],
        ["MKCOL ~/e 201; LINK ~/e; DENY ~/e", "e/f", "MOVE ~/e ~/e2 201; MOVE ~/e2 ~/e 201"],
    ];
    check(&KINDS, true, &cases).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pruned_history_does_not_pass_for_an_unchanged_path() {
    let office = Office::with(&[]).await;
    let kind = Kind::Parts;
    office.steps(kind, "MKCOL ~ 201; PUT ~/old old 201").await;
    for (name, during, is_stored) in [
        ("unrestricted", "", true),
        ("f", "PUT ~/f old 201; DENY ~/f; MOVE ~/f ~/g 201", false),
        ("old", "PUT ~/old new 204", true),
    ] {
        let meanwhile = async {
            office.steps(kind, during).await;
            office.node.end_common_history().await;
        };
        let path = format!("{kind:?}/{name}");
        assert_eq!(office.completes(kind, &path, meanwhile).await, is_stored, "{name}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parts_in_a_datasource_with_future_stamps_keep_their_pin() {
    let office = Office::with(&["personal-files/a.txt"]).await;
    let kind = Kind::ChunksWithoutTarget;
    office.node.date_ahead(office.node.home_group(&office.ana.id)).await;
    office.steps(kind, "MKCOL ~ 201; PUT ~/f old 201; DENY ~/f").await;
    let meanwhile = office.steps(kind, "MOVE ~/f ~/g 201");
    assert!(!office.completes(kind, &format!("{kind:?}/f"), meanwhile).await);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_key_may_fill_the_namesake_of_an_ordinary_folder() {
    let case = [["MKCOL ~/a 201", "a/f", "MOVE ~/a ~/a2 201; MKCOL ~/a 201"]];
    check(&[Kind::Chunks, Kind::ChunksWithoutTarget, Kind::Resumable], false, &case).await;
    check(&[Kind::Parts], true, &case).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_put_does_not_overwrite_a_shared_file_that_has_taken_its_name() {
    let office = Office::with(&["common-files/shared.txt"]).await;
    office.share(&["common-files/shared.txt"], "r").await;
    for url in ["/dav/~/f", "/a/skep/files/~/f", "/io/~/f"] {
        assert_eq!(office.put_slowly(url, 100_000, "MOVE ~/shared.txt ~/f 201").await, 412);
        office.play(&office.ana, "MOVE ~/f ~/shared.txt 201").await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parts_keep_their_restricted_folder_for_longer_than_the_history() {
    let office = Office::with(&["common-files/hr"]).await;
    office.set(&office.bob.id, "deny", "common-files/hr").await;
    let meanwhile = async {
        office.play(&office.ana, "MOVE ~/hr ~/people 201").await;
        let renamed = format!("common-files@{}/people", now());
        let is_forgotten = async || {
            let prune = PruneHistory { retention_seconds: 1, limit: 1_000 };
            office.node.propose_tree_command(tree_command::What::PruneHistory(prune)).await;
            office.dav(&office.ana, "PROPFIND", &renamed, "").await.status == 410
        };
        office.node.eventually("the history to pass the rename", is_forgotten).await;
    };
    assert!(!office.completes(Kind::Parts, "hr/pay", meanwhile).await);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_upload_in_chunks_can_be_a_step_of_a_save() {
    let office = Office::with(&[]).await;
    for kind in [Kind::Chunks, Kind::ChunksWithoutTarget] {
        let file = format!("{kind:?}/f.txt");
        let id = office.document(&file).await;
        office.steps(kind, "DENY ~/f.txt; MOVE ~/f.txt ~/f.bak 201").await;
        assert!(office.completes(kind, &file, office.node.skip_seconds(60)).await);
        office.play(&office.bob, &format!("GET ~/{file} 404")).await;
        office.steps(kind, "DELETE ~/f.bak 204").await;
        assert_eq!(office.identity(&file).await, (id, 4, true), "{file}");
    }
    office.node.stop().await;
}
