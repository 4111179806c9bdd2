//! Opens, fills, aborts and expires multipart uploads. `PutFile` completes them.
//!
//! Invariant: a part is stored only if each quota has room for it, besides the folder's files and
//! the user's other parts. The parts of other users do not count, because only they can abort them.

use skep_placement::ids::VersionId;

use crate::keys::{MultipartExpiryKey, MultipartKey};
use crate::state::buckets::multipart;
use crate::state::contents::content;
use crate::state::files::{path, quota, tree};
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::{Transaction, take};
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::new_content::From;
use crate::wire::meta::v1::{
    Done, MultipartRecord, PartRecord, PutFile, PutPart, QuotaLimit, RejectionCode,
};

/// Opens an upload for the caller.
pub(crate) fn open(
    transaction: &mut Transaction<'_>,
    given: &MultipartRecord,
) -> Result<Done, Stop> {
    let key = multipart::key_of(transaction, &given.id)?;
    id::<VersionId>(&given.version, "version id")?;
    super::key::check_properties(given)?;
    if transaction.get(&key)?.is_some() {
        return Err(refuse(RejectionCode::AlreadyExists, "this upload is already open"));
    }
    let open = read::count::<MultipartKey>(transaction.state(), &[&key.owner])?;
    if open >= limits::MULTIPART_UPLOADS_PER_USER_MAX {
        let detail = format!("you have {open} unfinished uploads; finish or abort some");
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    let opened_at = transaction.stamp();
    renew(transaction, &key, MultipartRecord { opened_at, parts: 0, bytes: 0, ..given.clone() });
    Ok(Done { created: true, ..Done::default() })
}

/// Stores a part, and releases the one that had its name. The outcome's number is its content.
pub(crate) fn put_part(
    transaction: &mut Transaction<'_>,
    command: &PutPart,
    quotas: &[QuotaLimit],
) -> Result<Done, Stop> {
    let given = required(command.part.as_ref(), "part")?;
    text(&given.name, "name of the part", limits::NAME_BYTES_MAX)?;
    text(&given.checksum, "checksum", limits::NAME_BYTES_MAX)?;
    let (key, mut upload) = multipart::existing(transaction, &command.upload)?;
    if let Some(replaced) = transaction.get(&key.part(&given.name))? {
        multipart::release(transaction, &replaced)?;
        take(&mut upload.bytes, replaced.size, "bytes of an upload")?;
    } else if upload.parts < limits::MULTIPART_PARTS_MAX {
        upload.parts += 1;
    } else {
        let detail = format!("an upload has at most {} parts", upload.parts);
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    let content = take_content(transaction, command, given.size)?;
    let part = PartRecord { content, stored_at: transaction.stamp(), ..given.clone() };
    transaction.put(&key.part(&part.name), &part);
    upload.bytes = upload.bytes.saturating_add(part.size);
    upload.quota_folders.clear();
    for quota in quotas.iter().filter(|quota| quota.bytes_max != 0) {
        count_towards(transaction, quota, (&key, &mut upload), command)?;
    }
    transaction.delete(&key.expiry(&upload));
    renew(transaction, &key, upload);
    Ok(Done { number: content, ..Done::default() })
}

/// Creates a part's content. Returns its id, or 0 for an empty part.
fn take_content(
    transaction: &mut Transaction<'_>,
    command: &PutPart,
    size: u64,
) -> Result<u64, Stop> {
    match command.content.as_ref().and_then(|content| content.from.as_ref()) {
        Some(From::Chunks(list)) if list.chunks.is_empty() && size == 0 => Ok(0),
        Some(From::Chunks(_) | From::Upload(_)) if size > 0 => {
            let put = PutFile { size, content: command.content.clone(), ..PutFile::default() };
            Ok(content::take_content(transaction, &put)?.0)
        }
        Some(_) | None => Err(invalid("a part must consist of new chunks")),
    }
}

/// Records that an upload takes room under a quota, or refuses it if there is too little.
fn count_towards(
    transaction: &Transaction<'_>,
    quota: &QuotaLimit,
    (key, upload): (&MultipartKey, &mut MultipartRecord),
    command: &PutPart,
) -> Result<(), Stop> {
    let root = required(quota.root.as_ref(), "folder of the quota")?;
    let Some((folder, sums)) = quota::folder_usage(transaction, root)? else { return Ok(()) };
    let folder = tree::bytes_of(folder);
    let mut pending = upload.bytes;
    for row in read::rows::<MultipartKey>(transaction.state(), &[&key.owner], Direction::Forward) {
        let (other_key, other) = row?;
        if other_key != *key && other.quota_folders.contains(&folder) {
            pending = pending.saturating_add(other.bytes);
        }
    }
    upload.quota_folders.push(folder);
    let replaced = match path::existing(transaction.state(), command.target.as_ref()) {
        Ok(file) => file.current.size,
        Err(Stop::Refused(_)) => 0,
        Err(failed) => return Err(failed),
    };
    let total = sums.bytes.saturating_sub(replaced).saturating_add(pending);
    if total <= quota.bytes_max.max(sums.bytes) {
        return Ok(());
    }
    let detail = format!(
        "with your unfinished uploads, {} would hold {total} bytes; its quota is {}",
        quota.name, quota.bytes_max
    );
    Err(refuse(RejectionCode::QuotaExceeded, detail))
}

fn renew(transaction: &mut Transaction<'_>, key: &MultipartKey, mut upload: MultipartRecord) {
    upload.expires_at = transaction.stamp_in(limits::MULTIPART_SECONDS);
    transaction.put(&key.expiry(&upload), &());
    transaction.put(key, &upload);
}

/// Ends one of the caller's uploads, and releases its parts.
pub(crate) fn abort(transaction: &mut Transaction<'_>, upload: &[u8]) -> Result<Done, Stop> {
    let (key, record) = multipart::existing(transaction, upload)?;
    multipart::end(transaction, &key, &record)?;
    Ok(Done::default())
}

/// Ends up to `most` expired uploads, oldest first. Returns their number.
pub(crate) fn expire(transaction: &mut Transaction<'_>, most: usize) -> Result<u64, StateError> {
    let oldest = read::rows::<MultipartExpiryKey>(transaction.state(), &[], Direction::Forward)
        .take(most)
        .collect::<Result<Vec<_>, _>>()?;
    let mut count = 0;
    for (MultipartExpiryKey { expires_at, owner, upload }, ()) in oldest {
        if expires_at.0 > transaction.stamp() || transaction.reads() > limits::UPKEEP_READS {
            break;
        }
        let key = MultipartKey { owner, upload };
        let record = read::expect(transaction.state(), &key)?;
        multipart::end(transaction, &key, &record)?;
        count += 1;
    }
    Ok(count)
}
