//! The node of one run, with its users and workspaces.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use axum::body::{Body, to_bytes};
use http::request::Builder;
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_api::auth::rights::Authorized;
use skep_api::request::context::RequestContext;
use skep_api::service::{KeySetup, set_up_key};
use skep_metadata::wire::meta::v1::{
    ClusterCommand, CreateDatasource, Profile, cluster_command, command,
};
use skep_placement::ids::GroupId;

use super::leavers::Leavers;
use super::places::{Area, CELL_FOLDER, Place, Spot, View};
use super::protocols::{Client, Protocol};
use super::settings::Settings;
use super::steps::{Actor, Homes, User};
use crate::harness::shortcuts::RunningWorker;
use crate::harness::{Node, TestResponse};
use crate::people_fixtures::{Person, text_of};
use crate::shares::{TestShare, member};

/// A user's credentials, which do not expire.
#[derive(Clone)]
pub(super) struct Account {
    pub(super) person: Person,
    pub(super) access_key: String,
    pub(super) secret_key: String,
}

impl Account {
    async fn issue(node: &Node, admin: &Person, person: &Person) -> Self {
        let wanted = json!({"UserLogin": person.login, "Label": "random"});
        let made = node.call_as(admin, "POST", "/a/auth/token/personal", wanted).await;
        let person = Person { token: text_of(&made["AccessToken"]), ..person.clone() };
        let pair = node.call_as(&person, "POST", "/a/auth/token/s3", json!({})).await;
        let access_key = text_of(&pair["AccessKey"]);
        Self { person, access_key, secret_key: text_of(&pair["SecretKey"]) }
    }
}

pub(super) struct World {
    pub(super) node: Node,
    admin: Account,
    users: RefCell<BTreeMap<User, Account>>,
    pub(super) leavers: RefCell<Leavers>,
    pub(super) cell: TestShare,
    worker: RunningWorker,
    /// True once the administrator's sync folder may have a stub under the slug of a home.
    has_stub: Cell<bool>,
    /// True once the virus scanner is on.
    pub(super) is_scanned: Cell<bool>,
    /// The start of the trace, if there is one.
    traced_since: Option<Instant>,
}

impl World {
    pub(super) async fn start(settings: &Settings, homes: Homes) -> Self {
        let traced_since = settings.is_traced.then(Instant::now);
        let node = Node::start_at_level(settings.level, AppOptions::default()).await;
        create_datasource_of_buckets(&node).await;
        if homes == Homes::Spread {
            node.spread().await;
        }
        let session = node.admin().await;
        let admin = Account::issue(&node, &session, &session).await;
        let folder = format!("personal-files/{CELL_FOLDER}");
        let mut users = BTreeMap::new();
        for user in User::ALL {
            let person = node.person(&user.login()).await;
            let nodes = json!({"Nodes": [{"Path": folder, "Type": "COLLECTION"}]});
            node.call_as(&person, "POST", "/a/tree/create", nodes).await;
            users.insert(user, Account::issue(&node, &admin.person, &person).await);
        }
        let members = [(users[&User::Bob].person.id.as_str(), "rw")];
        let owner = &users[&User::Ana].person.token;
        let cell = node.create_cell(owner, "Team", &[&folder], &members).await;
        let worker = node.start_worker();
        let users = RefCell::new(users);
        let leavers = RefCell::default();
        let has_stub = Cell::new(false);
        let is_scanned = Cell::new(false);
        let world =
            Self { node, admin, users, leavers, cell, worker, has_stub, is_scanned, traced_since };
        let [ana, bob] = [User::Ana, User::Bob].map(|user| world.node.home_group(&world.id(user)));
        assert_eq!(ana != bob, homes == Homes::Spread, "the homes are not {homes:?}");
        world.create_workspaces().await;
        world
    }

    /// Creates the bucket, and the workspaces through which the administrator sees the homes.
    async fn create_workspaces(&self) {
        let made = self.admin(Protocol::S3).s3("PUT", &Area::Bucket.slug(), "").await;
        assert_eq!(made.status, 200, "{}", made.text());
        for user in [User::Ana, User::Bob] {
            self.set_access(user, View::Bucket, true).await;
        }
        for user in User::ALL {
            self.watch_home(user, user).await;
        }
    }

    /// Gives the administrator a workspace on a home, which is that of `holder` or lies in it.
    pub(super) async fn watch_home(&self, user: User, holder: User) {
        let slug = Area::Home(user).slug();
        let way = self.leavers.borrow().way_to(user).map(|way| format!("/{way}"));
        let path = format!("personal/{}{}", self.id(holder), way.unwrap_or_default());
        let workspace = json!({"RootNodes": {"home": {"Path": path}}, "AllowOverlap": true});
        self.administer("PUT", &format!("/a/workspace/{slug}"), workspace).await;
        self.grant("admin", &slug, "rw").await;
    }

    /// Deletes that workspace, which would keep the home from moving.
    pub(super) async fn unwatch_home(&self, user: User) {
        let url = format!("/a/workspace/{}", Area::Home(user).slug());
        self.administer("DELETE", &url, json!({})).await;
        self.has_stub.set(true);
    }

    pub(super) async fn stop(self) {
        self.worker.stop().await;
        self.node.stop().await;
    }

    pub(super) fn client(&self, by: Actor) -> Client<'_> {
        Client::new(self, self.users.borrow()[&by.user].clone(), by.via)
    }

    pub(super) fn admin(&self, via: Protocol) -> Client<'_> {
        let via = if via.is_webdav() && self.has_stub.get() { Protocol::Dav } else { via };
        Client::new(self, self.admin.clone(), via)
    }

    pub(super) fn id(&self, user: User) -> String {
        self.users.borrow()[&user].person.id.clone()
    }

    /// Returns the path that users send for the top of a view.
    pub(super) fn top(&self, view: View) -> String {
        match view {
            View::Common => Area::Common.slug(),
            View::Bucket => Area::Bucket.slug(),
            View::Home => "personal-files".to_owned(),
            View::Cell => self.cell.slug.clone(),
            View::CellFolder => format!("personal-files/{CELL_FOLDER}"),
            View::Inherited(leaver) => match self.leavers.borrow().way_to(leaver) {
                Some(way) => format!("personal-files/{way}"),
                None => "not-inherited".to_owned(),
            },
        }
    }

    pub(super) fn path(&self, spot: Spot) -> String {
        format!("{}/{}", self.top(spot.view), spot.name.path())
    }

    /// Sends a REST request of the administrator, which must succeed.
    pub(super) async fn administer(&self, method: &str, url: &str, body: Value) -> Value {
        let answer = self.admin(Protocol::Rest).rest(method, url, &body).await;
        assert_eq!(answer.status, 200, "{method} {url} {body}: {}", answer.text());
        answer.json()
    }

    pub(super) async fn uuid(&self, place: &Place) -> Option<String> {
        let admin = self.admin(Protocol::Rest);
        let found = admin.send(admin.request("GET", &format!("/a/tree/stat/{place}")), "").await;
        found.json()["Node"]["Uuid"].as_str().map(str::to_owned)
    }

    pub(super) async fn set_access(&self, user: User, view: View, is_open: bool) {
        if view != View::Cell {
            return self
                .grant(&user.login(), &self.top(view), if is_open { "rw" } else { "" })
                .await;
        }
        let id = self.id(user);
        let change =
            if is_open { json!({"Add": [member(&id, "rw")]}) } else { json!({"Remove": [id]}) };
        let url = format!("/a/skep/share/cell/{}/members", self.cell.uuid);
        self.administer("PATCH", &url, change).await;
    }

    pub(super) async fn grant(&self, login: &str, slug: &str, permission: &str) {
        let grant = json!({"Login": login, "Workspace": slug, "Permission": permission});
        self.administer("PUT", "/a/skep/grant", grant).await;
    }

    /// Disables an account, or enables it and signs its user in again.
    pub(super) async fn set_suspended(&self, user: User, is_suspended: bool) {
        let locks = if is_suspended { r#"["logout"]"# } else { "[]" };
        let change = json!({"Attributes": {"locks": locks}});
        self.administer("PUT", &format!("/a/user/{}", user.login()), change).await;
        if !is_suspended {
            let person = self.users.borrow()[&user].person.clone();
            let account = Account::issue(&self.node, &self.admin.person, &person).await;
            self.users.borrow_mut().insert(user, account);
        }
    }

    pub(super) async fn deny(&self, role: &str, uuid: &str) {
        let row = json!({"RoleID": role, "NodeID": uuid, "Action": {"Name": "deny", "Value": "1"},
            "EvenOnFile": true});
        self.administer("PUT", "/a/acl", row).await;
    }

    /// Runs `skep s3-key create --bucket`.
    pub(super) async fn key_for_bucket(&self, user: User) -> Account {
        let setup = KeySetup {
            login: user.login(),
            bucket: Some(Area::Bucket.slug()),
            ..KeySetup::default()
        };
        let proof = Authorized::operator(&self.node.metadata.system_stale()).expect("an operator");
        let context = RequestContext::new("key".into(), Ipv4Addr::LOCALHOST.into());
        let made = Box::pin(set_up_key(&self.node.app, proof, setup, &context)).await;
        let (access_key, token) = made.expect("a key");
        let person = self.users.borrow()[&user].person.clone();
        Account { person, access_key, secret_key: token.secret.expose().to_owned() }
    }

    pub(super) async fn purge(&self, datasource: &str) {
        let mut cursor = String::new();
        loop {
            let wanted = json!({"Datasource": datasource, "Confirm": true, "Cursor": cursor});
            cursor = text_of(&self.administer("POST", "/a/skep/purge", wanted).await["Cursor"]);
            if cursor.is_empty() {
                break;
            }
        }
    }

    /// Carries out the lifecycle rules. A second pass finds the markers that have become lone.
    pub(super) async fn expire_objects(&self) {
        for _ in 0..2 {
            let pass = async || self.node.metadata.expire_objects().await;
            self.node.eventually("a whole pass of expiry", pass).await;
        }
    }

    /// Lets the pruning sweep run. If it is late, a fault can be missed, but none is invented.
    pub(super) async fn let_sweep_run(&self) {
        tokio::time::sleep(Duration::from_millis(450)).await;
    }

    /// Sends a request, which may be refused but must not fail. An aborted download has no bytes.
    pub(super) async fn send(&self, who: &str, request: Builder, body: &str) -> TestResponse {
        let request = request.header("host", "here").header("content-length", body.len());
        let request = request.body(Body::from(body.to_owned())).expect("a request");
        let target = request.headers().get("destination").and_then(|it| it.to_str().ok());
        let line =
            format!("{who} {} {} {}", request.method(), request.uri(), target.unwrap_or(body));
        let (parts, body) = self.node.open(request).await.into_parts();
        let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
        let mut answer = TestResponse { status: parts.status, headers: parts.headers, body };
        let text = answer.text().replace(char::is_control, "");
        self.trace(format_args!("  {line} -> {} {text:.300}", answer.status.as_u16()));
        assert!(!answer.status.is_server_error(), "{line}: {} {text}", answer.status);
        if self.is_scanned.get()
            && let Some(shown) = super::watchers::inspected(&line, &answer.text())
        {
            answer.body = shown.into();
        }
        answer
    }

    #[expect(clippy::print_stdout, reason = "the trace is the output of a test")]
    pub(super) fn trace(&self, line: fmt::Arguments<'_>) {
        if let Some(since) = self.traced_since {
            println!("{:6} ms {line}", since.elapsed().as_millis());
        }
    }
}

/// Does the part of the first CreateBucket for which a real node has to look at its hardware.
async fn create_datasource_of_buckets(node: &Node) {
    let what = Some(cluster_command::What::CreateDatasource(CreateDatasource {
        name: "buckets".to_owned(),
        profile: Some(Profile { automatic: true, ..Profile::default() }),
        bootstrap_node: 1,
        ..CreateDatasource::default()
    }));
    node.propose_command(GroupId::SYSTEM, command::What::Cluster(ClusterCommand { what })).await;
}
