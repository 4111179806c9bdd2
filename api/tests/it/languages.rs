//! Tests the language of the pages that the server renders.

use crate::harness::Node;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_follow_the_cookie_or_else_the_browser() {
    let node = Node::start().await;
    for (accepted, cookie, tag) in [
        ("", "", "en"),
        ("fr, DE-ch;q=0.8, en;q=0.5", "", "de"),
        ("de;q=0.1, en", "", "en"),
        ("de;q=0, de;q=NaN, ;;", "", "en"),
        ("en", "a=b; skep_language=de", "de"),
        ("de", "skep_language=en", "en"),
        ("de", "skep_language=<b>", "de"),
    ] {
        let headers = [("accept-language", accepted), ("cookie", cookie)];
        for (path, german) in [("/login", "Benutzername"), ("/public/x", "ist abgelaufen")] {
            let page = node.dav("GET", path, &headers, "").await.text();
            assert!(page.contains(&format!("<html lang=\"{tag}\"")), "{headers:?}");
            assert_eq!(page.contains(german), tag == "de", "{path} {headers:?}");
        }
    }
    node.stop().await;
}
