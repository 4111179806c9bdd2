//! The administrator's view: all files with their versions, in recycle bins too.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use skep_api::service::paths::instant;

use super::oracle::Tree;
use super::places::{Area, INHERITED, Place};
use super::protocols::{Protocol, Selector};
use super::steps::{Content, User};
use super::world::World;
use crate::people_fixtures::text_of;

#[derive(Clone)]
pub(super) struct Version {
    pub(super) id: String,
    /// Absent if the version is empty or cannot be read.
    pub(super) content: Option<Content>,
}

#[derive(Clone, Default)]
pub(super) struct File {
    pub(super) uuid: String,
    /// The first one is current.
    pub(super) versions: Vec<Version>,
}

#[derive(Clone, Default)]
pub(super) struct Snapshot {
    pub(super) instant: u64,
    pub(super) files: BTreeMap<Place, File>,
    /// The ids of all files and folders.
    pub(super) ids: BTreeMap<Place, String>,
    /// The author of the step that led here.
    pub(super) author: Option<User>,
}

#[derive(Default)]
struct Listing {
    files: Vec<Place>,
    ids: BTreeMap<Place, String>,
}

impl Snapshot {
    /// Looks at some areas. It downloads only the versions that `known` lacks at their place.
    pub(super) async fn take(world: &World, areas: &[Area], known: &Self) -> Self {
        let began = world.node.clock.micros();
        let Listing { files, ids } = walk(world, areas, None).await;
        let paths = Vec::from_iter(files.iter().map(Place::to_string));
        let mut files = BTreeMap::<Place, File>::new();
        for node in nodes(world, json!({"NodePaths": paths, "Versions": true})).await {
            let path = text_of(&node["Path"]);
            let place = Place::parse(&path);
            let id = text_of(&node["Etag"]);
            let mut content = known.content_of(&place, &id);
            if content.is_none() {
                let version = Selector::Version(id.clone());
                content = world.admin(Protocol::Dav).read(&path, &version).await.pop();
            }
            let file = files.entry(place).or_default();
            file.uuid = text_of(&node["Uuid"]);
            file.versions.push(Version { id, content });
        }
        // Stamps follow the clock only closely, so the instant keeps its distance from all changes.
        Self { instant: began.midpoint(world.node.clock.micros()), files, ids, author: None }
    }

    /// Returns the place and the current content of the file with an id.
    pub(super) fn find(&self, uuid: &str) -> Option<(&Place, Content)> {
        self.currents().find(|(at, _)| self.files[*at].uuid == uuid)
    }

    fn content_of(&self, place: &Place, version: &str) -> Option<Content> {
        self.files.get(place)?.versions.iter().find(|it| it.id == version)?.content
    }

    /// Returns the current contents, in bins too. A file without one gets the unused number 0.
    pub(super) fn currents(&self) -> impl Iterator<Item = (&Place, Content)> {
        self.files.iter().map(|(at, file)| (at, file.versions[0].content.unwrap_or(Content(0))))
    }

    pub(super) fn tree(&self) -> Tree {
        let live = self.currents().filter(|(at, _)| !at.is_in_bin());
        live.map(|(at, content)| (at.clone(), content)).collect()
    }
}

/// Lists the files in some areas, now or at an instant, with one request for each depth.
pub(super) async fn list(world: &World, areas: &[Area], at: Option<u64>) -> Vec<Place> {
    let files = walk(world, areas, at).await.files;
    if let Some(at) = at {
        assert_eq!(list_by_cursor(world, areas, at).await, files, "a cursor lists other files");
    }
    files
}

async fn list_by_cursor(world: &World, areas: &[Area], at: u64) -> Vec<Place> {
    let query = format!("recursive=true&limit=7&at={}", instant::show(at));
    let mut files = Vec::new();
    for area in areas {
        let mut cursor = Some(String::new());
        while let Some(position) = cursor {
            let url = format!("/a/skep/nodes/{}?{query}&cursor={position}", area.slug());
            let page = world.administer("GET", &url, json!({})).await;
            let nodes = page["Nodes"].as_array().into_iter().flatten();
            let paths = nodes.filter(|it| it["Type"] == "LEAF").map(|it| text_of(&it["Path"]));
            files.extend(paths.filter(|it| !it.contains(INHERITED)).map(|it| Place::parse(&it)));
            cursor = page["NextCursor"].as_str().map(str::to_owned);
        }
    }
    files.sort();
    files
}

async fn walk(world: &World, areas: &[Area], at: Option<u64>) -> Listing {
    let at = at.map(instant::show).unwrap_or_default();
    let mut folders = Vec::from_iter(areas.iter().map(|area| format!("{}/*", area.slug())));
    let mut listing = Listing::default();
    while !folders.is_empty() {
        let wanted = json!({"NodePaths": std::mem::take(&mut folders), "At": at});
        for node in nodes(world, wanted).await {
            let path = text_of(&node["Path"]);
            listing
                .ids
                .extend(node["Uuid"].as_str().map(|id| (Place::parse(&path), id.to_owned())));
            if node["Type"] == "LEAF" {
                listing.files.push(Place::parse(&path));
            } else if !path.contains(INHERITED) {
                folders.push(format!("{path}/*"));
            }
        }
    }
    listing.files.sort();
    listing
}

async fn nodes(world: &World, wanted: Value) -> Vec<Value> {
    if wanted["NodePaths"][0].is_null() {
        return Vec::new();
    }
    match world.administer("POST", "/a/tree/stats", wanted).await["Nodes"].take() {
        Value::Array(nodes) => nodes,
        _ => Vec::new(),
    }
}
