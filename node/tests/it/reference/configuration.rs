//! The reference of configuration keys, from the list against which a node checks its file.

#[path = "../../../cluster/src/config/keys.rs"]
#[expect(dead_code, reason = "the reference needs only the list")]
mod keys;

use super::{check, table};

#[test]
fn the_page_is_current() {
    check("configuration", &keys::SECTIONS.iter().map(section).collect::<String>());
}

fn section(keys::Section { name, repeated, comment, keys }: &keys::Section) -> String {
    let rows = keys.iter().map(|key| {
        let value: toml::Value = key.example.parse().unwrap();
        let required = if key.required { "Required, such as " } else { "" };
        [
            format!("`{}`", key.name),
            value.type_str().to_owned(),
            format!("{required}`{}`", key.example),
            key.comment.to_owned(),
        ]
    });
    let header = if *repeated { format!("[[{name}]]") } else { format!("[{name}]") };
    format!("\n## `{header}`\n\n{comment}\n{}", table(["Key", "Type", "Default", "Meaning"], rows))
}
