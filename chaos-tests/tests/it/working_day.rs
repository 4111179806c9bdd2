//! A working day on three nodes, of which the leader of the system group is killed at noon.
//!
//! People share a cell, chat and hand out a link. Rights, counts, messages and the audit must come
//! out exactly as they would on one node that never fails.

pub(crate) mod chat;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use futures_util::future::join_all;
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};
use skep_chaos_tests::client::Client;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions, PASSWORD};
use skep_chaos_tests::https::plain_client;
use skep_chaos_tests::wait::wait_for;

use self::chat::ChatClient;

/// The time limit for any step, including an election.
const LIMIT: Duration = Duration::from_secs(60);
const TEAM: &str = "5d0c1e0a-7b1d-4c55-9a60-0b1d6e000001";
const DRAWINGS: &str = "personal-files/Drawings";
const REPORTS: &str = "personal-files/Reports";
const PIERS: &str = "four piers";

struct Day {
    /// The nodes that are running. Requests go to each in turn.
    nodes: Vec<Client>,
    requests: Cell<usize>,
    tokens: BTreeMap<&'static str, String>,
    cell: Value,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_share_chat_and_are_audited_while_a_node_dies() {
    let mut cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    let tokens = [("admin", cluster.client(0).token().await.unwrap())].into();
    let mut day =
        Day { nodes: cluster.clients(), requests: Cell::new(0), tokens, cell: Value::Null };
    day.hire_people().await;
    day.create_cell().await;
    let link = day.create_link().await;
    let leader = async || cluster.leader(0, "system").ok_or_else(|| "there is none".to_owned());
    let victim = wait_for("a leader", LIMIT, leader).await;
    let (doomed, spare) = (cluster.client(victim), cluster.client((victim + 1) % 3));

    // In the morning, Ben, Erik and the anonymous visitors of the link use the node that is going
    // to die.
    let [mut ana, mut ben, mut erik] = ["ana", "ben", "erik"]
        .map(|login| ChatClient::new(&day.tokens[login], &text(&day.cell["Uuid"])));
    ana.join(&spare).await;
    ben.join(&doomed).await;
    erik.join(&doomed).await;
    ana.post("morning").await;
    erik.hear("morning", &spare).await;
    let strangers = join_all([(); 4].map(|()| unlock(&doomed, &link))).await;
    assert_eq!(download(&doomed, &link, &strangers[0]).await, 200);
    day.expect_everywhere("carla", 200).await;
    day.remove("carla").await;
    ben.post("in-flight").await;
    cluster.kill(victim);
    day.nodes.remove(victim);

    day.expect_everywhere("carla", 404).await;
    day.expect_everywhere("erik", 200).await;
    let report = format!("/dav/{}/Reports/Test.txt", text(&day.cell["Slug"]));
    assert_eq!(day.send("ben", Method::PUT, &report, json!("passed")).await.0, 201);
    assert_eq!(day.send("erik", Method::PUT, &report, json!("failed")).await.0, 403);
    assert_eq!(day.call("ana", Method::GET, &report, Value::Null).await, "passed");

    // Ben cannot know whether his message has arrived, so he sends it again.
    ben.join(&spare).await;
    ben.post("in-flight").await;
    ben.post("afternoon").await;
    for person in [&mut ana, &mut ben, &mut erik] {
        person.hear("afternoon", &spare).await;
        assert_eq!(person.heard, ["morning", "in-flight", "afternoon"]);
    }
    day.use_up(&link, &strangers).await;

    // A revocation reaches an open socket, and a node that was down when it happened.
    day.remove("erik").await;
    ana.post("without-erik").await;
    let last = erik.receive().await;
    assert!(last.as_ref().is_none_or(|frame| frame["@type"] == "error"), "{last:?}");
    cluster.start_again(victim).await;
    day.nodes = cluster.clients();
    for (login, status) in [("erik", 404), ("carla", 404), ("ben", 200)] {
        day.expect_everywhere(login, status).await;
    }
    day.close_outside_office_hours().await;
    day.expect_everywhere("ben", 404).await;
    day.check_audit(&link).await;
    assert!(!cluster.logs().contains(&text(&link["LinkHash"])), "a log has the link's hash");
}

impl Day {
    async fn hire_people(&mut self) {
        for name in ["engineering", "site"] {
            let group = json!({"IsGroup": true, "GroupPath": "/", "GroupLabel": name});
            self.call("admin", Method::PUT, &format!("/a/user/{name}"), group).await;
        }
        for (login, group) in [("ana", "/engineering"), ("ben", "/engineering"), ("carla", "/site")]
        {
            self.create_user("admin", login, json!({"GroupPath": group})).await;
        }
        let team = json!({"Label": "Bridge team", "IsTeam": true});
        self.call("ana", Method::PUT, &format!("/a/role/{TEAM}"), team).await;
        let members = json!({"Add": ["ben", "carla"]});
        self.call("ana", Method::PATCH, &format!("/a/skep/team/{TEAM}/members"), members).await;
        self.create_user("ana", "erik", json!({"Attributes": {"profile": "shared"}})).await;
        assert_eq!(
            self.send("ben", Method::GET, "/a/user/erik", Value::Null).await.0,
            404,
            "hidden"
        );
        let row = json!({"Subject": format!("role:{TEAM}"), "Action": "READ", "Effect": "allow"});
        self.call("ana", Method::PUT, "/a/user/erik", json!({"Policies": [row]})).await;
        self.call("ben", Method::GET, "/a/user/erik", Value::Null).await;
    }

    async fn create_user(&mut self, creator: &str, login: &'static str, fields: Value) {
        self.call(creator, Method::PUT, &format!("/a/user/{login}"), fields).await;
        let wanted = json!({"UserLogin": login, "Label": "today"});
        let token = self.call("admin", Method::POST, "/a/auth/token/personal", wanted).await;
        self.tokens.insert(login, text(&token["AccessToken"]));
    }

    async fn create_cell(&mut self) {
        let path = format!("{DRAWINGS}/Piers.txt");
        let file = json!({"Path": path, "Type": "LEAF", "MetaStore": {"Contents": PIERS}});
        let nodes = json!([file, {"Path": REPORTS, "Type": "COLLECTION"}]);
        self.call(
            "ana",
            Method::POST,
            "/a/tree/create",
            json!({"Nodes": nodes, "Recursive": true}),
        )
        .await;
        let erik = self.id_of("erik").await;
        let room = json!({
            "Label": "Harbour bridge",
            "RootNodes": [{"Path": DRAWINGS}, {"Path": REPORTS}],
            "ACLs": {
                TEAM: {"Actions": [{"Name": "read"}, {"Name": "write"}]},
                erik: {"Actions": [{"Name": "read"}]},
            },
        });
        self.cell = self.call("ana", Method::PUT, "/a/share/cell", json!({"Room": room})).await;
    }

    async fn create_link(&self) -> Value {
        let roots = json!([{"Path": DRAWINGS}]);
        let link = json!({"RootNodes": roots, "Permissions": ["Download"], "MaxDownloads": "3"});
        let request = json!({"ShareLink": link, "CreatePassword": PASSWORD});
        self.call("ana", Method::PUT, "/a/share/link", request).await
    }

    /// Lets three anonymous visitors race on two nodes for the link's two remaining downloads. A
    /// fourth visitor, the first in `strangers`, repeats a download that the dead node has already
    /// counted, and so uses up none.
    async fn use_up(&self, link: &Value, strangers: &[String]) {
        let visits = strangers.iter().zip(self.nodes.iter().cycle());
        let mut statuses =
            join_all(visits.map(|(cookie, node)| download(node, link, cookie))).await;
        statuses[1..].sort_unstable();
        assert_eq!(statuses, [200, 200, 200, 404], "three strangers succeed");
        let path = format!("/a/share/link/{}", text(&link["Uuid"]));
        let card = self.call("ana", Method::GET, &path, Value::Null).await;
        assert_eq!(card["CurrentDownloads"], "3", "{card}");
    }

    async fn remove(&self, login: &str) {
        let path = format!("/a/skep/share/cell/{}/members", text(&self.cell["Uuid"]));
        self.call("ana", Method::PATCH, &path, json!({"Remove": [self.id_of(login).await]})).await;
    }

    /// Stores office hours that begin in three days, so that the test may run at any time.
    async fn close_outside_office_hours(&self) {
        const FROM_THE_EPOCH: [&str; 7] =
            ["Thursday", "Friday", "Saturday", "Sunday", "Monday", "Tuesday", "Wednesday"];
        let today = SystemTime::UNIX_EPOCH.elapsed().expect("the clock is set").as_secs() / 86_400;
        let weekday = FROM_THE_EPOCH[usize::try_from((today + 3) % 7).expect("it is small")];
        let outside = json!({"matches": format!("{weekday}-{weekday}/09:00/18:30"), "not": true});
        let condition = json!({"type": "OfficeHoursCondition", "jsonOptions": outside.to_string()});
        let folder = |root: usize| format!("acl:{}", text(&self.cell["RootNodes"][root]["Uuid"]));
        let rule = json!({
            "id": "closed",
            "effect": "deny",
            "subjects": ["*"],
            "resources": [folder(0), folder(1)],
            "actions": ["read", "write"],
            "conditions": {"ServerTime": condition},
        });
        let group = json!({"Name": "Office hours", "ResourceGroup": "acl", "Policies": [rule]});
        self.call("admin", Method::PUT, "/a/policy", group).await;
    }

    /// Exports the day's events, and counts the lines by user, action and outcome.
    async fn check_audit(&self, link: &Value) {
        let visitor = text(&link["Uuid"]);
        let expected = [
            ("admin", "put-user-group", "done", 2),
            ("admin", "put-user", "done", 3),
            ("ana", "put-role", "done", 1),
            ("ana", "put-user", "done", 2),
            ("ana", "write-file", "done", 1),
            ("ana", "create-cell", "done", 1),
            ("ana", "create-link", "done", 1),
            ("ana", "update-cell", "done", 2),
            ("ben", "write-file", "done", 1),
            (&visitor, "link-download", "done", 3),
            (&visitor, "link-download", "LIMIT_REACHED", 1),
            ("admin", "put-security-policy", "done", 1),
        ];
        let lines =
            self.export(&expected.map(|event| format!("Action:{}", event.1)).join(" ")).await;
        for (user, action, outcome, count) in expected {
            let found = lines.iter().filter(|line| {
                // Quoted cells may hold commas, and none of them is compared.
                let unquoted: String = line.split('"').step_by(2).collect();
                let columns: Vec<&str> = unquoted.split(',').collect();
                [columns[2], columns[3], columns[5]] == [user, action, outcome]
            });
            assert_eq!(found.count(), count, "{user} {action} {outcome}: {lines:#?}");
        }
        assert_eq!(lines.len(), expected.iter().map(|event| event.3).sum::<usize>(), "{lines:#?}");
        for (refusals, count) in [
            ("+UserName:erik +Outcome:FORBIDDEN", 1),
            ("+UserName:ben +Outcome:NOT_FOUND +NodePath:*Piers*", 3),
        ] {
            wait_for("the refusals to be audited", LIMIT, async || {
                let lines = self.export(refusals).await;
                if lines.len() == count { Ok(()) } else { Err(format!("{refusals}: {lines:#?}")) }
            })
            .await;
        }
        let everything = self.export("").await.concat();
        assert!(!everything.contains(&text(&link["LinkHash"])), "the audit has the link's hash");
    }

    async fn export(&self, query: &str) -> Vec<String> {
        let request = json!({"Query": format!("+Ts:>1 {query}"), "Format": "CSV"});
        let (status, file) = self.send("admin", Method::POST, "/a/log/audit/export", request).await;
        assert_eq!(status, 200, "{file}");
        file.lines().skip(1).map(str::to_owned).collect()
    }

    /// Reads a file of the cell through every node. Only each node's first definite answer is
    /// checked.
    async fn expect_everywhere(&self, login: &str, status: u16) {
        let path = format!("/dav/{}/Drawings/Piers.txt", text(&self.cell["Slug"]));
        for node in &self.nodes {
            let answer =
                definite(node.anonymous(Method::GET, &path).bearer_auth(&self.tokens[login])).await;
            assert_eq!(answer.0, status, "{login} at {}: {}", node.base(), answer.1);
        }
    }

    async fn id_of(&self, login: &str) -> String {
        text(&self.call("ana", Method::GET, &format!("/a/user/{login}"), Value::Null).await["Uuid"])
    }

    async fn call(&self, login: &str, method: Method, path: &str, body: Value) -> Value {
        let (status, answer) = self.send(login, method, path, body).await;
        assert_eq!(status, 200, "{login} at {path}: {answer}");
        serde_json::from_str(&answer).expect("the answer is JSON")
    }

    async fn send(&self, login: &str, method: Method, path: &str, body: Value) -> (u16, String) {
        let number = self.requests.replace(self.requests.get() + 1);
        let request = self.nodes[number % self.nodes.len()].anonymous(method, path);
        let request = request.bearer_auth(&self.tokens[login]).header("idempotency-key", number);
        definite(if body.is_null() { request } else { request.json(&body) }).await
    }
}

/// Enters the link's password, and returns the visitor's cookie.
async fn unlock(node: &Client, link: &Value) -> String {
    let browser = plain_client().redirect(reqwest::redirect::Policy::none()).build();
    let url = format!("{}/public/{}/unlock", node.base(), text(&link["LinkHash"]));
    let form = browser.expect("a client").post(url).form(&[("password", PASSWORD)]);
    let answer = form.send().await.expect("the node answers");
    let cookie = answer.headers()["set-cookie"].to_str().expect("a cookie is ASCII");
    cookie.split(';').next().unwrap_or_default().to_owned()
}

async fn download(node: &Client, link: &Value, cookie: &str) -> u16 {
    let path = format!("/public/{}/download/Piers.txt", text(&link["LinkHash"]));
    let (status, body) =
        definite(node.anonymous(Method::POST, &path).header("cookie", cookie)).await;
    assert_eq!(status == 200, body == PIERS, "{status}: {body}");
    status
}

/// Repeats a request while the cluster is electing leaders, and returns its status and body.
async fn definite(request: RequestBuilder) -> (u16, String) {
    wait_for("a definite answer", LIMIT, async || {
        let again = request.try_clone().expect("the body is in memory");
        let answer = again.send().await.map_err(|error| error.to_string())?;
        match (answer.status().as_u16(), answer.text().await.map_err(|error| error.to_string())?) {
            (503 | 504, why) => Err(why),
            answer => Ok(answer),
        }
    })
    .await
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("{value} is not a string")).to_owned()
}
