//! The envelope of the OCS API, in JSON or XML.

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, Request, State};
use axum::response::Response;
use axum::routing::any;
use http::HeaderValue;
use http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE};
use http::request::Parts;
use serde_json::{Value, json};

use super::{account, links};
use crate::app::App;
use crate::dav::{self, xml::escaped};
use crate::exchange::media_type::accepts;
use crate::exchange::wire::Context;
use crate::request::app_call::AppCall;

pub(super) fn routes() -> Router<App> {
    Router::new().route("/ocs/{version}/{*call}", any(handle))
}

async fn handle(
    State(app): State<App>,
    context: Context,
    Path((version, call)): Path<(String, String)>,
    request: Request,
) -> Response {
    let (parts, body) = request.into_parts();
    let method = parts.method.as_str();
    let call = call.trim_matches('/');
    let format = Format::of(&parts, &version, call);
    let served = match AppCall::of(method, parts.uri.path()) {
        Some(AppCall::Links(call)) => {
            Box::pin(links::serve(&app, call, &parts, body, &context)).await
        }
        _ => account::serve(&app, (method, call), &parts.headers, &context).await,
    };
    match served {
        Ok(data) => {
            let meta = meta("ok", if version == "v1.php" { 100 } else { 200 }, "OK");
            filled(Response::default(), format, meta, data)
        }
        // Even version 1 gets the status in HTTP too, because libraries take any 200 for success.
        Err(failure) => {
            let response = dav::error_response(&failure, &parts.method);
            let meta = meta("failure", response.status().as_u16(), &failure.detail);
            filled(response, format, meta, json!([]))
        }
    }
}

fn meta(status: &str, code: u16, message: &str) -> Value {
    // ownCloud's client finds the code only if a comma follows it, and keys are sorted.
    json!({"message": message, "status": status, "statuscode": code, "totalitems": ""})
}

fn filled(mut response: Response, format: Format, meta: Value, data: Value) -> Response {
    let (media_type, text) = if format == Format::Xml {
        let mut text = "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<ocs>".to_owned();
        write_xml(&mut text, "meta", &meta);
        write_xml(&mut text, "data", &data);
        ("application/xml; charset=utf-8", text + "</ocs>\n")
    } else {
        ("application/json", format!("{{\"ocs\":{{\"data\":{data},\"meta\":{meta}}}}}"))
    };
    *response.body_mut() = Body::from(text);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    Json,
    Xml,
}

impl Format {
    /// Returns the format that a request asks for, or else the default of its call.
    fn of(parts: &Parts, version: &str, call: &str) -> Self {
        let is_accepted = |media_type| accepts(&parts.headers, ACCEPT, media_type);
        // Programs for 0.1 expect JSON from its calls.
        let defaults_to_json = match call {
            "cloud/user" | "core/apppassword" => true,
            // pyocclient signs in with version 1 of this call, and reads only XML.
            "cloud/capabilities" => version != "v1.php",
            _ => false,
        };
        let mut query = parts.uri.query().unwrap_or_default().split('&');
        let is_xml = match query.find_map(|pair| pair.strip_prefix("format=")) {
            Some(format) => format == "xml",
            None if is_accepted("application/json") => false,
            None if is_accepted("application/xml") || is_accepted("text/xml") => true,
            None => !defaults_to_json && parts.headers.contains_key("ocs-apirequest"),
        };
        if is_xml { Self::Xml } else { Self::Json }
    }
}

fn write_xml(text: &mut String, name: &str, value: &Value) {
    text.extend(["<", name, ">"]);
    match value {
        Value::Null | Value::Bool(false) => {}
        Value::Bool(true) => text.push('1'),
        Value::Number(number) => text.push_str(&number.to_string()),
        Value::String(plain) => text.push_str(&escaped(plain)),
        Value::Array(items) => items.iter().for_each(|item| write_xml(text, "element", item)),
        Value::Object(fields) => fields.iter().for_each(|(key, it)| write_xml(text, key, it)),
    }
    text.extend(["</", name, ">"]);
}
