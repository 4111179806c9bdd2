//! The note by which clients show that an entry is shared.

use serde_json::{Value, json};
use skep_metadata::state::resource_policy::ObjectAction;
use skep_metadata::state::rights::bits;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Entry, EntryMeta};
use skep_ports::error_code::Failure;

use super::Share;
use crate::auth::authenticator::SignedIn;
use crate::service::files::tree::entry_id;
use crate::service::paths::place::Place;
use crate::service::people::Viewer;

/// The maximum number of shares that the note names. `/a/share/resources` lists them all.
const SHARES_SHOWN: usize = 8;

/// Adds `workspaces_shares` to an entry at or below `place`, if the caller may see a share of it.
pub(crate) fn mark(
    view: &SystemView,
    who: &SignedIn,
    place: &Place,
    entry: &mut Entry,
) -> Result<(), Failure> {
    let is_on_the_way = entry.rights.is_some_and(|rights| rights & bits::READ == 0);
    let identity = who.identity();
    if is_on_the_way || identity.link || !identity.scopes.is_empty() || place.instant() != 0 {
        return Ok(());
    }
    let mut shown = Vec::new();
    for id in view.workspaces_at(place.datasource(), entry_id(entry))? {
        // Others decide how many shares there are, and that must not fail a listing.
        if shown.len() == SHARES_SHOWN || skep_admission::fair_share::is_short_of_reads() {
            let namespace = "skep:shares_truncated".to_owned();
            entry.meta.push(EntryMeta { namespace, json: "true".to_owned() });
            break;
        }
        let subjects = Viewer::asking(view, who)?.subjects;
        if let Some(share) = Share::read_for(view, id, &subjects)?
            && share.allows(&subjects, ObjectAction::Read)
        {
            let scope = if share.is_link() { "LINK" } else { "ROOM" };
            let uuid = share.id().to_string();
            shown.push(json!({"UUID": uuid, "Label": share.record.label, "Scope": scope}));
        }
    }
    if !shown.is_empty() {
        let json = Value::from(shown).to_string();
        entry.meta.push(EntryMeta { namespace: "workspaces_shares".to_owned(), json });
    }
    Ok(())
}
