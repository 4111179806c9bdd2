//! Looks up the present names of the people, teams, workspaces and shares that audit lines mention
//! by id. A personal folder is named by the id of its owner, so it gets a name too.

use std::collections::BTreeMap;

use skep_admission::fair_share::is_short_of_reads;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::AuditRecord;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

/// Returns the names of the ids in some texts, by each id as it is written there.
///
/// Public: the texts are from audit lines, which only administrators and auditors can read.
pub(crate) fn names_in<'a>(
    view: &SystemView,
    texts: impl IntoIterator<Item = &'a str>,
) -> Result<BTreeMap<String, String>, Failure> {
    let mut names = BTreeMap::new();
    for word in texts.into_iter().flat_map(|text| text.split(separates)) {
        // The slug of a link contains its id.
        let id = word.strip_prefix("link-").unwrap_or(word);
        if !names.contains_key(id) && !is_short_of_reads() {
            names.extend(name_of(view, id)?.map(|name| (id.to_owned(), name)));
        }
    }
    Ok(names)
}

/// Returns the name for an id with or without dashes, or `None` if nothing has that id now.
///
/// Public: as [`names_in`].
pub(crate) fn name_of(view: &SystemView, id: &str) -> Result<Option<String>, Failure> {
    let Ok(id) = uuid::Uuid::try_parse(id) else { return Ok(None) };
    let id = RecordId(id.into_bytes());
    let name = match view.role_holder(id)? {
        Some(holder) => Some(holder.label().to_owned()),
        None => view.workspace(id)?.map(|workspace| workspace.label),
    };
    Ok(name.filter(|name| !name.is_empty()))
}

/// Names the actor of a line. The visitors of a link have the link's id as their login.
pub(super) fn person_of(login: &str, user: &str, names: &BTreeMap<String, String>) -> String {
    let is_visitor = uuid::Uuid::try_parse(login).is_ok() && (user.is_empty() || user == login);
    match names.get(login) {
        Some(link) if is_visitor => format!("Visitor of the link {link}"),
        None if is_visitor => "Visitor of a public link".to_owned(),
        _ => names.get(user).map_or(login, String::as_str).to_owned(),
    }
}

/// Returns the subject of a line with names in place of ids. An id without a name stays.
pub(super) fn item_of(record: &AuditRecord, names: &BTreeMap<String, String>) -> String {
    let mut item = String::new();
    let mut rest = record.subject.as_str();
    for piece in record.subject.split_inclusive(separates) {
        rest = rest.split_at(piece.len()).1;
        let (word, end) = piece.split_at(piece.trim_end_matches(separates).len());
        let link = word.strip_prefix("link-");
        match names.get(link.unwrap_or(word)) {
            // Some subjects have the name after the id already.
            Some(name) if item.is_empty() && end == " " && rest.starts_with(name.as_str()) => {}
            // In a path, only a personal folder is named by somebody's id.
            Some(name) if link.is_none() && !record.entry.is_empty() => {
                item.extend(["Files of ", name.as_str(), end]);
            }
            Some(name) => item.extend([name.as_str(), end]),
            None => item.push_str(piece),
        }
    }
    item
}

fn separates(sign: char) -> bool {
    !sign.is_ascii_alphanumeric() && sign != '-'
}
