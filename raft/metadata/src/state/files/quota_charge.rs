//! Keeps a writer from filling the disks through a folder with a quota. The quota itself counts
//! only current files, but old versions and deleted files take room too.
//!
//! A chunked content is *charged* to its writer and that folder from its commit until it is
//! collected. The charged bytes beyond a multiple of the quota are the writer's *excess*.
//!
//! Invariants:
//! - A writer's count is the size of the contents that are charged to it.
//! - A content is refused if it would make the excess larger than a share of the room that is left.
//!   So the limit is not felt while the disks are roomy, and others keep room when they are not.

use skep_placement::ids::EntryId;

use crate::keys::{ChargedBytesKey, ContentKey};
use crate::state::files::allowance::PartRoom;
use crate::state::files::tree::bytes_of;
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::{Transaction, take};
use crate::state::{limits, read};
use crate::store::StateError;
use crate::wire::meta::v1::{ContentRecord, QuotaCharge, QuotaLimit, Rejection, RejectionCode};

/// Charges the command's new contents to `folder`. `room_bytes` is in stored bytes.
pub(in crate::state) fn add(
    transaction: &mut Transaction<'_>,
    folder: EntryId,
    quota: &QuotaLimit,
    room_bytes: u64,
    part: Option<PartRoom>,
) -> Result<(), Stop> {
    let (contents, account) = (transaction.take_new_contents(), transaction.account_bytes());
    if contents.is_empty() || account.is_empty() {
        return Ok(());
    }
    let charge = QuotaCharge { folder: bytes_of(folder), account };
    let key = key_of(&charge)?;
    let mut charged = transaction.get(&key)?.unwrap_or(0);
    for content in contents {
        let mut record = read::expect(transaction.state(), &ContentKey { content })?;
        record.charge = Some(charge.clone());
        charged += record.size;
        transaction.put(&ContentKey { content }, &record);
    }
    transaction.put(&key, &charged);
    let excess = charged.saturating_sub(quota.bytes_max.saturating_mul(limits::QUOTAS_KEPT_FREELY));
    let totals = transaction.totals();
    let stored_excess = u128::from(excess) * u128::from(totals.stored_bytes)
        / u128::from((totals.chunk_bytes + totals.inline_bytes).max(1));
    let needed = u64::try_from(stored_excess)
        .ok()
        .and_then(|bytes| bytes.checked_mul(limits::EXCESS_ROOM_DIVISOR))
        .filter(|needed| *needed <= room_bytes);
    let wanted = needed.and_then(|needed| part?.wanted_to_leave(needed));
    if needed.is_some() && wanted.is_none() {
        return Ok(());
    }
    let detail = format!(
        "space is short, and with old versions and deleted files your uploads to {} would take \
         {charged} bytes, while its quota is {}; ask for a larger quota, or delete old versions \
         and wait until their space is freed",
        quota.name, quota.bytes_max
    );
    let code = RejectionCode::QuotaExceeded;
    let Some(value) = wanted else { return Err(refuse(code, detail)) };
    Err(Stop::Refused(Rejection { code: code.into(), detail, value, ..Rejection::default() }))
}

/// Ends the charge of a content that is about to be collected. The caller must write `record`.
pub(in crate::state) fn remove(
    transaction: &mut Transaction<'_>,
    record: &mut ContentRecord,
) -> Result<(), StateError> {
    let Some(charge) = record.charge.take() else { return Ok(()) };
    let key = key_of(&charge)?;
    let mut charged = read::expect(transaction.state(), &key)?;
    take(&mut charged, record.size, "charged bytes")?;
    if charged == 0 {
        transaction.delete(&key);
    } else {
        transaction.put(&key, &charged);
    }
    Ok(())
}

pub(crate) fn key_of(charge: &QuotaCharge) -> Result<ChargedBytesKey, StateError> {
    Ok(ChargedBytesKey {
        folder: read::stored_id(&charge.folder, "an entry id")?,
        account: read::stored_id(&charge.account, "an account id")?,
    })
}
