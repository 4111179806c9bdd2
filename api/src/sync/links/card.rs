//! Describes a public link in the fields of an OCS share.

use serde_json::{Value, json};
use skep_metadata::state::rights::bits;
use skep_placement::chunk::hash;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use time::{Date, OffsetDateTime};

use super::{MAY_CREATE, MAY_READ, PUBLIC_LINK, SAME_PASSWORD};
use crate::app::Caller;
use crate::exchange::media_type::guessed;
use crate::exchange::wire::seconds;
use crate::service::files::tree::is_folder;
use crate::service::sharing::{Share, roots};
use crate::service::sync_folder::SyncFolder;
use crate::service::sync_folder::file_id::FileId;
use crate::thumbnails::has_thumbnail;

/// The facts that the cards of one request share.
pub(super) struct Cards {
    pub(super) folder: SyncFolder,
    /// The server's URL.
    pub(super) site: String,
}

impl Cards {
    /// Describes a link to its owner. Returns `None` if they cannot open its target.
    pub(super) async fn of(
        &self,
        caller: &Caller,
        share: &Share,
    ) -> Result<Option<Value>, Failure> {
        let record = &share.record;
        let target = Box::pin(roots::seen_by(caller, share)).await?.into_iter().flatten().next();
        let target = target.filter(|(place, _)| !place.is_in_recycle_bin());
        let Some(((place, entry), link)) = target.zip(record.link.as_ref()) else {
            return Ok(None);
        };
        let path = format!("/{}", self.folder.shown(place.path()));
        let is_folder = is_folder(&entry);
        let file_id = FileId::of(&entry.entry).number();
        let label = if link.label_follows_name { &entry.name } else { &record.label };
        let password = (!link.password_phc.is_empty()).then_some(SAME_PASSWORD);
        let bit = |right: u32, bit: u32| if link.rights & right == 0 { 0 } else { bit };
        let login = caller.login();
        Ok(Some(json!({
            "id": number_of(share.id()).to_string(), "share_type": PUBLIC_LINK,
            "token": link.hash, "url": format!("{}/public/{}", self.site, link.hash),
            "label": label, "name": label, "note": record.description,
            "permissions": bit(bits::READ, MAY_READ) | bit(bits::ADD, MAY_CREATE),
            "hide_download": u8::from(link.rights & bits::READING == bits::READ),
            "password": password, "share_with": password,
            "stime": seconds(record.created_at),
            // Desktops accept no other time of day.
            "expiration": day_of(record.access_end).map(|day| format!("{day} 00:00:00")),
            "uid_owner": login, "displayname_owner": login,
            "uid_file_owner": login, "displayname_file_owner": login,
            "can_edit": true, "can_delete": true,
            "path": path, "file_target": path, "item_source": file_id, "file_source": file_id,
            "item_type": if is_folder { "folder" } else { "file" },
            "mimetype": if is_folder { "httpd/unix-directory" } else { guessed(&entry.name) },
            "has_preview": !is_folder && has_thumbnail(&entry.name, entry.size),
        })))
    }
}

/// Returns the number by which apps name a link. Android's library reads it into 31 bits.
pub(super) fn number_of(id: RecordId) -> u32 {
    let hashed = hash(&id.0);
    (u32::from_be_bytes([hashed[0], hashed[1], hashed[2], hashed[3]]) >> 1).max(1)
}

/// Returns the day in UTC on which a link ends, or `None` if it does not.
pub(super) fn day_of(end: u64) -> Option<Date> {
    let seconds = i64::try_from(seconds(end)).ok().filter(|_| end != 0)?;
    OffsetDateTime::from_unix_timestamp(seconds).ok().map(OffsetDateTime::date)
}
