//! Writes the answer to a stat, the most frequent REST request. `serde_json` looks at each byte on
//! its own, although hardly any needs an escape.
//!
//! Invariant: the text is exactly what `serde_json` would write.

use super::TreeNode;
use crate::limits;

impl TreeNode {
    /// Returns the JSON of a response that has this node as its `Node`.
    pub(crate) fn stat_json(&self) -> String {
        let mut json = String::with_capacity(limits::JSON_ANSWER_BYTES_USUAL);
        push_after(&mut json, r#"{"Node":{"Uuid":"#, &self.uuid);
        push_after(&mut json, r#","Path":"#, &self.path);
        push_after(&mut json, r#","Type":"#, self.kind);
        push_after(&mut json, r#","Size":"#, &self.size);
        push_after(&mut json, r#","MTime":"#, &self.mtime);
        json.push_str(r#","Mode":"#);
        json.push_str(&self.mode.to_string());
        push_after(&mut json, r#","Etag":"#, &self.etag);
        json.push_str(r#","MetaStore":{"#);
        for (index, (key, value)) in self.meta_store.0.iter().enumerate() {
            push_after(&mut json, if index == 0 { "" } else { "," }, key);
            push_after(&mut json, ":", value);
        }
        json.push('}');
        for (index, workspace) in self.appears_in.iter().enumerate() {
            json.push_str(if index == 0 { r#","AppearsIn":["# } else { "," });
            push_after(&mut json, r#"{"WsUuid":"#, &workspace.ws_uuid);
            push_after(&mut json, r#","WsLabel":"#, &workspace.ws_label);
            push_after(&mut json, r#","Path":"#, &workspace.path);
            push_after(&mut json, r#","WsSlug":"#, &workspace.ws_slug);
            push_after(&mut json, r#","WsScope":"#, &workspace.ws_scope);
            json.push('}');
        }
        json.push_str(if self.appears_in.is_empty() { "}}" } else { "]}}" });
        json
    }
}

/// Appends a text as a JSON string.
pub(crate) fn push_string(json: &mut String, text: &str) {
    // The values of `MetaStore` are JSON themselves, so most have quotes at both ends.
    match text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(inner) if is_plain(inner) => {
            json.push_str("\"\\\"");
            json.push_str(inner);
            json.push_str("\\\"\"");
        }
        None if is_plain(text) => {
            json.push('"');
            json.push_str(text);
            json.push('"');
        }
        _ => json.push_str(&serde_json::to_string(text).expect("every string can be written")),
    }
}

#[inline]
fn push_after(json: &mut String, syntax: &str, text: &str) {
    json.push_str(syntax);
    push_string(json, text);
}

/// Returns true if no byte needs an escape. Without branches, many bytes are tested at once.
fn is_plain(text: &str) -> bool {
    text.bytes().fold(true, |all, byte| all & (byte >= b' ') & (byte != b'"') & (byte != b'\\'))
}

#[cfg(test)]
mod tests {
    use crate::rest::messages::{AppearsIn, HeadNodeResponse, MetaStore, TreeNode};

    #[test]
    fn the_text_is_that_of_serde() {
        let characters = ('\0'..='\u{100}').chain(['\u{2028}', '🐝']);
        let texts = characters.flat_map(|it| {
            [it.to_string(), format!("\"{it}"), format!("\"a{it}\""), String::new()]
        });
        for (count, text) in (0..3).cycle().zip(texts) {
            let mut meta_store = MetaStore::default();
            (0..count).for_each(|index| meta_store.insert(format!("{text}{index}"), text.clone()));
            let workspace = AppearsIn {
                ws_uuid: "workspace".into(),
                ws_label: text.clone().into(),
                path: "below".to_owned(),
                ws_slug: "slug".into(),
                ws_scope: "ROOM".into(),
            };
            let node = TreeNode {
                uuid: "entry".into(),
                path: text,
                kind: "LEAF",
                size: "1".to_owned(),
                mtime: "2".to_owned(),
                mode: 3,
                etag: "tag".to_owned(),
                meta_store,
                appears_in: vec![workspace; count],
            };
            let written = node.stat_json();
            assert_eq!(written, serde_json::to_string(&HeadNodeResponse { node }).unwrap());
        }
    }
}
