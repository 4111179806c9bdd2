//! Tests the undo of a period in which the author has both created and ruined files.

use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_api::service::paths::instant;
use skep_metadata::level::Level;

use super::undoing::undo;
use crate::access::{Office, now};
use crate::harness::Node;
use crate::people_fixtures::{Person, column};

/// Plays WebDAV requests such as `PUT a good`, in a folder.
async fn play(office: &Office, who: &Person, folder: &str, script: &str) {
    for line in script.split(", ") {
        let mut words = line.split(' ');
        let method = words.next().expect("a method");
        let path = format!("{folder}/{}", words.next().expect("a name"));
        let extra = words.next().unwrap_or_default();
        let extra = if method == "MOVE" { format!("{folder}/{extra}") } else { extra.to_owned() };
        let answer = office.dav(who, method, &path, &extra).await;
        assert!(answer.status.is_success(), "{folder}: {line}: {}", answer.text());
    }
}

async fn content(office: &Office, path: &str) -> Option<String> {
    let answer = office.dav(&office.ana, "GET", path, "").await;
    answer.status.is_success().then(|| answer.text())
}

fn sorted(list: &Value, field: &str) -> Vec<String> {
    let mut values = column(list, field);
    values.sort();
    values
}

fn with_offer(request: &Value, report: &Value) -> Value {
    assert_ne!(report["MendSince"], "", "{report}");
    let mut request = request.clone();
    request["MendSince"] = report["MendSince"].clone();
    request
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_kind_of_ruin_is_named_spared_and_mended() {
    let office = Office::with(&["common-files/old"]).await;
    let Office { node, ana, .. } = &office;
    let worker = node.start_worker();
    for (number, (damage, reason)) in [
        ("PUT d/x bad", "Overwritten"),
        ("PUT d/x bad, PUT d/x worse, MOVE d/x d/x.locked", "Overwritten"),
        ("PUT d/x , PUT d/x bad", "Overwritten"),
        ("DELETE d/x", "Deleted"),
        ("PUT d/x bad, DELETE d/x", "Deleted"),
        ("DELETE d", "Deleted"),
        ("DELETE d/x, DELETE d", "Deleted"),
        ("PUT d/x.locked bad, DELETE d/x", "Deleted"),
        ("PUT d/y bad, MOVE d/y d/x", "Overwritten"),
        ("MOVE d/x d/x~, PUT d/x bad, DELETE d/x~", "Overwritten"),
    ]
    .into_iter()
    .enumerate()
    {
        let folder = &format!("common-files/old/{number}");
        let request = json!({"Since": now(), "RecycleNew": true});
        play(&office, ana, "common-files/old", &format!("MKCOL {number}")).await;
        play(&office, ana, folder, "MKCOL d, PUT d/x good, PUT note new").await;
        play(&office, ana, folder, damage).await;
        let first = undo(&office, ana, request.clone()).await;
        assert_eq!(column(&first["Ruined"], "/Reason"), [reason], "{damage}: {first}");
        assert!(column(&first["Ruined"], "/Path")[0].starts_with(&format!("{folder}/d/x")));
        assert_eq!([&first["RuinedCount"], &first["ConflictCount"]], [1, 0], "{damage}: {first}");
        assert_eq!(content(&office, &format!("{folder}/note")).await, None, "{damage}");
        // The repetition must not take the mended file for a new one.
        for _ in 0..2 {
            let done = undo(&office, ana, with_offer(&request, &first)).await;
            assert_eq!([&done["RuinedCount"], &done["ConflictCount"]], [0, 0], "{damage}: {done}");
            let found = content(&office, &format!("{folder}/d/x")).await;
            assert_eq!(found.as_deref(), Some("good"), "{damage}: {done}");
            assert_eq!(content(&office, &format!("{folder}/d/x.locked")).await, None, "{damage}");
        }
    }
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn uploads_and_saves_that_destroy_nothing_are_no_ruins() {
    let office = Office::with(&["common-files/old.txt"]).await;
    let Office { node, ana, .. } = &office;
    let worker = node.start_worker();
    let since = now();
    for script in [
        "PUT mounted , PUT mounted good",
        "PUT same good, PUT same good",
        "PUT empty , DELETE empty, MKCOL d, DELETE d",
        "PUT up.partial good, MOVE up.partial up",
        "PUT ~$old.txt ana, DELETE ~$old.txt",
        "PUT a.tmp one, MOVE a.tmp old.txt",
        "PUT b.tmp two, MOVE old.txt c.tmp, MOVE b.tmp old.txt, DELETE c.tmp",
    ] {
        play(&office, ana, "common-files", script).await;
    }
    let done = undo(&office, ana, json!({"Since": since, "RecycleNew": true})).await;
    assert_eq!([&done["RuinedCount"], &done["Recycled"]], [0, 3], "{done}");
    assert_eq!(done["MendSince"], "");
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_job_does_both_undos_in_all_workspaces_also_during_an_upgrade() {
    for level in [Level::FIVE, Level::NEWEST] {
        let office = Office::on(Node::start_at_level(level, AppOptions::default()).await).await;
        let Office { node, ana, bob, .. } = &office;
        let worker = node.start_worker();
        let folders = ["common-files", "personal-files"];
        let mut request = json!({"Since": "", "DryRun": true});
        for script in ["PUT old good", "PUT a good, PUT b good, PUT old edited"] {
            request["Since"] = json!(now());
            for folder in folders {
                play(&office, ana, folder, script).await;
            }
        }
        for folder in folders {
            play(&office, ana, folder, "PUT a bad, DELETE b, PUT old bad").await;
        }
        play(&office, bob, "common-files", "PUT other bob").await;
        let preview = undo(&office, ana, request.clone()).await;
        let ruined = ["common-files/a", "common-files/b", "personal-files/a", "personal-files/b"];
        assert_eq!(sorted(&preview["Ruined"], "/Path"), ruined, "{preview}");
        assert_eq!(preview["RuinedComplete"], level >= Level::SIX);
        let mut request = with_offer(&request, &preview);
        let mut done = Value::Null;
        for is_preview in [true, false] {
            request["DryRun"] = json!(is_preview);
            done = undo(&office, ana, request.clone()).await;
            let counts = ["Reverted", "Undeleted", "RuinedCount", "ConflictCount"];
            assert_eq!(counts.map(|it| &done[it]), [4, 2, 0, 0], "{done}");
        }
        for path in ruined.into_iter().chain(["common-files/old", "personal-files/old"]) {
            assert_eq!(content(&office, path).await.as_deref(), Some("good"), "{path}");
        }
        assert_eq!(content(&office, "common-files/other").await.as_deref(), Some("bob"));

        let back = json!({"Since": done["Until"], "Credential": done["UndoCredential"]});
        undo(&office, ana, back).await;
        assert_eq!(content(&office, ruined[0]).await.as_deref(), Some("bad"));
        assert_eq!(content(&office, ruined[1]).await, None);
        worker.stop().await;
        office.node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_largest_burst_is_offered_and_the_rest_stays_named() {
    let office = Office::with(&[]).await;
    let Office { node, ana, .. } = &office;
    let worker = node.start_worker();
    let request = json!({"Since": instant::show(node.clock.micros())});
    let (laptop, _) = office.with_token(ana, json!({})).await;
    let folder = "common-files";
    play(&office, &laptop, folder, "PUT a good, PUT b good, PUT c draft, PUT c final").await;
    node.skip_seconds(601).await;
    play(&office, &laptop, folder, "PUT a bad, PUT b bad, PUT c bad").await;
    let first = undo(&office, &laptop, request.clone()).await;
    let second = undo(&office, &laptop, with_offer(&request, &first)).await;
    assert_eq!(content(&office, "common-files/a").await.as_deref(), Some("good"));
    assert_eq!(content(&office, "common-files/c").await.as_deref(), Some("final"));
    assert_eq!(column(&second["Ruined"], "/Path"), ["common-files/c"], "{second}");
    let third = undo(&office, &laptop, with_offer(&request, &second)).await;
    assert_eq!(third["RuinedCount"], 0, "{third}");
    assert_eq!(content(&office, "common-files/c").await.as_deref(), Some("draft"));
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ruin_is_named_although_a_colleague_has_moved_or_deleted_it() {
    let office = Office::with(&["common-files/old.txt", "common-files/d"]).await;
    let Office { node, ana, bob, .. } = &office;
    let worker = node.start_worker();
    let since = now();
    let folder = "common-files";
    play(&office, ana, folder, "PUT a good, PUT b good, PUT d/c good").await;
    play(&office, ana, folder, "PUT a bad, PUT b bad, PUT d/c bad, PUT old.txt bad").await;
    play(&office, bob, folder, "MOVE a moved, DELETE b, DELETE d, MOVE old.txt older.txt").await;
    play(&office, ana, folder, "PUT older.txt worse").await;
    for _ in 0..2 {
        let done = undo(&office, ana, json!({"Since": since, "RecycleNew": true})).await;
        let conflicts = sorted(&done["Conflicts"], "/Path");
        assert_eq!(conflicts, ["common-files/moved", "common-files/older.txt"], "{done}");
        assert_eq!(sorted(&done["Ruined"], "/Path"), ["common-files/b", "common-files/d/c"]);
        assert_eq!(column(&done["Ruined"], "/Reason"), ["ChangedLater"; 2]);
        assert_eq!(done["MendSince"], "");
    }
    worker.stop().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_undo_asks_for_consent_first_and_names_nothing_hidden() {
    let office = Office::with(&["common-files/old.txt", "common-files/secret"]).await;
    let Office { node, admin, ana, bob } = &office;
    let worker = node.start_worker();
    office.set(&bob.id, "deny", "common-files/secret").await;
    let request = json!({"By": "ana", "Since": now()});
    play(&office, ana, "common-files", "PUT secret/a good, PUT b good").await;
    play(&office, ana, "personal-files", "PUT c good, PUT c bad").await;
    play(&office, ana, "common-files", "PUT secret/a bad, PUT b bad, PUT old.txt bad").await;
    node.create_link(&ana.token, "common-files/b", &["Download"]).await;
    let mut preview = request.clone();
    preview["DryRun"] = json!(true);
    let seen = undo(&office, admin, preview.clone()).await;
    assert_eq!(seen["RuinedCount"], 3, "{seen}");
    assert_eq!(sorted(&seen["Ruined"], "/Path"), ["common-files/b", "common-files/secret/a"]);
    assert_eq!(seen["NeedsConsent"], false);
    assert_eq!(undo(&office, admin, with_offer(&preview, &seen)).await["NeedsConsent"], true);
    let refused = undo(&office, admin, with_offer(&request, &seen)).await;
    assert_eq!(refused["ErrorCode"], "into-shares", "{refused}");
    assert_eq!(content(&office, "common-files/old.txt").await.as_deref(), Some("bad"));

    preview["Path"] = json!("common-files");
    let seen = undo(&office, bob, preview).await;
    assert_eq!(column(&seen["Ruined"], "/Path"), ["common-files/b"], "{seen}");
    assert_eq!(seen["RuinedCount"], 1);
    worker.stop().await;
    office.node.stop().await;
}
