//! The XML of a SEARCH for one file id. Source: RFC 5323, section 5.

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use roxmltree::Node;
use skep_ports::error_code::Failure;

use super::owncloud::OWNCLOUD;
use super::prefixes::Prefixes;
use super::propfind::multistatus;
use super::xml::{self, bad, elements, is_dav, standalone};

/// A search for one file id.
pub(crate) struct IdSearch {
    pub(crate) id: String,
    /// The folder in which to search, such as `/files/ana/plans`.
    pub(crate) scope: String,
    /// The body of a PROPFIND for the selected properties.
    pub(crate) propfind: String,
}

impl IdSearch {
    pub(crate) async fn read(body: Bytes) -> Result<Self, Failure> {
        let why = "SEARCH can only compare oc:fileid for equality; search in the web page";
        xml::read(body, move |root| Self::of(root).ok_or_else(|| bad(why))).await
    }

    fn of(root: Node<'_, '_>) -> Option<Self> {
        let search = below(root, &["basicsearch"])?;
        let comparison = below(search, &["where", "eq"])?;
        elements(below(comparison, &["prop"])?).find(|it| it.has_tag_name((OWNCLOUD, "fileid")))?;
        let selected = standalone(elements(below(search, &["select"])?).next()?);
        Some(Self {
            id: below(comparison, &["literal"])?.text()?.trim().to_owned(),
            scope: below(search, &["from", "scope", "href"])?.text()?.to_owned(),
            propfind: format!("<D:propfind xmlns:D=\"DAV:\">{selected}</D:propfind>"),
        })
    }
}

fn below<'a, 'input>(node: Node<'a, 'input>, names: &[&str]) -> Option<Node<'a, 'input>> {
    names.iter().try_fold(node, |node, name| elements(node).find(|child| is_dav(*child, name)))
}

/// Returns the answer to a search that has found nothing.
pub(crate) fn no_results() -> Response {
    multistatus(Body::from(Prefixes::Nextcloud.multistatus().concat()))
}
