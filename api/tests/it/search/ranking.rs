//! Tests that the best match comes first, and that search knows compounds, umlauts and folders.

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{find, while_indexing};
use crate::harness::Node;
use crate::people_fixtures::column;

/// Stores files in `common-files`, each newer than the one before. Their folders must exist.
async fn store(node: &Node, files: &[(&str, &str)]) {
    for (number, (name, text)) in files.iter().enumerate() {
        let name = percent_encoding::utf8_percent_encode(name, percent_encoding::NON_ALPHANUMERIC);
        let path = format!("/dav/common-files/{name}").replace("%2F", "/");
        let mtime = (4_000_000_000 + number).to_string();
        let stored = node.dav("PUT", &path, &[("x-oc-mtime", &mtime)], (*text).to_owned()).await;
        assert_eq!(stored.status, 201, "{path}");
    }
}

/// Checks the results of queries in one field, as paths in `common-files` and in their order.
async fn expect(node: &Node, field: &str, cases: &[(&str, &[&str])]) {
    let token = node.token().await;
    for (query, expected) in cases {
        let found = find(node, &token, json!({field: query})).await;
        let found: Vec<&str> =
            found.iter().map(|it| it.trim_start_matches("common-files/")).collect();
        assert_eq!(found, *expected, "{query}");
    }
}

async fn first_passage(node: &Node, query: &str) -> Value {
    let asked = json!({"Query": {"FreeString": query}, "WithPassages": true, "Size": 1});
    node.call_as(&node.admin().await, "POST", "/a/search/nodes", asked).await["Passages"][0].take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn typed_values_and_equal_names_come_first() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    node.mkdir("common-files/Contracts").await;
    let other = "RE-2025-0042 of 2026.txt";
    let files = [
        ("invoice.txt", "Paid in 2026, as the bank has told us long ago: RE-2026-0042"),
        ("newer.txt", "RE-2025-0042 of 03.01.2026"),
        (other, ""),
        ("exact.txt", "Invoice AB-77-004"),
        ("AB-77-0049.txt", ""),
        ("Copy AB-77-004.txt", ""),
        ("contracts.md", ""),
        ("Contracts 7.txt", ""),
        ("Old contracts.md", ""),
    ];
    store(&node, &files).await;
    while_indexing(&node, folder.path(), async {
        let cases: [(&str, &[&str]); 7] = [
            ("\"AB-77-004\"", &["Copy AB-77-004.txt", "exact.txt", "AB-77-0049.txt"]),
            ("AB-77-004", &["Copy AB-77-004.txt", "exact.txt", "AB-77-0049.txt"]),
            ("RE-2026-0042", &["invoice.txt", other, "newer.txt"]),
            ("RE 2026 0042", &[other, "newer.txt", "invoice.txt"]),
            ("03.01.2026", &["newer.txt"]),
            ("contracts", &["contracts.md", "Contracts", "Old contracts.md", "Contracts 7.txt"]),
            ("Contracts.MD", &["contracts.md", "Old contracts.md"]),
        ];
        expect(&node, "FreeString", &cases).await;
        assert_eq!(first_passage(&node, "RE-2026-0042").await[1], "RE-2026-0042");
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn compounds_and_both_spellings_of_umlauts_are_found() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let files = [
        ("a.txt", "Mietvertrag für Müller"),
        ("b.txt", "Wohnungsmietvertragsentwurf fuer Mueller"),
        ("c.txt", "Muller, pot, Auslandsu\u{308}berweisung, ISO9001zertifikat"),
        ("Müller.txt", ""),
        ("Frau Mueller.txt", ""),
    ];
    store(&node, &files).await;
    while_indexing(&node, folder.path(), async {
        let cases: [(&str, &[&str]); 11] = [
            ("Mietvertrag", &["a.txt", "b.txt"]),
            ("entwurf", &["b.txt"]),
            ("wurf", &[]),
            ("zertifikat", &["c.txt"]),
            ("Überweisung", &["c.txt"]),
            ("ueberweisung", &["c.txt"]),
            ("Müller", &["Müller.txt", "Frau Mueller.txt", "c.txt", "b.txt", "a.txt"]),
            ("Mueller", &["Müller.txt", "Frau Mueller.txt", "b.txt", "a.txt"]),
            ("\"für Müller\"", &["b.txt", "a.txt"]),
            ("\"fuer Mueller\"", &["b.txt", "a.txt"]),
            ("\"poet\"", &[]),
        ];
        expect(&node, "FreeString", &cases).await;
        assert_eq!(first_passage(&node, "entwurf").await[1], "Wohnungsmietvertragsentwurf");
        assert_eq!(first_passage(&node, "ueberweisung").await[1], "Auslandsu\u{308}berweisung");
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_filter_takes_whole_tags() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.admin().await;
    store(&node, &[("a", ""), ("b", ""), ("c", "")]).await;
    for (name, tags) in [("a", "paid, art,C++"), ("b", "not  paid,article,C#"), ("c", "Päid,🔥")]
    {
        let note = json!({"Namespace": "usermeta-tags", "JsonMeta": json!(tags).to_string()});
        let path = format!("/a/meta/set/common-files/{name}");
        node.call_as(&admin, "POST", &path, json!({"Metadatas": [note]})).await;
    }
    while_indexing(&node, folder.path(), async {
        let cases: [(&str, &[&str]); 9] = [
            (",", &[]),
            ("paid", &["c", "a"]),
            ("\"PAID\"", &["c", "a"]),
            ("not paid", &["b"]),
            ("art", &["a"]),
            ("paid, art", &["a"]),
            ("c#", &["b"]),
            ("🔥", &["c"]),
            ("pai", &[]),
        ];
        expect(&node, "Tags", &cases).await;
        let counting = json!({"Query": {"Type": "LEAF"}, "WithCounts": true});
        let answer = node.call_as(&admin, "POST", "/a/search/nodes", counting).await;
        assert_eq!(answer["Counts"]["Tags"][0]["Count"], 2, "{answer}");
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn words_may_be_in_the_names_of_the_folders_above() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.admin().await;
    for name in ["Meier", "Meier/2024", "Other"] {
        node.mkdir(&format!("common-files/{name}")).await;
    }
    let (offer, letter) = ("Meier/2024/offer.txt", "Meier/letter.txt");
    let files =
        [(offer, ""), (letter, "an offer"), ("Other/offer.txt", ""), ("a.txt", "Meier's offer")];
    store(&node, &files).await;
    // There are more newer folders of this name than a search reads at first.
    let years = (0..210)
        .map(|n| json!({"Path": format!("common-files/Other/2024 {n}"), "Type": "COLLECTION"}));
    node.call_as(&admin, "POST", "/a/tree/create", json!({"Nodes": years.collect::<Vec<_>>()}))
        .await;
    while_indexing(&node, folder.path(), async {
        let cases: [(&str, &[&str]); 4] = [
            ("2024 offer", &[offer]),
            ("Meier offer", &[offer, "a.txt", letter]),
            ("offer 202 mei", &[offer]),
            ("Meier 2024", &["Meier/2024"]),
        ];
        expect(&node, "FreeString", &cases).await;
        let inside =
            json!({"FreeString": "Meier offer", "PathPrefix": ["common-files/Meier/2024"]});
        assert_eq!(find(&node, &admin.token, inside).await, [format!("common-files/{offer}")]);
        let to = [("destination", "/dav/common-files/Schulz")];
        assert_eq!(node.dav("MOVE", "/dav/common-files/Meier", &to, "").await.status, 201);
        let renamed = ["Schulz/2024/offer.txt", "Schulz/letter.txt"];
        let cases: [(&str, &[&str]); 2] = [("Meier offer", &["a.txt"]), ("Schulz offer", &renamed)];
        expect(&node, "FreeString", &cases).await;
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_file_is_missed_however_many_folders_a_word_stands_for() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.admin().await;
    let create = async |paths: &[String]| {
        for some in paths.chunks(100) {
            let nodes = some.iter().map(|path| json!({"Path": path, "Type": "LEAF"}));
            let request = json!({"Nodes": Vec::from_iter(nodes), "Recursive": true});
            node.call_as(&admin, "POST", "/a/tree/create", request).await;
        }
    };
    // Twelve customers have a price list, and all others a letter.
    let name = |number: usize| if number.is_multiple_of(20) { "prices" } else { "letter" };
    let offers = (0..240).map(|n| format!("common-files/client {n}/offers/{}", name(n)));
    let mut offers: Vec<String> = offers.collect();
    offers.sort();
    create(&offers).await;
    let deep = "common-files/one/two/three/four/five/six/seven/eight/nine/ten".to_owned();
    create(std::slice::from_ref(&deep)).await;
    let of_kind = |end: &str| Vec::from_iter(offers.iter().filter(|it| it.ends_with(end)).cloned());
    let pages = async |words: &str, size: usize| {
        // This waits until the index has caught up.
        find(&node, &admin.token, json!({"FileName": "ten"})).await;
        let mut found = Vec::new();
        loop {
            let asked = json!({"Query": {"FreeString": words}, "From": found.len(), "Size": size});
            let page = node.call_as(&admin, "POST", "/a/search/nodes", asked).await;
            found.extend(column(&page["Results"], "/Path"));
            if page["Total"] == found.len() {
                found.sort();
                return found;
            }
        }
    };
    while_indexing(&node, folder.path(), async {
        assert_eq!(pages("prices offers", 50).await, of_kind("prices"));
        assert_eq!(pages("client offers letter", 50).await, of_kind("letter"));
        // The leading candidates now all lie outside the folders.
        create(&Vec::from_iter((0..250).map(|n| format!("common-files/prices {n}")))).await;
        assert_eq!(pages("prices offers", 5).await, of_kind("prices"));
        let words = deep.trim_start_matches("common-files/").replace('/', " ");
        assert_eq!(pages(&words, 50).await, std::slice::from_ref(&deep));
    })
    .await;
    node.stop().await;
}
