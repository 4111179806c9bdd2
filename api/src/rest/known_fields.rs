//! Refuses unknown fields in the calls that give or end access. Their sender could believe in a
//! restriction that does not exist. All other calls ignore them, because newer clients send them.
//!
//! The OpenAPI description says which fields a message has, so no list here repeats them.

use std::fmt;
use std::sync::LazyLock;

use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor,
};
use serde_json::{Map, Value, json};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::exchange::wire::{RestRequest, check_value_count};
use crate::request::field_names::{check_parameters, is_empty, unknown_field};

/// The fields that a message accepts without reading them. Each row has the message, the answers
/// that clients send back as it, and the further fields that it has in Cells.
const UNREAD: [(&str, &str, &str); 15] = [
    ("PersonalTokenRequest", "TokenMessage", "CreatedBy UpdatedAt"),
    ("restDocumentAccessTokenRequest", "", "ClientID"),
    // The rows of a checked import are bodies for this call too.
    ("PutUserRequest", "idmUser", "LastConnected Line Problem"),
    ("RoleReference", "idmRole", ""),
    ("PutRoleRequest", "idmRole", ""),
    ("TeamMembersRequest", "", "add remove"),
    ("skepPutWorkspaceRequest", "idmWorkspace", "Policies"),
    ("SentNode", "treeNode", "Commits ModeString"),
    ("serviceResourcePolicy", "", "id"),
    ("skepSentCell", "restCell", ""),
    ("skepSentMember", "restCellAcl", ""),
    ("skepCellMembersRequest", "", "add remove"),
    ("skepSentLink", "restShareLink", ""),
    ("restUpdateSharePoliciesRequest", "restUpdateSharePoliciesResponse", ""),
    ("restFrontSessionRequest", "restFrontSessionResponse", ""),
];

/// The keys of `Attributes` that people try as fields of their own.
const ATTRIBUTES: [(&str, &[&str]); 2] = [
    ("PutUserRequest", &["locks", "profile", "email", "displayName", "skep:quota_bytes"]),
    ("skepPutWorkspaceRequest", &["DEFAULT_RIGHTS", "QUOTA"]),
];

/// The fields that a call reads only to refuse them, or that do not do what people would expect.
const NEVER_SUGGESTED: [&str; 3] = ["AutoRefreshWindow", "UserUuid", "Policies.Locked"];

/// The schemas by name. Those in [`UNREAD`] list their unread fields under `unread`.
static SCHEMAS: LazyLock<Value> = LazyLock::new(|| {
    let mut schemas = super::openapi::document()["components"]["schemas"].take();
    for (message, answer, more) in UNREAD {
        let answered = parts(&schemas, &schemas[answer]).into_iter().flat_map(properties);
        let names = answered.map(|(name, _)| name.as_str()).chain(more.split_whitespace());
        let names: Map<String, Value> = names.map(|name| (name.to_owned(), true.into())).collect();
        schemas[message]["unread"] = names.into();
    }
    schemas["skepSentLink"]["properties"]["TargetUsers"]["additionalProperties"] =
        json!({"$ref": "restShareLinkTargetUser"});
    schemas
});

impl RestRequest {
    /// Like [`Self::json`], but refuses each unknown field that has a value, at any depth.
    pub(crate) fn exact_json<T: DeserializeOwned + ToSchema>(&self) -> Result<T, Failure> {
        self.check_fields(&T::name())?;
        self.json()
    }

    /// Refuses a body in a call that reads none, and that could mistake whose access is to end.
    pub(crate) fn check_no_body(&self) -> Result<(), Failure> {
        if matches!(self.json_text().trim_ascii(), b"" | b"{}" | b"null") {
            return Ok(());
        }
        let why = "this call reads no body; what it acts on must be in its path or its query";
        Err(Failure::new(ErrorCode::BadRequest, why))
    }

    /// Checks the body against the message with this name. It builds no tree, which would take many
    /// times the body's memory. A field that was put into the query is refused too.
    pub(crate) fn check_fields(&self, message: &str) -> Result<(), Failure> {
        check_parameters(self.uri.query(), &[])?;
        check_value_count(self.json_text())?;
        let schema = &SCHEMAS[message];
        assert!(schema.is_object(), "the OpenAPI description lacks the message {message}");
        let mut json = serde_json::Deserializer::from_slice(self.json_text());
        // The parser skips some values that cannot be read, such as 1e999, in an unknown field.
        let scanned = (FieldScan { name: "", schema }).deserialize(&mut json).map_err(|error| {
            let why = format!("Failed to parse the request body as JSON: {error}");
            Failure::new(ErrorCode::BadRequest, why)
        })?;
        let Scanned::Unknown(path) = scanned else { return Ok(()) };
        let mut known = paths_in(schema);
        let keys = ATTRIBUTES.iter().filter(|(of, _)| *of == message).flat_map(|(_, keys)| *keys);
        known.extend(keys.map(|key| format!("Attributes.{key}")));
        known.retain(|path| !NEVER_SUGGESTED.contains(&path.as_str()));
        // Of several fields with one name, the first is suggested.
        let parent = path.rsplit_once('.').map_or("", |(parent, _)| parent);
        known.sort_by_key(|it| it.rsplit_once('.').map_or("", |(parent, _)| parent) != parent);
        Err(unknown_field(&path, &known))
    }
}

/// Returns a schema with all that it consists of. A list counts as its items.
fn parts<'a>(schemas: &'a Value, schema: &'a Value) -> Vec<&'a Value> {
    let name = schema["$ref"].as_str().and_then(|path| path.rsplit('/').next());
    let lists = ["allOf", "oneOf"].into_iter().filter_map(|kind| schema[kind].as_array());
    let inner = lists.flatten().chain(schema.get("items")).chain(name.map(|name| &schemas[name]));
    inner.flat_map(|part| parts(schemas, part)).chain([schema]).collect()
}

fn properties(schema: &Value) -> impl Iterator<Item = (&String, &Value)> {
    schema["properties"].as_object().into_iter().flatten()
}

/// Returns the paths of all fields that a call reads. A star stands for the key of a map.
fn paths_in(schema: &Value) -> Vec<String> {
    let mut paths = Vec::new();
    for part in parts(&SCHEMAS, schema) {
        paths.extend(properties(part).map(|(name, _)| name.clone()));
        let values = part.get("additionalProperties").map(|values| ("*", values));
        for (name, field) in properties(part).map(|(name, it)| (name.as_str(), it)).chain(values) {
            paths.extend(paths_in(field).into_iter().map(|inner| format!("{name}.{inner}")));
        }
    }
    paths
}

/// Returns the schema of a field, which is `Null` if it may hold anything, or `None` if the field
/// is unknown.
fn field_of(parts: &[&'static Value], name: &str) -> Option<&'static Value> {
    let is_unread = parts.iter().any(|part| part["unread"].get(name).is_some());
    let mut fields = parts.iter().flat_map(|part| properties(part)).peekable();
    if fields.peek().is_none() {
        let values = parts.iter().copied().find_map(|part| part.get("additionalProperties"));
        return values.or(Some(&Value::Null));
    }
    // The parser reads `add` as `Add`.
    let read = fields.find(|(it, _)| *it == name || (is_unread && it.eq_ignore_ascii_case(name)));
    read.map(|(_, field)| field).or_else(|| is_unread.then_some(&Value::Null))
}

/// The result of checking a value. A later variant outweighs an earlier one.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Scanned {
    Empty,
    Set,
    /// The value contains an unknown field at this path.
    Unknown(String),
}

/// Checks the value of the field `name`.
#[derive(Clone, Copy)]
struct FieldScan<'a> {
    name: &'a str,
    schema: &'static Value,
}

impl<'de> DeserializeSeed<'de> for FieldScan<'_> {
    type Value = Scanned;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Scanned, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for FieldScan<'_> {
    type Value = Scanned;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any JSON")
    }

    fn visit_unit<E: Error>(self) -> Result<Scanned, E> {
        Ok(Scanned::Empty)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Scanned, E> {
        self.visit_str(&value.to_string())
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Scanned, E> {
        self.visit_str(&value.to_string())
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<Scanned, E> {
        self.visit_str(&value.to_string())
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Scanned, E> {
        Ok(if value == 0.0 { Scanned::Empty } else { Scanned::Set })
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Scanned, E> {
        Ok(if is_empty(self.name, value) { Scanned::Empty } else { Scanned::Set })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Scanned, A::Error> {
        let mut all = Scanned::Empty;
        while let Some(item) = items.next_element_seed(self)? {
            all = all.max(item);
        }
        Ok(all)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Scanned, A::Error> {
        let parts = parts(&SCHEMAS, self.schema);
        let mut all = Scanned::Empty;
        while let Some(name) = fields.next_key::<String>()? {
            let known = field_of(&parts, &name);
            let scan = FieldScan { name: &name, schema: known.unwrap_or(&Value::Null) };
            all = all.max(match fields.next_value_seed(scan)? {
                Scanned::Unknown(inner) => Scanned::Unknown(format!("{name}.{inner}")),
                Scanned::Set if known.is_none() => Scanned::Unknown(name),
                other => other,
            });
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::{SCHEMAS, UNREAD};

    #[test]
    fn the_table_names_only_described_messages() {
        for (message, answer, _) in UNREAD {
            assert!(SCHEMAS[message]["properties"].is_object(), "{message}");
            assert!(answer.is_empty() || SCHEMAS[answer].is_object(), "{answer}");
        }
    }
}
