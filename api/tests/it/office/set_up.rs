//! Tests the settings, the editor's discovery document, and blank documents.

use std::io::{Cursor, Read};
use std::sync::Arc;

use serde_json::{Value, json};
use skep_api::app::AppOptions;

use super::{FILE, OPEN, SETTINGS};
use crate::access::Office;
use crate::harness::stand_in_editor::{DISCOVERY, EditorSession, StandInEditor};
use crate::harness::{FakePort, Node};
use crate::people_fixtures::text_of;

const NEW: &str = "/a/skep/office/new";
const TEST: &str = "/a/skep/office/test";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn settings_are_tested_and_the_editors_templates_are_filled() {
    let office = Office::with(&[FILE, "common-files/a.Docx", "common-files/b.js"]).await;
    let Office { node, admin, ana, .. } = &office;
    let editor = StandInEditor::start().await;
    for (field, wrong) in [
        ("Networks", json!([])),
        ("Networks", json!(["anywhere"])),
        ("SkepUrl", json!("")),
        ("EditorUrl", json!("ftp://editor.example")),
    ] {
        let mut settings = editor.settings();
        settings[field] = wrong;
        let refused = node.rest(&admin.token, "PUT", SETTINGS, &settings).await;
        assert!(refused.status == 400 && refused.text().contains(field), "{}", refused.text());
    }
    let tested = node.call_as(admin, "POST", TEST, editor.settings()).await;
    assert_eq!(tested["Formats"], json!({"Edited": ["docx", "txt"], "Viewed": ["pdf"]}));
    let start = async || node.call_as(ana, "GET", "/a/skep/start", Value::Null).await;
    assert_eq!(start().await["Office"], Value::Null);
    assert_eq!(node.status_as(ana, "POST", OPEN, json!({"Path": FILE})).await, 409);
    node.call_as(admin, "PUT", SETTINGS, editor.settings()).await;
    assert_eq!(start().await["Office"], tested["Formats"]);

    for (path, start) in [
        (FILE, "browser/1a2b/cool.html?lang=de-DE&WOPISrc="),
        ("common-files/a.Docx", "word/edit?rs=de-DE&lang=de-DE&wopisrc="),
    ] {
        let form =
            node.call_as(ana, "POST", OPEN, json!({"Path": path, "Language": "de-DE"})).await;
        let url = text_of(&form["Url"]);
        let source = url.strip_prefix(&format!("https://editor.example/{start}")).expect(&url);
        let source = percent_encoding::percent_decode_str(source).decode_utf8_lossy();
        assert_eq!(source, format!("https://skep.example/_/wopi/files/{}", office.id(path).await));
    }
    for wrong in [json!({"Path": "common-files/b.js"}), json!({"Path": FILE, "Language": "a&b"})] {
        assert_eq!(node.status_as(ana, "POST", OPEN, wrong).await, 400);
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_address_for_browsers_is_shown_and_must_suit_an_https_site() {
    let public_url = Some("https://files.example".to_owned());
    let node = Node::start_with(AppOptions { public_url, ..AppOptions::default() }).await;
    let admin = node.admin().await;
    let editor = StandInEditor::start().await;
    node.call_as(&admin, "PUT", SETTINGS, editor.settings()).await;
    let shown = node.call_as(&admin, "GET", SETTINGS, Value::Null).await;
    assert_eq!(shown["BrowserOrigin"], "https://editor.example");
    editor.answer_with(Some(&DISCOVERY.replace("https://editor.example", "http://inner:9980")));
    for (method, path) in [("PUT", SETTINGS), ("POST", TEST)] {
        let refused = node.rest(&admin.token, method, path, &editor.settings()).await;
        assert_eq!(refused.status, 400);
        let why = refused.text();
        assert!(why.contains("http://inner:9980") && why.contains("server_name"), "{why}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hanging_editor_stops_only_the_opening_and_the_status_says_so() {
    let port = Arc::new(FakePort::default());
    let node = Node::start_behind(Arc::clone(&port)).await;
    let admin = node.admin().await;
    let office = Office { ana: admin.clone(), bob: admin.clone(), admin, node };
    let Office { node, admin, .. } = &office;
    office.create(&[FILE]).await;
    let editor = StandInEditor::start().await;
    let mut settings = editor.settings();
    node.call_as(admin, "PUT", SETTINGS, settings.clone()).await;
    let session =
        EditorSession::of(&node.call_as(admin, "POST", OPEN, json!({"Path": FILE})).await);
    // Other settings make the node forget the editor's last answer.
    settings["SkepUrl"] = json!("https://other.example");
    node.call_as(admin, "PUT", SETTINGS, settings).await;
    editor.answer_with(None);
    let (status, ()) = tokio::join!(
        node.status_as(admin, "POST", OPEN, json!({"Path": FILE})),
        office.expect_wopi(&session, "LOCK a 200\nPUT a 200\nGET 200"),
    );
    assert_eq!(status, 503);
    let warnings = || port.outages.warnings(&node.metadata.system_stale());
    assert!(warnings()[0].text.contains("in time"), "{:?}", warnings());
    node.call_as(admin, "DELETE", SETTINGS, Value::Null).await;
    assert!(warnings().is_empty());
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nonsense_in_place_of_discovery_is_refused() {
    let (office, editor) = Office::editing(&[]).await;
    let test = async |text: &str| {
        editor.answer_with(Some(text));
        office.node.rest(&office.admin.token, "POST", TEST, &json!({})).await
    };
    for nonsense in [
        "<html>Welcome</html>".to_owned(),
        "<a b='/>'>".repeat(90_000),
        " ".repeat(2 << 20) + DISCOVERY,
        DISCOVERY.replace(".example", ".example;script-src"),
    ] {
        let refused = test(&nonsense).await;
        assert!(
            refused.status == 400 && refused.text().contains("its answer"),
            "{}",
            refused.text()
        );
    }
    // Each round cuts a piece out, at places that a fixed generator draws.
    let mut state = 1_usize;
    let mut draw = |bound: usize| {
        state = state.wrapping_mul(1_103_515_245).wrapping_add(12_345);
        (state >> 16) % bound
    };
    for _ in 0..60 {
        let start = draw(DISCOVERY.len() - 8);
        let text = [&DISCOVERY[..start], &DISCOVERY[start + draw(8)..]].concat();
        let answer = test(&text).await;
        assert!(answer.status == 200 || answer.status == 400, "{text}");
        assert!(!answer.text().contains("panic") && !answer.text().contains(r#""js""#), "{text}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_blank_document_has_every_part_that_it_names_and_replaces_nothing() {
    let (office, _editor) = Office::editing(&[]).await;
    let Office { node, ana, .. } = &office;
    for extension in ["docx", "xlsx", "pptx"] {
        let path = format!("personal-files/new.{extension}");
        let made = node.call_as(ana, "POST", NEW, json!({"Path": path})).await;
        assert_eq!(made["Uuid"], office.id(&path).await);
        assert_eq!(node.status_as(ana, "POST", NEW, json!({"Path": path})).await, 412);
        let bytes = office.dav(ana, "GET", &path, "").await.body;
        let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).expect("an archive");
        let mut named = Vec::new();
        for index in 0..archive.len() {
            let mut xml = String::new();
            archive.by_index(index).expect("a part").read_to_string(&mut xml).expect("a text");
            let part = roxmltree::Document::parse(&xml).expect(&xml);
            named.extend(
                part.descendants().filter_map(|it| Some(it.attribute("PartName")?.to_owned())),
            );
        }
        assert!(!named.is_empty() && named.iter().all(|name| archive.by_name(&name[1..]).is_ok()));
    }
    assert_eq!(node.status_as(ana, "POST", NEW, json!({"Path": "common-files/a.exe"})).await, 400);
    office.node.stop().await;
}
