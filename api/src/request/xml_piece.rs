//! Cuts XML into tags and texts, so that its cost is known before a tree is built from it.

pub(crate) enum Piece {
    Text,
    Cdata,
    /// A comment or a processing instruction.
    Remark,
    StartTag {
        attributes: usize,
    },
    EndTag,
}

/// Returns the kind and the length of the first piece. One that never ends takes all the rest.
pub(crate) fn first_piece(xml: &str) -> (Piece, usize) {
    let enclosed = [
        (Piece::Cdata, "<![CDATA[", "]]>"),
        (Piece::Remark, "<!--", "-->"),
        (Piece::Remark, "<?", "?>"),
        (Piece::EndTag, "</", ">"),
    ];
    if !xml.starts_with('<') {
        return (Piece::Text, xml.find('<').unwrap_or(xml.len()));
    }
    for (kind, start, end) in enclosed {
        if let Some(inside) = xml.strip_prefix(start) {
            return (kind, inside.find(end).map_or(xml.len(), |at| start.len() + at + end.len()));
        }
    }
    let mut attributes = 0;
    let mut open_quote = None;
    for (at, byte) in xml.bytes().enumerate() {
        match (open_quote, byte) {
            (None, b'>') => return (Piece::StartTag { attributes }, at + 1),
            (None, b'=') => attributes += 1,
            (None, b'"' | b'\'') => open_quote = Some(byte),
            (Some(quote), _) if quote == byte => open_quote = None,
            _ => {}
        }
    }
    (Piece::StartTag { attributes }, xml.len())
}
