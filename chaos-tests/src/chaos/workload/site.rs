//! The places in which a run's keys lie: the common files, and on a spread cluster also homes.

use reqwest::Method;
use serde_json::{Value, json};

use super::{ROOT, call, field, token_of};
use crate::client::Client;

/// The number of users whose homes hold keys. Each home is in another part.
const HOMES: usize = 6;

/// A user who stores keys, and the folder that holds those of all runs.
#[derive(Clone, Debug)]
pub(crate) struct SiteOwner {
    pub(crate) root: &'static str,
    pub(super) token: String,
    pub(crate) login: String,
}

impl SiteOwner {
    pub(super) async fn administrator(client: &Client) -> Result<Self, String> {
        Ok(Self { root: ROOT, token: token_of(client, "admin").await?, login: "admin".to_owned() })
    }

    /// Creates ordinary users who work in their homes.
    pub(crate) async fn with_homes(client: &Client) -> Result<Vec<Self>, String> {
        let mut owners = Vec::new();
        for number in 0..HOMES {
            let (login, user) = (format!("owner-{number}"), json!({"GroupPath": "/"}));
            call(client, Method::PUT, &format!("/a/user/{login}"), &user).await?;
            let token = token_of(client, &login).await?;
            owners.push(Self { root: "personal-files/chaos", token, login });
        }
        Ok(owners)
    }

    /// Returns this user's client for the same node.
    pub(crate) fn at(&self, client: &Client) -> Client {
        client.signed_in_as(&self.login, &self.token)
    }
}

/// One owner's folder for one run.
#[derive(Debug)]
pub(super) struct KeySite {
    pub(super) owner: SiteOwner,
    pub(super) folder: String,
    /// The hash of the folder's public link.
    pub(super) link: String,
}

impl KeySite {
    /// Creates the folder, its public link and the folders `sets` in it.
    pub(super) async fn prepare(
        client: &Client,
        owner: &SiteOwner,
        run: usize,
        sets: &[&str],
    ) -> Result<Self, String> {
        let (client, folder) = (&owner.at(client), format!("{}/run-{run}", owner.root));
        let paths =
            [folder.clone()].into_iter().chain(sets.iter().map(|set| format!("{folder}/{set}")));
        let nodes: Vec<Value> =
            paths.map(|path| json!({"Path": path, "Type": "COLLECTION"})).collect();
        let folders = json!({"Nodes": nodes, "Recursive": true});
        call(client, Method::POST, "/a/tree/create", &folders).await?;
        let link = json!({"RootNodes": [{"Path": folder}], "Permissions": ["Download"]});
        let link = call(client, Method::PUT, "/a/share/link", &json!({"ShareLink": link})).await?;
        Ok(Self { owner: owner.clone(), folder, link: field(&link, "LinkHash")? })
    }
}
