//! PROPFIND on deleted items and old versions, whose addresses are ids and not names.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::iter::once;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::StatusCode;
use http::request::Parts;
use skep_placement::ids::EntryId;
use skep_ports::error_code::Failure;

use super::{ListingDepth, PropertySelection, PropertyWriter, multistatus, refuse_infinity};
use crate::app::Caller;
use crate::dav::owncloud::OWNCLOUD;
use crate::dav::path::Mount;
use crate::dav::prefixes::{NEXTCLOUD, Prefixes};
use crate::dav::xml::{DAV, escaped};
use crate::exchange::charged_response::charged;
use crate::exchange::http_date;
use crate::exchange::media_type::media_type;
use crate::service::collected_size::CollectedSize;
use crate::service::files::properties::PropertyName;
use crate::service::paths::user_path::UserPath;
use crate::service::sync_folder::file_id::FileId;
use crate::thumbnails::has_thumbnail;

/// The number of items that are sent together.
const ITEMS_PER_PIECE: usize = 16;

/// A deleted item, an old version, or the folder that lists them.
#[derive(Default)]
pub(crate) struct HistoryItem {
    /// The address below the login.
    pub(crate) address: UserPath,
    /// The name that people know. It is empty for the folder that lists the items.
    pub(crate) name: String,
    pub(crate) is_folder: bool,
    pub(crate) size: u64,
    pub(crate) etag: String,
    /// The time of the deletion or of the version, in Unix seconds.
    pub(crate) time: u64,
    pub(crate) deletion: Option<Deletion>,
}

/// The facts that only a deleted item has.
pub(crate) struct Deletion {
    pub(crate) id: EntryId,
    /// The former path in the sync folder.
    pub(crate) from: String,
}

/// The items of an answer, with the charge for their memory.
pub(crate) struct HistoryListing {
    items: Vec<HistoryItem>,
    size: CollectedSize,
}

impl HistoryListing {
    /// Begins with the item that the request names.
    pub(crate) fn new(caller: &Caller, itself: HistoryItem) -> Self {
        Self { items: vec![itself], size: caller.service().collected_size().for_listing() }
    }

    pub(crate) fn add(&mut self, item: HistoryItem) -> Result<(), Failure> {
        let address = skep_metadata::query::path_bytes(item.address.names());
        let from = item.deletion.as_ref().map_or(0, |deletion| deletion.from.len());
        self.size.add(size_of_val(&item) + address + item.name.len() + item.etag.len() + from)?;
        self.items.push(item);
        Ok(())
    }

    pub(crate) async fn respond(
        self,
        caller: &Caller,
        parts: &Parts,
        xml: Bytes,
    ) -> Result<Response, Failure> {
        let Self { mut items, size } = self;
        let PropertyWriter { selection, depth, .. } =
            PropertyWriter::of(caller, parts, xml).await?;
        match depth {
            ListingDepth::Infinity => return Ok(refuse_infinity()),
            ListingDepth::Itself => items.truncate(1),
            ListingDepth::OnlyMembers => drop(items.remove(0)),
            ListingDepth::WithMembers => {}
        }
        let mount = Mount::of(parts.uri.path());
        let [begin, end] = Prefixes::Nextcloud.multistatus().map(str::to_owned);
        let responses = items.into_iter().map(move |item| item.render(&selection, &mount));
        let pieces = stream::iter(once(begin).chain(responses).chain(once(end)))
            .chunks(ITEMS_PER_PIECE)
            .map(|texts| Ok::<_, Infallible>(texts.concat()));
        Ok(charged(multistatus(Body::from_stream(pieces)), size))
    }
}

impl HistoryItem {
    /// Returns the folder that lists the items. Libraries tell it by its lack of an id and an ETag.
    pub(crate) fn list_at(address: UserPath) -> Self {
        Self { address, is_folder: true, ..Self::default() }
    }

    /// Returns the content of each property, as XML.
    fn properties(&self) -> BTreeMap<PropertyName, String> {
        let mut all = BTreeMap::new();
        let mut set = |namespace: &str, local: &str, content: String| {
            all.insert(PropertyName { namespace: namespace.into(), local: local.into() }, content);
        };
        set(DAV, "resourcetype", if self.is_folder { "<d:collection/>" } else { "" }.to_owned());
        if !self.name.is_empty() {
            set(DAV, "displayname", escaped(&self.name));
            set(DAV, "getetag", format!("\"{}\"", self.etag));
            set(DAV, "getlastmodified", http_date::format(self.time).unwrap_or_default());
            set(OWNCLOUD, "size", self.size.to_string());
        }
        if !self.is_folder {
            set(DAV, "getcontentlength", self.size.to_string());
            set(DAV, "getcontenttype", escaped(&media_type("", &self.name)));
        }
        if let Some(Deletion { id, from }) = &self.deletion {
            let has_preview = !self.is_folder && has_thumbnail(&self.name, self.size);
            set(OWNCLOUD, "id", id.to_string());
            set(OWNCLOUD, "fileid", FileId::of(&id.0).to_string());
            set(NEXTCLOUD, "has-preview", has_preview.to_string());
            set(NEXTCLOUD, "trashbin-filename", escaped(&self.name));
            set(NEXTCLOUD, "trashbin-original-location", escaped(from));
            set(NEXTCLOUD, "trashbin-deletion-time", self.time.to_string());
        }
        all
    }

    fn render(&self, selection: &PropertySelection, mount: &Mount) -> String {
        let prefixes = Prefixes::Nextcloud;
        let mut properties = self.properties();
        let mut missing = String::new();
        match selection {
            PropertySelection::All(_) => {}
            PropertySelection::Names => properties.values_mut().for_each(String::clear),
            PropertySelection::Only(names) => {
                properties.retain(|name, _| names.contains(name));
                let absent = names.iter().filter(|name| !properties.contains_key(*name));
                missing.extend(absent.map(|name| prefixes.element(name, "")));
            }
        }
        let found: String =
            properties.iter().map(|(name, content)| prefixes.element(name, content)).collect();
        let mut content = prefixes.propstat(&found, StatusCode::OK, "");
        if !missing.is_empty() {
            content.push_str(&prefixes.propstat(&missing, StatusCode::NOT_FOUND, ""));
        }
        let slash = if self.is_folder { "/" } else { "" };
        prefixes.response(&(mount.href(&self.address) + slash), &content)
    }
}
