//! Passwords that are not ASCII, and visitors in other time zones.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use crate::shares::{TestShare, link_request};
use crate::sharing::{Office, PLANS, in_days};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn basic_credentials_may_be_utf_8_or_latin_1() {
    let office = Office::open().await;
    office.administer("PUT", "/a/user/j%C3%B6rg", json!({"Password": "Grüße aus Köln"})).await;
    let mut request = link_request(PLANS, &["Preview", "Download"]);
    request["ShareLink"]["PasswordRequired"] = true.into();
    request["CreatePassword"] = "Gru\u{308}ße aus Ko\u{308}ln".into();
    let link =
        TestShare::of(&office.node.rest(&office.ana.token, "PUT", "/a/share/link", &request).await);
    let in_link = format!("{}/dav/plan.txt", link.url);
    for (sent, is_right) in [
        ("jörg:Grüße aus Köln".as_bytes(), true),
        ("jörg:Gru\u{308}ße aus Ko\u{308}ln".as_bytes(), true),
        (b"j\xf6rg:Gr\xfc\xdfe aus K\xf6ln".as_slice(), true),
        (b"j\xf6rg:Gr\xf6\xdfe aus K\xf6ln".as_slice(), false),
    ] {
        let basic = format!("Basic {}", STANDARD.encode(sent));
        let headers = [("authorization", basic.as_str()), ("depth", "0")];
        for (method, path) in [
            ("GET", "/a/user/j%C3%B6rg"),
            ("PROPFIND", "/dav/personal-files"),
            ("PROPFIND", "/remote.php/webdav/"),
            ("GET", in_link.as_str()),
        ] {
            let answer = office.node.visit(method, path, &headers, "").await;
            assert_eq!(answer.status.is_success(), is_right, "{path}: {}", answer.text());
        }
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_visitor_reads_each_date_with_its_time_and_zone() {
    let office = Office::open().await;
    office.send_with("PUT", &format!("/dav/{PLANS}/a"), ("x-oc-mtime", "1500000001"), "a").await;
    let end_of_a_day_in_los_angeles = in_days(3) / 86_400 * 86_400 + 8 * 3_600 - 1;
    let fields = json!({"AccessEnd": end_of_a_day_in_los_angeles.to_string()});
    let link = office.link(PLANS, fields).await;
    for (language, changed) in [("en", "14 Jul 2017, 02:40 UTC"), ("de", "14.07.2017, 02:40 UTC")] {
        let headers = [("accept-language", language)];
        let page = office.node.visit("GET", &link.url, &headers, "").await.text();
        assert!(page.contains(changed) && page.contains(", 07:59 UTC"), "{page}");
    }
    office.close().await;
}
