//! Parses XML request bodies, and serializes elements so that they can be embedded in any response.
//!
//! Invariant: the work per body is bounded. The numbers of bytes, tags and attributes are limited,
//! a tag costs at most one scan of all attributes, and parsing runs on a blocking thread.
//!
//! Source: RFC 4918, section 17.

use std::collections::BTreeMap;

use bytes::Bytes;
use roxmltree::{Document, Node};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::limits;
use crate::service::files::properties::PropertyName;

/// The WebDAV namespace.
pub(super) const DAV: &str = "DAV:";
const XML: &str = "http://www.w3.org/XML/1998/namespace";

/// Parses a body and calls `read` with its root element.
pub(super) async fn read<T: Send + 'static>(
    xml: Bytes,
    read: impl FnOnce(Node<'_, '_>) -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let xml = from_utf16(&xml).map_or(xml, Bytes::from);
    refuse_costly(&xml)?;
    let reading = skep_admission::fair_share::run_blocking(move || {
        let text = std::str::from_utf8(&xml).map_err(|_not_utf8| bad("use UTF-8 or UTF-16"))?;
        let document = Document::parse(text).map_err(|error| bad(&error.to_string()))?;
        if document.descendants().any(undeclares_prefix) {
            return Err(bad("a prefix is bound to an empty namespace"));
        }
        refuse_long_namespaces(&document)?;
        read(document.root_element())
    });
    reading.await.map_err(|error| {
        Failure::new(
            ErrorCode::Internal,
            format!("the XML of the request could not be read: {error}"),
        )
    })?
}

/// Decodes a body if it is valid UTF-16 with a byte order mark. Source: RFC 4918, section 19.
fn from_utf16(xml: &[u8]) -> Option<String> {
    let (mark, text) = xml.split_first_chunk::<2>()?;
    let unit: fn([u8; 2]) -> u16 = match mark {
        [0xff, 0xfe] => u16::from_le_bytes,
        [0xfe, 0xff] => u16::from_be_bytes,
        _ => return None,
    };
    let units: Option<Vec<u16>> =
        text.chunks(2).map(|pair| <[u8; 2]>::try_from(pair).ok().map(unit)).collect();
    String::from_utf16(&units?).ok()
}

pub(super) fn bad(why: &str) -> Failure {
    Failure::new(ErrorCode::BadRequest, format!("invalid XML request body: {why}"))
}

/// Rejects bodies that would be expensive to parse. This includes entities, which could refer to
/// files or expand without limit, and which no client needs.
fn refuse_costly(xml: &[u8]) -> Result<(), Failure> {
    let has = |word: &[u8]| xml.windows(word.len()).any(|window| window.eq_ignore_ascii_case(word));
    let count = |wanted: u8| xml.iter().filter(|byte| **byte == wanted).count();
    if has(b"<!DOCTYPE") || has(b"<!ENTITY") {
        return Err(bad("document type declarations are not allowed"));
    }
    if count(b'<') > limits::XML_TAGS {
        return Err(bad("it has too many tags"));
    }
    if count(b'=') > limits::XML_ATTRIBUTES {
        return Err(bad("it has too many attributes and namespaces"));
    }
    Ok(())
}

/// Rejects namespaces that would take much memory. A request declares them once, but they are
/// repeated for each element that is stored or answered.
fn refuse_long_namespaces(document: &Document<'_>) -> Result<(), Failure> {
    let mut bytes = 0;
    for node in document.descendants().filter(Node::is_element) {
        bytes += escaped(node.tag_name().namespace().unwrap_or_default()).len();
        let has_long_prefix = node
            .namespaces()
            .any(|declared| declared.name().unwrap_or_default().len() > limits::XML_PREFIX_BYTES);
        if has_long_prefix || bytes > limits::XML_NAMESPACES_BYTES {
            return Err(bad("its namespaces or their prefixes are too long"));
        }
    }
    Ok(())
}

/// Returns true if a prefix is bound to the empty URI, which is allowed only for the default
/// namespace. Source: Namespaces in XML 1.0, section 5.
fn undeclares_prefix(node: Node<'_, '_>) -> bool {
    node.namespaces().any(|declared| declared.name().is_some() && declared.uri().is_empty())
}

/// Returns the namespace and local name of an element.
pub(super) fn name_of(node: Node<'_, '_>) -> PropertyName {
    let name = node.tag_name();
    PropertyName {
        namespace: name.namespace().unwrap_or_default().to_owned(),
        local: name.name().to_owned(),
    }
}

/// Returns true if `node` is the element `local` in the WebDAV namespace.
pub(super) fn is_dav(node: Node<'_, '_>, local: &str) -> bool {
    node.is_element() && node.tag_name().name() == local && node.tag_name().namespace() == Some(DAV)
}

/// Returns the child elements of `node`.
pub(super) fn elements<'a, 'input>(
    node: Node<'a, 'input>,
) -> impl Iterator<Item = Node<'a, 'input>> {
    node.children().filter(Node::is_element)
}

/// Serializes an element and its content as a self-contained fragment.
///
/// The fragment declares every namespace that was in scope, because text may use prefixes too. It
/// also keeps an inherited `xml:lang`.
pub(super) fn standalone(node: Node<'_, '_>) -> String {
    let mut text = String::new();
    let language = node.ancestors().find_map(|above| above.attribute((XML, "lang")));
    write_element(
        &mut text,
        node,
        &NamespaceBindings::new(),
        language.filter(|_| !node.has_attribute((XML, "lang"))),
    );
    text
}

/// Namespace URIs by prefix. The default namespace has the key `None`.
type NamespaceBindings<'a> = BTreeMap<Option<&'a str>, &'a str>;

fn write_element(
    text: &mut String,
    node: Node<'_, '_>,
    outside: &NamespaceBindings<'_>,
    language: Option<&str>,
) {
    let prefix = prefix_of(node, node.tag_name().namespace(), true);
    let tag = format!("{prefix}{}", node.tag_name().name());
    text.push('<');
    text.push_str(&tag);
    let declared: NamespaceBindings<'_> =
        node.namespaces().map(|declared| (declared.name(), declared.uri())).collect();
    for (prefix, uri) in &declared {
        if *uri != XML && outside.get(prefix).copied().unwrap_or_default() != *uri {
            write_attribute(
                text,
                &prefix.map_or_else(|| "xmlns".to_owned(), |prefix| format!("xmlns:{prefix}")),
                uri,
            );
        }
    }
    if let Some(language) = language {
        write_attribute(text, "xml:lang", language);
    }
    for attribute in node.attributes() {
        let prefix = prefix_of(node, attribute.namespace(), false);
        write_attribute(text, &format!("{prefix}{}", attribute.name()), attribute.value());
    }
    if !node.has_children() {
        text.push_str("/>");
        return;
    }
    text.push('>');
    for child in node.children() {
        if child.is_element() {
            write_element(text, child, &declared, None);
        } else if child.is_text() {
            text.push_str(&escaped(child.text().unwrap_or_default()));
        }
    }
    text.push_str(&format!("</{tag}>"));
}

/// Returns the prefix, with its colon, that is bound to `namespace` at `node`. The result is empty
/// if there is no namespace or the default namespace applies.
fn prefix_of(node: Node<'_, '_>, namespace: Option<&str>, may_be_default: bool) -> String {
    let Some(namespace) = namespace.filter(|namespace| !namespace.is_empty()) else {
        return String::new();
    };
    if namespace == XML {
        return "xml:".to_owned();
    }
    let mut prefixes = node
        .namespaces()
        .filter(|declared| declared.uri() == namespace)
        .map(|declared| declared.name());
    let found = prefixes.find(|prefix| may_be_default || prefix.is_some()).flatten();
    found.map_or_else(String::new, |prefix| format!("{prefix}:"))
}

fn write_attribute(text: &mut String, name: &str, value: &str) {
    text.push_str(&format!(" {name}=\"{}\"", escaped(value)));
}

/// Escapes text for use in element content or an attribute value.
pub(crate) fn escaped(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => safe.push_str("&amp;"),
            '<' => safe.push_str("&lt;"),
            '>' => safe.push_str("&gt;"),
            '"' => safe.push_str("&quot;"),
            '\t' | '\n' | '\r' => safe.push_str(&format!("&#{};", u32::from(character))),
            // XML has no way to write other control characters.
            control if control.is_ascii_control() => safe.push(char::REPLACEMENT_CHARACTER),
            plain => safe.push(plain),
        }
    }
    safe
}

#[cfg(test)]
pub(super) mod tests {
    use std::time::Duration;

    use bytes::Bytes;
    use roxmltree::Document;
    use rustix::time::{ClockId, clock_gettime};

    use super::{elements, read, refuse_costly, standalone};
    use crate::limits;

    /// Returns the processor time that this thread has used. Waiting for a core does not count.
    pub(in crate::dav) fn thread_time() -> Duration {
        clock_gettime(ClockId::ThreadCPUTime).try_into().expect("it is not negative")
    }

    /// Formats the names, attributes and text of an element, ignoring its prefix declarations.
    fn meaning(node: roxmltree::Node<'_, '_>) -> String {
        let attributes: Vec<String> = node
            .attributes()
            .map(|it| {
                format!("{{{}}}{}={}", it.namespace().unwrap_or_default(), it.name(), it.value())
            })
            .collect();
        let children: Vec<String> =
            node.children()
                .map(|child| {
                    if child.is_element() { meaning(child) } else { format!("{:?}", child.text()) }
                })
                .collect();
        let name = node.tag_name();
        format!(
            "{{{}}}{} {attributes:?} {children:?}",
            name.namespace().unwrap_or_default(),
            name.name()
        )
    }

    #[test]
    fn standalone_element_keeps_its_meaning() {
        for document in [
            "<D:p xmlns:D=\"DAV:\"><D:x>a &amp; b &lt; &#13;</D:x></D:p>",
            "<p xmlns=\"DAV:\"><x xmlns=\"\">plain</x></p>",
            "<p xmlns=\"DAV:\"><t:x xmlns:t=\"urn:t\"><foo xmlns=\"urn:o\" t:a=\"&quot;\"/><bar/>\
             </t:x></p>",
            "<p xmlns=\"urn:a\" xmlns:b=\"urn:a\"><x b:c=\"1\">b:qname</x></p>",
            "<p xmlns:a=\"urn:1\"><a:x><a:y xmlns:a=\"urn:2\"><a:z/></a:y><a:z/></a:x></p>",
            "<p><x><y xml:lang=\"de\">\u{10000}</y></x></p>",
        ] {
            let parsed = Document::parse(document).expect("good XML");
            let first = elements(parsed.root_element()).next().expect("an element");
            let written = standalone(first);
            // A response binds the prefix `D`, but never declares a default namespace.
            let answer = format!("<D:answer xmlns:D=\"DAV:\">{written}</D:answer>");
            let again =
                Document::parse(&answer).unwrap_or_else(|error| panic!("{error}: {written}"));
            assert_eq!(
                meaning(elements(again.root_element()).next().expect("an element")),
                meaning(first),
                "{written}"
            );
        }
    }

    #[test]
    fn standalone_element_keeps_its_inherited_language() {
        let parsed = Document::parse("<p xml:lang=\"fr\"><x>mot</x></p>").expect("good XML");
        assert_eq!(
            standalone(elements(parsed.root_element()).next().expect("an element")),
            "<x xml:lang=\"fr\">mot</x>"
        );
    }

    #[test]
    fn document_types_and_too_many_tags_or_attributes_are_refused() {
        assert!(
            refuse_costly(b"<?xml version=\"1.0\"?><propfind xmlns=\"DAV:\"><allprop/></propfind>")
                .is_ok()
        );
        assert!(refuse_costly(b" <!doctype x [<!entity a \"b\">]>").is_err());
        assert!(refuse_costly(&b"<a>".repeat(limits::XML_TAGS + 1)).is_err());
        assert!(refuse_costly(&b" a=\"\"".repeat(limits::XML_ATTRIBUTES + 1)).is_err());
    }

    #[tokio::test]
    async fn malformed_xml_is_rejected() {
        for bad in
            [&b"<a>"[..], b"", b"\xff\xfe<\0a\0/\0>", b"<a>\0</a>", b"<x:a/>", b"<a xmlns:x=\"\"/>"]
        {
            assert!(read(Bytes::copy_from_slice(bad), |_root| Ok(())).await.is_err(), "{bad:?}");
        }
    }

    /// Uses the worst bodies within the limits: each tag scans the maximum number of namespaces.
    #[tokio::test]
    async fn worst_case_bodies_parse_quickly() {
        let many: String = (0..limits::XML_ATTRIBUTES - 260)
            .map(|number| format!(" xmlns:n{number}=\"u\""))
            .collect();
        let elements = "<D:a xmlns=\"\"/>".repeat(250);
        let heavy = format!("<D:p xmlns:D=\"DAV:\"{many}>{elements}</D:p>");
        assert!(heavy.len() < limits::XML_BODY_BYTES, "{}", heavy.len());
        let wide = format!(
            "<p{}/>",
            (0..limits::XML_ATTRIBUTES)
                .map(|number| format!(" a{number}=\"\""))
                .collect::<String>()
        );
        for body in [heavy, wide] {
            let before = thread_time();
            // The blocking thread belongs to this test, so all its time was spent on these bodies.
            let (written, parsing) =
                read(Bytes::from(body), |root| Ok((standalone(root).len(), thread_time())))
                    .await
                    .expect("it is read");
            let used = parsing + thread_time().saturating_sub(before);
            assert!(used < Duration::from_millis(500), "{written} bytes took {used:?}");
        }
    }
}
