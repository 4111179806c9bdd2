//! Renders the pages of a public link. `maud` escapes all text, and the content security policy
//! allows no script but the page's own.

use std::sync::LazyLock;

use axum::response::{IntoResponse, Response};
use http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, RETRY_AFTER};
use maud::{DOCTYPE, Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::Entry;
use skep_ports::error_code::{ErrorCode, Failure};

use super::BrowseQuery;
use super::content::viewable_type;
use super::layout::{FolderLayout, shows_preview};
use super::order::Neighbours;
use super::reading::{may_read, shows_thumbnail};
use super::scripted::{self, SCRIPT};
use crate::app::refusals::Refused;
use crate::app::visit::{Visit, password_needed};
use crate::limits::{LINK_PAGE_ENTRIES, SENDER_CHARACTERS};
use crate::pages::formats::{bytes, date};
use crate::pages::language::{self, text, text_around, text_with};
use crate::pages::organisation;
use crate::service::files::tree::is_folder;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;
use crate::service::sharing::link_ended;
use crate::thumbnails::needs_rendering;

const STYLE: &str = include_str!("style.css");
const ICONS: &str = include_str!("icons.svg");
/// The number of pictures above a listing.
const TILES: usize = 4;

/// The policy ends with the sources of styles, so that a page can add that of its accent colour.
static POLICY: LazyLock<String> = LazyLock::new(|| {
    let [style, script] = [STYLE, SCRIPT].map(organisation::hash_source);
    format!(
        "default-src 'none'; script-src {script}; \
         img-src 'self' data:; media-src 'self'; connect-src 'self'; form-action 'self'; \
         base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; \
         frame-src 'self'; trusted-types 'none'; style-src {style}"
    )
});

/// One page of a folder's members.
pub(super) struct Listing {
    /// The bytes below the folder, or 0 if they are not known.
    pub(super) size: u64,
    pub(super) members: Vec<Entry>,
    pub(super) total: u64,
    pub(super) query: BrowseQuery,
    pub(super) layout: FolderLayout,
}

/// The file on a file's page.
pub(super) struct ShownFile {
    pub(super) entry: Entry,
    pub(super) neighbours: Neighbours,
    /// False if the visitor may see only its name.
    pub(super) is_open: bool,
}

pub(super) fn folder(
    visit: &Visit,
    below: &UserPath,
    listing: &Listing,
) -> Result<Response, Failure> {
    let mut rows = Vec::new();
    for member in &listing.members {
        rows.push((below.child(&member.name)?, member));
    }
    rows.sort_by_key(|(_, member)| !is_folder(member));
    let (from, next) = (listing.query.from, listing.query.from.saturating_add(LINK_PAGE_ENTRIES));
    let has_next = u64::from(next) < listing.total;
    let main = html! {
        (receipt(listing.query))
        @if rows.is_empty() {
            p.soft { (text("This folder is empty.")) }
        } @else {
            (layouts(listing))
            @match listing.layout {
                FolderLayout::List => (list(visit, &rows)),
                FolderLayout::Grid => (grid(visit, &rows)),
            }
        }
        @if from > 0 || has_next {
            nav.pages aria-label=(text("Pages")) {
                @if from > 0 {
                    a href={ "?from=" (from.saturating_sub(LINK_PAGE_ENTRIES)) } {
                        (text("Previous"))
                    }
                }
                @if has_next { a href={ "?from=" (next) } { (text("Next")) } }
            }
        }
        @if visit.link.allows(bits::ADD) { (upload_form(visit, below)) }
    };
    shared(visit, below, &download_button(visit, below, text("Download all"), listing.size), &main)
}

fn layouts(listing: &Listing) -> Html {
    let choices = [(FolderLayout::List, text("List")), (FolderLayout::Grid, text("Grid"))];
    html! {
        nav.layouts aria-label=(text("Layout")) {
            @for (layout, label) in choices {
                a.btn-icon href={ "?layout=" (layout.name()) "&from=" (listing.query.from) }
                    aria-label=(label) aria-current=[(layout == listing.layout).then_some("true")] {
                    (icon(layout.name()))
                }
            }
        }
    }
}

fn list(visit: &Visit, rows: &[(UserPath, &Entry)]) -> Html {
    let is_picture =
        |it: &Entry| kind(it) == "image" && shows_thumbnail(&visit.link, &it.name, it.size);
    let pictures: Vec<_> = rows.iter().filter(|row| is_picture(row.1)).take(TILES).collect();
    html! {
        @if !pictures.is_empty() {
            ul.tiles aria-label=(text("Pictures")) {
                @for (path, picture) in pictures {
                    li { a href=(href(visit, "browse", path)) {
                        img src=(href(visit, "thumbnail", path)) alt=(picture.name);
                    } }
                }
            }
        }
        table {
            thead { tr {
                th { (text("Name")) } th.num { (text("Size")) } th.when { (text("Changed")) }
                th { span.unseen { (text("Download")) } }
            } }
            tbody { @for (path, member) in rows { (row(visit, path, member)) } }
        }
    }
}

fn grid(visit: &Visit, rows: &[(UserPath, &Entry)]) -> Html {
    html! {
        ul.tiles { @for (path, member) in rows {
            li { a.item href=(href(visit, "browse", path)) {
                @if !is_folder(member) && shows_thumbnail(&visit.link, &member.name, member.size) {
                    img class=(kind(member)) loading="lazy" alt=""
                        src=(href(visit, "thumbnail", path));
                } @else {
                    span.blank { (icon(kind(member))) }
                }
                bdi { (member.name) }
            } }
        } }
    }
}

fn row(visit: &Visit, path: &UserPath, member: &Entry) -> Html {
    let download = html! {
        (icon("download")) span.unseen { (text_with("Download {0}", &member.name)) }
    };
    html! {
        tr {
            td { a.name.item href=(href(visit, "browse", path)) {
                (icon(kind(member))) bdi { (member.name) }
            } }
            td.soft.num {
                @if !is_folder(member) {
                    (bytes(member.size))
                } @else if let Some(sums) = &member.sums {
                    (files(sums.files))
                }
            }
            td.soft.when { (date(member.mtime)) }
            td.num { @if visit.link.allows(bits::DOWNLOAD) {
                (counted(visit, &href(visit, "download", path), "btn-icon", &download))
            } }
        }
    }
}

pub(super) fn file(visit: &Visit, below: &UserPath, file: &ShownFile) -> Result<Response, Failure> {
    let entry = &file.entry;
    let facts = html! {
        div.name.facts {
            (icon(kind(entry)))
            p.grow {
                bdi { (entry.name) } " "
                span.soft.small { (bytes(entry.size)) " · " (date(entry.mtime)) }
            }
            (steps(visit, &file.neighbours))
        }
    };
    if !file.is_open {
        let why = html! { p.soft { (text("This file can’t be opened through this link.")) } };
        return shared(visit, below, &html! {}, &html! { (facts) (why) });
    }
    let main = html! {
        (facts)
        @if shows_preview(&visit.link) {
            div.basic { (basic_preview(visit, below, entry)) }
            @if may_read(&visit.link, &entry.name) && crate::pages::page::is_built() {
                (scripted::reader(&visit.link, below, file))
            }
        }
    };
    shared(visit, below, &download_button(visit, below, text("Download"), entry.size), &main)
}

/// Renders what a browser can show of a file without the readers.
fn basic_preview(visit: &Visit, below: &UserPath, entry: &Entry) -> Html {
    let view = href(visit, "view", below);
    let media_type = viewable_type(&entry.name);
    let is = |family: &str| media_type.is_some_and(|kind| kind.starts_with(family));
    let has_picture = shows_thumbnail(&visit.link, &entry.name, entry.size);
    html! {
        @if is("video/") {
            video controls preload="none" src=(view) {}
        } @else if is("audio/") {
            audio controls preload="none" src=(view) {}
        } @else {
            @if has_picture {
                img loading="lazy" src=(href(visit, "thumbnail", below)) alt=(entry.name);
            }
            @if media_type.is_some() {
                (counted(visit, &view, "name", &html! { u { (text("View in the browser")) } }))
            } @else if !may_read(&visit.link, &entry.name) {
                p.soft {
                    (text("This link doesn’t show this kind of file. Ask the person who sent it."))
                }
            } @else if !has_picture {
                p.soft data-loading=(text("Loading the preview…")) {
                    (text("This kind of file has no preview."))
                }
            }
        }
        @if media_type.is_some() && visit.link.is_limited() {
            p.soft.small { (text("Viewing or playing this file counts as a download.")) }
        }
    }
}

fn steps(visit: &Visit, Neighbours { previous, next, .. }: &Neighbours) -> Html {
    let step = |path: &Option<UserPath>, relation: &str, label: &str| {
        html! { @if let Some(path) = path {
            a.btn-icon rel=(relation) href=(href(visit, "browse", path)) aria-label=(label) {
                (icon(relation))
            }
        } @else {
            span.btn-icon { (icon(relation)) }
        } }
    };
    html! { @if previous.is_some() || next.is_some() {
        nav.steps aria-label=(text("Files in this folder")) {
            (step(previous, "prev", text("Previous"))) (step(next, "next", text("Next")))
        }
    } }
}

pub(super) fn drop_box(visit: &Visit, query: BrowseQuery) -> Result<Response, Failure> {
    let top = UserPath::default();
    shared(visit, &top, &html! {}, &html! { (receipt(query)) (upload_form(visit, &top)) })
}

fn receipt(query: BrowseQuery) -> Html {
    let receipt = text_with("{0} uploaded.", files(query.sent));
    html! { @if query.sent > 0 { p.good role="status" { (receipt) } } }
}

fn upload_form(visit: &Visit, below: &UserPath) -> Html {
    let action = href(visit, "upload", below);
    html! {
        form.upload method="post" action=(action) enctype="multipart/form-data" {
            label for="sender" { (text("Your name (optional)")) }
            input id="sender" name="sender" autocomplete="name" maxlength=(SENDER_CHARACTERS);
            div.choosers {
                div {
                    label for="files" { (text("Choose files to upload")) }
                    input id="files" type="file" name="file" multiple;
                }
                div {
                    label.plain for="chosen-folder" { (text("Choose a folder")) }
                    input id="chosen-folder" type="file" name="path" webkitdirectory;
                }
            }
            p.drop.soft hidden { (text("Or drop them on this page.")) }
            p.skipped.soft hidden { (text("Empty folders were left out.")) }
            @if !visit.link.allows(bits::READ) {
                p.soft { (text("People who upload can't see each other's files.")) }
            }
            button.btn { (text("Upload")) }
        }
        (scripted::tray())
    }
}

fn download_button(visit: &Visit, below: &UserPath, text: &str, size: u64) -> Html {
    let label = html! {
        (icon("download")) (text) @if size > 0 { " " span.small { (bytes(size)) } }
    };
    html! {
        @if visit.link.allows(bits::DOWNLOAD) {
            (counted(visit, &href(visit, "download", below), "btn", &label))
        }
    }
}

/// Renders a control that counts as a download. If downloads are limited, the control is a form
/// instead of a link, because mail scanners do not submit forms.
fn counted(visit: &Visit, address: &str, class: &str, label: &Html) -> Html {
    html! {
        @if visit.link.is_limited() {
            form method="post" action=(address) { button class=(class) { (label) } }
        } @else {
            a class=(class) href=(address) { (label) }
        }
    }
}

/// Wraps content in the link's heading. The owner's login is never shown.
fn shared(
    visit: &Visit,
    below: &UserPath,
    button: &Html,
    main: &Html,
) -> Result<Response, Failure> {
    let (share, label) = (&visit.link.share, &visit.link.label);
    let owner = visit.caller.view().user(record_id(&share.owner))?.unwrap_or_default().display_name;
    let above: Vec<UserPath> = std::iter::successors(below.parent(), UserPath::parent).collect();
    let body = html! {
        header {
            div.grow {
                h1 { bdi { (label) } }
                p.soft {
                    @if owner.is_empty() { (text("Shared with you")) }
                    @else { (text_with("Shared by {0}", &owner)) }
                    @if share.access_end != 0 {
                        " · " (text_around("expires {0}", &date(share.access_end)))
                    }
                }
            }
            (button)
        }
        main {
            @if !share.description.is_empty() { p { (share.description) } }
            @if let Some(name) = below.last() {
                nav.trail.soft aria-label=(text("Folders")) {
                    @for folder in above.iter().rev() {
                        a href=(href(visit, "browse", folder)) { (folder.last().unwrap_or(label)) }
                        " / "
                    }
                    bdi { (name) }
                }
            }
            (main)
            (scripted::shortcuts(&visit.link))
        }
    };
    Ok(page(label, &visit.caller.context().facts.host, &body))
}

/// Renders a failure. Before the password is known, the page says nothing about the link.
pub(super) fn failure(failure: Failure, hash: &str, host: &str) -> Response {
    crate::exchange::wire::log(&failure);
    let detail = language::message(&failure);
    let code_title = language::title(failure.code);
    let (title, main) = match failure.code {
        ErrorCode::Unauthorized => (
            text("This link needs a password"),
            html! {
                form.password method="post" action={ "/public/" (hash) "/unlock" } {
                    @if failure != password_needed() { p.bad role="alert" { (detail) } }
                    label for="password" { (text("Password")) }
                    input id="password" type="password" name="password" required autofocus
                        autocomplete="off";
                    button.btn { (text("Open")) }
                }
            },
        ),
        _ if failure == link_ended() => (
            detail.as_str(),
            html! { p.soft { (text("Ask the person who sent it for a new one.")) } },
        ),
        ErrorCode::NotFound => {
            (text("Not found"), html! { p { (text("There is no such file or folder.")) } })
        }
        _ => (code_title.as_str(), html! { p { (detail) } }),
    };
    let mut response = page(title, host, &html! { header { h1 { (title) } } main { (main) } });
    *response.status_mut() = failure.code.rest_status();
    if let Some(seconds) = failure.retry_after_seconds() {
        response.headers_mut().insert(RETRY_AFTER, seconds.into());
    }
    response.extensions_mut().insert(Refused(failure));
    response
}

fn page(title: &str, host: &str, body: &Html) -> Response {
    let organisation = organisation::current();
    let accent = organisation::style(&organisation);
    let policy = format!("{} {}", *POLICY, organisation::hash_source(&accent));
    let document = html! {
        (DOCTYPE)
        html lang=(language::current().tag()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) }
                style { (Html::from_already_escaped_const(STYLE)) }
                style { (Html::from_already_escaped(accent)) }
            }
            body {
                @if !organisation.name.is_empty() || !organisation.logo.is_empty() {
                    aside.organisation {
                        @if !organisation.logo.is_empty() { img src=(organisation.logo) alt=""; }
                        bdi { (organisation.name) }
                    }
                }
                (body)
                footer {
                    (icon("skep")) (text_with("{0} runs on Skep", host))
                    (organisation::links(&organisation))
                }
                (Html::from_already_escaped_const(ICONS))
            }
        }
    };
    let headers = [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CACHE_CONTROL, "no-store"),
        (CONTENT_SECURITY_POLICY, policy.as_str()),
    ];
    (headers, document.into_string()).into_response()
}

/// Returns the URL path of an action on an entry of the link.
pub(super) fn href(visit: &Visit, action: &str, below: &UserPath) -> String {
    let mut href = format!("/public/{}", visit.link.address);
    if action != "browse" || !below.names().is_empty() {
        for name in [action].into_iter().chain(below.names().iter().map(String::as_str)) {
            href.push('/');
            href.extend(utf8_percent_encode(name, NON_ALPHANUMERIC));
        }
    }
    href
}

pub(super) fn icon(name: &str) -> Html {
    html! { svg class={ "icon " (name) } aria-hidden="true" { use href={ "#" (name) } {} } }
}

fn kind(entry: &Entry) -> &'static str {
    match viewable_type(&entry.name) {
        _ if is_folder(entry) => "folder",
        Some("application/pdf") => "pdf",
        Some(kind) if kind.starts_with("image/") => "image",
        _ if needs_rendering(&entry.name) => "image",
        _ => "file",
    }
}

fn files(count: u64) -> String {
    if count == 1 { text("1 file").to_owned() } else { text_with("{0} files", count) }
}
