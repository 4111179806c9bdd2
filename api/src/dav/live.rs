//! Live properties, which the server computes for each entry.
//!
//! Source: RFC 4918, section 15, and RFC 4331 for quotas.

use skep_metadata::wire::meta::v1::Entry;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::lock_xml;
use super::xml::{DAV, element, escaped};
use crate::exchange::http_date;
use crate::exchange::media_type::media_type;
use crate::exchange::wire::seconds;
use crate::service::content::quota::Usage;
use crate::service::files::locks::SeenLock;
use crate::service::files::properties::PropertyName;
use crate::service::files::tree::is_folder;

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
}

/// The data from which the live properties of an entry are computed.
#[derive(Clone, Copy, Debug)]
pub(super) struct PropertySource<'a> {
    pub(super) entry: &'a Entry,
    /// The last component of the entry's path.
    pub(super) name: &'a str,
    pub(super) locks: &'a [SeenLock],
    /// The quota usage, or `None` if there is no quota.
    pub(super) usage: Option<Usage>,
    pub(super) now_micros: u64,
}

impl LiveProperty {
    pub(super) const ALL: [LiveProperty; 12] = [
        LiveProperty::CreationDate,
        LiveProperty::DisplayName,
        LiveProperty::ContentLength,
        LiveProperty::ContentType,
        LiveProperty::Etag,
        LiveProperty::LastModified,
        LiveProperty::ResourceType,
        LiveProperty::SupportedLock,
        LiveProperty::LockDiscovery,
        LiveProperty::QuotaAvailable,
        LiveProperty::QuotaUsed,
        LiveProperty::WindowsModified,
    ];

    fn local(self) -> &'static str {
        match self {
            LiveProperty::CreationDate => "creationdate",
            LiveProperty::DisplayName => "displayname",
            LiveProperty::ContentLength => "getcontentlength",
            LiveProperty::ContentType => "getcontenttype",
            LiveProperty::Etag => "getetag",
            LiveProperty::LastModified => "getlastmodified",
            LiveProperty::ResourceType => "resourcetype",
            LiveProperty::SupportedLock => "supportedlock",
            LiveProperty::LockDiscovery => "lockdiscovery",
            LiveProperty::QuotaAvailable => "quota-available-bytes",
            LiveProperty::QuotaUsed => "quota-used-bytes",
            LiveProperty::WindowsModified => "Win32LastModifiedTime",
        }
    }

    pub(super) fn name(self) -> PropertyName {
        let namespace = if self == LiveProperty::WindowsModified { MICROSOFT } else { DAV };
        PropertyName { namespace: namespace.to_owned(), local: self.local().to_owned() }
    }

    pub(super) fn named(name: &PropertyName) -> Option<Self> {
        Self::ALL.into_iter().find(|live| live.local() == name.local && live.name() == *name)
    }

    /// Returns true if `allprop` includes this property. It excludes quotas (RFC 4331, section 2).
    pub(super) fn is_in_allprop(self) -> bool {
        !matches!(
            self,
            LiveProperty::QuotaAvailable | LiveProperty::QuotaUsed | LiveProperty::WindowsModified
        )
    }

    /// Renders the property as XML. Returns `None` if the entry does not have it.
    pub(super) fn show(self, shown: &PropertySource<'_>) -> Option<String> {
        let entry = shown.entry;
        let is_folder = is_folder(entry);
        let content = match self {
            // The creation time is not stored, so report the earliest of the times that are stored.
            LiveProperty::CreationDate => rfc3339(entry.mtime.min(entry.changed_at))?,
            LiveProperty::DisplayName => escaped(shown.name),
            LiveProperty::ContentLength => (!is_folder).then(|| entry.size.to_string())?,
            LiveProperty::ContentType if is_folder => "httpd/unix-directory".to_owned(),
            LiveProperty::ContentType => escaped(&media_type("", shown.name)),
            // The tag is quoted, as in the `ETag` header.
            LiveProperty::Etag => {
                (!entry.etag.is_empty()).then(|| format!("\"{}\"", entry.etag))?
            }
            LiveProperty::LastModified | LiveProperty::WindowsModified => {
                http_date::format(seconds(entry.mtime))?
            }
            LiveProperty::ResourceType => {
                (if is_folder { "<D:collection/>" } else { "" }).to_owned()
            }
            LiveProperty::SupportedLock => lock_xml::SUPPORTED.to_owned(),
            LiveProperty::LockDiscovery => {
                shown.locks.iter().map(|seen| lock_xml::active(seen, shown.now_micros)).collect()
            }
            LiveProperty::QuotaAvailable => {
                shown.usage.filter(|_| is_folder)?.available.to_string()
            }
            // RFC 4331 defines this as the usage of everything that shares the folder's quota.
            LiveProperty::QuotaUsed => shown.usage.filter(|_| is_folder)?.used.to_string(),
        };
        Some(element(&self.name(), &content))
    }
}

fn rfc3339(micros: u64) -> Option<String> {
    let time = OffsetDateTime::from_unix_timestamp(i64::try_from(seconds(micros)).ok()?).ok()?;
    time.format(&Rfc3339).ok()
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{Entry, EntryKind};

    use super::{LiveProperty, PropertySource};

    fn of(entry: &Entry, live: LiveProperty) -> Option<String> {
        live.show(&PropertySource {
            entry,
            name: "a&b.txt",
            locks: &[],
            usage: None,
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
        for live in LiveProperty::ALL {
            assert_eq!(LiveProperty::named(&live.name()), Some(live));
        }
    }
}
