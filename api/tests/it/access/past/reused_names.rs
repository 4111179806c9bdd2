//! Tests that a name which is used again passes on restrictions generously, and shares strictly.

use serde_json::{Value, json};

use crate::access::{Office, now, request};
use crate::jobs::run;

const SYNC: &str = "/remote.php/dav/files/ana";
const WORD: [&str; 4] = [
    "PUT ~/D/f.tmp new 201",
    "MOVE ~/D/f.txt ~/D/f.bak 201",
    "MOVE ~/D/f.tmp ~/D/f.txt 201",
    "DELETE ~/D/f.bak 204",
];

impl Office {
    /// Plays a script as Ana, with a program's user agent and at one of the addresses of WebDAV.
    pub(crate) async fn play_with(&self, agent: &str, address: &str, script: &str) {
        for line in script.replace('~', "common-files").lines().map(str::trim) {
            let words: Vec<&str> = line.split(' ').collect();
            let [method, path, extra @ .., status] = words.as_slice() else { panic!("{line:?}") };
            let extra = extra.join(" ");
            let mut sent = request(&self.ana.token, method, &format!("{address}/{path}"), &extra);
            sent.headers_mut().insert("user-agent", agent.parse().expect("a header"));
            if let Some(destination) = sent.headers_mut().get_mut("destination") {
                *destination = format!("{address}/{extra}").parse().expect("a header");
            }
            let answer = self.node.send(sent).await;
            assert_eq!(answer.status.as_str(), *status, "{line}: {}", answer.text());
        }
    }

    async fn denied_document(&self, path: &str) -> String {
        let id = self.document(path).await;
        self.set(&self.bob.id, "deny", &format!("common-files/{path}")).await;
        id
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_continues_only_through_the_name_of_a_backup() {
    let office = Office::with(&[]).await;
    let cases = [
        ("sent/first.pdf", "404"),
        ("sent/offer.pdf.bak", "404"),
        ("offer-old.pdf", "404"),
        ("offer.pdf.1", "404"),
        ("other.bak", "404"),
        ("offer.pdf.sb-6d6ce842-tI5oYC", "new"),
        ("offer.pdf.sb-1-a/offer.pdf", "new"),
        ("offer.pdf%7ERF1a2b.TMP", "new"),
        ("offer.pdf___jb_old___", "new"),
    ];
    for (number, (aside, served)) in cases.into_iter().enumerate() {
        let file = format!("{number}/offer.pdf");
        office.create(&[&format!("common-files/{file}")]).await;
        let link = office.link(&file).await;
        if let Some((folder, _)) = aside.split_once('/') {
            office.play(&office.ana, &format!("MKCOL ~/{number}/{folder} 201")).await;
        }
        let aside = format!("~/{number}/{aside}");
        let script = format!("MOVE ~/{file} {aside} 201\nPUT ~/{file} new 201\nDELETE {aside} 204");
        office.play(&office.ana, &script).await;
        assert_eq!(office.served(&link).await, served, "{aside}");
    }
    assert_eq!(office.names(&office.ana, "common-files/recycle_bin").await.len(), 5);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_hides_the_drafts_that_a_save_brings_along() {
    let office = Office::with(&["common-files/c/z.txt"]).await;
    let cell = office.share(&["common-files/c"], "rw").await;
    let script = "PUT ~/p private 201\nPUT ~/p final 204\nMOVE ~/c/z.txt ~/c/z.txt.bak 201
                  MOVE ~/p ~/c/z.txt 201\nDELETE ~/c/z.txt.bak 204";
    office.play(&office.ana, script).await;
    let mut versions = office.versions("common-files/c/z.txt").await;
    let draft = format!("z.txt?versionId={}", versions.remove(1));
    assert_eq!(office.text(&format!("c/{draft}")).await, "private");
    assert_eq!(office.versions(&format!("{cell}/z.txt")).await, versions);
    office.play(&office.bob, &format!("GET {cell}/{draft} 404")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denial_survives_a_save_at_any_address_and_with_any_pause() {
    let office = Office::with(&[]).await;
    for (number, address) in ["/dav", SYNC, "/remote.php/webdav"].into_iter().enumerate() {
        for pause_before in 0..WORD.len() {
            let folder = format!("{number}-{pause_before}");
            let file = format!("{folder}/f.txt");
            let id = office.denied_document(&file).await;
            for (place, step) in WORD.iter().enumerate() {
                if place != 0 && place == pause_before {
                    office.node.skip_seconds(16).await;
                }
                let step = step.replace("/D/", &format!("/{folder}/"));
                office.play_with("gvfs/1.50", address, &step).await;
                office.play(&office.bob, &format!("GET ~/{file} 404")).await;
            }
            assert_eq!(office.text(&file).await, "new");
            if pause_before == 0 {
                assert_eq!(office.identity(&file).await, (id, 4, true), "{address}");
            }
        }
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_document_inherits_a_denial_with_its_versions_until_a_restore() {
    let office = Office::with(&[]).await;
    let _jobs = office.node.start_worker();
    let old = office.document("d/old.txt").await;
    office.denied_document("d/f.txt").await;
    let then = now();
    let script = "MOVE ~/d/f.txt ~/d/a 201\nMOVE ~/d/a ~/d/b 201\nMOVE ~/d/old.txt ~/d/f.txt 201";
    office.play(&office.ana, script).await;
    office.play(&office.bob, "GET ~/d/f.txt 404").await;
    assert!(matches!(office.identity("d/f.txt").await, (_, 3, true)));
    let wanted = json!({"node": "common-files/d", "at": then, "intoShares": true});
    run(&office.node, &office.ana.token, "restore-instant", &wanted).await;
    assert_eq!(office.identity("d/old.txt").await, (old, 3, true));
    office.play(&office.bob, "GET ~/d/f.txt 404\nGET ~/d/old.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_that_cannot_inherit_stays_where_it_is() {
    let office = Office::with(&["common-files/linked.txt", "personal-files/far.txt"]).await;
    let _jobs = office.node.start_worker();
    let link = office.link("linked.txt").await;
    office.node.create_link(&office.ana.token, "personal-files/far.txt", &["Download"]).await;
    let alike = office.denied_document("alike.txt").await;
    office.denied_document("f.txt").await;
    let script = "MOVE ~/f.txt personal-files/f.txt 201
                  MOVE ~/linked.txt ~/f.txt 403
                  MOVE personal-files/far.txt ~/f.txt 403
                  MOVE personal-files/f.txt ~/f.txt 201
                  DELETE ~/f.txt 204
                  MOVE ~/alike.txt ~/f.txt 201";
    office.play(&office.ana, script).await;
    assert_eq!(office.served(&link).await, office.text("linked.txt").await);
    assert_eq!(office.identity("f.txt").await, (alike, 3, true));
    office.play(&office.bob, "GET ~/f.txt 404\nPUT ~/alike.txt his 201\nGET ~/alike.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_temporary_name_carries_no_restriction_to_the_next_document() {
    let office = Office::with(&["common-files/tagged.txt", "common-files/open.txt"]).await;
    office.denied_document("denied.txt").await;
    office.classify("tagged.txt", "secret").await;
    office.rule("read", "NodeMeta:class", "secret").await;
    for (file, status) in [("denied", 404), ("open", 200), ("tagged", 404), ("open", 200)] {
        let script = format!(
            "PUT ~/1.tmp new 201\nMOVE ~/{file}.txt ~/2.tmp 201
             MOVE ~/1.tmp ~/{file}.txt 201\nDELETE ~/2.tmp 204"
        );
        office.play(&office.ana, &script).await;
        office.play(&office.bob, &format!("GET ~/{file}.txt {status}")).await;
    }
    office.classify("open.txt", "public").await;
    let script = "DELETE ~/tagged.txt 204\nCOPY ~/open.txt ~/tagged.txt 403
                  MOVE ~/open.txt ~/tagged.txt 403";
    office.play(&office.ana, script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_that_a_script_deletes_stays_in_the_bin() {
    let office = Office::with(&[]).await;
    let id = office.denied_document("scan.pdf").await;
    office.play(&office.ana, "DELETE ~/scan.pdf 204\nPUT ~/scan.pdf other 201").await;
    assert_eq!(office.identity("recycle_bin/scan.pdf").await, (id, 3, true));
    assert!(matches!(office.identity("scan.pdf").await, (_, 1, false)));
    office.play(&office.bob, "GET ~/scan.pdf 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_save_fills_the_bin_under_a_policy() {
    let office = Office::with(&["common-files/d/f.txt"]).await;
    let url = "/a/config/datasource/pydiods1";
    let mut datasource = office.node.call_as(&office.admin, "GET", url, Value::Null).await;
    datasource["VersioningPolicyName"] = json!("default-policy");
    office.node.call_as(&office.admin, "POST", url, datasource).await;
    let others = [
        "MKCOL D/f.sb-1 201\nPUT D/f.sb-1/f.txt new 201\nMOVE D/f.txt D/f.sb-2 201
         MOVE D/f.sb-1/f.txt D/f.txt 201\nDELETE D/f.sb-2 204\nDELETE D/f.sb-1 204",
        "PUT D/t new 201\nDELETE D/f.txt 204\nMOVE D/t D/f.txt 201",
        "PUT D/t.tmp 201\nPUT D/t.tmp new 204\nMOVE D/t.tmp D/f.txt 204",
    ];
    for script in crate::access::saves::SAVES.iter().chain(&others) {
        office.play(&office.ana, &script.replace("D/", "~/d/")).await;
    }
    assert!(office.names(&office.ana, "common-files/recycle_bin").await.is_empty());
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_says_that_it_reopens_no_share_which_a_save_has_ended() {
    let office = Office::with(&[]).await;
    let _jobs = office.node.start_worker();
    office.document("d/f.txt").await;
    let wanted = json!({"node": "common-files/d", "at": now()});
    office.play_with("davfs2/1.6.1", "/dav", "DELETE ~/d/f.txt 204\nPUT ~/d/f.txt new 201").await;
    let task = run(&office.node, &office.ana.token, "restore-instant", &wanted).await;
    assert!(task.to_string().contains("1 had been deleted and saved again"), "{task}");
    assert_eq!(office.text("d/f.txt").await, "third");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denial_follows_a_file_over_one_in_another_datasource() {
    let office = Office::with(&["common-files/open.txt"]).await;
    let _jobs = office.node.start_worker();
    office.denied_document("f.txt").await;
    let script = "MOVE ~/f.txt personal-files/f.txt 201\nMOVE personal-files/f.txt ~/open.txt 204";
    office.play(&office.ana, script).await;
    assert_eq!(office.text("open.txt").await, "third");
    office.play(&office.bob, "GET ~/open.txt 404").await;
    office.node.stop().await;
}
