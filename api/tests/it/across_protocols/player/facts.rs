//! Records what every user and link can see and do, so that a move between parts can be compared
//! with the time before it. Recording changes nothing, and repeats no rule of the product.

use std::collections::BTreeSet;

use http::Request;
use serde_json::{Value, json};

use super::Player;
use super::comments::comments_on;
use super::moved_home::HOMES;
use crate::across_protocols::oracle::Reader;
use crate::across_protocols::places::{BIN, View};
use crate::across_protocols::protocols::{Client, Protocol, Selector};
use crate::across_protocols::steps::{Actor, Content, User};
use crate::people_fixtures::text_of;

pub(super) type Facts = BTreeSet<Fact>;

/// One thing that a reader can see or do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Fact {
    pub(super) reader: Reader,
    /// A path that begins with the slug of a workspace or cell, or the URL of a link.
    pub(super) path: String,
    pub(super) ability: Ability,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Ability {
    List,
    See {
        etag: String,
    },
    Download(Content),
    SeeVersion {
        id: String,
        content: Option<Content>,
    },
    ReadComment(String),
    /// A request with this method fails only because of its precondition.
    Send(&'static str),
}

impl Fact {
    pub(super) fn is_below(&self, top: &str) -> bool {
        self.path.strip_prefix(top).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// Returns true for a version, a comment, or anything in a recycle bin.
    pub(super) fn is_of_the_past(&self) -> bool {
        matches!(self.ability, Ability::SeeVersion { .. } | Ability::ReadComment(_))
            || self.path.contains(BIN)
    }
}

impl Player<'_> {
    pub(super) async fn facts(&self) -> Facts {
        let mut facts = Facts::new();
        let mut tops = BTreeSet::from(View::WORKSPACES.map(|view| self.world.top(view)));
        tops.insert(HOMES.to_owned());
        for entrance in &self.entrances {
            let reader = entrance.reader;
            let path = entrance.top.clone();
            if let Reader::User(_) = reader {
                tops.insert(path);
                continue;
            }
            let request = Request::get(format!("{path}/download/"));
            let answer = self.world.send("visitor", request, "").await;
            let downloads = Content::all_in(&answer.text()).into_iter().map(Ability::Download);
            let abilities = downloads.chain(answer.status.is_success().then_some(Ability::List));
            facts.extend(abilities.map(|ability| Fact { reader, path: path.clone(), ability }));
        }
        for user in User::ALL {
            let client = self.world.client(Actor { user, via: Protocol::Dav });
            let reader = Reader::User(user);
            let mut folders = Vec::from_iter(tops.iter().cloned());
            while let Some(path) = folders.pop() {
                let wanted = json!({"NodePaths": [format!("{path}/*")]});
                let Some(members) = stats(&client, &wanted).await else { continue };
                facts.insert(Fact { reader, path, ability: Ability::List });
                for node in members {
                    let path = text_of(&node["Path"]);
                    if node["Type"] != "LEAF" {
                        folders.push(path);
                        continue;
                    }
                    for ability in self.abilities_on_file(&client, &node).await {
                        facts.insert(Fact { reader, path: path.clone(), ability });
                    }
                }
            }
        }
        facts
    }

    async fn abilities_on_file(&self, client: &Client<'_>, node: &Value) -> Vec<Ability> {
        let path = text_of(&node["Path"]);
        let etag = text_of(&node["Etag"]);
        let mut abilities = vec![Ability::See { etag: etag.clone() }];
        let current = client.read(&path, &Selector::Current).await;
        abilities.extend(current.into_iter().map(Ability::Download));
        let wanted = json!({"NodePaths": [path], "Versions": true});
        for version in stats(client, &wanted).await.unwrap_or_default() {
            let id = text_of(&version["Etag"]);
            if id != etag {
                let content = client.read(&path, &Selector::Version(id.clone())).await.pop();
                abilities.push(Ability::SeeVersion { id, content });
            }
        }
        for method in ["PUT", "DELETE"] {
            let request = client.request(method, &client.dav_url(&path));
            if client.send(request.header("if-match", "\"another\""), "").await.status == 412 {
                abilities.push(Ability::Send(method));
            }
        }
        let uuid = text_of(&node["Uuid"]);
        if self.commented.contains(lineage(&uuid)) {
            let comments = comments_on(client, &uuid).await;
            abilities.extend(comments.into_iter().map(Ability::ReadComment));
        }
        abilities
    }
}

/// Returns the part of an entry's id that outlasts a move between parts.
pub(super) fn lineage(uuid: &str) -> &str {
    uuid.rsplit_once('-').map_or(uuid, |(lineage, _)| lineage)
}

/// Returns the nodes of an answer, or `None` if the request was refused.
async fn stats(client: &Client<'_>, wanted: &Value) -> Option<Vec<Value>> {
    let answer = client.rest("POST", "/a/tree/stats", wanted).await;
    let nodes = || answer.json()["Nodes"].as_array().cloned().unwrap_or_default();
    answer.status.is_success().then(nodes)
}
