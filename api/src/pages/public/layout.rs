//! The layouts of a link's page. The owner chooses one under the template names of Cells, and a
//! visitor can switch between list and grid. A layout never changes what a visitor may do.

use serde::Deserialize;
use skep_metadata::state::rights::bits;

use super::link_cookies::{LinkCookie, LinkCookies};
use crate::app::visit::OpenLink;

const GRID_TEMPLATE: &str = "pydio_film_strip";
const DOWNLOAD_TEMPLATE: &str = "pydio_unique_dl";

/// The way in which the members of a folder are shown.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(super) enum FolderLayout {
    List,
    Grid,
}

impl FolderLayout {
    /// Returns the visitor's earlier choice, or else the owner's.
    pub(super) fn of(link: &OpenLink, cookies: &LinkCookies<'_>) -> Self {
        let cookie = cookies.read(LinkCookie::Layout);
        let chosen = [Self::List, Self::Grid].into_iter().find(|one| one.name() == cookie);
        let is_grid = link.settings.template == GRID_TEMPLATE;
        chosen.unwrap_or(if is_grid { Self::Grid } else { Self::List })
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::List => "list",
            Self::Grid => "grid",
        }
    }
}

/// Returns false if the page of a file offers only its download.
pub(super) fn shows_preview(link: &OpenLink) -> bool {
    link.settings.template != DOWNLOAD_TEMPLATE || !link.allows(bits::DOWNLOAD)
}
