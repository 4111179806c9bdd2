//! Keeps the layers of `api/src`: a module uses only its own layer and lower ones, and no protocol
//! uses another.

use super::{Finding, SourceFile};
use crate::source_text::{code_of, line_of};

/// The modules of each layer, from the lowest up.
const LAYERS: [&[&str]; 6] = [
    &[
        "byte_cache",
        "converter",
        "limits",
        "metrics",
        "node_port",
        "outside_http",
        "outside_tls",
        "qr",
        "request",
    ],
    &["app", "auth", "search", "service"],
    &[
        "connectors",
        "exchange",
        "office",
        "scanning",
        "spreading",
        "thumbnails",
        "undo",
        "webhooks",
    ],
    PROTOCOLS,
    &["pages", "sync"],
    &["server"],
];
const PROTOCOLS: &[&str] = &["dav", "rest", "s3", "wopi"];

/// Checks one file.
pub(crate) fn check(file: &SourceFile) -> Vec<Finding> {
    let module = file.path.strip_prefix("api/src/").and_then(|path| path.strip_suffix(".rs"));
    let Some(module) = module.filter(|module| *module != "lib") else { return Vec::new() };
    let own = first_word(module);
    let Some(own_layer) = layer_of(own) else {
        let what = format!("`{own}` is in no layer: add it to LAYERS in tidy/layers.rs");
        return vec![Finding::new(&file.path, 0, what)];
    };
    let code = code_of(&file.text);
    let mut findings = Vec::new();
    for byte in paths_from_root(&code, module.split('/').count()) {
        for used in first_names(&code[byte..]).into_iter().filter(|used| *used != own) {
            let why = match layer_of(used) {
                None => "name the module where it is defined",
                Some(layer) if layer > own_layer => "it is in a higher layer",
                Some(layer) if layer == own_layer && PROTOCOLS.contains(&own) => {
                    "move what protocols share to `exchange`"
                }
                Some(_) => continue,
            };
            let what = format!("`{own}` must not use `crate::{used}`: {why}");
            findings.push(Finding::new(&file.path, line_of(&code, byte), what));
        }
    }
    findings
}

fn layer_of(module: &str) -> Option<usize> {
    LAYERS.iter().position(|layer| layer.contains(&module))
}

/// Returns the offsets after each `crate::`, and after each run of `super::` that leads from a
/// module at `depth` to the crate's root.
fn paths_from_root(code: &str, depth: usize) -> Vec<usize> {
    let tests = code.find("mod tests {").unwrap_or(code.len());
    let prefixes = [
        ("crate::".to_owned(), 0..code.len()),
        ("super::".repeat(depth), 0..tests),
        ("super::".repeat(depth + 1), tests..code.len()),
    ];
    let mut ends = Vec::new();
    for (prefix, part) in prefixes {
        let starts = code.match_indices(&prefix).map(|(byte, _)| byte);
        ends.extend(starts.filter(|byte| part.contains(byte)).map(|byte| byte + prefix.len()));
    }
    ends
}

/// Returns the first name of a path, or of each path in a group such as `{a::{b, c}, d}`.
fn first_names(path: &str) -> Vec<&str> {
    if !path.starts_with('{') {
        return vec![first_word(path)];
    }
    let (mut names, mut depth) = (Vec::new(), 0);
    for (byte, sign) in path.match_indices(['{', ',', '}']) {
        depth += i32::from(sign == "{") - i32::from(sign == "}");
        match depth {
            0 => break,
            1 => names.push(first_word(path[byte + 1..].trim_start())),
            _ => {}
        }
    }
    names.retain(|name| !name.is_empty());
    names
}

fn first_word(text: &str) -> &str {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next().unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::super::file;
    use super::*;

    fn count(path: &str, text: &str) -> usize {
        check(&file(&format!("api/src/{path}"), text)).len()
    }

    #[test]
    fn lower_layers_and_the_own_one_pass() {
        for (path, text) in [
            ("dav/put.rs", "use crate::{dav::xml, exchange::{range, server}, limits,\n};"),
            ("service/a.rs", "use crate::app::App; use super::server; // crate::server"),
            ("app.rs", "mod tests { use super::App; }"),
            ("lib.rs", "pub use crate::server::health;"),
        ] {
            assert_eq!(count(path, text), 0, "{path}: {text}");
        }
    }

    #[test]
    fn uses_that_point_up_or_across_are_found() {
        for (path, text) in [
            ("dav/put.rs", "use crate::rest::node;"),
            ("app.rs", "fn f() { crate::server::routes() }"),
            ("node_port.rs", "use crate::{\n    limits::{A, B},\n    app::App,\n};"),
            ("exchange/wire.rs", "use super::super::dav;"),
            ("app.rs", "mod tests { use super::super::rest; }"),
            ("app.rs", "use crate::health;"),
            ("service/a.rs", "use crate::connectors::Connector;"),
            ("app.rs", "use crate::thumbnails::Thumbnails;"),
            ("ftp.rs", ""),
        ] {
            assert_eq!(count(path, text), 1, "{path}: {text}");
        }
    }
}
