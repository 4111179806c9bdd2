//! Tests that a list of people is understood as spreadsheets write it, or refused with the cause.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::Strategy;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use super::encoded;
use crate::harness::Node;

async fn check(node: &Node, token: &str, file: &[u8]) -> Value {
    let body = json!({"File": STANDARD.encode(file)});
    let answer = node.rest(token, "POST", "/a/skep/people/check-import", &body).await;
    assert!(answer.status == 200 || answer.status == 400, "{}", answer.text());
    answer.json()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_layout_gives_the_same_person() {
    let node = Node::start().await;
    let token = node.token().await;
    for (line, file) in [
        (2, "username, name\njm, \"Jürgen Müller\" "),
        (3, "sep=;\r\nUsername;Name;\r\nJM;Jürgen Müller;\r\n;;\r\n"),
        (6, "Staff, \"all\n\nRoom\tUser name\tNAME\n\n\t\t\n1\tjm\tJürgen Müller\n"),
        (2, "login,name\njm,\"Jürgen\n Müller\0\""),
        (2, "Username,Name,Surname\njm,Jürgen,Müller"),
        (2, "Username,Name,Surname\njm,Jürgen Müller,MÜLLER"),
        (2, "Benutzername|Name|Vorname\rjm|Müller|Jürgen\r"),
    ] {
        for (encoding, mark, chosen) in [
            ("utf-8", "", ""),
            ("utf-16le", "\u{feff}", ""),
            ("latin1", "", ""),
            ("macintosh", "", "macintosh"),
        ] {
            let bytes = encoded(&format!("{mark}{file}"), encoding);
            let body = json!({"File": STANDARD.encode(bytes), "Encoding": chosen});
            let answer = node.rest(&token, "POST", "/a/skep/people/check-import", &body).await;
            let rows = answer.json()["Rows"].take();
            let expected = json!([{
                "Line": line, "Login": "jm", "Attributes": {"displayName": "Jürgen Müller"},
                "Problem": "", "CreateOnly": true, "GroupPath": "", "Password": "",
            }]);
            assert_eq!(rows, expected, "{encoding}: {file}");
        }
    }
    let mut runner = TestRunner::deterministic();
    for _ in 0..50 {
        let cell = "[aü,;\" \t\n]{0,12}".new_tree(&mut runner).unwrap().current();
        let quoted = format!("login,password\njm, \"{}\" \n", cell.replace('"', "\"\""));
        assert_eq!(check(&node, &token, quoted.as_bytes()).await["Rows"][0]["Password"], cell);
        check(&node, &token, format!("login,name\n{cell}").as_bytes()).await;
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_fault_is_named() {
    let node = Node::start().await;
    let token = node.token().await;
    for (file, cause) in [
        ("name\nBen", "must be called username"),
        ("login,username\na,b", "mean the same"),
        ("login,name\na,b\nc,\"d\ne,f", "in line 3 is never closed"),
        ("login,name\nrb,Roth, Ben", "more cells"),
        ("login,name\nrb;Ben", "another separator"),
        ("login\nrb\nRB", "line 2 has the same username"),
        ("login,password\nrb,short", "at least 8"),
        ("login,email\nrb,Ben", "not an email address"),
        ("login,group\nrb,Sales", "the user group /Sales"),
        ("login,name\njm,J\u{81}rgen", "unreadable characters"),
        ("login,name\nrk,Ren‚", "unreadable characters"),
        ("login,group\na,Sales\nb,sales/North", "also spelled /Sales"),
        ("login,group\na,Straße/Süd\nb,Straße / ＳÜD", "also spelled /Straße/Süd"),
        ("login,group\nrb,#N/A", "the error #N/A"),
        ("login,name\nlogin,first", "like a note"),
        ("login\n---", "like a note"),
        ("login\nr:b", "colon"),
        ("PK\u{3}\u{4}\0\0", "save the sheet as CSV"),
    ] {
        let answer = check(&node, &token, file.as_bytes()).await.to_string();
        assert!(answer.contains(cause), "{file}: {answer}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_workbook_is_read_as_it_looks_and_names_its_missing_groups() {
    let node = Node::start().await;
    let token = node.token().await;
    let mut book = rust_xlsxwriter::Workbook::new();
    book.add_worksheet();
    let sheet = book.add_worksheet().set_name("Staff").unwrap();
    sheet.write_row(2, 1, ["Username", "Name", "Group"]).unwrap();
    sheet.write_row(3, 1, ["jm", "Müller,\n\"Jürgen\""]).unwrap();
    sheet.merge_range(3, 3, 5, 3, "Sales / North", &rust_xlsxwriter::Format::new()).unwrap();
    let padded = rust_xlsxwriter::Format::new().set_num_format("00000");
    sheet.write_with_format(4, 1, 42, &padded).unwrap();
    let file = STANDARD.encode(book.save_to_buffer().unwrap());
    for accepts in [false, true] {
        let body = json!({"File": file, "AcceptMissingGroups": accepts});
        let answer = node.rest(&token, "POST", "/a/skep/people/check-import", &body).await.json();
        assert_eq!(answer["Sheet"], "Staff", "{answer}");
        assert_eq!(answer["MissingGroups"], json!(["/Sales", "/Sales/North"]));
        let rows = &answer["Rows"];
        assert_eq!(rows[0]["Problem"] == "", accepts, "{answer}");
        assert_eq!(rows[0]["GroupPath"], "/Sales/North");
        assert_eq!(rows[0]["Attributes"]["displayName"], "Müller, \"Jürgen\"");
        assert_eq!(rows[1]["Login"], "00042");
        assert_eq!(rows[1]["Line"], 5);
        assert_eq!(rows[1]["GroupPath"], "/Sales/North");
        assert_eq!(rows[2], Value::Null);
    }
    let mut covered = rust_xlsxwriter::Workbook::new();
    covered.add_worksheet().set_name("Cover").unwrap().write(0, 0, "Our staff").unwrap();
    let answer = check(&node, &token, &covered.save_to_buffer().unwrap()).await.to_string();
    assert!(answer.contains("only the sheet Cover was read"), "{answer}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_account_gets_another_address_only_on_request() {
    let node = Node::start().await;
    let token = node.token().await;
    let attributes = json!({"displayName": "Ben Roth", "email": "ben@example.org"});
    node.person_with("ben", json!({"Attributes": attributes})).await;
    // The first administrator has no address to replace.
    for login in ["BEN", "admin"] {
        let file = format!("login,name,email\n{login},Benita Fox,benita@example.org");
        let row = check(&node, &token, file.as_bytes()).await["Rows"][0].take();
        assert!(row["Problem"].to_string().contains("could open it"), "{row}");
        let path = format!("/a/user/{}", login.to_lowercase());
        assert_eq!(node.rest(&token, "PUT", &path, &row).await.status, 409, "a careless script");

        let body = json!({"File": STANDARD.encode(file), "AcceptNewAddresses": true});
        let answer = node.rest(&token, "POST", "/a/skep/people/check-import", &body).await.json();
        assert_eq!(answer["Rows"][0]["Problem"], "", "{answer}");
        assert_eq!(answer["Rows"][0]["CreateOnly"], false);
        assert_eq!(answer["Existing"][0]["GetsAddress"], true);
    }
    let answer = check(&node, &token, b"login,name,email\nben,Ben Fox,Ben@example.org").await;
    assert_eq!(answer["Rows"][0]["Problem"], "", "{answer}");
    let was = json!([{
        "Line": 2, "Name": "Ben Roth", "Email": "ben@example.org", "GroupPath": "/",
        "GetsAddress": false,
    }]);
    assert_eq!(answer["Existing"], was);
    node.stop().await;
}
