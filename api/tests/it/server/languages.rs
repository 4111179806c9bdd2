//! Tests the language of the pages that the server renders.

use crate::harness::Node;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_follow_the_cookie_or_else_the_browser() {
    let node = Node::start().await;
    for (accepted, cookie, tag) in [
        ("", "", "en"),
        ("pl, DE-ch;q=0.8, en;q=0.5", "", "de"),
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
    for (tag, refusal) in [
        ("es", "El nombre de usuario o la contraseña no son correctos.<"),
        ("fr", "Le nom d’utilisateur ou le mot de passe est incorrect.<"),
        ("it", "Il nome utente o la password non sono corretti.<"),
        ("ja", "ユーザー名またはパスワードが正しくありません。<"),
        ("nl", "De gebruikersnaam of het wachtwoord is onjuist.<"),
    ] {
        let form = ("content-type", "application/x-www-form-urlencoded");
        let headers = [("accept-language", tag), form];
        let sent = format!("login={tag}&password=wrong");
        let page = node.visit("POST", "/login", &headers, &sent).await.text();
        assert!(page.contains(refusal), "{page}");
    }
    let french = [("accept-language", "fr")];
    let for_reader = node.visit("GET", "/public/x/view?as=text", &french, "").await;
    assert!(for_reader.text().contains("\"Detail\":\"Ce lien"), "{}", for_reader.text());
    node.stop().await;
}
