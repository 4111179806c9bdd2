//! Tests what the audit log records, and how it is searched, followed, counted and exported.

use std::io::{Cursor, read_to_string};

use serde_json::{Value, json};

use super::{OFFICE, Office};
use crate::people_fixtures::column;

/// Lets Bob write one file for each number, in two datasources by turns.
async fn write_files(office: &Office, numbers: std::ops::Range<usize>) -> Vec<String> {
    let mut paths = Vec::new();
    for number in numbers {
        let path = format!("/dav/{}-files/{number}", ["common", "personal"][number % 2]);
        office.expect(&office.bob, &[(&format!("PUT {path}"), 201)]).await;
        paths.push(path);
    }
    paths
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lines_carry_the_facts_of_their_request() {
    let office = Office::start().await;
    office.expect(&office.bob, &[("PUT ~/a", 201), ("GET ~/a", 200)]).await;
    for (id, method) in [("22", "PUT"), ("21", "GET")] {
        let line = office.logs(&format!("+MsgId:{id}")).await[0].take();
        let expected = json!({
            "UserName": "bob", "UserUuid": office.bob.id, "Profile": "standard", "Node": 1,
            "RemoteAddress": OFFICE, "UserAgent": "=tester", "RequestMethod": method,
            "NodePath": "common-files/a", "NodeUuid": office.uuid("a").await, "TransferSize": "4",
            "WsUuid": "04040404-0404-0404-0404-040404040404", "Level": "info",
            "Protocol": "webdav",
        });
        for (field, value) in expected.as_object().unwrap() {
            assert_eq!(&line[field], value, "{field} of {line}");
        }
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reads_get_one_line_for_each_version_as_the_settings_say() {
    let office = Office::start().await;
    let settings = office.call("GET /a/skep/audit/settings", &Value::Null).await;
    assert_eq!(settings, json!({"Days": 90, "Reads": "downloads"}));
    office.expect(&office.bob, &[("PUT ~/a", 201), ("HEAD ~/a", 200)]).await;
    for (reads, actions) in
        [("none", ""), ("downloads", "download"), ("all", "read list download download")]
    {
        office.call("PUT /a/skep/audit/settings", &json!({"Days": 30, "Reads": reads})).await;
        let steps = [("PUT ~/a", 204), ("GET ~/a", 200), ("GET ~/a", 200), ("PROPFIND ~", 207)];
        office.expect(&office.bob, &steps).await;
        office.expect(&office.bob, &[("GET /a/tree/stat/common-files/a", 200)]).await;
        let lines = office.logs("MsgId:12 MsgId:13 MsgId:21").await;
        assert_eq!(column(&lines, "/Action").join(" "), actions);
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn filters_select_exactly_their_lines() {
    let office = Office::start().await;
    let steps = [("MKCOL ~/My%20Plans", 201), ("PUT ~/a", 201), ("POST /a/log/audit", 403)];
    office.expect(&office.bob, &steps).await;
    for (query, actions) in [
        ("", "request write-file create-folder"),
        ("-Outcome:done", "request"),
        ("+Level:info -MsgId:22", "create-folder"),
        ("Action:request Action:write-file", "request write-file"),
        ("\"my plans\"", "create-folder"),
        ("+NodePath:common*/*s +RemoteAddress:10.*", "create-folder"),
        ("+NodePath:common", ""),
        ("+Protocol:webdav", "write-file create-folder"),
        ("+Protocol:rest", "request"),
        ("+Ts:>1000 +Ts:<=2000", ""),
        ("+Ts:<0", ""),
    ] {
        let lines = office.logs(&format!("+UserName:\"bob\" {query}")).await;
        assert_eq!(column(&lines, "/Action").join(" "), actions, "{query}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_requests_are_refused_with_the_name_of_the_field() {
    let office = Office::start().await;
    for (line, body, word) in [
        ("POST /a/log/audit", json!({"Query": "+Colour:red"}), "Colour"),
        ("POST /a/log/audit", json!({"Query": "+Ts:yesterday"}), "Ts"),
        ("POST /a/log/audit", json!({"Query": "+MsgId:>20"}), "MsgId"),
        ("POST /a/log/audit", json!({"Query": "\"open"}), "quote"),
        ("POST /a/log/audit", json!({"Size": 1_001}), "Size"),
        ("POST /a/log/audit", json!({"Cursor": "x"}), "position"),
        ("POST /a/log/audit/export", json!({"Format": "CSV"}), "period"),
        ("POST /a/log/audit/export", json!({"Query": "+Ts:>1"}), "Format"),
        ("POST /a/log/audit/chartdata", json!({"TimeRangeType": "Y", "RefTime": 1}), "RefTime"),
        ("POST /a/skep/audit/count", json!({"Filter": ""}), "Filter"),
        ("POST /a/skep/policy/try", json!({"PolicyGroup": {}, "Since": -1}), "Since"),
        ("PUT /a/skep/audit/settings", json!({"Days": 29, "Reads": "all"}), "days"),
    ] {
        let answer = office.attempt(line, &body).await;
        assert!(answer.status == 400 && answer.text().contains(word), "{body}: {}", answer.text());
        office.expect(&office.bob, &[(line, 403)]).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_and_the_live_view_neither_miss_nor_repeat_a_line() {
    let office = Office::start().await;
    let search = async |field: &str, value: &Value| {
        office
            .call("POST /a/log/audit", &json!({"Query": "+MsgId:22", "Size": 2, field: value}))
            .await
    };
    let older = write_files(&office, 0..5).await;
    let mut page = search("Page", &json!(0)).await;
    let mut live = page["Live"].take();
    assert_eq!(column(&search("Page", &json!(2)).await["Logs"], "/RequestURI"), older[..1]);
    let newer = write_files(&office, 5..8).await;
    let mut seen = column(&page["Logs"], "/RequestURI");
    while !page["Cursor"].is_null() {
        page = search("Cursor", &page["Cursor"]).await;
        seen.extend(column(&page["Logs"], "/RequestURI"));
    }
    seen.reverse();
    for _poll in 0..4 {
        let mut page = search("After", &live).await;
        seen.extend(column(&page["Logs"], "/RequestURI").into_iter().rev());
        live = page["Live"].take();
    }
    assert_eq!(seen, [older, newer].concat());
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn charts_count_by_the_calendar() {
    let office = Office::start().await;
    write_files(&office, 0..3).await;
    for (unit, leap_day) in [
        ("H", "2024-02-29 12:00"),
        ("D", "2024-02-29"),
        ("W", "2024-02-26"),
        ("M", "2024-02-01"),
        ("Y", "2024-01-01"),
    ] {
        let mut asked = json!({"MsgId": "22", "TimeRangeType": unit});
        let chart = office.call("POST /a/log/audit/chartdata", &asked).await;
        let latest = chart["Results"].as_array().unwrap().iter().rev().take(2);
        assert_eq!(latest.map(|bucket| bucket["Count"].as_u64().unwrap()).sum::<u64>(), 3);
        asked["RefTime"] = json!(1_709_208_060);
        let chart = office.call("POST /a/log/audit/chartdata", &asked).await;
        assert_eq!(column(&chart["Results"], "/Name").last().unwrap(), leap_day);
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn exports_are_complete_harmless_and_audited() {
    let office = Office::start().await;
    let folder =
        |number| json!({"Path": format!("common-files/{number},\"x;=1"), "Type": "COLLECTION"});
    let folders: Vec<Value> = (0..300).map(folder).collect();
    office.call("POST /a/tree/create", &json!({"Nodes": folders})).await;
    let mut asked = json!({"Query": "+Ts:>1 +MsgId:11", "Format": "CSV"});
    let counted = office.call("POST /a/skep/audit/count", &asked).await;
    assert_eq!(counted, json!({"Count": 300, "Complete": true}));
    let file = office.attempt("POST /a/log/audit/export", &asked).await.body;
    let rows: Vec<_> = csv::Reader::from_reader(&file[..]).records().map(Result::unwrap).collect();
    assert_eq!(rows.len(), 300);
    assert!(file.starts_with("\u{feff}Time,".as_bytes()));
    assert_eq!((&rows[299][4], &rows[299][11]), ("common-files/299,\"x;'=1", "'=tester"));

    asked["Format"] = json!("XLSX");
    let file = office.attempt("POST /a/log/audit/export", &asked).await.body;
    let mut parts = zip::ZipArchive::new(Cursor::new(file)).unwrap();
    let sheet = read_to_string(parts.by_name("xl/worksheets/sheet1.xml").unwrap()).unwrap();
    assert_eq!(sheet.matches("<row ").count(), 301);
    assert!(sheet.contains("common-files/299,") && !sheet.contains("<f>"));
    assert!(sheet.contains(">=tester<"), "a text needs no apostrophe");
    assert_eq!(sheet.matches("<v>").count(), 5 * 300, "each row has a date and four numbers");
    let exports = column(&office.logs("+Action:export-audit").await, "/NodePath");
    assert_eq!(exports, ["+Ts:>1 +MsgId:11"; 2]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn exports_name_people_items_and_workspaces() {
    let office = Office::start().await;
    office.expect(&office.bob, &[("PUT /dav/personal-files/Notes", 201)]).await;
    office.call("PUT /a/user/bob", &json!({"Attributes": {"displayName": "=Bob Köhler"}})).await;
    let asked = json!({"Query": "+Ts:>1 +MsgId:22", "Format": "CSV"});
    let file = office.attempt("POST /a/log/audit/export", &asked).await.body;
    let row = csv::Reader::from_reader(&file[..]).records().next().unwrap().unwrap();
    let names: Vec<&str> = row.iter().skip(21).collect();
    assert_eq!(names, ["'=Bob Köhler", "Files of =Bob Köhler/Notes", "Personal Files"]);
    assert_eq!(&row[2], "bob");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_day_is_archived_once_and_a_failed_one_is_tried_again() {
    let mut office = Office::start().await;
    // A session would not last for two days.
    office.admin =
        office.node.person_with("auditor", json!({"Attributes": {"profile": "admin"}})).await;
    let choice = json!({"Path": "common-files/audit"});
    assert_eq!(office.attempt("PUT /a/skep/audit/archive", &choice).await.status, 404);
    office.expect(&office.bob, &[("MKCOL ~/audit", 201), ("PUT ~/monday", 201)]).await;
    office.call("PUT /a/skep/audit/archive", &choice).await;
    office.node.skip_seconds(25 * 3_600).await;
    office.expect(&office.bob, &[("PUT ~/tuesday", 201), ("DELETE ~/audit", 204)]).await;
    office.node.skip_seconds(25 * 3_600).await;
    office.node.app.archive_audit().await.expect_err("the folder is gone");
    let progress =
        async || office.call("GET /a/skep/audit/archive", &json!({})).await["ArchivedUntil"].take();
    assert_eq!(progress().await, 0);
    office.expect(&office.bob, &[("MKCOL ~/audit", 201)]).await;
    office.node.app.archive_audit().await.expect_err("nobody has chosen the new folder");
    assert!(office.node.names(&office.bob.token, "common-files/audit").await.is_empty());
    office.call("PUT /a/skep/audit/archive", &choice).await;
    for _ in 0..2 {
        office.node.app.archive_audit().await.expect("the days are written");
    }
    assert_ne!(progress().await, 0);
    let mut found = Vec::new();
    for name in office.node.names(&office.bob.token, "common-files/audit").await {
        let csv = office.send(OFFICE, &office.bob, &format!("GET ~/audit/{name}"), "").await.text();
        for line in csv.lines().skip(1) {
            assert_eq!(name, format!("audit-{line:.10}.csv"));
            found.extend(["monday", "tuesday"].into_iter().filter(|day| line.contains(day)));
        }
    }
    assert_eq!(found, ["monday", "tuesday"]);
    office.node.stop().await;
}
