//! Decides where the text of a refused last save is kept.
//!
//! Invariant: the text has the document's content in it. So it goes to its author's home only if
//! they may download the document now, and only while the editor's token is valid.

use skep_placement::ids::EntryId;
use skep_ports::error_code::Failure;

use super::document::{self, Document};
use super::read_only::lack_of_room;
use crate::app::Caller;
use crate::auth::rights::{ReadTree, WriteContent};
use crate::limits::NAME_BYTES;
use crate::service::files::tree::StatRequest;
use crate::service::paths::place::Place;

/// The place for the copy of a refused save, and the person who stores it.
pub(crate) struct UnsavedCopy {
    pub(crate) author: Caller,
    pub(crate) place: Place,
}

/// Returns the place for a copy with `mark` in its name, or `None` if no home has room. Fails if
/// the person may not download the document.
pub(crate) async fn place_for_copy(
    editor: &Caller,
    id: EntryId,
    mark: &str,
) -> Result<Option<UnsavedCopy>, Failure> {
    let author = editor.refreshed(&editor.context().continued()).await?.without_scopes();
    let original = Box::pin(Document::trace(author.continued(), id)).await?;
    let file = Box::pin(original.download()).await?;
    let name = marked_name(&file.entry.name, mark);
    for root in author.roots::<WriteContent>()? {
        let home = root.subject();
        if home.home().is_none() {
            continue;
        }
        let place = home.with_path(home.path().child(&name)?);
        // The copy of an earlier attempt may itself have used up the room.
        let has_room = Box::pin(lack_of_room(&author, home, 0)).await?.is_none();
        if has_room || Box::pin(exists(&author, &place)).await? {
            let author = document::uploader(&author, place.path())?;
            return Ok(Some(UnsavedCopy { author, place }));
        }
    }
    Ok(None)
}

async fn exists(caller: &Caller, place: &Place) -> Result<bool, Failure> {
    let mut proof = caller.authorize::<ReadTree, _>(place.clone())?;
    let stat = StatRequest::default();
    Ok(caller.service().stat_if_exists(&mut proof, stat, caller.context()).await?.is_some())
}

/// Puts the mark before the extension, and shortens the rest until the name fits.
fn marked_name(name: &str, mark: &str) -> String {
    let dot = name.rfind('.').filter(|dot| name.len() - dot <= super::limits::EXTENSION_BYTES + 1);
    let (stem, extension) = name.split_at(dot.unwrap_or(name.len()));
    let end = format!(" (unsaved {mark}){extension}");
    format!("{}{end}", &stem[..stem.floor_char_boundary(NAME_BYTES - end.len())])
}
