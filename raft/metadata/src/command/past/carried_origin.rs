//! Carries the origin of a recycled entry to another part, when a hand-over moves its whole bin.
//! The entry keeps its restrictions and can be restored. Its time in the bin begins again.

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::recycle;
use crate::command::files::note;
use crate::keys::{ByIdKey, EntryMetaKey, TrailingName};
use crate::state::access::reach::origin::{self, BinOrigin};
use crate::state::files::{path, tree};
use crate::state::past::rule::PastRule;
use crate::state::rejection::Stop;
use crate::state::transaction::Transaction;
use crate::state::{lineage, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{ByIdRecord, CarriedOrigin};

/// Reads the origin of an entry, or `None` if it has none.
pub(crate) fn origin_of(
    state: &dyn ReadState,
    entry: EntryId,
) -> Result<Option<CarriedOrigin>, StateError> {
    let record = read::get(state, &ByIdKey { entry })?.unwrap_or_default();
    let ByIdRecord { deleted_at, recycled_at, created_at, .. } = record;
    let origin = record.places().origin();
    if recycled_at == 0 && origin.folders.is_empty() {
        return Ok(None);
    }
    let key = EntryMetaKey { entry, namespace: TrailingName(recycle::NOTE.to_owned()) };
    let note_json = read::get(state, &key)?.unwrap_or_default().json;
    Ok(Some(CarriedOrigin {
        recycled_from: origin.folders.to_vec(),
        recycled_as: origin.path.to_owned(),
        saved_into: origin.saved_into.to_vec(),
        // Shares judge an entry that was put into the bin by its creation, which its copy lacks.
        deleted_at: if deleted_at == 0 { created_at } else { deleted_at },
        deleted_by: record.deleted_by,
        note_json,
    }))
}

/// Stores the origin of an entry, unless it is in no bin or has one already.
pub(crate) fn adopt(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
    carried: &CarriedOrigin,
) -> Result<(), Stop> {
    let Some(member) = path::locate(transaction.state(), entry)? else { return Ok(()) };
    let Some((folder, _)) = &member.place else { return Ok(()) };
    let (key, was) = tree::by_id(transaction, entry)?;
    let bin = path::locate(transaction.state(), *folder)?.filter(origin::may_be_bin);
    if bin.is_none() || was.deleted_at != 0 {
        return Ok(());
    }
    if was.recycled_at == 0 {
        BinOrigin::default().store(transaction, &member)?;
    }
    let CarriedOrigin {
        mut recycled_from, recycled_as, saved_into, deleted_at, deleted_by, ..
    } = carried.clone();
    if transaction.follows(PastRule::ORIGINS_KEEP_PATHS) {
        for folder in &mut recycled_from {
            follow(transaction.state(), folder)?;
        }
    }
    let (_, queued) = tree::by_id(transaction, entry)?;
    let mut record = ByIdRecord { deleted_at, deleted_by, ..queued };
    record.places_mut().set_origin(recycled_from, recycled_as);
    record.places_mut().set_saved_into(saved_into);
    transaction.put(&key, &record);
    origin::mark(transaction, &member.chain)?;
    let note_json = Some(carried.note_json.clone()).filter(|it| !it.is_empty());
    note::write(transaction, entry, recycle::NOTE, note_json)?;
    Ok(())
}

/// Replaces a folder's id by that of its successor here, if exactly one entry can be that. A rule
/// on paths needs the folder's name, and hides the entry without it.
fn follow(state: &dyn ReadState, folder: &mut Bytes) -> Result<(), StateError> {
    let Ok(former) = EntryId::try_from(folder.as_ref()) else { return Ok(()) };
    let mut present = Vec::new();
    for row in lineage::relatives(state, former) {
        let entry = row?.0.entry;
        present.extend(path::locate(state, entry)?.map(|_located| entry));
    }
    if let [successor] = present[..] {
        *folder = tree::bytes_of(successor);
    }
    Ok(())
}
