//! PROPFIND, which returns the properties of an entry and of a folder's members.
//!
//! The response is streamed while the folder is read page by page. If a read fails midway, the
//! connection is aborted, so that a client never mistakes a partial listing for a complete one.
//!
//! Source: RFC 4918, section 9.1.

pub(super) mod on_link;

use std::collections::BTreeSet;
use std::vec::IntoIter;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::stream;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, StatusCode};
use roxmltree::Node;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{Entry, EntryKind};

use super::live::{LiveProperty, PropertySource};
use super::lock_xml::ListingLocks;
use super::xml::{self, bad, elements, is_dav, name_of};
use super::{context, href};
use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::error_code::{ErrorCode, Failure};
use crate::exchange::charged_response::charged;
use crate::ports::BodyError;
use crate::service::content::quota::Usage;
use crate::service::files::listing::{FolderReader, ListRequest};
use crate::service::files::locks::LocksBelow;
use crate::service::files::properties::{PropertyName, properties_of};
use crate::service::files::tree::{StatRequest, is_folder};
use crate::service::paths::user_path::UserPath;

/// The start of a multistatus document.
pub(super) const BEGIN: &str =
    "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<D:multistatus xmlns:D=\"DAV:\">";
/// The end of a multistatus document.
pub(super) const END: &str = "</D:multistatus>\n";
/// The number of buffered bytes at which a piece of the response is sent.
const PIECE_BYTES: usize = 32 * 1024;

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

    fn has(&self, live: LiveProperty) -> bool {
        match self {
            PropertySelection::All(more) => live.is_in_allprop() || more.contains(&live.name()),
            PropertySelection::Names => true,
            PropertySelection::Only(names) => names.contains(&live.name()),
        }
    }

    /// Returns true if the request may include dead properties, which clients have stored.
    fn needs_dead_properties(&self) -> bool {
        match self {
            PropertySelection::All(_) | PropertySelection::Names => true,
            // A display name that a client stored overrides the computed one.
            PropertySelection::Only(names) => names.iter().any(|name| {
                LiveProperty::named(name).is_none_or(|live| live == LiveProperty::DisplayName)
            }),
        }
    }
}

/// Handles a PROPFIND request.
pub(super) async fn propfind(
    caller: &Caller,
    path: &UserPath,
    headers: &HeaderMap,
    xml: Bytes,
) -> Result<Response, Failure> {
    let Some(with_members) = has_members(headers)? else { return Ok(refuse_infinity()) };
    let selection = if xml.is_empty() {
        PropertySelection::All(BTreeSet::new())
    } else {
        xml::read(xml, PropertySelection::of).await?
    };
    let mut writer = PropertyWriter {
        selection,
        locks: ListingLocks::default(),
        usage: None,
        now_micros: caller.service().now_micros(),
    };
    if path.slug().is_none() {
        let members = if with_members { workspaces(caller)? } else { Vec::new() };
        let items = std::iter::once(ListedEntry::folder("/dav/".to_owned())).chain(members);
        return Ok(MultistatusStream::new(writer, items.collect(), None).into_response());
    }
    let with_meta = writer.selection.needs_dead_properties();
    let folder = if with_members { open_folder(caller, path, with_meta).await? } else { None };
    let entry = match &folder {
        Some(folder) => folder.folder.clone(),
        None => {
            caller
                .service()
                .stat(
                    caller.at::<ReadTree>(path)?.browsing(),
                    StatRequest { with_meta },
                    &context(caller),
                )
                .await?
        }
    };
    let is_readable = entry.rights.is_none_or(|rights| rights & bits::READ != 0);
    let has_values = writer.selection != PropertySelection::Names;
    if writer.selection.has(LiveProperty::LockDiscovery) && is_readable && has_values {
        writer.locks = locks(caller, path, folder.is_some()).await?;
    }
    if writer.selection.has(LiveProperty::QuotaAvailable)
        || writer.selection.has(LiveProperty::QuotaUsed)
    {
        writer.usage =
            caller.service().usage(caller.at::<ReadTree>(path)?, &context(caller)).await?;
    }
    let itself = ListedEntry::of(path.clone(), entry);
    let mut size = caller.service().collected_size().for_listing();
    size.add(writer.locks.bytes())?;
    let folder = folder.map(|folder| (folder, path.clone()));
    Ok(charged(MultistatusStream::new(writer, vec![itself], folder).into_response(), size))
}

/// Handles PROPFIND on `/`. A client that mounts the bare host name starts here and finds `/dav/`
/// as the only member.
pub(super) async fn propfind_root(
    caller: &Caller,
    headers: &HeaderMap,
    xml: Bytes,
) -> Result<Response, Failure> {
    let Some(with_members) = has_members(headers)? else { return Ok(refuse_infinity()) };
    let selection = if xml.is_empty() {
        PropertySelection::All(BTreeSet::new())
    } else {
        xml::read(xml, PropertySelection::of).await?
    };
    let writer = PropertyWriter {
        selection,
        locks: ListingLocks::default(),
        usage: None,
        now_micros: caller.service().now_micros(),
    };
    let mut items = vec![ListedEntry::folder("/".to_owned())];
    if with_members {
        items.push(ListedEntry::folder("/dav/".to_owned()));
    }
    Ok(MultistatusStream::new(writer, items, None).into_response())
}

/// Parses the `Depth` header: `Some(false)` for 0, `Some(true)` for 1, and `None` for infinity,
/// which is the default. Source: RFC 4918, section 9.1.
fn has_members(headers: &HeaderMap) -> Result<Option<bool>, Failure> {
    match headers.get("depth").map(HeaderValue::as_bytes) {
        Some(b"0") => Ok(Some(false)),
        Some(b"1") => Ok(Some(true)),
        None => Ok(None),
        Some(value) if value.eq_ignore_ascii_case(b"infinity") => Ok(None),
        Some(_) => Err(Failure::new(ErrorCode::BadRequest, "Depth: must be 0, 1 or infinity")),
    }
}

fn refuse_infinity() -> Response {
    let xml = "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<D:error xmlns:D=\"DAV:\">\
        <D:propfind-finite-depth/></D:error>\n";
    (StatusCode::FORBIDDEN, [(CONTENT_TYPE, "application/xml; charset=utf-8")], xml).into_response()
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
    Ok(ListingLocks::of(path, seen.locks))
}

fn workspaces(caller: &Caller) -> Result<Vec<ListedEntry>, Failure> {
    let seen = caller.seen_workspaces()?;
    let items = seen.into_iter().map(|workspace| {
        let (slug, changed_at) = (workspace.record.slug, workspace.record.changed_at);
        let entry = Entry {
            kind: EntryKind::Folder.into(),
            mtime: changed_at,
            changed_at,
            ..Entry::default()
        };
        Ok(ListedEntry::of(UserPath::default().child(&slug)?, entry))
    });
    items.collect()
}

/// An entry that is waiting to be written to the response.
struct ListedEntry {
    href: String,
    path: UserPath,
    entry: Entry,
}

impl ListedEntry {
    fn of(path: UserPath, entry: Entry) -> Self {
        let slash = if is_folder(&entry) { "/" } else { "" };
        Self { href: format!("{}{slash}", href(&path)), path, entry }
    }

    /// Returns a virtual folder above the workspaces, which has no metadata.
    fn folder(href: String) -> Self {
        Self {
            href,
            path: UserPath::default(),
            entry: Entry { kind: EntryKind::Folder.into(), ..Entry::default() },
        }
    }
}

/// Renders the requested properties of each entry.
struct PropertyWriter {
    selection: PropertySelection,
    locks: ListingLocks,
    usage: Option<Usage>,
    now_micros: u64,
}

impl PropertyWriter {
    /// Writes the properties that an entry has, and lists the requested ones that it lacks.
    fn write(&self, text: &mut String, item: &ListedEntry) {
        let locks = if self.selection.has(LiveProperty::LockDiscovery) {
            self.locks.covering(&item.path)
        } else {
            Vec::new()
        };
        let (name, usage, now_micros) =
            (item.path.last().unwrap_or_default(), self.usage, self.now_micros);
        let shown = PropertySource { entry: &item.entry, name, locks: &locks, usage, now_micros };
        let mut found = Vec::new();
        // Stored properties take precedence over live ones.
        let mut kept = BTreeSet::new();
        for (name, element) in properties_of(&item.entry) {
            let is_asked = if let PropertySelection::Only(names) = &self.selection {
                names.contains(&name)
            } else {
                true
            };
            if is_asked {
                found.push(if self.selection == PropertySelection::Names {
                    xml::element(&name, "")
                } else {
                    element.to_owned()
                });
                kept.insert(name);
            }
        }
        for live in LiveProperty::ALL.into_iter().filter(|live| self.selection.has(*live)) {
            if !kept.contains(&live.name())
                && let Some(element) = live.show(&shown)
            {
                found.push(if self.selection == PropertySelection::Names {
                    xml::element(&live.name(), "")
                } else {
                    element
                });
                kept.insert(live.name());
            }
        }
        let missing: Vec<String> = match &self.selection {
            PropertySelection::Only(names) | PropertySelection::All(names) => {
                names.difference(&kept).map(|name| xml::element(name, "")).collect()
            }
            PropertySelection::Names => Vec::new(),
        };
        text.push_str(&format!("<D:response><D:href>{}</D:href>", xml::escaped(&item.href)));
        if !found.is_empty() || missing.is_empty() {
            text.push_str(&propstat(&found.concat(), StatusCode::OK, ""));
        }
        if !missing.is_empty() {
            text.push_str(&propstat(&missing.concat(), StatusCode::NOT_FOUND, ""));
        }
        text.push_str("</D:response>");
    }
}

/// Renders a `propstat` element: properties, their status and an optional error element.
pub(super) fn propstat(properties: &str, status: StatusCode, error: &str) -> String {
    let reason = status.canonical_reason().unwrap_or_default();
    let status = format!("<D:status>HTTP/1.1 {} {reason}</D:status>", status.as_u16());
    format!("<D:propstat><D:prop>{properties}</D:prop>{status}{error}</D:propstat>")
}

/// The state of a streaming PROPFIND response.
struct MultistatusStream {
    writer: PropertyWriter,
    text: String,
    items: IntoIter<ListedEntry>,
    /// The rest of the current page of `folder`.
    members: IntoIter<Entry>,
    /// The reader and the path of the folder whose members are still to be written.
    folder: Option<(FolderReader, UserPath)>,
    is_ended: bool,
    /// The hash of a public link, if the entries are to be shown under that link's URL.
    link_hash: Option<String>,
}

impl MultistatusStream {
    fn new(
        writer: PropertyWriter,
        items: Vec<ListedEntry>,
        folder: Option<(FolderReader, UserPath)>,
    ) -> Self {
        let (text, items, members) = (BEGIN.to_owned(), items.into_iter(), IntoIter::default());
        Self { writer, text, items, members, folder, is_ended: false, link_hash: None }
    }

    fn into_response(self) -> Response {
        let pieces = stream::try_unfold(self, |mut listing| async move {
            match listing.next_piece().await {
                Ok(piece) => Ok(piece.map(|piece| (piece, listing))),
                Err(failure) => {
                    crate::exchange::wire::log(&failure);
                    Err(BodyError::Broken(failure.to_string()))
                }
            }
        });
        let headers =
            [(CONTENT_TYPE, "application/xml; charset=utf-8"), (CACHE_CONTROL, "no-cache")];
        (StatusCode::MULTI_STATUS, headers, Body::from_stream(pieces)).into_response()
    }

    /// Returns the next piece of the response. The last piece closes the document, and is produced
    /// only after the whole folder has been read.
    async fn next_piece(&mut self) -> Result<Option<Bytes>, Failure> {
        while !self.is_ended {
            for item in self.items.by_ref() {
                let item = on_link::mounted(item, self.link_hash.as_deref());
                self.writer.write(&mut self.text, &item);
                if self.text.len() >= PIECE_BYTES {
                    return Ok(Some(std::mem::take(&mut self.text).into()));
                }
            }
            // Each item contains its whole path, so items are built one at a time to save memory.
            if let (Some(entry), Some((_, path))) = (self.members.next(), &self.folder) {
                self.items = vec![ListedEntry::of(path.child(&entry.name)?, entry)].into_iter();
                continue;
            }
            let page = match &mut self.folder {
                Some((folder, _)) => folder.next_page().await?,
                None => None,
            };
            let Some(entries) = page else {
                self.is_ended = true;
                self.text.push_str(END);
                return Ok(Some(std::mem::take(&mut self.text).into()));
            };
            self.members = entries.into_iter();
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use http::{HeaderMap, HeaderName, HeaderValue};
    use roxmltree::Document;
    use skep_metadata::wire::meta::v1::{Entry, EntryKind};

    use super::{ListedEntry, ListingLocks, PropertySelection, PropertyWriter, has_members};
    use crate::limits;

    fn selection(inner: &str) -> Result<PropertySelection, crate::error_code::Failure> {
        let text = format!("<D:propfind xmlns:D=\"DAV:\">{inner}</D:propfind>");
        PropertySelection::of(Document::parse(&text).expect("good XML").root_element())
    }

    fn rendered(selection: PropertySelection) -> String {
        let writer = PropertyWriter {
            selection,
            locks: ListingLocks::default(),
            usage: None,
            now_micros: 0,
        };
        let entry = Entry { kind: EntryKind::File.into(), size: 5, ..Entry::default() };
        let mut text = String::new();
        writer.write(&mut text, &ListedEntry::of("ws/a.txt".parse().expect("a path"), entry));
        text
    }

    #[test]
    fn a_missing_depth_is_infinity() {
        let of = |value: &'static str| {
            has_members(&HeaderMap::from_iter([(
                HeaderName::from_static("depth"),
                HeaderValue::from_static(value),
            )]))
        };
        assert_eq!(
            (of("0"), of("1"), of("infinity"), has_members(&HeaderMap::new())),
            (Ok(Some(false)), Ok(Some(true)), Ok(None), Ok(None))
        );
        assert!(of("7").is_err());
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
        let started = Instant::now();
        assert!(rendered(question).len() > limits::XML_TAGS);
        assert!(started.elapsed() < Duration::from_millis(200), "{:?}", started.elapsed());
    }
}
