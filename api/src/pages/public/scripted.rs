//! The optional script of a link's page, and the parts of the page that only the script uses. These
//! parts stay hidden if the script does not run. They also contain all texts that the script
//! displays.
//!
//! The script is part of the page, so that the two always come from the same release.

use maud::{Html, html};
use serde_json::json;
use skep_metadata::state::rights::bits;

use super::pages::{ShownFile, icon};
use crate::app::visit::OpenLink;
use crate::pages::language::{self, text};
use crate::pages::organisation;
use crate::pages::page::VISITOR_FRAME;
use crate::service::organisation::accent;
use crate::service::paths::user_path::UserPath;

pub(super) const SCRIPT: &str = include_str!("script.js");

/// Renders the list of keyboard shortcuts, and the script.
pub(super) fn shortcuts(link: &OpenLink) -> Html {
    let keys = [
        ("↑ ↓ ← →", text("Move between items"), bits::READ),
        ("Backspace", text("Go to the parent folder"), bits::READ),
        ("v", text("Switch between list and grid"), bits::READ),
        ("d", text("Download"), bits::DOWNLOAD),
        ("u", text("Upload"), bits::ADD),
    ];
    html! {
        details.keys.soft.small hidden {
            summary { (text("Keyboard shortcuts")) " " kbd { "?" } }
            dl { @for (key, effect, right) in keys { @if link.allows(right) {
                dt { kbd { (key) } } dd { (effect) }
            } } }
        }
        script type="module" { (Html::from_already_escaped_const(SCRIPT)) }
    }
}

/// Renders the empty frame of the web page's readers, with what they must know about the file.
pub(super) fn reader(link: &OpenLink, below: &UserPath, file: &ShownFile) -> Html {
    let shared = json!({
        "address": link.address,
        "path": below.names().join("/"),
        "name": file.entry.name,
        "size": file.entry.size,
        "namesakes": file.neighbours.namesakes,
        "mayDownload": link.allows(bits::DOWNLOAD),
        "isLimited": link.is_limited(),
        "shades": accent::shades(&organisation::current().accent),
    });
    let language = language::current();
    html! {
        iframe.reader hidden allow="fullscreen" title=(file.entry.name) data-src=(VISITOR_FRAME)
            data-file=(shared.to_string()) lang=(language.tag())
            data-texts=[language.reader_texts()] {}
    }
}

/// Renders the empty upload tray, and the pattern of its lines.
pub(super) fn tray() -> Html {
    html! {
        section.tray hidden aria-label=(text("Uploads"))
            data-progress=(text("Uploaded: {0}"))
            data-interrupted=(text("The connection was interrupted."))
            data-unreadable=(text("This item couldn’t be read.")) {
            p role="status" {}
            progress aria-label=(text("Uploads")) {}
            ul {}
            template { li {
                bdi.grow {}
                span.soft.num {}
                button.btn-icon.retry hidden aria-label=(text("Try again")) { (icon("retry")) }
                button.btn-icon.cancel aria-label=(text("Cancel")) { (icon("close")) }
                p.bad.small hidden role="alert" {}
            } }
        }
    }
}
