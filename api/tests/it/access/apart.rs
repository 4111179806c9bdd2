//! Tests that the members of a group or role that is kept apart learn of nobody else.

use std::sync::atomic::Ordering::Relaxed;

use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_metadata::level::Level;
use skep_placement::ids::GroupId;
use tempfile::TempDir;
use tokio::net::TcpListener;

use super::Office;
use super::canary::{Section, probe, send_all};
use crate::harness::Node;
use crate::people_fixtures::{Person, column, new_uuid};
use crate::search::{find, while_indexing};
use crate::shares::member;

/// A person with a user group and a team of their own.
struct Party {
    person: Person,
    group: String,
    team: String,
}

fn readable_by(subject: &str) -> Value {
    json!([{"Subject": subject, "Action": "READ", "Effect": "allow"}])
}

/// Creates a person in a new group below `parent`. All colleagues may see their team.
async fn party(node: &Node, parent: &str, login: &str) -> Party {
    let path = format!("{parent}/{login}-group");
    let group = node.user_group(&path).await;
    let fields =
        json!({"GroupPath": path, "Attributes": {"email": format!("{login}@example.org")}});
    let person = node.person_with(login, fields).await;
    let team = node.team(&person, &format!("{login}-team"), &[]).await;
    let rows = json!({"Policies": readable_by("profile:standard")});
    node.call_as(&person, "PUT", &format!("/a/role/{team}"), rows).await;
    Party { person, group, team }
}

/// Returns the labels of all contacts, which the other searches must agree with.
async fn contacts(node: &Node, who: &Person) -> String {
    let page = node.call_as(who, "GET", "/a/skep/contacts", Value::Null).await;
    let labels = column(&page["Contacts"], "/Label");
    let users = node.call_as(who, "POST", "/a/user", json!({})).await;
    let teams = node.call_as(who, "POST", "/a/role", json!({"Queries": [{"IsTeam": true}]})).await;
    let totals = [users, teams].map(|found| found["Total"].as_u64().expect("a number"));
    assert_eq!(
        usize::try_from(totals.iter().sum::<u64>()),
        Ok(labels.len()),
        "{}: {labels:?}",
        who.login
    );
    labels.join(" ")
}

/// Moves Bob into `/north`, which is not kept apart yet. Ana stays outside all groups, and has a
/// role that sees everybody.
async fn office() -> Office {
    let office = Office::with(&["common-files/open/a.txt", "personal-files/shared/b.txt"]).await;
    office.node.user_group("/north").await;
    office.node.call_as(&office.admin, "PUT", "/a/user/bob", json!({"GroupPath": "/north"})).await;
    let central = office.node.role(json!({"Label": "Central", "SeesEverybody": true})).await;
    office.node.set_roles(&office.ana, &[&central]).await;
    office
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_see_each_other_and_whoever_is_shown_to_them_by_name() {
    let Office { node, admin, ana, bob } = office().await;
    let cy = party(&node, "/north", "cy").await.person;
    let dee = party(&node, "", "dee").await.person;
    let guest = node.external(&bob, "guest").await;
    let show = async |login: &str, subject: &str| {
        let rows = json!({"Policies": readable_by(subject)});
        node.call_as(&admin, "PUT", &format!("/a/user/{login}"), rows).await;
    };
    for login in ["ana", "cy", "guest"] {
        show(login, "*").await;
    }
    let everybody = contacts(&node, &ana).await;
    assert_eq!(contacts(&node, &bob).await, everybody);
    let north = node.keep_apart("/north").await;
    assert_eq!(contacts(&node, &bob).await, "bob cy cy-group cy-team guest north");
    assert_eq!(contacts(&node, &cy).await, "bob cy cy-group cy-team guest north");
    assert_eq!(contacts(&node, &guest).await, "cy guest");
    assert_eq!(contacts(&node, &ana).await, everybody);
    assert_eq!(node.status_as(&bob, "GET", "/a/role/ROOT_GROUP", Value::Null).await, 404);

    show("ana", &format!("role:{north}")).await;
    node.keep_apart("/north/cy-group").await;
    assert_eq!(contacts(&node, &cy).await, "ana cy cy-group cy-team");
    let role = node.role(json!({"Label": "Project", "KeepApart": true})).await;
    for who in [&cy, &dee, &admin] {
        node.set_roles(who, &[&role]).await;
    }
    assert_eq!(contacts(&node, &cy).await, "admin ana cy cy-group cy-team dee dee-team");
    assert_eq!(contacts(&node, &dee).await, "admin cy cy-team dee dee-team");
    assert_eq!(contacts(&node, &admin).await, everybody);
    node.call_as(&admin, "PUT", &format!("/a/role/{role}"), json!({"KeepApart": false})).await;
    assert_eq!(contacts(&node, &dee).await, "admin dee dee-group dee-team");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_outside_all_circles_see_only_each_other() {
    let Office { node, admin, ana, bob } = office().await;
    let dee = party(&node, "", "dee").await.person;
    let eve = party(&node, "", "eve").await.person;
    let guest = node.external(&dee, "guest").await;
    node.external(&bob, "visitor").await;
    for login in ["bob", "eve", "visitor"] {
        let rows = json!({"Policies": readable_by("*")});
        node.call_as(&admin, "PUT", &format!("/a/user/{login}"), rows).await;
    }
    let everybody = contacts(&node, &eve).await;
    let client = node.role(json!({"Label": "Client", "KeepApart": true})).await;
    node.keep_apart("/north").await;
    node.set_roles(&eve, &[&client]).await;
    assert_eq!(contacts(&node, &dee).await, "admin ana dee dee-group dee-team eve-group guest");
    assert_eq!(contacts(&node, &guest).await, "guest");
    assert_eq!(contacts(&node, &ana).await, everybody);
    for path in ["/a/user/bob", "/a/user/visitor", "/a/role/ROOT_GROUP"] {
        assert_eq!(node.status_as(&dee, "GET", path, Value::Null).await, 404, "{path}");
    }

    node.set_roles(&eve, &[]).await;
    let rest = "admin ana dee dee-group dee-team eve eve-group eve-team";
    assert_eq!(contacts(&node, &eve).await, rest, "losing her circle shows her no other");
    for (path, mut fields) in
        [("/a/user/eve-group", json!({"IsGroup": true})), ("/a/role/ROOT_GROUP", json!({}))]
    {
        for (flag, seen) in [(true, everybody.as_str()), (false, rest)] {
            fields["SeesEverybody"] = json!(flag);
            let saved = node.call_as(&admin, "PUT", path, fields.clone()).await;
            assert_eq!(saved["SeesEverybody"], flag, "{path}");
            assert_eq!(contacts(&node, &eve).await, seen, "{path}");
            assert_eq!(contacts(&node, &bob).await, "bob north visitor", "{path}");
        }
    }

    let root = async || node.status_as(&eve, "GET", "/a/role/ROOT_GROUP", Value::Null).await;
    let open = json!({"IsGroup": true, "KeepApart": false});
    node.call_as(&admin, "PUT", "/a/user/north", open).await;
    assert_eq!(root().await, 404, "one circle is left");
    node.call_as(&admin, "DELETE", &format!("/a/role/{client}"), Value::Null).await;
    assert_eq!(root().await, 200);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_rise_to_level_six_changes_nobodys_sight() {
    for has_circle in [true, false] {
        let node = Node::start_at_level(Level::FIVE, AppOptions::default()).await;
        let admin = node.admin().await;
        let ana = node.person("ana").await;
        let bob = party(&node, "", "bob").await.person;
        let guest = node.external(&ana, "guest").await;
        node.call_as(&admin, "PUT", "/a/user/bob", json!({"Policies": readable_by("*")})).await;
        if has_circle {
            node.keep_apart("/bob-group").await;
        }
        let sights = async || {
            [
                contacts(&node, &ana).await,
                contacts(&node, &bob).await,
                contacts(&node, &guest).await,
            ]
        };
        let before = sights().await;
        assert_eq!(before[0], "admin ana bob bob-group bob-team guest");
        let root = "/a/role/ROOT_GROUP";
        for (flag, status) in [(false, 200), (true, 409)] {
            let body = json!({"SeesEverybody": flag});
            assert_eq!(node.status_as(&admin, "PUT", root, body).await, status);
        }
        node.raise_level().await;
        assert_eq!(sights().await, before);
        let mut form = node.call_as(&admin, "GET", root, Value::Null).await;
        assert_eq!(form["SeesEverybody"], has_circle);
        form["SeesEverybody"] = json!(false);
        node.call_as(&admin, "PUT", root, form).await;
        assert_eq!(contacts(&node, &ana).await.contains("bob"), !has_circle);
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_administrator_changes_the_flag_and_only_on_purpose() {
    let Office { node, admin, ana, bob } = office().await;
    node.keep_apart("/north").await;
    let role = format!("/a/role/{}", node.role(json!({"Label": "A"})).await);
    node.call_as(&admin, "PUT", &role, json!({"KeepApart": true})).await;
    let team = format!("/a/role/{}", node.team(&bob, "Team", &[]).await);
    let renamed = json!({"IsGroup": true, "Attributes": {"displayName": "North"}});
    for (path, old_form) in [("/a/user/north", renamed), (role.as_str(), json!({"Label": "B"}))] {
        assert_eq!(node.call_as(&admin, "PUT", path, old_form).await["KeepApart"], true, "{path}");
    }
    for (who, path, body, status) in [
        (&bob, "/a/user/north", json!({"IsGroup": true, "KeepApart": false}), 403),
        (&bob, team.as_str(), json!({"KeepApart": true}), 403),
        (&admin, team.as_str(), json!({"KeepApart": true}), 400),
        (&admin, "/a/user/bob", json!({"KeepApart": true}), 400),
        (&bob, team.as_str(), json!({"SeesEverybody": true}), 403),
        (&ana, "/a/role/ROOT_GROUP", json!({"SeesEverybody": true}), 403),
        (&admin, team.as_str(), json!({"SeesEverybody": true}), 400),
        (&admin, role.as_str(), json!({"SeesEverybody": true}), 400),
        (&admin, "/a/user/north", json!({"IsGroup": true, "SeesEverybody": true}), 400),
        (&admin, "/a/user/bob", json!({"SeesEverybody": true}), 400),
        (&admin, "/a/role/ROOT_GROUP", json!({"SeesEverybody": true, "Label": "All"}), 400),
        // A form that was read before the flag was set does not clear it in passing.
        (&admin, role.as_str(), json!({"Label": "Stale", "KeepApart": false}), 409),
    ] {
        assert_eq!(node.status_as(who, "PUT", path, body).await, status, "{}: {path}", who.login);
    }
    let audit = format!("{:?}", node.audit(GroupId::SYSTEM).await);
    assert!(audit.contains(r#""members are kept apart", before: "no", after: "yes""#), "{audit}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hidden_person_is_answered_exactly_like_a_missing_one() {
    let office = office().await;
    let Office { node, bob, .. } = &office;
    // No worker runs, so mail is only queued.
    let mailbox = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let settings = json!({
        "Host": "127.0.0.1", "Port": mailbox.local_addr().expect("an address").port(),
        "Security": "none", "From": "skep@example.org", "SiteUrl": "https://files.example.org",
    });
    node.call_as(&office.admin, "PUT", "/a/skep/mail", settings).await;
    let hidden = party(node, "", "canary").await;
    let known = party(node, "/north", "cy").await;
    office.expect(&hidden.person, "PUT common-files/open/c.txt text 201").await;
    office.expect(bob, "MKCOL personal-files/own 201").await;
    node.keep_apart("/north").await;
    let own_cell = node.create_cell(&bob.token, "Own", &["personal-files/own"], &[]).await.uuid;
    let own_link = node.create_link(&bob.token, "personal-files/own", &["Preview"]).await.uuid;
    let own_team = node.team(bob, "Own", &[]).await;
    let ask = async |party: &Party| {
        let about = [
            ("{login}", party.person.login.as_str()),
            ("{person}", &party.person.id),
            ("{group}", &party.group),
            ("{team}", &party.team),
        ];
        let own = [("{own_cell}", &own_cell), ("{own_link}", &own_link), ("{own_team}", &own_team)];
        let values = [about.as_slice(), &own.map(|(name, id)| (name, id.as_str()))].concat();
        let mut answers = send_all(&office, bob, Section::People, &values).await;
        for (_, answer) in &mut answers {
            *answer = about.iter().fold(answer.clone(), |text, (name, it)| text.replace(it, name));
        }
        answers
    };
    let person = Person { id: new_uuid(), login: "zzzzzz".to_owned(), token: String::new() };
    let missing = ask(&Party { person, group: new_uuid(), team: new_uuid() }).await;
    let differences = |answers: Vec<(&'static str, String)>| {
        answers.into_iter().zip(&missing).filter(|(is, was)| is != *was).collect::<Vec<_>>()
    };
    let found = differences(ask(&hidden).await);
    assert!(found.is_empty(), "{found:#?}");
    assert!(differences(ask(&known).await).len() > 20, "the requests can find a person");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn work_in_a_common_place_does_not_name_a_hidden_person() {
    let office = office().await;
    let Office { node, ana, bob, .. } = &office;
    let _jobs = node.start_worker();
    let canary = party(node, "", "canary").await.person;
    let members = [(bob.id.as_str(), "rw"), (&canary.id, "rw")];
    let cell = node.create_cell(&ana.token, "Work", &["personal-files/shared"], &members).await;
    let other = node.create_cell(&canary.token, "canary", &["common-files/open"], &[]).await;
    let rows = json!({"Uuid": other.uuid, "Policies": readable_by("profile:standard")});
    node.call_as(&canary, "PUT", "/a/share/policies", rows).await;
    let script = format!(
        "PUT common-files/open/a.txt second 204
         PUT common-files/open/c.txt third 201
         PUT common-files/old.txt text 201
         DELETE common-files/old.txt 204
         PUT {}/b.txt second 204
         LOCK common-files/open/a.txt 200",
        cell.slug
    );
    office.expect(&canary, &script).await;
    let id = office.id("common-files/open/c.txt").await;
    let lock = json!({"NodeUuid": id, "Namespace": "content_lock", "JsonValue": "\"canary\""});
    node.call_as(&canary, "PUT", "/a/user-meta/update", json!({"MetaDatas": [lock]})).await;
    let stream = json!({"Context": "NODE_ID", "ContextData": id});
    let actors = async |who: &Person| {
        let found = node.call_as(who, "POST", "/a/activity/stream", stream.clone()).await;
        column(&found["items"], "/actor/name")
    };
    node.eventually("the change is an activity", async || actors(bob).await == ["canary"]).await;
    node.keep_apart("/north").await;
    assert_eq!(actors(bob).await, ["Somebody"]);

    let folder = TempDir::new().expect("a folder");
    while_indexing(node, folder.path(), async {
        for (who, is_named) in [(ana, true), (bob, false)] {
            let by_author = find(node, &who.token, json!({"Author": "canary"})).await;
            let query = json!({"Query": {"FileName": "txt"}, "WithCounts": true});
            let counts = node.call_as(who, "POST", "/a/search/nodes", query).await.to_string();
            assert_eq!((!by_author.is_empty(), counts.contains("canary")), (is_named, is_named));
        }
    })
    .await;
    let paths = ["common-files/open/a.txt", "common-files/open/c.txt", "common-files/open"];
    let leaks = async |who: &Person| {
        let mut answers = Vec::new();
        for url in ["/a/skep/bins", "/a/skep/undo/authors?Since=1&Path=common-files"] {
            answers.push((url, node.call_as(who, "GET", url, Value::Null).await.to_string()));
        }
        for path in paths {
            answers.extend(probe(&office, who, path, &office.id(path).await).await);
        }
        answers.retain(|(_, answer)| answer.contains("canary"));
        answers
    };
    let found = leaks(bob).await;
    assert!(found.is_empty(), "{found:#?}");
    assert!(leaks(ana).await.len() > 20, "the requests can find the name");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_keeps_its_members_and_can_still_be_edited() {
    let office = office().await;
    let Office { node, ana, bob, .. } = &office;
    let cy = party(node, "/north", "cy").await.person;
    office.expect(bob, "MKCOL personal-files/own 201").await;
    let members = [(ana.id.as_str(), "r"), (&cy.id, "r")];
    let cell = node.create_cell(&bob.token, "Own", &["personal-files/own"], &members).await;
    node.keep_apart("/north").await;
    let url = format!("/a/share/cell/{}", cell.uuid);
    let seen_by_cy = node.call_as(&cy, "GET", &url, Value::Null).await;
    assert_eq!(
        (&seen_by_cy["ACLs"][&ana.id]["Label"], &seen_by_cy["People"]),
        (&json!(""), &json!(3))
    );
    let mut card = node.call_as(bob, "GET", &url, Value::Null).await;
    assert_eq!(card["ACLs"][&ana.id]["Label"], "ana");
    card["Label"] = json!("Renamed");
    card["ACLs"][&ana.id] = member(&ana.id, "rw");
    node.call_as(bob, "PUT", "/a/share/cell", json!({"Room": card})).await;
    office.expect(ana, &format!("PUT {}/new.txt text 201", cell.slug)).await;
    let who = node.call_as(bob, "POST", "/a/skep/rights/who", json!({"Path": cell.slug})).await;
    assert_eq!(column(&who["People"], "/Login"), ["bob", "cy"]);
    assert_eq!(who["Hidden"], 1);
    let url = format!("/a/skep/share/cell/{}/members", cell.uuid);
    node.call_as(bob, "PATCH", &url, json!({"Remove": [ana.id]})).await;
    let again = json!({"Add": [member(&ana.id, "r")]});
    assert_eq!(node.status_as(bob, "PATCH", &url, again).await, 404);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_picker_reads_no_more_when_other_groups_grow() {
    let Office { node, admin, bob, .. } = office().await;
    node.user_group("/south").await;
    node.keep_apart("/north").await;
    node.keep_apart("/south").await;
    let mut costs = Vec::new();
    for numbers in [0..4, 4..40] {
        for number in numbers {
            let path = format!("/a/user/bob{number}");
            node.call_as(&admin, "PUT", &path, json!({"GroupPath": "/south"})).await;
        }
        // The first search builds the directory.
        let mut least = usize::MAX;
        for _ in 0..3 {
            node.stores.rows_read.store(0, Relaxed);
            let page = node.call_as(&bob, "GET", "/a/skep/contacts?search=bob", Value::Null).await;
            assert_eq!(column(&page["Contacts"], "/Login"), ["bob"]);
            least = least.min(node.stores.rows_read.load(Relaxed));
        }
        costs.push(least);
    }
    assert!(costs[1] <= costs[0], "{costs:?}");
    node.stop().await;
}
