//! PROPFIND, which returns the properties of an entry and of a folder's members.
//!
//! Source: RFC 4918, section 9.1.

pub(crate) mod history;
pub(super) mod home;
pub(crate) mod members;
pub(super) mod on_link;
pub(super) mod workspaces;

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::future::{OptionFuture, join};
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::request::Parts;
use http::{HeaderMap, StatusCode};
use roxmltree::Node;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::Entry;
use skep_ports::error_code::{ErrorCode, Failure};

use self::home::OtherWorkspaces;
use self::members::{ListedEntry, Members, Subfolders};
use super::context;
use super::link_marks::LinkMarks;
use super::live::{LiveProperty, PropertySource};
use super::lock_xml::ListingLocks;
use super::owncloud::WorkspaceAccess;
use super::path::Mount;
use super::prefixes::Prefixes;
use super::xml::{self, bad, elements, is_dav, name_of};
use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::exchange::charged_response::charged;
use crate::request::dav_address::DavArea;
use crate::request::quirks::Quirk;
use crate::service::content::quota::Usage;
use crate::service::desktops::closed_folders::subfolders_at_best;
use crate::service::desktops::is_desktop;
use crate::service::files::bookmarks::Bookmarks;
use crate::service::files::listing::{FolderReader, ListRequest};
use crate::service::files::locks::LocksBelow;
use crate::service::files::properties::{PropertyName, properties_of};
use crate::service::files::tree::{StatRequest, is_folder};
use crate::service::paths::user_path::UserPath;
use crate::service::sync_folder::SyncFolder;

/// The extent of a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ListingDepth {
    Itself,
    WithMembers,
    OnlyMembers,
    Infinity,
}

impl ListingDepth {
    /// Parses the `Depth` header. The default of RFC 4918 is infinity, which is refused for a
    /// folder. Clients that send no header ask whether it exists or what it has, so they get 1.
    fn of(headers: &HeaderMap) -> Result<Self, Failure> {
        match headers.get("depth").map(|value| value.as_bytes().to_ascii_lowercase()).as_deref() {
            Some(b"0") => Ok(Self::Itself),
            None | Some(b"1") => Ok(Self::WithMembers),
            Some(b"1,noroot" | b"1, noroot") => Ok(Self::OnlyMembers),
            Some(b"infinity") => Ok(Self::Infinity),
            Some(_) => Err(Failure::new(ErrorCode::BadRequest, "Depth: must be 0, 1 or infinity")),
        }
    }

    fn has_members(self) -> bool {
        matches!(self, Self::WithMembers | Self::OnlyMembers)
    }
}

/// The properties that a client requests.
#[derive(Clone, Debug, PartialEq, Eq)]
enum PropertySelection {
    /// `allprop`: the default properties, plus those listed in `include`.
    All(BTreeSet<PropertyName>),
    /// `propname`: the names of all properties, without values.
    Names,
    Only(BTreeSet<PropertyName>),
}

impl PropertySelection {
    fn of(root: Node<'_, '_>) -> Result<Self, Failure> {
        if !is_dav(root, "propfind") {
            return Err(bad("PROPFIND needs a propfind element"));
        }
        let names = |node: Node<'_, '_>| elements(node).map(name_of).collect::<BTreeSet<_>>();
        let mut selection = None;
        for child in elements(root) {
            let new = match child.tag_name().name() {
                "prop" if is_dav(child, "prop") => PropertySelection::Only(names(child)),
                "propname" if is_dav(child, "propname") => PropertySelection::Names,
                "allprop" if is_dav(child, "allprop") => PropertySelection::All(
                    elements(root)
                        .find(|node| is_dav(*node, "include"))
                        .map(names)
                        .unwrap_or_default(),
                ),
                // Unknown elements are ignored. Source: RFC 4918, section 17.
                _ => continue,
            };
            if selection.replace(new).is_some() {
                return Err(bad("send only one of prop, propname and allprop"));
            }
        }
        selection.ok_or_else(|| bad("expected prop, propname or allprop"))
    }

    /// Returns the selected live properties, in their fixed order.
    fn live(&self) -> Vec<LiveProperty> {
        let (names, is_all) = match self {
            PropertySelection::All(more) => (more, true),
            PropertySelection::Names => return LiveProperty::all().collect(),
            PropertySelection::Only(names) => (names, false),
        };
        let named: Vec<LiveProperty> = names.iter().filter_map(LiveProperty::named).collect();
        let all = LiveProperty::all();
        all.filter(|live| named.contains(live) || (is_all && live.is_in_allprop())).collect()
    }

    /// Returns true if the request may include dead properties, which clients have stored.
    fn needs_dead_properties(&self) -> bool {
        match self {
            PropertySelection::All(_) | PropertySelection::Names => true,
            PropertySelection::Only(names) => names.iter().any(is_stored),
        }
    }
}

/// Returns true if clients can store a property. A stored display name overrides the computed one.
fn is_stored(name: &PropertyName) -> bool {
    LiveProperty::named(name).is_none_or(|live| live == LiveProperty::DisplayName)
}

/// Handles a PROPFIND request.
pub(super) async fn propfind(
    caller: &Caller,
    path: &UserPath,
    parts: &Parts,
    xml: Bytes,
) -> Result<Response, Failure> {
    let mut writer = PropertyWriter::of(caller, parts, xml).await?;
    if path.slug().is_none() {
        let items = list_workspaces(caller, &writer).await?;
        return Ok(writer.respond(items, None));
    }
    let mut others = None;
    if writer.mount.is_home_at_top(path) {
        others = Some(Box::pin(OtherWorkspaces::read(caller, path, &writer)).await?);
        writer.top = caller.sync_folder().clone();
    }
    // Reading many workspaces may have used up the deadline.
    let continued = others.is_some().then(|| caller.continued());
    let caller = continued.as_ref().unwrap_or(caller);
    let with_meta =
        writer.selection.needs_dead_properties() || writer.has(LiveProperty::CreationDate);
    let has_members = writer.depth.has_members();
    let has_values = writer.selection != PropertySelection::Names;
    let wants_locks = writer.has(LiveProperty::LockDiscovery) && has_values;
    // A node without a replica needs a round trip for each of the two, so it asks for both at once.
    let locking =
        OptionFuture::from(wants_locks.then(|| Box::pin(locks(caller, path, has_members))));
    let (found, locks) = join(open_entry(caller, path, has_members, with_meta), locking).await;
    let (entry, folder) = found?;
    let is_readable = entry.rights.is_none_or(|rights| rights & bits::READ != 0);
    if let Some(locks) = locks.filter(|_| is_readable) {
        writer.locks = locks?;
    }
    let itself = writer.listed(caller, path, entry).await?;
    let mut size = caller.service().collected_size().for_listing();
    size.add(writer.locks.bytes())?;
    if let Some(folder) = folder.as_ref().filter(|_| writer.shows_stubs(caller)) {
        writer.subfolders = Box::pin(subfolders_at_best(caller, folder.place(), &mut size)).await?;
    }
    let items = match others {
        Some(others) => others.around(itself),
        None => vec![itself],
    };
    Ok(charged(writer.respond(items, folder), size))
}

/// Returns the list of workspaces and its members. Plain WebDAV asks their datasources only for
/// properties that are requested by name, and lists them even if one is unavailable.
async fn list_workspaces(
    caller: &Caller,
    writer: &PropertyWriter,
) -> Result<Vec<ListedEntry>, Failure> {
    let is_named = matches!(writer.selection, PropertySelection::Only(_));
    if writer.needs_access() || writer.needs_usage() || (is_named && writer.has(LiveProperty::Etag))
    {
        let described = workspaces::described(caller, writer).await;
        if described.is_ok() || writer.mount.area == DavArea::Sync {
            return described;
        }
    }
    let mut items =
        if writer.depth.has_members() { workspaces::named(caller)? } else { Vec::new() };
    items.insert(0, ListedEntry::folder(UserPath::default()));
    Ok(items)
}

/// Handles PROPFIND on a folder above the files, such as `/`. A client that mounts it finds only
/// `member`, which is the URL path of the next folder on the way to them.
pub(crate) async fn propfind_above_files(
    caller: &Caller,
    member: UserPath,
    parts: &Parts,
    xml: Bytes,
) -> Result<Response, Failure> {
    let writer = PropertyWriter {
        mount: Mount::WHOLE_SERVER,
        ..PropertyWriter::of(caller, parts, xml).await?
    };
    let paths = [member.parent().unwrap_or_default(), member];
    Ok(writer.respond(paths.map(ListedEntry::folder).into(), None))
}

/// Handles PROPFIND on a folder that is not part of any tree. `items` begins with the folder.
pub(crate) async fn propfind_virtual(
    caller: &Caller,
    items: Vec<ListedEntry>,
    parts: &Parts,
    xml: Bytes,
) -> Result<Response, Failure> {
    Ok(PropertyWriter::of(caller, parts, xml).await?.respond(items, None))
}

fn refuse_infinity() -> Response {
    let xml = "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<D:error xmlns:D=\"DAV:\">\
        <D:propfind-finite-depth/></D:error>\n";
    (StatusCode::FORBIDDEN, [(CONTENT_TYPE, "application/xml; charset=utf-8")], xml).into_response()
}

/// Returns the entry at a path, and its members if it is a folder and they are wanted.
async fn open_entry(
    caller: &Caller,
    path: &UserPath,
    with_members: bool,
    with_meta: bool,
) -> Result<(Entry, Option<FolderReader>), Failure> {
    if with_members && let Some(folder) = open_folder(caller, path, with_meta).await? {
        return Ok((folder.folder.clone(), Some(folder)));
    }
    let proof = caller.at::<ReadTree>(path)?.browsing();
    Ok((caller.service().stat(proof, StatRequest { with_meta }, caller.context()).await?, None))
}

/// Opens a folder for listing. Returns `None` if the path is a file.
async fn open_folder(
    caller: &Caller,
    path: &UserPath,
    with_meta: bool,
) -> Result<Option<FolderReader>, Failure> {
    let request = ListRequest { with_meta, ..ListRequest::default() };
    match caller
        .service()
        .open_folder(caller.at::<ReadTree>(path)?, request, &context(caller))
        .await
    {
        Ok(folder) => folder.charged().map(Some),
        Err(failure) if failure.code == ErrorCode::NotAFolder => Ok(None),
        Err(failure) => Err(failure),
    }
}

async fn locks(
    caller: &Caller,
    path: &UserPath,
    with_members: bool,
) -> Result<ListingLocks, Failure> {
    let proof = caller.at::<ReadTree>(path)?;
    if proof.subject().instant() != 0 {
        // Locks have no history, so a past instant has none.
        return Ok(ListingLocks::default());
    }
    let below = if with_members { LocksBelow::OfMembers } else { LocksBelow::None };
    let seen = caller.service().locks_of(proof, below, &context(caller)).await?;
    let mut locks = ListingLocks::of(path, seen.locks);
    locks.is_truncated = seen.is_truncated;
    Ok(locks)
}

/// Returns the usage of a folder's quota, or else the free space of its disks.
async fn usage(caller: &Caller, folder: &ListedEntry) -> Result<Option<Usage>, Failure> {
    let (service, proof) = (caller.service(), caller.at::<ReadTree>(&folder.path)?);
    let free = service
        .free_bytes(&proof)?
        .filter(|_| !Quirk::NoFreeSpace.applies(&caller.context().facts));
    let of_disks = free.map(|available| Usage { used: folder.entry.size, available });
    Ok(service.usage(proof, caller.context()).await?.or(of_disks))
}

/// Renders the requested properties of each entry.
struct PropertyWriter {
    selection: PropertySelection,
    /// The live properties of the selection.
    live: Vec<LiveProperty>,
    depth: ListingDepth,
    mount: Mount,
    locks: ListingLocks,
    /// The folders that are listed as stubs unless the listing has them.
    subfolders: Subfolders,
    /// The sync folder whose top is listed, if any.
    top: SyncFolder,
    now_micros: u64,
    mtime_min: u64,
}

impl PropertyWriter {
    fn new(selection: PropertySelection, depth: ListingDepth, mount: Mount) -> Self {
        let live = selection.live();
        Self {
            selection,
            live,
            depth,
            mount,
            locks: ListingLocks::default(),
            subfolders: Subfolders::new(),
            top: SyncFolder::default(),
            now_micros: 0,
            mtime_min: 0,
        }
    }

    async fn of(caller: &Caller, parts: &Parts, xml: Bytes) -> Result<Self, Failure> {
        let depth = ListingDepth::of(&parts.headers)?;
        let selection = if xml.trim_ascii().is_empty() {
            PropertySelection::All(BTreeSet::new())
        } else {
            xml::read(xml, PropertySelection::of).await?
        };
        Ok(Self {
            now_micros: caller.service().now_micros(),
            // Sync clients refuse a file whose modification time is 0.
            mtime_min: is_desktop(caller).into(),
            ..Self::new(selection, depth, Mount::of_request(parts))
        })
    }

    fn has(&self, live: LiveProperty) -> bool {
        self.live.contains(&live)
    }

    fn shows_stubs(&self, caller: &Caller) -> bool {
        self.mount.area == DavArea::Sync && is_desktop(caller)
    }

    fn needs_usage(&self) -> bool {
        self.has(LiveProperty::QuotaAvailable) || self.has(LiveProperty::QuotaUsed)
    }

    fn needs_links(&self) -> bool {
        use LiveProperty::{Permissions, SharePermissions, ShareTypes};
        self.mount.area == DavArea::Sync
            && [Permissions, SharePermissions, ShareTypes].into_iter().any(|live| self.has(live))
    }

    fn needs_access(&self) -> bool {
        use LiveProperty::{DataFingerprint, Id, NumericId, Permissions};
        self.mount.area == DavArea::Sync
            || [Id, NumericId, Permissions, DataFingerprint].into_iter().any(|live| self.has(live))
    }

    /// Adds to an entry what the requested properties need to know about its workspace.
    async fn listed(
        &self,
        caller: &Caller,
        path: &UserPath,
        entry: Entry,
    ) -> Result<ListedEntry, Failure> {
        let mut item = ListedEntry::of(path.clone(), entry);
        if self.needs_usage() {
            item.around.usage = usage(caller, &item).await?;
        }
        if self.needs_access() {
            item.around.access = Some(Arc::new(WorkspaceAccess::of(caller, path)?));
        }
        if self.needs_links() {
            item.around.sharing = LinkMarks::of(caller, path)?.map(Arc::new);
        }
        if self.has(LiveProperty::Favorite)
            && let Some(bookmarks) = Bookmarks::of(caller, path)?
        {
            Box::pin(bookmarks.mark(std::slice::from_mut(&mut item.entry))).await?;
            item.around.bookmarks = Some(Arc::new(bookmarks));
        }
        Ok(item)
    }

    /// Streams the answer. `items` begins with the entry that the request names.
    fn respond(mut self, mut items: Vec<ListedEntry>, folder: Option<FolderReader>) -> Response {
        let named_folder = items.first().filter(|item| is_folder(&item.entry));
        // The depth means nothing for a file. Source: RFC 4918, section 10.2.
        let skipped = match (self.depth, named_folder) {
            (ListingDepth::Infinity, Some(_)) => return refuse_infinity(),
            (ListingDepth::OnlyMembers, Some(item)) => Some(item.path.clone()),
            _ => None,
        };
        if !self.depth.has_members() {
            items.truncate(1);
        }
        let members = Members::new(items, folder)
            .with_stubs(std::mem::take(&mut self.subfolders))
            .at_top_of(self.top.clone());
        let body =
            members.into_body(Prefixes::of(self.mount.area).multistatus(), move |text, item| {
                if skipped.as_ref() != Some(&item.path) {
                    self.write(text, item);
                }
            });
        multistatus(body)
    }

    /// Writes the properties that an entry has, and lists the requested ones that it lacks.
    fn write(&self, text: &mut String, item: &ListedEntry) {
        let (locks, mount) = (&self.locks.covering(&item.path), &self.mount);
        let shown = PropertySource {
            item,
            mount,
            locks,
            now_micros: self.now_micros,
            mtime_min: self.mtime_min,
        };
        let prefixes = Prefixes::of(mount.area);
        let mut found = Vec::with_capacity(self.live.len());
        let mut kept = BTreeSet::new();
        for (name, element) in properties_of(&item.entry).filter(|(name, _)| is_stored(name)) {
            let is_asked = if let PropertySelection::Only(names) = &self.selection {
                names.contains(&name)
            } else {
                true
            };
            if is_asked {
                found.push(if self.selection == PropertySelection::Names {
                    prefixes.element(&name, "")
                } else {
                    prefixes.stored(&name, element)
                });
                kept.insert(name);
            }
        }
        let mut given = Vec::with_capacity(self.live.len());
        given.extend(kept.iter().filter_map(LiveProperty::named));
        for live in &self.live {
            if !given.contains(live)
                && let Some(element) = live.show(&shown)
            {
                found.push(if self.selection == PropertySelection::Names {
                    live.element(prefixes, "")
                } else {
                    element
                });
                given.push(*live);
            }
        }
        let missing: Vec<String> = match &self.selection {
            PropertySelection::Only(names) | PropertySelection::All(names) => names
                .difference(&kept)
                .filter(|name| LiveProperty::named(name).is_none_or(|it| !given.contains(&it)))
                .map(|name| prefixes.element(name, ""))
                .collect(),
            PropertySelection::Names => Vec::new(),
        };
        let mut content = String::new();
        if !found.is_empty() || missing.is_empty() {
            content = prefixes.propstat(&found.concat(), StatusCode::OK, "");
        }
        if !missing.is_empty() {
            content.push_str(&prefixes.propstat(&missing.concat(), StatusCode::NOT_FOUND, ""));
        }
        if self.locks.has_more(&item.path, locks) {
            content.push_str("<D:error><D:number-of-matches-within-limits/></D:error>");
        }
        text.push_str(&prefixes.response(&item.href(mount), &content));
    }
}

/// Wraps a multistatus document in a response.
pub(super) fn multistatus(body: Body) -> Response {
    let headers = [(CONTENT_TYPE, "application/xml; charset=utf-8"), (CACHE_CONTROL, "no-cache")];
    (StatusCode::MULTI_STATUS, headers, body).into_response()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use roxmltree::Document;
    use skep_metadata::wire::meta::v1::{Entry, EntryKind};

    use super::{ListedEntry, ListingDepth, Mount, PropertySelection, PropertyWriter};
    use crate::dav::xml::tests::thread_time;
    use crate::limits;

    fn selection(inner: &str) -> Result<PropertySelection, skep_ports::error_code::Failure> {
        let text = format!("<D:propfind xmlns:D=\"DAV:\">{inner}</D:propfind>");
        PropertySelection::of(Document::parse(&text).expect("good XML").root_element())
    }

    fn rendered(selection: PropertySelection) -> String {
        let writer = PropertyWriter::new(selection, ListingDepth::Itself, Mount::of("/dav"));
        let entry = Entry { kind: EntryKind::File.into(), size: 5, ..Entry::default() };
        let mut text = String::new();
        writer.write(&mut text, &ListedEntry::of("ws/a.txt".parse().expect("a path"), entry));
        text
    }

    #[test]
    fn body_needs_exactly_one_selection() {
        assert!(
            matches!(selection("<x/><D:allprop/>"), Ok(PropertySelection::All(_))),
            "unknown elements are ignored"
        );
        assert_eq!(selection("<D:propname/>").ok(), Some(PropertySelection::Names));
        for bad in ["", "<prop/>", "<D:allprop/><D:propname/>"] {
            assert!(selection(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn missing_properties_are_reported_as_404() {
        let text = rendered(
            selection("<D:prop><D:getcontentlength/><x xmlns=\"urn:&amp;\"/></D:prop>")
                .expect("a valid propfind"),
        );
        let (found, missing) = text.split_once("200 OK").expect("something is there");
        assert!(
            found.contains("<D:getcontentlength>5</D:getcontentlength>") && !found.contains("urn:"),
            "{text}"
        );
        assert!(
            missing.contains("<x xmlns=\"urn:&amp;\"/>") && missing.contains("404 Not Found"),
            "{text}"
        );
    }

    #[test]
    fn many_unknown_properties_render_quickly() {
        let many: String = (0..limits::XML_TAGS).map(|number| format!("<D:a{number}/>")).collect();
        let question = selection(&format!("<D:prop>{many}</D:prop>")).expect("a valid propfind");
        let before = thread_time();
        assert!(rendered(question).len() > limits::XML_TAGS);
        let used = thread_time().saturating_sub(before);
        assert!(used < Duration::from_millis(200), "{used:?}");
    }
}
