//! Tests that search finds what people mean, in any script and encoding.

use proptest::prelude::Strategy;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::json;
use tempfile::TempDir;

use super::{find, while_indexing};
use crate::harness::Node;
use crate::rest::texts::encoded;

/// A name, a text, and queries that find only this file.
const FILES: [(&str, &str, &[&str]); 14] = [
    ("QuarterlyBudget2027.md", "", &["budget", "get2027", "erlybud", "budgte"]),
    ("Jahresbericht.txt", "", &["bericht"]),
    ("2031年度会議資料.txt", "", &["会議資料", "年度", "2031年", "議"]),
    ("Отчёт.txt", "ΟΔΌΣ Straße Łódź İzmir", &["отчет", "οδος", "STRASSE", "lodz", "izmir"]),
    ("1.txt", "北京大学的预算报告。", &["北京", "预算报告", "预"]),
    ("2.txt", "東京都のｶﾞｲﾄﾞ、ＷＩＤＥ", &["東京", "ガイド", "wide"]),
    ("3.txt", "서울특별시에서", &["서울", "특별시"]),
    ("4.txt", "รายงานงบประมาณประจำปี", &["งบประมาณ"]),
    ("5.txt", "مُحَمَّد שָׁלוֹם हिन्दी", &["محمد", "שלום", "हिन्दी"]),
    ("6.txt", "Ko\u{308}hler, Ver\u{ad}trag", &["Köhler", "kohler", "vertrag"]),
    ("README", "two invoices for the red\nzebrafish", &["invoice", "inv", "\"red zebrafish\""]),
    ("a.php", "zebrafish red contracts", &["„zebrafish red“", "contarct", "\"contra"]),
    ("7.txt", "house", &["house"]),
    ("8.txt", "mouse", &["mouse"]),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parts_scripts_phrases_and_typos_are_found() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.admin().await;
    let files = FILES.map(|(name, text, _)| {
        json!({"Type": "PUT_FILE", "Path": format!("common-files/{name}"), "Contents": text})
    });
    node.call_as(&admin, "POST", "/a/tree/batch", json!({"Operations": files})).await;
    for (encoding, mark) in [("utf-16le", "\u{feff}"), ("utf-16be", "\u{feff}"), ("latin1", "")] {
        let path = format!("/dav/common-files/{encoding}.txt");
        node.dav("PUT", &path, &[], encoded(&format!("{mark}Angebot für Müller"), encoding)).await;
    }
    let mut book = rust_xlsxwriter::Workbook::new();
    let sheet = book.add_worksheet_with_constant_memory().unwrap();
    sheet.write(0, 0, "Smith & Sons").unwrap().write(0, 1, 48_151).unwrap();
    node.dav("PUT", "/dav/common-files/a.xlsx", &[], book.save_to_buffer().unwrap()).await;
    let found = async |query: &str| find(&node, &admin.token, json!({"FreeString": query})).await;
    while_indexing(&node, folder.path(), async {
        for (name, _, queries) in FILES {
            for &query in queries {
                assert_eq!(found(query).await, [format!("common-files/{name}")], "{query}");
            }
        }
        assert_eq!(found("\"für Müller\"").await.len(), 3);
        assert_eq!(found("\"smith sons\" 48151").await, ["common-files/a.xlsx"]);
        for query in ["京北", "カイト", "\"invoice\"", "\"two zebrafish\"", "48152", "cnotarct"]
        {
            assert!(found(query).await.is_empty(), "{query}");
        }
        for (query, passage, is_approximate) in [
            ("预算", json!(["北京大学的", "预算", "报告。"]), false),
            ("contarct", json!(["zebrafish red ", "contracts", ""]), true),
            ("bericht", json!([]), false),
        ] {
            let asked = json!({"Query": {"FreeString": query}, "WithPassages": true});
            let answer = node.call_as(&admin, "POST", "/a/search/nodes", asked).await;
            assert_eq!(answer["Passages"], json!([passage]), "{query}");
            assert_eq!(answer["Approximate"], is_approximate, "{query}");
        }
    })
    .await;
    node.stop().await;
}

/// With two letters, nearly every name is a false candidate, so searches need all of their rounds.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn parts_of_names_agree_with_a_plain_comparison() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let (admin, mut runner) = (node.admin().await, TestRunner::deterministic());
    let mut draw = |pattern: &str| pattern.new_tree(&mut runner).unwrap().current();
    let paths: Vec<String> =
        (0..600).map(|n| format!("common-files/{n}{}", draw("[12]{24}"))).collect();
    for some in paths.chunks(200) {
        let files: Vec<_> =
            some.iter().map(|path| json!({"Type": "PUT_FILE", "Path": path})).collect();
        node.call_as(&admin, "POST", "/a/tree/batch", json!({"Operations": files})).await;
    }
    let parts: Vec<String> = (0..20).map(|_| draw("[12]{9,14}")).collect();
    while_indexing(&node, folder.path(), async {
        for part in &parts {
            let all = find(&node, &admin.token, json!({"FileName": part})).await;
            assert!(all.iter().all(|path| path.contains(part.as_str())), "{part}");
            assert_eq!(all.len(), paths.iter().filter(|path| path.contains(part.as_str())).count());
            let asked = json!({"Query": {"FileName": part}, "Size": 1});
            let best = node.call_as(&admin, "POST", "/a/search/nodes", asked).await;
            assert_eq!(best["Results"][0]["Path"], json!(all.first()), "{part}");
        }
    })
    .await;
    node.stop().await;
}
