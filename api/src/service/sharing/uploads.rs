//! The rules for files that link visitors upload, through any protocol.
//!
//! Invariant: a visitor never replaces a file, and an upload does not tell which names are taken.

use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{Entry, NoticeKind};

use super::forbidden;
use crate::error_code::Failure;
use crate::service::Service;
use crate::service::paths::place::{Place, RECYCLE_BIN};
use crate::service::people::identity::record_id;

/// Refuses a name that a visitor may not create. In a drop box (a link that allows only uploads), a
/// path through a folder would reveal whether that folder exists.
pub(crate) fn check_file(place: &Place) -> Result<(), Failure> {
    if is_drop_box(place) && place.below().len() > 1 {
        return Err(forbidden("this link accepts only files, without folders"));
    }
    if place.workspace().link.is_some() && place.is_in_recycle_bin() {
        return Err(forbidden(format!("the name {RECYCLE_BIN} is reserved")));
    }
    Ok(())
}

/// Like [`check_file`], for a folder. Unlike a file, a folder does not get a number added if its
/// name is taken.
pub(crate) fn check_folder(place: &Place) -> Result<(), Failure> {
    if is_drop_box(place) {
        return Err(forbidden("this link accepts only files, without folders"));
    }
    check_file(place)
}

fn is_drop_box(place: &Place) -> bool {
    place.workspace().link.as_ref().is_some_and(|link| link.rights & bits::READ == 0)
}

impl Service {
    /// Tells the owner of a link about an upload, and hides the number that may have been added to
    /// make the file's name unique.
    pub(in crate::service) async fn after_visitor_upload(&self, place: &Place, entry: &mut Entry) {
        place.name().unwrap_or_default().clone_into(&mut entry.name);
        if self.visitors().begins_batch(place.id()) {
            let owner = record_id(&place.workspace().owner);
            self.notify(place.id(), NoticeKind::Dropped, place.workspace(), &[owner]).await;
        }
    }
}
