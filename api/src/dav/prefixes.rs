//! The prefixes that a response binds to XML namespaces. Nextcloud's libraries compare the names of
//! elements as text, and misread an element that declares a namespace of its own.

use roxmltree::Document;

use super::owncloud::OWNCLOUD;
use super::xml::{self, DAV};
use crate::request::dav_address::DavArea;
use crate::service::files::properties::PropertyName;

pub(super) const NEXTCLOUD: &str = "http://nextcloud.org/ns";
pub(super) const COLLABORATION: &str = "http://open-collaboration-services.org/ns";

/// The prefixes of one response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Prefixes {
    Plain,
    /// Those of Nextcloud's server. `D` stays bound too, for the contents of locks and errors.
    Nextcloud,
}

impl Prefixes {
    pub(super) fn of(area: DavArea) -> Self {
        if matches!(area, DavArea::Plain | DavArea::Link) { Self::Plain } else { Self::Nextcloud }
    }

    /// Returns the prefix of the WebDAV namespace.
    pub(super) fn dav(self) -> &'static str {
        match self {
            Self::Plain => "D",
            Self::Nextcloud => "d",
        }
    }

    /// Returns the start and the end of a multistatus document.
    pub(super) fn multistatus(self) -> [&'static str; 2] {
        match self {
            Self::Plain => [
                "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<D:multistatus xmlns:D=\"DAV:\">",
                "</D:multistatus>\n",
            ],
            Self::Nextcloud => [
                "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<d:multistatus xmlns:d=\"DAV:\" \
                 xmlns:D=\"DAV:\" xmlns:oc=\"http://owncloud.org/ns\" \
                 xmlns:nc=\"http://nextcloud.org/ns\" \
                 xmlns:x1=\"http://open-collaboration-services.org/ns\">",
                "</d:multistatus>\n",
            ],
        }
    }

    fn bound_to(self, namespace: &str) -> Option<&'static str> {
        match (self, namespace) {
            (_, DAV) => Some(self.dav()),
            (Self::Nextcloud, OWNCLOUD) => Some("oc"),
            (Self::Nextcloud, NEXTCLOUD) => Some("nc"),
            (Self::Nextcloud, COLLABORATION) => Some("x1"),
            _ => None,
        }
    }

    /// Wraps `content`, which must already be XML, in an element.
    pub(super) fn element(self, name: &PropertyName, content: &str) -> String {
        self.element_in(&name.namespace, &name.local, content)
    }

    /// Like [`Self::element`]. A listing writes many, and `concat` costs far less than `format!`.
    pub(super) fn element_in(self, namespace: &str, local: &str, content: &str) -> String {
        let Some(prefix) = self.bound_to(namespace) else {
            let declared = format!("{local} xmlns=\"{}\"", xml::escaped(namespace));
            return match content {
                "" => format!("<{declared}/>"),
                _ => format!("<{declared}>{content}</{local}>"),
            };
        };
        match content {
            "" => ["<", prefix, ":", local, "/>"].concat(),
            _ => ["<", prefix, ":", local, ">", content, "</", prefix, ":", local, ">"].concat(),
        }
    }

    /// Renders a property that a client has stored. A plain value in one of Nextcloud's namespaces
    /// loses the prefixes of that client.
    pub(super) fn stored(self, name: &PropertyName, element: &str) -> String {
        if self == Self::Nextcloud
            && self.bound_to(&name.namespace).is_some()
            && element.matches('<').count() <= 2
            && let Ok(document) = Document::parse(element)
            && document.root_element().attributes().next().is_none()
        {
            let text = document.root_element().text().unwrap_or_default();
            return self.element(name, &xml::escaped(text));
        }
        element.to_owned()
    }

    /// Renders a `propstat` element: properties, their status and an optional error element.
    pub(super) fn propstat(
        self,
        properties: &str,
        status: http::StatusCode,
        error: &str,
    ) -> String {
        let d = self.dav();
        format!(
            "<{d}:propstat><{d}:prop>{properties}</{d}:prop>\
             <{d}:status>HTTP/1.1 {status}</{d}:status>{error}</{d}:propstat>"
        )
    }

    /// Renders a `response` element around `content`, which must already be XML.
    pub(super) fn response(self, href: &str, content: &str) -> String {
        let href = self.element_in(DAV, "href", &xml::escaped(href));
        let d = self.dav();
        ["<", d, ":response>", &href, content, "</", d, ":response>"].concat()
    }
}
