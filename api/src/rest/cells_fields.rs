//! Adapts answers to Cells' Java SDK, which fails on an unknown field, and on some notes of a node.
//!
//! The tables list what Cells 4 has, so a field that Skep gains later is left out by itself.

use axum::body::{Body, to_bytes};
use axum::response::{IntoResponse, Response};
use http::header::CONTENT_LENGTH;
use http::{Method, StatusCode};
use serde_json::{Map, Value};

use crate::app::App;
use crate::request::context::RequestContext;
use crate::request::quirks::Quirk;

/// The OAuth client of Cells' mobile apps.
const MOBILE_CLIENT: &str = "cells-mobile";
/// Cells' numbers for the scopes of a cell and of a link.
const ROOM_SCOPE: u8 = 2;
const LINK_SCOPE: u8 = 3;

/// The fields of a message.
pub(crate) struct Shape {
    /// The names of those that are passed on as they are.
    plain: &'static str,
    /// Those that hold a message or a list of messages. The name `*` stands for any key of a map.
    nested: &'static [(&'static str, &'static Shape)],
}

const fn plain(plain: &'static str) -> Shape {
    Shape { plain, nested: &[] }
}

const POLICIES: (&str, &Shape) =
    ("Policies", &plain("Action Effect JsonConditions Resource Subject id"));
const SESSION: Shape = Shape {
    plain: "Error ExpireTime JWT RedirectTo Trigger TriggerInfo",
    nested: &[("Token", &plain("AccessToken ExpiresAt IDToken RefreshToken"))],
};
const ROLE: Shape = Shape {
    plain: "AutoApplies ForceOverride GroupRole IsTeam Label LastUpdated PoliciesContextEditable \
            UserRole Uuid",
    nested: &[POLICIES],
};
const USER: Shape = Shape {
    plain: "Attributes GroupLabel GroupPath IsGroup LastConnected Login Uuid \
            PoliciesContextEditable",
    nested: &[POLICIES, ("Roles", &ROLE)],
};
const USERS: Shape = Shape { plain: "Total", nested: &[("Groups", &USER), ("Users", &USER)] };
const NODE: Shape = plain("AppearsIn Etag MTime MetaStore Mode Path Size Type Uuid");
pub(crate) const STAT: Shape = Shape { plain: "", nested: &[("Node", &NODE)] };
const CREATED: Shape = Shape { plain: "", nested: &[("Children", &NODE)] };
const DELETED: Shape = plain("Success");
const PAGE: Shape = plain("CurrentOffset CurrentPage Limit NextOffset PrevOffset Total TotalPages");
const LISTING: Shape = Shape { plain: "", nested: &[("Nodes", &NODE), ("Pagination", &PAGE)] };
const SEARCH: Shape = Shape { plain: "Facets Total", nested: &[("Results", &NODE)] };
const RECIPIENTS: Shape = Shape { plain: "", nested: &[("*", &plain("Display DownloadCount"))] };
const LINK: Shape = Shape {
    plain: "AccessEnd AccessStart CurrentDownloads Description Label LinkHash LinkUrl MaxDownloads \
            PasswordRequired Permissions PoliciesContextEditable RestrictToTargetUsers UserLogin \
            UserUuid Uuid ViewTemplateName",
    nested: &[POLICIES, ("RootNodes", &NODE), ("TargetUsers", &RECIPIENTS)],
};
const MEMBER: Shape = Shape {
    plain: "Actions IsUserRole RoleId",
    nested: &[("Group", &USER), ("Role", &ROLE), ("User", &USER)],
};
const MEMBERS: Shape = Shape { plain: "", nested: &[("*", &MEMBER)] };
const CELL: Shape = Shape {
    plain: "AccessEnd Description Label PoliciesContextEditable Uuid",
    nested: &[POLICIES, ("RootNodes", &NODE), ("ACLs", &MEMBERS)],
};
const SHARE: Shape =
    Shape { plain: "", nested: &[("Cells", &CELL), ("Link", &LINK), ("Node", &NODE)] };
const SHARES: Shape = Shape { plain: "Limit Offset Total", nested: &[("Resources", &SHARE)] };

impl Shape {
    /// Returns the answer of a call below `/a`, if the SDK needs it in another form.
    pub(crate) fn of(method: &Method, path: &str) -> Option<&'static Self> {
        let mut names = path.strip_prefix('/')?.split('/');
        match (names.next()?, names.next()) {
            ("share", _) if method == Method::DELETE => Some(&DELETED),
            _ if method == Method::DELETE => None,
            ("frontend", Some("session")) => Some(&SESSION),
            ("user", None) => Some(&USERS),
            ("user", Some(_)) => Some(&USER),
            ("tree", Some("stats")) | ("meta", Some("bulk")) | ("user-meta", Some("bookmarks")) => {
                Some(&LISTING)
            }
            ("tree", Some("stat")) => Some(&STAT),
            ("tree", Some("create")) => Some(&CREATED),
            ("meta", Some("get" | "set" | "delete")) => Some(&NODE),
            ("search", Some("nodes")) => Some(&SEARCH),
            ("share", Some("link")) => Some(&LINK),
            ("share", Some("cell")) => Some(&CELL),
            ("share", Some("resources")) => Some(&SHARES),
            _ => None,
        }
    }

    fn trim(&self, value: &mut Value) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(|item| self.trim(item)),
            Value::Object(fields) => fields.retain(|name, field| {
                if let ("MetaStore", Some(notes)) = (name.as_str(), field.as_object_mut()) {
                    adapt_notes(notes);
                }
                let nested =
                    self.nested.iter().find(|(known, _)| [name.as_str(), "*"].contains(known));
                nested.inspect(|(_, shape)| shape.trim(field)).is_some()
                    || self.plain.split(' ').any(|known| known == name)
            }),
            _ => {}
        }
    }
}

/// Rewrites the notes of a node, whose values are JSON in a string.
fn adapt_notes(notes: &mut Map<String, Value>) {
    // The SDK drops a picture without a size from its listing.
    if notes.contains_key("is_image") {
        for side in ["image_width", "image_height"] {
            notes.entry(side).or_insert_with(|| "0".into());
        }
    }
    if let Some(Value::String(text)) = notes.get_mut("workspaces_shares")
        && let Ok(mut shares) = serde_json::from_str::<Vec<Value>>(text)
    {
        for scope in shares.iter_mut().filter_map(|share| share.get_mut("Scope")) {
            *scope = Value::from(if *scope == "LINK" { LINK_SCOPE } else { ROOM_SCOPE });
        }
        *text = Value::from(shares).to_string();
    }
}

/// Trims an answer to its shape, if the client needs that.
pub(crate) async fn trim_answer(
    app: &App,
    context: &RequestContext,
    shape: &Shape,
    response: Response,
) -> Response {
    if response.status() != StatusCode::OK || !is_strict(app, context) {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    parts.headers.remove(CONTENT_LENGTH);
    // The handler has bounded the size of its answer.
    let Ok(bytes) = to_bytes(body, usize::MAX).await else {
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    };
    let Ok(mut message) = serde_json::from_slice(&bytes) else {
        return Response::from_parts(parts, Body::from(bytes));
    };
    shape.trim(&mut message);
    Response::from_parts(parts, Body::from(message.to_string()))
}

/// Returns true if a request, once it is authenticated, comes from the SDK.
pub(super) fn is_strict(app: &App, context: &RequestContext) -> bool {
    let token = |hash: [u8; 32]| app.service().metadata().system_stale().shared_token(hash).ok()?;
    Quirk::OnlyCellsFields.applies(&context.facts)
        || context.token_hash().and_then(token).is_some_and(|it| it.client == MOBILE_CLIENT)
}
