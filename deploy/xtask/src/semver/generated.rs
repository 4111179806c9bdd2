//! Lets the types that are generated from protobuf gain fields and variants.
//!
//! Both sides describe them as `#[non_exhaustive]`. The checker then accepts additions, and still
//! reports every other change to them.

use std::path::Path;

use serde_json::Value;

/// Marks the generated structs and enums in a crate's description as non-exhaustive.
pub(super) fn allow_growth(description: &mut Value) {
    let index = description["index"].as_object_mut();
    for item in index.into_iter().flat_map(|index| index.values_mut()) {
        let is_type = ["struct", "enum"].iter().any(|kind| item["inner"].get(kind).is_some());
        if is_type
            && item["span"]["filename"].as_str().is_some_and(is_generated)
            && let Some(attributes) = item["attrs"].as_array_mut()
        {
            attributes.push("non_exhaustive".into());
        }
    }
}

/// Returns true for a file that a build script has written for one of Skep's protobuf packages.
fn is_generated(file: &str) -> bool {
    let file = Path::new(file);
    file.parent().is_some_and(|folder| folder.ends_with("out"))
        && file.file_name().is_some_and(|name| name.to_string_lossy().starts_with("skep."))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn may_grow(kind: &str, file: &str) -> bool {
        let item = json!({"inner": {kind: {}}, "span": {"filename": file}, "attrs": []});
        let mut description = json!({"index": {"1": item}});
        allow_growth(&mut description);
        description["index"]["1"]["attrs"] == json!(["non_exhaustive"])
    }

    #[test]
    fn only_structs_and_enums_from_protobuf_may_grow() {
        let generated = "/target/debug/build/skep-metadata-01/out/skep.meta.v1.rs";
        assert!(may_grow("struct", generated));
        assert!(may_grow("enum", generated));
        assert!(!may_grow("trait", generated));
        assert!(!may_grow("variant", generated));
        assert!(!may_grow("struct", "raft/metadata/src/wire.rs"));
        assert!(!may_grow("struct", "/target/debug/build/skep-api-01/out/built_page.rs"));
    }
}
