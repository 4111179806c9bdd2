//! Live properties, which the server computes for each entry.
//!
//! Source: RFC 4918, section 15, and RFC 4331 for quotas.

use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::lock_xml;
use super::owncloud::{OWNCLOUD, checksums};
use super::path::Mount;
use super::prefixes::{COLLABORATION, NEXTCLOUD, Prefixes};
use super::propfind::members::ListedEntry;
use super::xml::{DAV, escaped};
use crate::exchange::http_date;
use crate::exchange::media_type::media_type;
use crate::exchange::wire::seconds;
use crate::request::dav_address::DavArea;
use crate::service::files::bookmarks::is_marked;
use crate::service::files::locks::SeenLock;
use crate::service::files::properties::PropertyName;
use crate::service::files::tree::is_folder;
use crate::thumbnails::has_thumbnail;

/// The XML namespace of Windows file properties.
pub(super) const MICROSOFT: &str = "urn:schemas-microsoft-com:";

/// A live property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LiveProperty {
    CreationDate,
    DisplayName,
    ContentLength,
    ContentType,
    Etag,
    LastModified,
    ResourceType,
    SupportedLock,
    LockDiscovery,
    QuotaAvailable,
    QuotaUsed,
    /// The modification time, under the name that Windows uses to set it.
    WindowsModified,
    /// The modification time in seconds, under the name that ownCloud's clients use to set it.
    UnixModified,
    Id,
    NumericId,
    Permissions,
    /// The size of a file, or of everything in a folder.
    Size,
    Checksums,
    DataFingerprint,
    HasPreview,
    ShareTypes,
    /// The rights that a share of the entry can give, as the bits of the OCS API.
    SharePermissions,
    /// The caller's bookmark.
    Favorite,
}

/// Each property with its namespace and name. `allprop` includes the first [`IN_ALLPROP`].
const NAMES: [(LiveProperty, &str, &str); 23] = [
    (LiveProperty::CreationDate, DAV, "creationdate"),
    (LiveProperty::DisplayName, DAV, "displayname"),
    (LiveProperty::ContentLength, DAV, "getcontentlength"),
    (LiveProperty::ContentType, DAV, "getcontenttype"),
    (LiveProperty::Etag, DAV, "getetag"),
    (LiveProperty::LastModified, DAV, "getlastmodified"),
    (LiveProperty::ResourceType, DAV, "resourcetype"),
    (LiveProperty::SupportedLock, DAV, "supportedlock"),
    (LiveProperty::LockDiscovery, DAV, "lockdiscovery"),
    (LiveProperty::QuotaAvailable, DAV, "quota-available-bytes"),
    (LiveProperty::QuotaUsed, DAV, "quota-used-bytes"),
    (LiveProperty::WindowsModified, MICROSOFT, "Win32LastModifiedTime"),
    (LiveProperty::UnixModified, DAV, "lastmodified"),
    (LiveProperty::Id, OWNCLOUD, "id"),
    (LiveProperty::NumericId, OWNCLOUD, "fileid"),
    (LiveProperty::Permissions, OWNCLOUD, "permissions"),
    (LiveProperty::Size, OWNCLOUD, "size"),
    (LiveProperty::Checksums, OWNCLOUD, "checksums"),
    (LiveProperty::DataFingerprint, OWNCLOUD, "data-fingerprint"),
    (LiveProperty::HasPreview, NEXTCLOUD, "has-preview"),
    (LiveProperty::ShareTypes, OWNCLOUD, "share-types"),
    (LiveProperty::SharePermissions, COLLABORATION, "share-permissions"),
    (LiveProperty::Favorite, OWNCLOUD, "favorite"),
];
/// The number of properties that RFC 4918 defines. All others must be requested by name.
const IN_ALLPROP: usize = 9;

/// The data from which the live properties of an entry are computed.
#[derive(Clone, Copy)]
pub(super) struct PropertySource<'a> {
    pub(super) item: &'a ListedEntry,
    pub(super) mount: &'a Mount,
    pub(super) locks: &'a [SeenLock],
    pub(super) now_micros: u64,
    /// The earliest modification time that the client accepts, in seconds.
    pub(super) mtime_min: u64,
}

impl LiveProperty {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        NAMES.iter().map(|row| row.0)
    }

    /// Wraps `content`, which must already be XML, in the property's element.
    pub(super) fn element(self, prefixes: Prefixes, content: &str) -> String {
        let row = NAMES.iter().find(|row| row.0 == self).expect("every property has a name");
        prefixes.element_in(row.1, row.2, content)
    }

    pub(super) fn named(name: &PropertyName) -> Option<Self> {
        NAMES.iter().find(|row| row.2 == name.local && row.1 == name.namespace).map(|row| row.0)
    }

    pub(super) fn is_in_allprop(self) -> bool {
        Self::all().take(IN_ALLPROP).any(|live| live == self)
    }

    /// Renders the property as XML. Returns `None` if the entry does not have it.
    pub(super) fn show(self, shown: &PropertySource<'_>) -> Option<String> {
        let ListedEntry { path, entry, around } = shown.item;
        let (name, access) = (path.last().unwrap_or_default(), around.access.as_deref());
        let is_folder = is_folder(entry);
        let prefixes = Prefixes::of(shown.mount.area);
        let sharing = around.sharing.as_ref().filter(|it| it.covers(path, entry));
        let content = match self {
            // A listing of the past has no creation times.
            LiveProperty::CreationDate if entry.created_at == 0 => {
                rfc3339(entry.mtime.min(entry.changed_at))?
            }
            LiveProperty::CreationDate => rfc3339(entry.created_at)?,
            LiveProperty::DisplayName => {
                escaped(shown.item.shown(shown.mount).last().unwrap_or_default())
            }
            LiveProperty::ContentLength => (!is_folder).then(|| entry.size.to_string())?,
            LiveProperty::ContentType if is_folder => "httpd/unix-directory".to_owned(),
            LiveProperty::ContentType => escaped(&media_type("", name)),
            // The tag is quoted, as in the `ETag` header.
            LiveProperty::Etag if shown.mount.area == DavArea::Sync => {
                format!("\"{}\"", access?.etag(entry))
            }
            LiveProperty::Etag => {
                (!entry.etag.is_empty()).then(|| format!("\"{}\"", entry.etag))?
            }
            LiveProperty::LastModified | LiveProperty::WindowsModified => {
                http_date::format(seconds(entry.mtime).max(shown.mtime_min))?
            }
            LiveProperty::ResourceType if is_folder => format!("<{}:collection/>", prefixes.dav()),
            LiveProperty::ResourceType => String::new(),
            LiveProperty::SupportedLock => lock_xml::SUPPORTED.to_owned(),
            LiveProperty::LockDiscovery => shown
                .locks
                .iter()
                .map(|seen| lock_xml::active(seen, shown.mount, shown.now_micros))
                .collect(),
            LiveProperty::QuotaAvailable => {
                around.usage.filter(|_| is_folder)?.available.to_string()
            }
            // RFC 4331 defines this as the usage of everything that shares the folder's quota.
            LiveProperty::QuotaUsed => around.usage.filter(|_| is_folder)?.used.to_string(),
            LiveProperty::UnixModified => seconds(entry.mtime).to_string(),
            LiveProperty::Id => access?.id(path, entry),
            LiveProperty::NumericId => access?.number(shown.mount.area, path, entry).to_string(),
            LiveProperty::Permissions => {
                sharing.map_or("", |_| "R").to_owned() + &access?.permissions(path, entry)
            }
            LiveProperty::Size => entry.size.to_string(),
            LiveProperty::Checksums => {
                let all = checksums(entry).reduce(|all, next| all + " " + &next)?;
                let prefix = if prefixes == Prefixes::Plain { "" } else { "oc:" };
                format!("<{prefix}checksum>{}</{prefix}checksum>", escaped(&all))
            }
            LiveProperty::DataFingerprint => access?.fingerprint.to_string(),
            LiveProperty::HasPreview => (!is_folder && has_thumbnail(name, entry.size)).to_string(),
            LiveProperty::ShareTypes => sharing?.share_types(entry)?.to_owned(),
            LiveProperty::Favorite => {
                around.bookmarks.as_ref().map(|_| u8::from(is_marked(entry)))?.to_string()
            }
            // Reading is 1, adding is 4, and sharing is 16.
            LiveProperty::SharePermissions => {
                sharing.map(|_| if is_folder { "21" } else { "17" })?.to_owned()
            }
        };
        Some(self.element(prefixes, &content))
    }
}

fn rfc3339(micros: u64) -> Option<String> {
    let time = OffsetDateTime::from_unix_timestamp(i64::try_from(seconds(micros)).ok()?).ok()?;
    time.format(&Rfc3339).ok()
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{Entry, EntryKind};

    use super::{ListedEntry, LiveProperty, Mount, NAMES, PropertyName, PropertySource};

    fn of(entry: &Entry, live: LiveProperty) -> Option<String> {
        live.show(&PropertySource {
            item: &ListedEntry::of("ws/a&b.txt".parse().expect("a path"), entry.clone()),
            mount: &Mount::of("/dav"),
            locks: &[],
            mtime_min: 0,
            now_micros: 0,
        })
    }

    #[test]
    fn files_and_folders_render_their_properties() {
        let file = Entry {
            kind: EntryKind::File.into(),
            size: 7,
            etag: "v1".to_owned(),
            ..Entry::default()
        };
        assert_eq!(of(&file, LiveProperty::Etag).as_deref(), Some("<D:getetag>\"v1\"</D:getetag>"));
        assert_eq!(
            of(&file, LiveProperty::ContentLength).as_deref(),
            Some("<D:getcontentlength>7</D:getcontentlength>")
        );
        assert_eq!(
            of(&file, LiveProperty::DisplayName).as_deref(),
            Some("<D:displayname>a&amp;b.txt</D:displayname>")
        );
        assert_eq!(of(&file, LiveProperty::ResourceType).as_deref(), Some("<D:resourcetype/>"));
        let folder = Entry { kind: EntryKind::Folder.into(), size: 99, ..Entry::default() };
        assert_eq!(of(&folder, LiveProperty::ContentLength), None);
        assert_eq!(
            of(&folder, LiveProperty::QuotaUsed),
            None,
            "without a quota there is no figure"
        );
        assert_eq!(
            of(&folder, LiveProperty::ResourceType).as_deref(),
            Some("<D:resourcetype><D:collection/></D:resourcetype>")
        );
    }

    #[test]
    fn property_names_round_trip() {
        for (live, namespace, local) in NAMES {
            let name = PropertyName { namespace: namespace.to_owned(), local: local.to_owned() };
            assert_eq!(LiveProperty::named(&name), Some(live));
        }
    }
}
