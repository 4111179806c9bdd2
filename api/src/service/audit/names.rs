//! Looks up the present names of the people, teams, workspaces and shares that audit lines mention
//! by id. A personal folder is named by the id of its owner, so it gets a name too.

use std::collections::BTreeMap;

use skep_admission::fair_share::is_short_of_reads;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::RecordId;

use crate::error_code::Failure;

/// Returns the names of the ids in some texts, by each id as it is written there.
///
/// Public: the texts are from audit lines, which only administrators can read.
pub(crate) fn names_in<'a>(
    view: &SystemView,
    texts: impl IntoIterator<Item = &'a str>,
) -> Result<BTreeMap<String, String>, Failure> {
    let separates = |sign: char| !sign.is_ascii_alphanumeric() && sign != '-';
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
