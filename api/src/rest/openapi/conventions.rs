//! Adds what holds for every call to the document, so that no handler has to repeat it.

use http::StatusCode;
use serde_json::{Value, json};

use super::examples;

const JSON: &str = "application/json";
const BYTES: &str = "application/octet-stream";

/// Completes the document that the annotations yield.
pub(super) fn apply(document: &mut Value) {
    for (_path, calls) in members(&mut document["paths"]) {
        for (method, call) in members(calls) {
            complete_request(call);
            complete_responses(&mut call["responses"]);
            if method != "get" {
                push(&mut call["parameters"], idempotency_key());
            }
        }
    }
    let components = &mut document["components"];
    components["responses"]["Error"] = error_response();
    components["securitySchemes"] = json!({
        "bearer": {"type": "http", "scheme": "bearer"},
        "basic": {"type": "http", "scheme": "basic"},
    });
    quote_defaults(&mut components["schemas"]);
    move_tags_into_messages(&mut components["schemas"]);
}

fn complete_request(call: &mut Value) {
    let example = call["operationId"].as_str().and_then(examples::request);
    let Some(body) = call.get_mut("requestBody") else { return };
    if let Some(example) = example {
        body["content"][JSON]["example"] = example;
    }
    if body["content"].get(BYTES).is_some() {
        body["required"] = true.into();
    }
    describe_raw_bodies(&mut body["content"]);
}

fn complete_responses(responses: &mut Value) {
    for (status, response) in members(responses) {
        if response["description"].as_str().is_none_or(str::is_empty) {
            let code = status.parse::<StatusCode>().ok();
            let reason = code.and_then(|code| code.canonical_reason());
            response["description"] = reason.unwrap_or("Refused").into();
        }
        let Some(content) = response.get_mut("content") else { continue };
        // Generators drop a response whose media types they do not know, and would then read it as
        // the default one. All of them know plain bytes.
        if status.starts_with('2') && content.get(JSON).is_none() {
            content[BYTES] = json!({});
        }
        describe_raw_bodies(content);
    }
    responses["default"] = json!({"$ref": "#/components/responses/Error"});
}

/// Marks each media type without a schema as binary. Generators take a missing schema for no body.
fn describe_raw_bodies(content: &mut Value) {
    for (_media_type, body) in members(content) {
        if body["schema"].is_null() {
            body["schema"] = json!({"type": "string", "format": "binary"});
        }
    }
}

fn idempotency_key() -> Value {
    json!({
        "name": "Idempotency-Key",
        "in": "header",
        "description": "a unique text; a change that is repeated with it takes effect once, \
            unless it creates a secret",
        "schema": {"type": "string"},
    })
}

fn error_response() -> Value {
    json!({
        "description": "An error, which Meta.code names",
        "headers": {"Retry-After": {
            "description": "the seconds to wait, if the request may be repeated",
            "schema": {"type": "integer"},
        }},
        "content": {JSON: {
            "schema": {"$ref": "#/components/schemas/restError"},
            "example": examples::error(),
        }},
    })
}

/// Corrects the derived default of each number that is sent as a string.
fn quote_defaults(schemas: &mut Value) {
    let messages = members(schemas).filter_map(|(_, schema)| schema.get_mut("properties"));
    for (_name, field) in messages.flat_map(members) {
        if field["type"] == "string" && field["default"].is_number() {
            field["default"] = field["default"].to_string().into();
        }
    }
}

/// Rewrites each variant of a tagged enum that wraps a message, which must have no other use.
///
/// Such a variant is derived as `allOf` the message and the tag. No value satisfies that if the
/// message forbids unknown fields, and `openapi-python-client` cannot parse it.
fn move_tags_into_messages(schemas: &mut Value) {
    let mut tags = Vec::new();
    let unions = members(schemas).filter_map(|(_, schema)| schema.get_mut("oneOf")?.as_array_mut());
    for variant in unions.flatten() {
        let Some(reference) = variant["allOf"][0]["$ref"].as_str().map(str::to_owned) else {
            continue;
        };
        *variant = variant["allOf"][1].take();
        tags.push((reference.replace("#/components/schemas/", ""), variant["properties"].clone()));
        variant["$ref"] = reference.into();
    }
    for (message, mut fields) in tags {
        for (name, field) in members(&mut fields) {
            schemas[&message]["properties"][name] = field.take();
            push(&mut schemas[&message]["required"], name.as_str().into());
        }
    }
}

fn members(object: &mut Value) -> impl Iterator<Item = (&String, &mut Value)> {
    object.as_object_mut().into_iter().flatten()
}

/// Appends to a list that may not exist yet.
fn push(list: &mut Value, item: Value) {
    match list {
        Value::Array(items) => items.push(item),
        missing => *missing = Value::Array(vec![item]),
    }
}
