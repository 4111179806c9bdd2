//! The rules for files that link visitors upload, through any protocol.
//!
//! Invariant: a visitor replaces no file but their own empty one, and an upload does not tell which
//! names are taken.

use ring::digest::{SHA256, digest};
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{Entry, NoticeKind};
use skep_ports::error_code::Failure;

use super::forbidden;
use crate::app::Caller;
use crate::auth::authenticator::SignedIn;
use crate::service::Service;
use crate::service::paths::place::{Place, RECYCLE_BIN};
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;

/// The maximum length of the name of a visitor's own folder, without its mark.
const OWN_FOLDER_BYTES: usize = 200;

/// Refuses a name that a visitor may not create. In a drop box (a link that allows only uploads), a
/// path through a folder would reveal whether that folder exists, unless it is the visitor's own.
pub(crate) fn check_file(place: &Place, who: &SignedIn) -> Result<(), Failure> {
    if is_drop_box(place)
        && let [folder, _, ..] = place.below()
        && !mark_of(who).is_some_and(|mark| folder.ends_with(&mark))
    {
        return Err(forbidden("this link accepts only files, without folders"));
    }
    check_names(place)
}

fn check_names(place: &Place) -> Result<(), Failure> {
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
    check_names(place)
}

/// Returns the path for a file that a form sends to `folder`. In a drop box, a sender's name or the
/// outermost uploaded folder becomes a folder that only this visitor can add to.
pub(crate) fn destination(
    caller: &Caller,
    folder: &UserPath,
    sender: &str,
    mut names: Vec<String>,
) -> Result<UserPath, Failure> {
    if let Some(mark) = mark_of(caller.who())
        && folder.below().is_empty()
        && is_drop_box(&caller.place(folder.clone())?)
    {
        if !sender.is_empty() {
            names.insert(0, sender.to_owned());
        }
        if let [outermost, _, ..] = names.as_mut_slice() {
            outermost.truncate(outermost.floor_char_boundary(OWN_FOLDER_BYTES));
            outermost.push_str(&mark);
        }
    }
    folder.descendant(&names)
}

/// Returns the end of the names of a visitor's own folders. It does not reveal the visitor's id.
fn mark_of(who: &SignedIn) -> Option<String> {
    let hash = digest(&SHA256, &who.link_session()?.visitor);
    Some(format!(" ({:08x})", u32::from_be_bytes(*hash.as_ref().first_chunk()?)))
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
