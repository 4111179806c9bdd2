//! Tests password resets, invitations and the mail queue against a real SMTP server.

use serde_json::{Value, json};
use skep_placement::ids::GroupId;
use tokio::net::TcpListener;

use super::factors::enrol;
use super::smtp::SmtpServer;
use super::{answer_step, basic_works, between, is_accepted, submit, visit};
use crate::harness::{Node, PASSWORD, TestResponse};
use crate::people_fixtures::{Person, column, text_of};
use crate::rest::socket::{Server, receive, send};

pub(super) const NEW: (&str, &str) = ("password", "chosen by mail");

pub(super) async fn with_mailbox(node: &Node, login: &str) -> Person {
    let email = format!("{login}@example.org");
    node.person_with(login, json!({"Password": PASSWORD, "Attributes": {"email": email}})).await
}

pub(super) async fn forgot(node: &Node, login: &str) -> TestResponse {
    submit(node, "/login/forgot", &[("login", login)]).await
}

pub(super) fn link_in(mail: &Value) -> String {
    between(&text_of(&mail["text"]), "https://files.example.org", '\n').trim().to_owned()
}

pub(super) fn queued(node: &Node) -> u64 {
    node.metadata.system_stale().mails_queued().expect("the state is readable")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reset_link_works_once_ends_all_tokens_and_keeps_the_second_factor() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let ana = with_mailbox(&node, "ana").await;
    enrol(&node, &ana).await;
    forgot(&node, "ana").await;
    let stored = format!("{:?}", node.metadata.system_stale().next_mail().unwrap().unwrap());
    assert!(!stored.contains("reset-password"), "the queue is sealed");
    let link = link_in(&smtp.receive(&node).await[0]);
    let ticket = link.rsplit('/').next().unwrap();
    assert!(!is_accepted(&node, ticket).await);
    assert_eq!(submit(&node, "/login/step", &[("ticket", ticket)]).await.status, 401);
    assert_eq!(visit(&node, &link).await.status, 200);
    assert_eq!(submit(&node, &link, &[("password", "short")]).await.status, 400);
    assert_eq!(submit(&node, &link, &[NEW]).await.status, 200);
    assert_eq!(submit(&node, &link, &[NEW]).await.status, 401);
    assert!(!is_accepted(&node, &ana.token).await);
    let page = submit(&node, "/login", &[("login", "ana"), NEW]).await.text();
    assert!(page.contains("Enter your code"), "{page}");
    assert!(!format!("{:?}", node.audit(GroupId::SYSTEM).await).contains(ticket));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn resets_reveal_no_login_flood_no_mailbox_and_expire() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    with_mailbox(&node, "ana").await;
    for _ in 0..5 {
        let (known, unknown) = (forgot(&node, "ana").await, forgot(&node, "eve").await);
        assert_eq!((known.status, known.text()), (unknown.status, unknown.text()));
    }
    assert_eq!(forgot(&node, "bob").await.status, 429);
    let why = node.rest("none", "PUT", "/a/auth/reset-password-token/bob", &json!({})).await.text();
    assert!(why.contains("requests for links") && !why.contains("sign-ins"), "{why}");
    let mails = smtp.receive(&node).await;
    assert_eq!(column(&json!(mails), "/to"), ["ana@example.org"; 3]);
    node.skip_seconds(1_201).await;
    assert_eq!(submit(&node, &link_in(&mails[0]), &[NEW]).await.status, 401);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reset_by_address_mails_each_confirmed_account_in_the_organisations_name() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let name = "Müller & \"Söhne\", Köln";
    let admin = node.admin().await;
    node.call_as(&admin, "PUT", "/a/skep/organisation", json!({"Name": name})).await;
    let mut settings = node.call_as(&admin, "GET", "/a/skep/mail", Value::Null).await;
    settings["From"] = json!("files@example.org");
    node.call_as(&admin, "PUT", "/a/skep/mail", settings).await;
    let ana = with_mailbox(&node, "ana").await;
    let made = json!({"Password": PASSWORD, "Attributes": {"email": "ana@example.org"}});
    node.person_with("ana-lab", made.clone()).await;
    node.call_as(&ana, "PUT", "/a/user/guest", made).await;
    let unknown = forgot(&node, "eve@example.org").await;
    assert_eq!(forgot(&node, " Ana@Example.org ").await.text(), unknown.text());
    let mails = smtp.receive(&node).await;
    let mut logins = Vec::new();
    for mail in &mails {
        let text = text_of(&mail["text"]);
        logins.push(between(&text, "your account \"", '"'));
        assert!(text.trim_end().ends_with(name), "{text}");
        assert!(text_of(&mail["Subject"]).ends_with(name), "{mail}");
        assert!(text_of(&mail["From"]).contains("Köln"), "{mail}");
        assert_eq!(visit(&node, &link_in(mail)).await.status, 200);
    }
    logins.sort();
    assert_eq!(logins, ["ana", "ana-lab"]);
    let by_address = [("login", "ana@example.org"), ("password", PASSWORD)];
    assert_eq!(submit(&node, "/login", &by_address).await.status, 401);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_password_is_reset_with_the_calls_of_cells() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    with_mailbox(&node, "ana").await;
    node.rest("none", "PUT", "/a/auth/reset-password-token/ana", &json!({})).await;
    let link = link_in(&smtp.receive(&node).await[0]);
    let ticket = link.rsplit('/').next();
    for (login, status) in [("admin", 401), ("ana", 200)] {
        let reset = json!({"ResetPasswordToken": ticket, "UserLogin": login, "NewPassword": NEW.1});
        let answer = node.rest("none", "POST", "/a/auth/reset-password", &reset).await;
        assert_eq!(answer.status, status, "{}", answer.text());
    }
    assert!(basic_works(&node, &format!("ana:{}", NEW.1)).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invitation_is_for_the_current_address_and_only_until_it_is_accepted() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    let invite = "/a/skep/user/guest/invite";
    for email in ["typo@example.org", "guest@example.org"] {
        node.call_as(&ana, "PUT", "/a/user/guest", json!({"Attributes": {"email": email}})).await;
        node.call_as(&ana, "POST", invite, json!({})).await;
    }
    assert_eq!(node.status_as(&bob, "POST", invite, json!({})).await, 404);
    assert_eq!(node.status_as(&bob, "POST", "/a/skep/user/ana/invite", json!({})).await, 403);
    let mails = smtp.receive(&node).await;
    assert_eq!(submit(&node, &link_in(&mails[0]), &[NEW]).await.status, 401);
    assert_eq!(submit(&node, &link_in(&mails[1]), &[NEW]).await.status, 200);
    assert_eq!(node.status_as(&ana, "POST", invite, json!({})).await, 409);
    assert_eq!(submit(&node, "/login", &[("login", "guest"), NEW]).await.status, 303);
    forgot(&node, "guest").await;
    assert_eq!(queued(&node), 1, "the invitation has confirmed the address");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_creator_of_an_account_keeps_no_way_into_it() {
    let Some((_smtp, node)) = SmtpServer::with_node().await else { return };
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    let made = json!({"Password": PASSWORD, "Attributes": {"email": "ana@example.org"}});
    node.call_as(&ana, "PUT", "/a/user/guest", made).await;
    forgot(&node, "guest").await;
    assert_eq!(queued(&node), 0, "only the creator vouches for the address");
    let page = submit(&node, "/login", &[("login", "guest"), ("password", PASSWORD)]).await;
    answer_step(&node, &page, NEW).await;
    let credentials = format!("guest:{}", NEW.1);
    assert!(basic_works(&node, &credentials).await);
    let wanted = json!({"UserLogin": "guest", "Label": "kept"});
    let token = node.call_as(&admin, "POST", "/a/auth/token/personal", wanted).await;
    let promotion = json!({"Attributes": {"profile": "standard"}});
    let promoted = node.call_as(&admin, "PUT", "/a/user/guest", promotion).await;
    assert!(!promoted.to_string().contains("ana@example.org"), "{promoted}");
    assert!(!basic_works(&node, &credentials).await);
    assert!(!is_accepted(&node, &text_of(&token["AccessToken"])).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_creator_can_use_neither_the_first_password_nor_the_invitation() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let admin = node.admin().await;
    node.person("heir").await;
    for (login, ending) in [("ana", "heir=heir"), ("bob", "shares=end")] {
        let (creator, guest) = (node.person(login).await, format!("guest-of-{login}"));
        let (path, email) = (format!("/a/user/{guest}"), format!("{login}@example.org"));
        let rule = json!({"Subject": "profile:standard", "Action": "ANY", "Effect": "allow"});
        let made =
            json!({"Password": PASSWORD, "Attributes": {"email": email}, "Policies": [rule]});
        node.call_as(&creator, "PUT", &path, made).await;
        node.call_as(&creator, "POST", &format!("/a/skep/user/{guest}/invite"), json!({})).await;
        let invitation = link_in(smtp.receive(&node).await.last().unwrap());
        node.call_as(&admin, "DELETE", &format!("/a/user/{login}?{ending}"), Value::Null).await;
        assert_eq!(submit(&node, &invitation, &[NEW]).await.status, 401);
        let page = submit(&node, "/login", &[("login", &guest), ("password", PASSWORD)]).await;
        assert_eq!(page.status, 401);
        let colleague = node.person(&format!("colleague-of-{login}")).await;
        let shown = node.call_as(&colleague, "GET", &path, Value::Null).await;
        assert!(!shown.to_string().contains(&email), "{shown}");
        let renamed = json!({"Attributes": {"displayName": "Payroll"}});
        assert_eq!(node.status_as(&colleague, "PUT", &path, renamed).await, 403);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_promotion_ends_the_rules_that_the_creator_wrote() {
    let Some((_smtp, node)) = SmtpServer::with_node().await else { return };
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    let rule = json!({"Subject": "user:ana", "Action": "ANY", "Effect": "allow"});
    node.call_as(&ana, "PUT", "/a/user/guest", json!({"Policies": [rule]})).await;
    let mut form = node.call_as(&admin, "GET", "/a/user/guest", Value::Null).await;
    form["Attributes"]["profile"] = json!("admin");
    node.call_as(&admin, "PUT", "/a/user/guest", form).await;
    let renamed = json!({"Attributes": {"displayName": "Payroll"}});
    assert_eq!(node.status_as(&ana, "PUT", "/a/user/guest", renamed).await, 403);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_creator_announces_shares_to_an_unconfirmed_address() {
    let Some((_smtp, node)) = SmtpServer::with_node().await else { return };
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    let rule = json!({"Subject": "profile:standard", "Action": "READ", "Effect": "allow"});
    let made = json!({"Attributes": {"email": "ana@example.org"}, "Policies": [rule]});
    let guest = text_of(&node.call_as(&ana, "PUT", "/a/user/guest", made).await["Uuid"]);
    let folder = json!({"Nodes": [{"Path": "common-files/f", "Type": "COLLECTION"}]});
    node.call_as(&ana, "POST", "/a/tree/create", folder).await;
    for (sender, status, mails) in [(&bob, 400, 0), (&ana, 200, 2)] {
        let members = [(guest.as_str(), "r")];
        let cell = node.create_cell(&sender.token, "Work", &["common-files/f"], &members).await;
        let data = json!({"ShareUuid": cell.card["Uuid"]});
        let mail = json!({"TemplateId": "Cell", "To": [{"Uuid": guest}], "TemplateData": data});
        assert_eq!(node.status_as(sender, "POST", "/a/mailer/send", mail).await, status);
        assert_eq!(queued(&node), mails);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deferred_mail_is_sent_again_unchanged_and_refused_mail_is_dropped() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    for login in ["busy", "nobody"] {
        with_mailbox(&node, login).await;
        forgot(&node, login).await;
    }
    let first = smtp.receive(&node).await;
    assert_eq!((first.len(), queued(&node)), (2, 1));
    assert!(first[0]["Message-ID"].is_string(), "{first:?}");
    node.skip_seconds(61).await;
    assert_eq!(smtp.receive(&node).await, first[..1]);
    assert_eq!(queued(&node), 0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mail_is_not_lost_if_the_sending_node_dies() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let (admin, silent) = (node.admin().await, TcpListener::bind("127.0.0.1:0").await.unwrap());
    let mut settings = smtp.settings.clone();
    settings["Port"] = json!(silent.local_addr().unwrap().port());
    node.call_as(&admin, "PUT", "/a/skep/mail", settings).await;
    with_mailbox(&node, "ana").await;
    forgot(&node, "ana").await;
    tokio::select! {
        sent = node.app.service().deliver_next_mail() => panic!("nobody has answered: {sent:?}"),
        _connected = silent.accept() => {}
    }
    assert_eq!(node.app.service().deliver_next_mail().await, Ok(false), "it is still claimed");
    node.call_as(&admin, "PUT", "/a/skep/mail", smtp.settings.clone()).await;
    assert_eq!(smtp.receive(&node).await.len(), 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_smtp_password_is_never_shown_or_sent_elsewhere() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let admin = node.admin().await;
    let shown = node.call_as(&admin, "GET", "/a/skep/mail", Value::Null).await;
    assert!(!shown.to_string().contains("secret"), "{shown}");
    for (field, value, stored, sent) in [
        ("From", "other@example.org", 200, 200),
        ("Host", "localhost", 400, 200),
        ("SiteUrl", "files", 400, 200),
        ("Security", "starttls", 200, 400),
        ("Password", "wrong", 200, 400),
    ] {
        let (mut settings, to) = (shown.clone(), json!({"To": "admin@example.org"}));
        settings[field] = json!(value);
        assert_eq!(
            node.status_as(&admin, "PUT", "/a/skep/mail", settings).await,
            stored,
            "{field}"
        );
        assert_eq!(node.status_as(&admin, "POST", "/a/skep/mail/test", to).await, sent, "{field}");
    }
    assert_eq!(smtp.receive(&node).await.len(), 3);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn owners_can_mail_their_links_but_cannot_use_the_server_as_a_relay() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    node.dav("PUT", "/dav/common-files/plan", &[], "x").await;
    let link = json!({"RootNodes": [{"Path": "common-files/plan"}], "Permissions": ["Download"]});
    let link = node.call_as(&ana, "PUT", "/a/share/link", json!({"ShareLink": link})).await;
    let send = async |who: &Person, address: &str, count: usize| {
        let mail = json!({
            "TemplateId": "PublicFile", "To": vec![json!({"Address": address}); count],
            "TemplateData": {"ShareUuid": link["Uuid"], "Message": "Grüße\r.\r\u{0}\t!"},
            "Subject": "Pills",
        });
        node.status_as(who, "POST", "/a/mailer/send", mail).await
    };
    assert_eq!(send(&bob, "x@example.org", 1).await, 404);
    assert_eq!(send(&ana, "x@example.org", 21).await, 400);
    assert_eq!(send(&ana, "x@example.org\r\nBcc: y@example.org", 1).await, 400);
    assert_eq!(send(&ana, "x@example.org", 1).await, 200);
    let mails = smtp.receive(&node).await;
    assert_eq!(column(&json!(mails), "/Subject"), ["ana shared \"plan\" with you"]);
    assert_eq!(link_in(&mails[0]), text_of(&link["LinkUrl"]));
    assert!(text_of(&mails[0]["text"]).contains("> Grüße.\t!"), "{mails:?}");
    for status in [200, 200, 200, 200, 422] {
        assert_eq!(send(&ana, "x@example.org", 20).await, status);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_named_recipient_is_mailed_their_own_address() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let ana = node.person("ana").await;
    node.dav("PUT", "/dav/common-files/plan", &[], "x").await;
    let link = json!({
        "RootNodes": [{"Path": "common-files/plan"}], "Permissions": ["Download"],
        "TargetUsers": {"x@example.org": {}}, "RestrictToTargetUsers": true,
    });
    let link = node.call_as(&ana, "PUT", "/a/share/link", json!({"ShareLink": link})).await;
    for (address, status) in [("y@example.org", 400), ("X@example.org", 200)] {
        let mail = json!({
            "TemplateId": "PublicFile", "To": [{"Address": address}],
            "TemplateData": {"ShareUuid": link["Uuid"]},
        });
        assert_eq!(node.status_as(&ana, "POST", "/a/mailer/send", mail).await, status);
    }
    let own = text_of(&link["TargetUsers"]["x@example.org"]["LinkUrl"]);
    assert_eq!(link_in(&smtp.receive(&node).await[0]), own);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mail_goes_over_tls_and_only_to_a_verified_server() {
    for (security, faults) in [
        ("tls", &[("Authority", ""), ("Host", "localhost")][..]),
        ("starttls", &[("Authority", ""), ("Host", "localhost")]),
        ("none", &[("Security", "starttls"), ("Security", "tls")]),
    ] {
        let Some((smtp, node)) = SmtpServer::secured_by(security).await else { return };
        let (admin, to) = (node.admin().await, json!({"To": "ana@example.org"}));
        node.call_as(&admin, "POST", "/a/skep/mail/test", to.clone()).await;
        for (field, value) in faults {
            let mut settings = smtp.settings.clone();
            settings[field] = json!(value);
            node.call_as(&admin, "PUT", "/a/skep/mail", settings).await;
            let refused = node.rest(&admin.token, "POST", "/a/skep/mail/test", &to).await;
            assert_eq!(refused.status, 400, "{security}: {field}");
            assert!(
                security == "none" || refused.text().contains("invalid peer certificate"),
                "{}",
                refused.text()
            );
        }
        assert_eq!(smtp.receive(&node).await.len(), 1);
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_codes_warn_the_owner_of_the_password() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    enrol(&node, &with_mailbox(&node, "ana").await).await;
    let page = submit(&node, "/login", &[("login", "ana"), ("password", PASSWORD)]).await;
    for _ in 0..12 {
        answer_step(&node, &page, ("code", "wrong")).await;
    }
    assert_eq!(
        column(&json!(smtp.receive(&node).await), "/Subject"),
        ["Wrong codes for your account"]
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_watches_and_mentions_are_mailed_once_as_far_as_they_are_visible() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let (admin, worker, server) =
        (node.admin().await, node.start_worker(), Server::start(&node).await);
    node.mkdir("common-files/a").await;
    let folder = node.stat(&admin.token, "common-files/a").await["Uuid"].take();
    let mut people = Vec::new();
    for login in ["ana", "reader", "quiet"] {
        let person = with_mailbox(&node, login).await;
        let watch = json!({"ObjectType": "NODE", "ObjectId": folder, "Events": ["change"]});
        node.call_as(&person, "POST", "/a/activity/subscribe", watch).await;
        people.push(person);
    }
    with_mailbox(&node, "bob").await;
    let mut socket = server.connect("/ws/chat").await;
    for message in [
        json!({"@type": "subscribe", "jwt": admin.token}),
        json!({"@type": "JOIN", "Room": {"Type": "NODE", "RoomTypeObject": folder}}),
        json!({"@type": "POST", "Message": {"RoomUuid": folder, "Message": "@bob look"}}),
    ] {
        send(&mut socket, &message).await;
    }
    while receive(&mut socket).await.expect("a message")["Message"] != "@bob look" {}
    for name in ["secret", "plan"] {
        node.write(&format!("common-files/a/{name}"), "text").await;
    }
    let inbox = async || node.call_as(&people[1], "POST", "/a/activity/stream", json!({})).await;
    node.eventually("the notices", async || inbox().await.to_string().contains("created plan"))
        .await;
    let secret = node.stat(&admin.token, "common-files/a/secret").await["Uuid"].take();
    let action = json!({"Name": "deny", "Value": "1"});
    let denial = json!({"RoleID": people[0].id, "NodeID": secret, "Action": action,
        "EvenOnFile": true});
    node.call_as(&admin, "PUT", "/a/acl", denial).await;
    let off = json!({"Attributes": {"skep:notice_mails": "off"}});
    node.call_as(&people[2], "PUT", "/a/user/quiet", off).await;
    let dutch = json!({"Attributes": {"parameter:core.conf:lang": "nl"}});
    node.call_as(&admin, "PUT", "/a/user/bob", dutch).await;
    let mut rounds = Vec::new();
    for seconds in [0, 601, 601] {
        node.skip_seconds(seconds).await;
        node.app.mail_notices().await.expect("the mails are queued");
        rounds.push(smtp.receive(&node).await);
    }
    assert_eq!(Vec::from_iter(rounds.iter().map(Vec::len)), [0, 2, 0], "{rounds:?}");
    for mail in &rounds[1] {
        let news =
            if mail["to"] == "bob@example.org" { "heeft u genoemd in a" } else { "created plan" };
        let text = text_of(&mail["text"]);
        assert!(text.contains(news) && !text.contains("secret"), "{mail}");
    }
    drop(socket);
    server.stop().await;
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_timers_mail_notices_over_tls_and_archive_the_audit_log() {
    let Some((smtp, node)) = SmtpServer::secured_by("tls").await else { return };
    let (admin, ana) = (node.admin().await, with_mailbox(&node, "ana").await);
    let (worker, errands) = (node.start_worker(), node.start_errands());
    node.mkdir("common-files/a").await;
    let folder = node.stat(&admin.token, "common-files/a").await["Uuid"].take();
    let watch = json!({"ObjectType": "NODE", "ObjectId": folder, "Events": ["change"]});
    node.call_as(&ana, "POST", "/a/activity/subscribe", watch).await;
    node.call_as(&admin, "PUT", "/a/skep/audit/archive", json!({"Path": "common-files"})).await;
    node.write("common-files/a/plan", "text").await;
    node.eventually("the notice", async || {
        let unread = json!({"UnreadCountOnly": true});
        let count = node.call_as(&ana, "POST", "/a/activity/stream", unread).await;
        count["totalItems"].as_u64() > Some(0)
    })
    .await;
    node.skip_seconds(601).await;
    node.eventually("the mail", async || smtp.has_received("created plan")).await;
    node.skip_seconds(25 * 3_600).await;
    node.eventually("the archive", async || {
        node.names(&ana.token, "common-files").await.iter().any(|name| name.starts_with("audit-"))
    })
    .await;
    errands.stop().await;
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mail_about_notices_names_nothing_to_an_unconfirmed_address() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    let made = json!({"Attributes": {"email": "ana@example.org"}});
    let id = text_of(&node.call_as(&ana, "PUT", "/a/user/guest", made).await["Uuid"]);
    let wanted = json!({"UserLogin": "guest", "Label": "test"});
    let token = node.call_as(&admin, "POST", "/a/auth/token/personal", wanted).await;
    let guest = Person { id, login: "guest".to_owned(), token: text_of(&token["AccessToken"]) };
    let (worker, errands) = (node.start_worker(), node.start_errands());
    node.mkdir("common-files/a").await;
    node.create_cell(&admin.token, "Payroll", &["common-files/a"], &[(&guest.id, "r")]).await;
    let folder = node.stat(&admin.token, "common-files/a").await["Uuid"].take();
    let watch = json!({"ObjectType": "NODE", "ObjectId": folder, "Events": ["change"]});
    node.call_as(&guest, "POST", "/a/activity/subscribe", watch).await;
    node.write("common-files/a/dismissals", "text").await;
    node.eventually("the notices", async || {
        let unread = json!({"UnreadCountOnly": true});
        let count = node.call_as(&guest, "POST", "/a/activity/stream", unread).await;
        count["totalItems"].as_u64() > Some(1)
    })
    .await;
    node.skip_seconds(601).await;
    node.eventually("the mail", async || smtp.has_received("news in your cells")).await;
    assert!(!smtp.has_received("dismissals") && !smtp.has_received("Payroll"));
    errands.stop().await;
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_of_the_address_is_mailed_to_the_old_one() {
    let Some((smtp, node)) = SmtpServer::with_node().await else { return };
    let ana = with_mailbox(&node, "ana").await;
    let change = json!({"OldPassword": PASSWORD, "Attributes": {"email": "thief@example.org"}});
    node.call_as(&ana, "PUT", "/a/user/ana", change).await;
    let next = node.metadata.system_stale().next_mail().unwrap();
    assert!(format!("{next:?}").contains("ana@example.org"), "{next:?}");
    let mails = smtp.receive(&node).await;
    assert!(text_of(&mails[0]["text"]).contains("no longer has this email address"), "{mails:?}");
    node.stop().await;
}
