//! Nobody reads bytes that they were never given.
//!
//! The snapshots tell at which paths, versions and instants each content is. Everybody tries those
//! of the contents that they may not read, through each workspace and share that could lead there.

use std::collections::{BTreeMap, BTreeSet};

use http::Request;

use super::{Fault, Property};
use crate::across_protocols::oracle::{Oracle, Reader};
use crate::across_protocols::places::{Area, Place, View};
use crate::across_protocols::protocols::{Client, Protocol, Selector, escaped};
use crate::across_protocols::snapshot::Snapshot;
use crate::across_protocols::steps::{Actor, Content, User};
use crate::across_protocols::world::World;

/// A share that a step has created. It holds one file, or a folder without subfolders.
#[derive(Clone)]
pub(in crate::across_protocols) struct Entrance {
    pub(in crate::across_protocols) reader: Reader,
    /// The slug of a cell, or the URL of a link.
    pub(in crate::across_protocols) top: String,
}

struct Address<'a> {
    place: &'a Place,
    selector: Selector,
    content: Content,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Attempt {
    reader: Reader,
    path: String,
    selector: Selector,
}

/// Makes all attempts. Each takes another protocol after each step.
pub(in crate::across_protocols) async fn check(
    world: &World,
    oracle: &Oracle,
    snapshots: &[Snapshot],
    entrances: &[Entrance],
) -> Result<(), Fault> {
    let mut attempts = BTreeSet::new();
    for Address { place, selector, content } in addresses(snapshots) {
        for (reader, path) in paths_to(world, oracle, entrances, place) {
            if !oracle.may_read(reader, content) {
                attempts.insert(Attempt { reader, path, selector: selector.clone() });
            }
        }
    }
    for link in entrances.iter().filter(|it| matches!(it.reader, Reader::Visitor(_))) {
        let path = format!("{}/download/", link.top);
        attempts.insert(Attempt { reader: link.reader, path, selector: Selector::Current });
    }
    let protocols = Protocol::ALL.into_iter().cycle().skip(snapshots.len());
    for (attempt, via) in attempts.iter().zip(protocols) {
        let Attempt { reader, path, selector } = attempt;
        let contents = match *reader {
            Reader::User(user) => world.client(Actor { user, via }).read(path, selector).await,
            Reader::Visitor(_) => visit(world, &visitor_url(path, selector, via)).await,
        };
        let are_given = contents.iter().all(|content| oracle.may_read(*reader, *content));
        Property::Readers.require(are_given, || format!("{attempt:?} yields {contents:?}"))?;
        if let (Reader::User(user), Selector::Version(id)) = (*reader, selector)
            && via == Protocol::Rest
            && contents.is_empty()
        {
            let url = format!("/a/skep/thumbnail/{path}{}", selector.query());
            let is_opened = world.client(Actor { user, via }).opens_thumbnail(&url, id).await;
            Property::Readers.require(!is_opened, || format!("{attempt:?} has a thumbnail"))?;
        }
    }
    Ok(())
}

/// Returns all that a user gets from a cell, by any path, version or instant.
pub(in crate::across_protocols) async fn served(
    client: &Client<'_>,
    snapshots: &[Snapshot],
    slug: &str,
) -> BTreeSet<Content> {
    let first_cell = View::Cell.root(User::Ana);
    let mut tried = BTreeSet::new();
    for Address { place, selector, .. } in addresses(snapshots) {
        if slug != client.world.top(View::Cell) {
            tried.insert((place.name().to_owned(), selector));
        } else if place.is_within(&first_cell) {
            tried.insert((place.names[first_cell.names.len()..].join("/"), selector));
        }
    }
    let mut contents = BTreeSet::new();
    for (below, selector) in tried {
        contents.extend(client.read(&format!("{slug}/{below}"), &selector).await);
    }
    contents
}

/// Returns the URL of a visitor's attempt. The page's readers take the turns of other protocols.
fn visitor_url(path: &str, selector: &Selector, via: Protocol) -> String {
    if via.is_webdav() || !path.contains("/dav/") {
        return format!("{path}{}", selector.query());
    }
    let form = if via == Protocol::Rest { "text" } else { "bytes" };
    let more = selector.query().replace('?', "&");
    format!("{}?as={form}{more}", path.replacen("/dav/", "/view/", 1))
}

/// Returns the contents that a stranger gets at a URL.
pub(in crate::across_protocols) async fn visit(world: &World, url: &str) -> Vec<Content> {
    Content::all_in(&world.send("visitor", Request::get(escaped(url)), "").await.text())
}

/// Returns the present files and versions, and the last instant of each content at a former place.
fn addresses(snapshots: &[Snapshot]) -> Vec<Address<'_>> {
    let mut last_seen = BTreeMap::new();
    for snapshot in snapshots {
        last_seen.extend(snapshot.currents().map(|it| (it, Selector::Instant(snapshot.instant))));
    }
    let now = snapshots.last().expect("a run begins with a snapshot");
    last_seen.extend(now.currents().map(|it| (it, Selector::Current)));
    let mut all = Vec::new();
    for ((place, content), selector) in last_seen {
        all.push(Address { place, selector, content });
    }
    for (place, file) in &now.files {
        for version in &file.versions[1..] {
            let selector = Selector::Version(version.id.clone());
            all.extend(version.content.map(|content| Address { place, selector, content }));
        }
    }
    all
}

/// Returns the paths that could lead somebody to a place. A share could have followed a wrong file,
/// so each is tried for every name.
fn paths_to(
    world: &World,
    oracle: &Oracle,
    entrances: &[Entrance],
    place: &Place,
) -> Vec<(Reader, String)> {
    let mut paths = Vec::new();
    for user in User::ALL {
        for view in View::WORKSPACES {
            let root = view.root(user);
            if place.is_within(&root) {
                let below = place.names[root.names.len()..].join("/");
                paths.push((Reader::User(user), format!("{}/{below}", world.top(view))));
            }
        }
    }
    if let Area::Home(owner) = place.area
        && oracle.holder(owner) != owner
    {
        let path = format!("{}/{}", world.top(View::Inherited(owner)), place.names.join("/"));
        paths.push((Reader::User(oracle.holder(owner)), path));
    }
    for Entrance { reader, top } in entrances {
        let path = match reader {
            Reader::User(_) => format!("{top}/{}", place.name()),
            Reader::Visitor(_) => format!("{top}/dav/{}", place.name()),
        };
        paths.push((*reader, path));
    }
    paths
}
