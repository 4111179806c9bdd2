//! Ordinary users, each with files in a personal and in a common folder.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use http::Method;
use serde_json::json;

use crate::cluster::{BenchCluster, PASSWORD};
use crate::content::Content;
use crate::fault::Fault;
use crate::protocol::{Operation, Protocol, ProtocolClient};
use crate::rivals::RivalCluster;
use crate::side::Side;

pub(super) const USERS: usize = 24;
/// The files that each user has before the first round.
pub(super) const FILES: u64 = 50;
const SEARCHES_MAX: usize = 120;
pub(super) const FILE_BYTES: u64 = 2 << 10;

/// A user who is signed in.
#[derive(Debug)]
pub(crate) struct BenchUser {
    login: String,
    pub(crate) token: String,
    pub(crate) client: Arc<ProtocolClient>,
}

impl BenchUser {
    /// Creates a user and the two folders.
    pub(crate) async fn create(cluster: &BenchCluster, number: usize) -> Result<Self, Fault> {
        let (login, side) = (format!("user{number}"), cluster.side());
        side.send(Method::PUT, &format!("/a/user/{login}"), &json!({"Password": PASSWORD})).await?;
        let token = cluster.token_of(&login).await?;
        let client = Arc::new(ProtocolClient::new(Protocol::Skep));
        client.authorize(&format!("Bearer {token}"));
        for workspace in ["personal-files", "common-files"] {
            let folder = Operation::CreateFolders(vec![format!("@{workspace}/{login}")]);
            client.perform(&mut side.connection(number), &folder).await?;
        }
        Ok(Self { login, token, client })
    }

    /// Creates a bucket for a user of another store. With a common one, only three nodes of Garage
    /// would hold metadata.
    pub(super) async fn of_rival(cluster: &RivalCluster, number: usize) -> Result<Self, Fault> {
        let login = format!("user{number}");
        let client = Arc::new(cluster.add_bucket(&login).await?);
        Ok(Self { login, token: String::new(), client })
    }

    /// Repeats a search until its result is complete.
    pub(super) async fn search(&self, cluster: &BenchCluster) -> Result<(), Fault> {
        let side = Side { client: Arc::clone(&self.client), ..cluster.side() };
        let query = json!({"Query": {"FileName": self.login}});
        for _attempt in 0..SEARCHES_MAX {
            if side.send(Method::POST, "/a/search/nodes", &query).await?["Incomplete"] != true {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        Err(Fault::new(format!("the searches of {} stay incomplete", self.login)))
    }

    pub(super) fn put(&self, number: u64) -> Operation {
        let (name, content) = self.sized_file(number, FILE_BYTES);
        Operation::Put(name, content)
    }

    /// Returns a numbered file. Four in five are personal.
    pub(super) fn sized_file(&self, number: u64, length: u64) -> (String, Content) {
        let workspace = if number.is_multiple_of(5) { "common-files" } else { "personal-files" };
        let mark = if matches!(self.client.protocol(), Protocol::Skep) { "@" } else { "" };
        let size = if length == FILE_BYTES { String::new() } else { format!("-{length}") };
        let name = format!("{mark}{workspace}/{}/f{number}{size}", self.login);
        let seed = u64::from(crc32c::crc32c(name.as_bytes()));
        (name, Content { seed, length })
    }
}

/// A cluster with its users.
#[derive(Debug)]
pub(super) struct Office {
    pub(super) cluster: BenchCluster,
    pub(super) users: Vec<BenchUser>,
}

impl Office {
    /// Creates the users and their first files.
    pub(super) async fn open(cluster: BenchCluster) -> Result<Self, Fault> {
        let mut users = Vec::new();
        for number in 0..USERS {
            users.push(BenchUser::create(&cluster, number).await?);
        }
        let side = &cluster.side();
        try_join_all(users.iter().enumerate().map(|(place, user)| async move {
            let mut connection = side.connection(place);
            for number in 0..FILES {
                user.client.perform(&mut connection, &user.put(number)).await?;
            }
            Ok::<_, Fault>(())
        }))
        .await?;
        Ok(Self { cluster, users })
    }
}
