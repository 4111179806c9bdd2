//! The HTML templates. They contain no business logic, and `maud` escapes all user input.

use maud::{DOCTYPE, Html, ToHtml, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use skep_metadata::wire::meta::v1::Entry;
use skep_ports::ClusterStatus;
use skep_ports::error_code::{ErrorCode, Failure};

use super::PAGE;
use crate::pages::formats::{bytes, date};
use crate::service::files::tree::{entry_id, is_folder};
use crate::service::paths::user_path::UserPath;
use crate::service::workspaces::SeenWorkspace;

/// The session data that every page of a signed-in user needs.
pub(super) struct Frame<'a> {
    pub(super) login: &'a str,
    pub(super) admin: bool,
    /// The session's CSRF token, for forms.
    pub(super) proof: String,
}

/// One page of a folder listing.
pub(super) struct Folder<'a> {
    pub(super) path: &'a UserPath,
    /// The display name of the workspace.
    pub(super) label: &'a str,
    pub(super) entries: &'a [Entry],
    pub(super) from: u32,
    pub(super) total: u64,
    pub(super) writable: bool,
}

fn document(title: &str, content: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Skep" }
                link rel="stylesheet" href="/web/style.css";
            }
            body { (content) }
        }
    }
}

fn framed(frame: &Frame<'_>, title: &str, content: &Html) -> Html {
    document(
        title,
        &html! {
            header {
                a.home href="/web" { "Skep" }
                nav {
                    @if frame.admin { a href="/web/nodes" { "Nodes" } }
                    form method="post" action="/web/logout" {
                        input type="hidden" name="proof" value=(frame.proof);
                        button.quiet { "Sign out " (frame.login) }
                    }
                }
            }
            main { (content) }
        },
    )
}

/// Renders an error page.
pub(super) fn failure(failure: &Failure) -> Html {
    // Cells calls every entry a node, which people would take for a machine.
    let is_missing = failure.code == ErrorCode::NotFound;
    let title = if is_missing { "Not found" } else { failure.code.title() };
    document(
        title,
        &html! {
            main.narrow {
                h1 { (title) }
                p.wrong role="alert" { (failure.detail) "." }
                @if let Some(seconds) = failure.retry_after_seconds() {
                    p { "Try again in " (seconds) " s." }
                }
                p { a href="/web" { "Back to the home page" } }
            }
        },
    )
}

/// Renders the list of workspaces.
pub(super) fn workspaces(frame: &Frame<'_>, seen: &[SeenWorkspace]) -> Html {
    framed(
        frame,
        "Workspaces",
        &html! {
            h1 { "Workspaces" }
            @if seen.is_empty() {
                p { "You cannot access any workspace yet. Ask an administrator for access." }
            }
            ul.list {
                @for workspace in seen {
                    li {
                        a.name href=(workspace_href(&workspace.record.slug)) {
                            (workspace.record.label)
                        }
                        span.facts { @if workspace.writable { "read and write" } @else { "read" } }
                    }
                }
            }
        },
    )
}

/// Renders a folder listing.
pub(super) fn folder(frame: &Frame<'_>, shown: &Folder<'_>) -> Html {
    let title = shown.path.below().last().map_or(shown.label, String::as_str);
    framed(
        frame,
        title,
        &html! {
            (breadcrumbs(shown))
            @if shown.writable { (tools(frame, shown.path)) }
            @if shown.entries.is_empty() { p { "Nothing here." } }
            ul.list {
                @for entry in shown.entries { (member(frame, shown, entry)) }
            }
            (paging(shown))
        },
    )
}

fn breadcrumbs(shown: &Folder<'_>) -> Html {
    let names = shown.path.below();
    let slug = shown.path.slug().unwrap_or_default();
    html! {
        nav.crumbs aria-label="Path" {
            a href="/web" { "Workspaces" }
            @if names.is_empty() { span { (shown.label) } }
            @else { a href=(workspace_href(slug)) { (shown.label) } }
            @for (place, name) in names.iter().enumerate() {
                @if place + 1 == names.len() { span { (name) } }
                @else {
                    @let ancestor = shown.path.names().get(..place + 2).unwrap_or_default();
                    a href=(href("browse", ancestor)) { (name) }
                }
            }
        }
    }
}

fn tools(frame: &Frame<'_>, path: &UserPath) -> Html {
    html! {
        div.tools {
            form method="post" action=(href("upload", path.names())) enctype="multipart/form-data" {
                input type="hidden" name="proof" value=(frame.proof);
                input type="file" name="file" multiple required aria-label="Files to upload";
                button { "Upload" }
            }
            form method="post" action=(href("folder", path.names())) {
                input type="hidden" name="proof" value=(frame.proof);
                input name="name" placeholder="New folder" required maxlength="255"
                    aria-label="Name of the new folder";
                button { "Create folder" }
            }
        }
    }
}

fn member(frame: &Frame<'_>, shown: &Folder<'_>, entry: &Entry) -> Html {
    let mut names = shown.path.names().to_vec();
    names.push(entry.name.clone());
    let folder = is_folder(entry);
    let kind = if folder { "browse" } else { "file" };
    html! {
        li {
            a.name.folder[folder] href=(href(kind, &names)) { (entry.name) @if folder { "/" } }
            span.facts { (bytes(entry.size)) " · " (date(entry.mtime)) }
            @if shown.writable {
                form method="post" action=(href("delete", &names)) {
                    input type="hidden" name="proof" value=(frame.proof);
                    input type="hidden" name="entry" value=(entry_id(entry));
                    button.quiet aria-label={ "Delete " (entry.name) } { "Delete" }
                }
            }
        }
    }
}

fn paging(shown: &Folder<'_>) -> Html {
    let here = browse_href(shown.path);
    let next = u64::from(shown.from) + u64::from(PAGE);
    html! {
        @if shown.from > 0 || next < shown.total {
            nav.paging {
                @if shown.from > 0 {
                    a href={ (here) "?from=" (shown.from.saturating_sub(PAGE)) } { "Previous" }
                }
                span {
                    (u64::from(shown.from) + 1) "–" (next.min(shown.total)) " of " (shown.total)
                }
                @if next < shown.total { a href={ (here) "?from=" (next) } { "Next" } }
            }
        }
    }
}

/// Renders the cluster status.
pub(super) fn nodes(frame: &Frame<'_>, status: &ClusterStatus) -> Html {
    framed(
        frame,
        "Nodes",
        &html! {
            h1 { "Nodes" }
            @for warning in &status.warnings { p.wrong { (warning.text) } }
            (node_table(status))
            h2 { "Devices" }
            (device_table(status))
            h2 { "Groups" }
            (group_table(status))
            h2 { "Datasources" }
            (datasource_table(status))
            p {
                (status.repair_queue) " chunks await repair, "
                (status.below_profile) " are below their profile; "
                (bytes(status.awaiting_collection_bytes)) " await collection; "
                (status.jobs.len()) " jobs."
            }
        },
    )
}

fn node_table(status: &ClusterStatus) -> Html {
    let rows = status.nodes.iter().map(|node| {
        let state =
            if node.alive { node.state.clone() } else { format!("{}, not responding", node.state) };
        vec![
            format!("{} {}", node.id, node.name),
            node.zone.clone(),
            state,
            node.api.clone(),
            node.version.clone(),
        ]
    });
    table(&["Node", "Zone", "State", "API", "Version"], rows)
}

fn device_table(status: &ClusterStatus) -> Html {
    let rows = status.devices.iter().map(|device| {
        vec![
            html! { (device.id) " " (device.label) },
            html! { (device.node) },
            html! { (device.state) },
            bytes(device.free_bytes),
            bytes(device.total_bytes),
            bytes(device.live_bytes),
        ]
    });
    table(&["Device", "Node", "State", "Free", "Total", "Live"], rows)
}

fn group_table(status: &ClusterStatus) -> Html {
    let rows = status.groups.iter().map(|group| {
        let leader = group.leader.map_or_else(|| "none".to_owned(), |leader| leader.to_string());
        let voters = group.voters.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
        vec![group.name.clone(), leader, voters, group.lag.to_string()]
    });
    table(&["Group", "Leader", "Voters", "Lag"], rows)
}

fn datasource_table(status: &ClusterStatus) -> Html {
    let rows = status.datasources.iter().map(|source| {
        if source.available {
            vec![
                html! { (source.name) },
                html! { (source.entries) },
                bytes(source.logical_bytes),
                bytes(source.stored_bytes),
            ]
        } else {
            vec![html! { (source.name) }, html! { "not available now" }, html! {}, html! {}]
        }
    });
    table(&["Datasource", "Entries", "Logical", "Stored"], rows)
}

fn table<Cell: ToHtml>(heads: &[&str], rows: impl Iterator<Item = Vec<Cell>>) -> Html {
    html! {
        div.wide {
            table {
                thead { tr { @for head in heads { th { (head) } } } }
                tbody { @for row in rows { tr { @for cell in row { td { (cell) } } } } }
            }
        }
    }
}

/// Returns the URL path of a folder's page.
pub(super) fn browse_href(path: &UserPath) -> String {
    if path.slug().is_none() { "/".to_owned() } else { href("browse", path.names()) }
}

fn workspace_href(slug: &str) -> String {
    href("browse", &[slug.to_owned()])
}

fn href(what: &str, names: &[String]) -> String {
    let names: Vec<String> =
        names.iter().map(|name| utf8_percent_encode(name, NON_ALPHANUMERIC).to_string()).collect();
    format!("/web/{what}/{}", names.join("/"))
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{Entry, EntryKind};

    use super::{Folder, Frame, browse_href, failure, folder};
    use skep_ports::error_code::Failure;

    #[test]
    fn user_input_is_escaped() {
        let entry = Entry {
            name: "<script>\"&.txt".to_owned(),
            kind: EntryKind::File.into(),
            ..Entry::default()
        };
        let frame = Frame { login: "<b>", admin: false, proof: "p".to_owned() };
        let path = "ws/<i>".parse().expect("a path");
        let shown = Folder {
            path: &path,
            label: "<u>",
            entries: &[entry],
            from: 0,
            total: 1,
            writable: true,
        };
        let page = folder(&frame, &shown).into_string();
        for raw in ["<script>", "<b>", "<i>", "<u>"] {
            assert!(!page.contains(raw), "{raw} in {page}");
        }
        assert!(page.contains("/web/file/ws/%3Ci%3E/%3Cscript%3E%22%26%2Etxt"), "{page}");
    }

    #[test]
    fn read_only_folder_has_no_edit_forms() {
        let frame = Frame { login: "alice", admin: false, proof: "p".to_owned() };
        let path = "ws".parse().expect("a path");
        let entry =
            Entry { name: "a".to_owned(), kind: EntryKind::Folder.into(), ..Entry::default() };
        let shown = Folder {
            path: &path,
            label: "Files",
            entries: &[entry],
            from: 0,
            total: 1,
            writable: false,
        };
        let page = folder(&frame, &shown).into_string();
        assert!(!page.contains("/web/delete/") && !page.contains("/web/upload/"), "{page}");
        assert!(!page.contains("/web/nodes"), "only administrators see the nodes");
    }

    #[test]
    fn pages_are_responsive_and_self_contained() {
        let page = failure(&Failure::not_found("a page")).into_string();
        assert!(
            page.contains("width=device-width")
                && !page.contains("http://")
                && !page.contains("https://"),
            "{page}"
        );
    }

    #[test]
    fn the_top_has_no_folder_page() {
        assert_eq!(browse_href(&"".parse().expect("a path")), "/");
    }
}
