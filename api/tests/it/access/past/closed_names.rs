//! Tests that the path of a deleted entry keeps its restrictions for as long as they exist, in
//! every protocol, and that an editor's copy gets those of its original.

use serde_json::{Value, json};
use skep_api::service::paths::instant;
use skep_metadata::keys::ClosedNameKey;
use skep_metadata::state::read;
use skep_metadata::store::Direction;
use skep_placement::ids::GroupId;
use tokio::time::{Duration, Instant};

use crate::access::{Office, request};
use crate::jobs::run;
use crate::people_fixtures::column;

impl Office {
    /// Starts an office whose administrator's token outlasts the hour.
    async fn lasting(paths: &[&str]) -> Self {
        let office = Self::with(paths).await;
        Self { admin: office.node.with_new_token(&office.admin).await, ..office }
    }

    /// Sends one of Ana's requests to an address that takes a path.
    async fn change_at(&self, address: &str, method: &str, path: &str) {
        let url = format!("{address}/common-files/{path}");
        let body = if method == "PUT" { "new" } else { "" };
        let answer = self.node.send(request(&self.ana.token, method, &url, body)).await;
        assert!(answer.status.is_success(), "{method} {url}: {}", answer.text());
    }

    /// Runs a job that copies or moves, and checks its status.
    async fn transfer_by_job(&self, kind: &str, from: &str, to: &str, status: &str) {
        let wanted = json!({"nodes": [from], "target": format!("common-files/{to}")});
        let task = run(&self.node, &self.ana.token, kind, &wanted).await;
        assert_eq!(task["Status"], status, "{to}: {task}");
    }

    /// Empties the bin, and lets the hour and the history pass.
    async fn forget_deletions(&self) {
        self.play(&self.admin, "DELETE ~/recycle_bin 204").await;
        self.node.skip_seconds(3_700).await;
        self.node.end_common_history().await;
    }

    async fn only_ana_reads(&self, paths: &[&str]) {
        for path in paths {
            self.play(&self.ana, &format!("GET ~/{path} 200")).await;
            self.play(&self.bob, &format!("GET ~/{path} 404")).await;
        }
    }

    async fn deleted_paths(&self) -> Value {
        let wanted =
            json!({"Queries": [{"Actions": [{"Name": "deny"}]}], "WithDeletedPaths": true});
        self.node.call_as(&self.admin, "POST", "/a/acl", wanted).await["DeletedPaths"].take()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denial_outlasts_its_file_in_every_protocol() {
    let office = Office::lasting(&["common-files/open.txt", "personal-files/far.txt"]).await;
    let _jobs = office.node.start_worker();
    let addresses = ["/a/skep/files", "/io", "/dav", "/remote.php/dav/files/ana"];
    let files = ["0.a", "1.a", "2.a", "3.a", "4.a", "5.a", "6.a", "7.a", "8.a", "9.a"];
    for (file, address) in files.iter().zip(addresses.iter().cycle()) {
        office.create(&[&format!("common-files/{file}")]).await;
        office.close_to_bob(file).await;
        office.change_at(address, "DELETE", file).await;
    }
    office.create(&["common-files/renamed.txt"]).await;
    office.close_to_bob("renamed.txt").await;
    office.play(&office.ana, "MOVE ~/renamed.txt ~/kept.txt 201").await;
    office.forget_deletions().await;
    for (file, address) in files.iter().zip(addresses) {
        office.change_at(address, "PUT", file).await;
    }
    office.create(&["common-files/4.a", "common-files/renamed.txt"]).await;
    for (kind, from, to) in [
        ("copy", "common-files/open.txt", "5.a"),
        ("copy", "personal-files/far.txt", "6.a"),
        ("move", "personal-files/far.txt", "7.a"),
    ] {
        office.transfer_by_job(kind, from, to, "Finished").await;
    }
    let step =
        json!({"Type": "MOVE", "Path": "common-files/open.txt", "Target": "common-files/8.a"});
    office.node.call_as(&office.ana, "POST", "/a/tree/batch", json!({"Operations": [step]})).await;
    let upload = office.send_parts("9.a").await;
    assert_eq!(office.call_upload("POST", &format!("{upload}/9.a"), &[], "").await, 204);
    office.only_ana_reads(&files).await;
    office.play(&office.bob, "GET ~/renamed.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_name_follows_its_folder_and_outlasts_it() {
    let paths =
        ["a", "b", "c", "d", "e", "new"].map(|top| format!("common-files/{top}/in/pay.txt"));
    let office = Office::lasting(&paths.each_ref().map(String::as_str)).await;
    let _jobs = office.node.start_worker();
    office.create(&["personal-files/far/in/pay.txt"]).await;
    for denied in ["a/in/pay.txt", "b/in/pay.txt", "c/in", "d/in/pay.txt", "e"] {
        office.close_to_bob(denied).await;
    }
    let script = "DELETE ~/a/in/pay.txt 204\nMOVE ~/a ~/moved 201\nDELETE ~/moved 204
                  DELETE ~/b 204\nDELETE ~/c 204\nDELETE ~/d 204\nDELETE ~/e 204";
    office.play(&office.ana, script).await;
    office.forget_deletions().await;
    let listed = ["b/in/pay.txt", "c/in", "d/in/pay.txt", "e", "moved/in/pay.txt"];
    let mut found = column(&office.deleted_paths().await, "/Path");
    found.sort();
    assert_eq!(found, listed.map(|path| format!("common-files/{path}")));

    office.create(&["common-files/a/in/pay.txt", "common-files/moved/in/pay.txt"]).await;
    office.change_at("/io", "PUT", "c/in/pay.txt").await;
    office.transfer_by_job("move", "common-files/new", "b", "Error").await;
    office.transfer_by_job("copy", "personal-files/far", "b", "Finished").await;
    office.transfer_by_job("copy", "common-files/new", "e", "Finished").await;
    let past = format!("common-files@{}/new", instant::show(office.node.clock.micros()));
    office.play(&office.ana, &format!("COPY {past} ~/d 201")).await;
    office
        .only_ana_reads(&["moved/in/pay.txt", "b/in/pay.txt", "c/in/pay.txt", "d/in/pay.txt"])
        .await;
    office.only_ana_reads(&["e/in/pay.txt"]).await;
    office.play(&office.bob, "GET ~/a/in/pay.txt 200\nPROPFIND ~/b/in 207").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_name_ends_with_its_rule() {
    let office = Office::lasting(&["common-files/lifted.txt", "common-files/pay.txt"]).await;
    let Office { node, admin, ana, bob } = &office;
    let id = office.id("common-files/lifted.txt").await;
    office.close_to_bob("lifted.txt").await;
    office.close_to_bob("pay.txt").await;
    office.play(ana, "DELETE ~/lifted.txt 204\nDELETE ~/pay.txt 204").await;
    office.forget_deletions().await;
    let listed = json!({"NodeID": id, "Path": "common-files/lifted.txt"});
    assert!(office.deleted_paths().await.as_array().is_some_and(|all| all.contains(&listed)));
    node.call_as(admin, "POST", "/a/acl/bulk/delete", json!({"RoleID": bob.id, "NodeID": id}))
        .await;
    let datasources = node.metadata.system_stale().datasources().expect("they can be read");
    let common = datasources.iter().find(|it| it.name == "pydiods1").expect("it exists");
    let has_one_row = async || {
        let deadline = Instant::now() + Duration::from_secs(30);
        let state = node.metadata.snapshot(GroupId(common.id), deadline).await.expect("a replica");
        read::rows::<ClosedNameKey>(state.as_ref(), &[], Direction::Forward).count() == 1
    };
    node.eventually("the sweep of closed names", has_one_row).await;
    office.create(&["common-files/lifted.txt", "common-files/pay.txt"]).await;
    office.play(bob, "GET ~/lifted.txt 200\nGET ~/pay.txt 404").await;

    // An heir that is opened alone takes its name out of the lineage.
    office.play(ana, "PUT ~/pay.txt.bak x 201").await;
    office.lift_rows(bob, "pay.txt", 200).await;
    office.play(ana, "DELETE ~/pay.txt 204\nPUT ~/pay.txt x 201").await;
    office.play(bob, "GET ~/pay.txt 200\nGET ~/pay.txt.bak 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_editors_copy_has_the_restrictions_of_its_original() {
    let office = Office::lasting(&["common-files/pay.txt", "common-files/tagged.txt"]).await;
    let Office { ana, bob, .. } = &office;
    office.close_to_bob("pay.txt").await;
    office.classify("tagged.txt", "secret").await;
    office.rule("read", "NodeMeta:class", "secret").await;
    let copies = [
        ".pay.txt.swp",
        ".pay.txt.swo",
        "%23pay.txt%23",
        "pay.txt%7E",
        "pay.txt.BAK",
        "pay.txt.save",
        ".pay.txt.kate-swp",
        ".pay.txt.un%7E",
    ];
    for (copy, address) in copies.iter().zip(["/dav", "/a/skep/files", "/io"].iter().cycle()) {
        office.change_at(address, "PUT", copy).await;
    }
    office.only_ana_reads(&copies).await;
    let script = "COPY ~/pay.txt ~/pay.txt.old 201\nPUT ~/part x 201\nMOVE ~/part ~/pay.txt.tmp 201
                  MKCOL ~/pay.txt.sb-1-a 201\nPUT ~/pay.txt.sb-1-a/pay.txt x 201
                  PUT ~/.tagged.txt.swp x 201\nPUT ~/pay.txt.pdf x 201\nPUT ~/old-pay.txt x 201";
    office.play(ana, script).await;
    office.only_ana_reads(&["pay.txt.old", "pay.txt.tmp", "pay.txt.sb-1-a/pay.txt"]).await;
    office.only_ana_reads(&[".tagged.txt.swp"]).await;
    // Bob could not have edited the original, so his file is his own.
    let script = "GET ~/pay.txt.pdf 200\nGET ~/old-pay.txt 200
                  PUT ~/.pay.txt.swn his 201\nGET ~/.pay.txt.swn 200";
    office.play(bob, script).await;
    office.play(ana, "DELETE ~/pay.txt.old 204\nDELETE ~/pay.txt 204").await;
    office.forget_deletions().await;
    assert_eq!(column(&office.deleted_paths().await, "/Path"), ["common-files/pay.txt"]);
    office.play(ana, "PUT ~/pay.txt.old x 201").await;
    office.only_ana_reads(&["pay.txt.old"]).await;
    office.node.stop().await;
}
