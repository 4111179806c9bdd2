//! The endpoints that clients call around sign-in: discovery, and the XML registry that describes
//! the user.

use std::collections::BTreeMap;
use std::fmt::Write;

use axum::Extension;
use axum::extract::State;
use axum::response::IntoResponse;
use http::HeaderMap;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use serde::Serialize;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::cells_fields::is_strict;
use crate::app::{App, Caller};
use crate::exchange::site::url_of;
use crate::exchange::wire::{Context, RestResult, answer};
use crate::request::context::Transport;
use crate::service::workspaces::SeenWorkspace;

/// The server's identity and endpoints.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restDiscoveryResponse)]
pub(crate) struct Discovery {
    /// Always `PydioHome`, which Cells clients expect.
    pub package_type: &'static str,
    /// Always `Skep`.
    pub package_label: &'static str,
    /// The server version.
    pub version: String,
    /// Always 0.
    pub build_stamp: i32,
    /// The same value as `Version`.
    pub build_revision: String,
    /// The URL of each service, by name.
    pub endpoints: BTreeMap<&'static str, String>,
}

/// Returns the server's version and endpoints. Needs no authentication.
#[utoipa::path(
    get,
    path = "/a/config/discovery",
    tag = "session",
    security(()),
    responses((status = 200, body = Discovery))
)]
pub(crate) async fn discovery(
    State(app): State<App>,
    transport: Option<Extension<Transport>>,
    headers: HeaderMap,
) -> RestResult {
    let secure = transport.is_some_and(|Extension(transport)| transport.secure);
    let url = app.options().public_url.clone().unwrap_or_else(|| url_of(&headers, secure));
    let socket_url = url.replacen("http", "ws", 1);
    let endpoints = BTreeMap::from([
        ("rest", format!("{url}/a")),
        ("openapi", format!("{url}/openapi.json")),
        ("oidc", format!("{url}/oidc")),
        ("s3", format!("{url}/io")),
        ("webdav", format!("{url}/dav")),
        ("websocket", format!("{socket_url}/ws/event")),
        ("chats", format!("{socket_url}/ws/chat")),
        ("frontend", url),
    ]);
    Ok(answer(Discovery {
        package_type: "PydioHome",
        package_label: "Skep",
        version: app.options().version.clone(),
        build_stamp: 0,
        build_revision: app.options().version.clone(),
        endpoints,
    }))
}

/// Returns the settings that Cells' apps read before they sign in. Needs no authentication.
#[utoipa::path(
    get, path = "/a/frontend/bootconf", tag = "session",
    security(()),
    responses((status = 200, body = Object))
)]
pub(crate) async fn boot_configuration(State(app): State<App>) -> RestResult {
    let mail = app.service().metadata().system_stale().mail_settings().map_err(Failure::from)?;
    let version = &app.options().version;
    Ok(answer(serde_json::json!({
        "ENDPOINT_REST_API": "/a",
        "ENDPOINT_S3_GATEWAY": "/io",
        "ENDPOINT_WEBSOCKET": "/ws/event",
        "PUBLIC_BASEURI": "/public",
        "ajxpVersion": version,
        "backend": {"PackageType": "PydioHome", "PackageLabel": "Skep", "Version": version},
        "customWording": {"title": "Skep"},
        "usersEnabled": true,
        "validMailer": mail.is_some(),
    })))
}

/// Returns the XML registry. It includes the user only if the request is authenticated.
#[utoipa::path(
    get,
    path = "/a/frontend/state",
    tag = "session",
    security((), ("bearer" = [])),
    responses((status = 200, content_type = "application/xml", body = String))
)]
pub(crate) async fn state(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
) -> RestResult {
    let user = match app.caller(&headers, &context).await {
        Ok(caller) => user_element(&caller)?,
        Err(failure) if failure.code == ErrorCode::Unauthorized => String::new(),
        Err(failure) => return Err(failure.into()),
    };
    let xml = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<pydio_registry>{user}<plugins/><actions/>\
         <client_configs/></pydio_registry>\n"
    );
    Ok(([(CONTENT_TYPE, "application/xml; charset=utf-8"), (CACHE_CONTROL, "no-store")], xml)
        .into_response())
}

fn user_element(caller: &Caller) -> Result<String, Failure> {
    let workspaces = caller.seen_workspaces()?;
    let xml = user_xml(caller.login(), caller.is_admin(), &workspaces);
    if is_strict(caller.app(), caller.context()) {
        // The Java SDK fails on an element without text.
        return Ok(xml.replace("<description></description>", ""));
    }
    Ok(xml)
}

/// Renders the `user` element. `id` must be its first attribute, because clients read it by
/// position.
fn user_xml(login: &str, admin: bool, workspaces: &[SeenWorkspace]) -> String {
    let mut repositories = String::new();
    for seen in workspaces {
        let kind = match seen.scope() {
            "ROOM" => "cell",
            _ if seen.record.roots.iter().any(|root| root.folder_per_user) => "workspace-personal",
            _ => "workspace",
        };
        let (id, slug, acl) = (seen.uuid(), escaped(&seen.record.slug), seen.permissions());
        let (label, description) = (escaped(&seen.record.label), escaped(&seen.record.description));
        // Writing to a String cannot fail.
        let _infallible = write!(
            repositories,
            "<repo id=\"{id}\" repositorySlug=\"{slug}\" acl=\"{acl}\" access_type=\"gateway\" \
             repository_type=\"{kind}\" allowCrossRepositoryCopy=\"true\"><label>{label}</label>\
             <description>{description}</description><client_settings/></repo>"
        );
    }
    let active = workspaces.first().map(SeenWorkspace::uuid).unwrap_or_default();
    format!(
        "<user id=\"{}\"><active_repo id=\"{active}\"/>\
         <repositories>{repositories}</repositories><preferences/>\
         <special_rights is_admin=\"{}\"/></user>",
        escaped(login),
        u8::from(admin)
    )
}

/// Escapes text for XML content or attributes, and drops control characters that XML forbids.
pub(crate) fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&apos;"),
            '\t' | '\n' | '\r' => out.push(character),
            control if control.is_control() => {}
            other => out.push(other),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::{escaped, user_xml};
    use crate::service::paths::place::tests::workspace;
    use crate::service::workspaces::SeenWorkspace;

    #[test]
    fn the_first_attribute_of_user_is_the_login() {
        let seen = [SeenWorkspace { record: workspace("files", true), writable: true }];
        let xml = user_xml("al<ice", true, &seen);
        assert!(xml.starts_with("<user id=\"al&lt;ice\">"), "{xml}");
        assert!(
            xml.contains(
                "repositorySlug=\"files\" acl=\"rw\" access_type=\"gateway\" \
                repository_type=\"workspace-personal\""
            ),
            "{xml}"
        );
        assert!(xml.contains("is_admin=\"1\""), "{xml}");
    }

    #[test]
    fn xml_text_is_escaped() {
        assert_eq!(escaped("a\"b'<c>&\u{1}"), "a&quot;b&apos;&lt;c&gt;&amp;");
    }
}
