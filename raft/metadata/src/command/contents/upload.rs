//! Multi-part uploads. An upload is opened, appended to in order and renewed, until it is committed
//! as a file's content, aborted, or expired according to the group's stamp.
//!
//! Invariants: an open upload holds one reference on each chunk in its manifest. An aborted or
//! expired upload accepts no more parts and cannot be committed. Its chunks are released without a
//! grace period, a bounded number per command.

use skep_placement::ids::{ContentId, Stamp};

use crate::keys::{ContentKey, Counter, UploadExpiryKey};
use crate::level::Level;
use crate::state::contents::content;
use crate::state::rejection::{Stop, invalid, refuse, refuse_at};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    AbortUpload, AppendUpload, ContentRecord, Done, ExpireUploads, OpenUpload, RejectionCode,
    RenewUpload, UploadRecord,
};

mod claim;

/// Opens an upload. The outcome contains its id.
pub(crate) fn open(transaction: &mut Transaction<'_>, command: &OpenUpload) -> Result<Done, Stop> {
    check_lease(command.lease_seconds)?;
    if !matches!(command.job.len(), 0 | 16) {
        return Err(invalid("the upload's job id is malformed"));
    }
    check_progress(&command.progress)?;
    if !command.progress.is_empty() {
        check_resumable_count(transaction)?;
    }
    let content = ContentId(transaction.next(Counter::Content)?);
    let expires_at = transaction.stamp_in(command.lease_seconds);
    let upload = UploadRecord {
        owner: Some(transaction.actor().clone()),
        opened_at: transaction.stamp(),
        expires_at,
        begun: command.begun,
        job: command.job.clone(),
        parts: 0,
        progress: command.progress.clone(),
        claim: command.claim.as_ref().map(|asked| claim::by_id(transaction, asked)).transpose()?,
        account: transaction.account_bytes(),
    };
    claim::check(transaction, content, &upload)?;
    transaction.put(
        &ContentKey { content },
        &ContentRecord { references: 1, upload: Some(upload), ..ContentRecord::default() },
    );
    transaction.put(&UploadExpiryKey { expires_at: Stamp(expires_at), content }, &());
    transaction.count(|totals| {
        totals.uploads_open += 1;
        Ok(())
    })?;
    Ok(Done { number: content.0, created: true, ..Done::default() })
}

/// Adds the next part's chunks and renews the lease.
pub(crate) fn append(
    transaction: &mut Transaction<'_>,
    command: &AppendUpload,
) -> Result<Done, Stop> {
    check_lease(command.lease_seconds)?;
    let content = ContentId(command.upload);
    let mut record = content::open_upload(transaction, content)?;
    let parts = record.upload.as_ref().map_or(0, |upload| upload.parts);
    if command.part != parts {
        let place = usize::try_from(parts).unwrap_or(usize::MAX);
        return Err(refuse_at(
            RejectionCode::UploadOutOfOrder,
            format!("part {} was sent, {parts} is next", command.part),
            place,
        ));
    }
    if command.chunks.is_empty() || command.chunks.len() > limits::MANIFEST_PART_CHUNKS {
        return Err(invalid(format!(
            "the part has {} chunks; it must have 1 to {}",
            command.chunks.len(),
            limits::MANIFEST_PART_CHUNKS
        )));
    }
    check_progress(&command.progress)?;
    content::append(transaction, content, &mut record, &command.chunks)?;
    if record.size > limits::CONTENT_BYTES_MAX {
        return Err(refuse(
            RejectionCode::LimitReached,
            "the upload exceeds the maximum file size",
        ));
    }
    if let Some(upload) = &mut record.upload {
        claim::check(transaction, content, upload)?;
        upload.parts += 1;
        upload.progress = command.progress.clone();
    }
    extend(transaction, content, &mut record, command.lease_seconds);
    transaction.put(&ContentKey { content }, &record);
    Ok(Done { number: content.0, count: record.size, ..Done::default() })
}

/// Renews the lease. The outcome's cursor is the upload's progress.
pub(crate) fn renew(
    transaction: &mut Transaction<'_>,
    command: &RenewUpload,
) -> Result<Done, Stop> {
    check_lease(command.lease_seconds)?;
    let content = ContentId(command.upload);
    let mut record = content::open_upload(transaction, content)?;
    extend(transaction, content, &mut record, command.lease_seconds);
    transaction.put(&ContentKey { content }, &record);
    let cursor = record.upload.map(|upload| upload.progress).unwrap_or_default();
    Ok(Done { number: content.0, cursor, ..Done::default() })
}

fn extend(
    transaction: &mut Transaction<'_>,
    content: ContentId,
    record: &mut ContentRecord,
    seconds: u64,
) {
    let Some(upload) = &mut record.upload else { return };
    transaction.delete(&UploadExpiryKey { expires_at: Stamp(upload.expires_at), content });
    upload.expires_at = upload.expires_at.max(transaction.stamp_in(seconds));
    transaction.put(&UploadExpiryKey { expires_at: Stamp(upload.expires_at), content }, &());
}

/// Aborts an upload and releases its chunks. If there are too many, later commands release the
/// rest.
pub(crate) fn abort(
    transaction: &mut Transaction<'_>,
    command: &AbortUpload,
) -> Result<Done, Stop> {
    let content = ContentId(command.upload);
    let record = match content::open_upload(transaction, content) {
        Ok(record) => record,
        // An expired upload can be aborted too.
        Err(Stop::Refused(refusal)) if refusal.code == i32::from(RejectionCode::UploadExpired) => {
            read::expect(transaction.state(), &ContentKey { content })?
        }
        Err(stop) => return Err(stop),
    };
    content::end_upload(transaction, content, record, limits::RELEASED_CHUNKS_MAX)?;
    Ok(Done { number: content.0, ..Done::default() })
}

/// Aborts up to `limit` uploads whose lease has expired, oldest first.
pub(crate) fn expire(
    transaction: &mut Transaction<'_>,
    command: &ExpireUploads,
) -> Result<Done, Stop> {
    let stamp = transaction.stamp();
    let most = usize::try_from(command.limit).unwrap_or(usize::MAX).clamp(1, limits::PAGE_MAX);
    let ended = read::rows::<UploadExpiryKey>(transaction.state(), &[], Direction::Forward);
    let ended = ended
        .take_while(|row| row.as_ref().map_or(true, |(key, ())| key.expires_at.0 <= stamp))
        .take(most);
    let ended = ended
        .map(|row| row.map(|(key, ())| key.content))
        .collect::<Result<Vec<ContentId>, StateError>>()?;
    let (mut released, mut count) = (0, 0);
    for content in ended {
        let record = read::expect(transaction.state(), &ContentKey { content })?;
        released += content::end_upload(
            transaction,
            content,
            record,
            limits::RELEASED_CHUNKS_MAX - released,
        )?;
        count += 1;
    }
    if transaction.level() >= Level::TWO {
        count += crate::command::buckets::multipart::expire(transaction, most)?;
    }
    Ok(Done { count, ..Done::default() })
}

/// Limits resumable uploads, because they outlive their requests and hold storage meanwhile. Other
/// uploads need no limit here, because they end with their request, and the number of an account's
/// requests is already limited.
fn check_resumable_count(transaction: &Transaction<'_>) -> Result<(), Stop> {
    let (mut all, mut of_account, mut of_user) = (0, 0, 0);
    let account = transaction.account_bytes();
    for row in read::rows::<UploadExpiryKey>(transaction.state(), &[], Direction::Forward) {
        let record = read::expect(transaction.state(), &ContentKey { content: row?.0.content })?;
        let Some(upload) = record.upload.filter(|it| !it.progress.is_empty()) else { continue };
        all += 1;
        of_account += u64::from(upload.account == account);
        of_user += u64::from(upload.owner.is_some_and(|it| it.user == transaction.actor().user));
    }
    if all < limits::RESUMABLE_UPLOADS_MAX
        && of_account < limits::RESUMABLE_UPLOADS_PER_ACCOUNT_MAX
        && of_user < limits::RESUMABLE_UPLOADS_PER_USER_MAX
    {
        return Ok(());
    }
    Err(refuse(RejectionCode::LimitReached, "too many uploads are open; finish or abort some"))
}

fn check_progress(progress: &[u8]) -> Result<(), Stop> {
    if progress.len() > limits::UPLOAD_PROGRESS_BYTES_MAX {
        return Err(invalid("the upload's progress is too long"));
    }
    Ok(())
}

fn check_lease(seconds: u64) -> Result<(), Stop> {
    if (1..=limits::LEASE_SECONDS_MAX).contains(&seconds) {
        return Ok(());
    }
    Err(invalid(format!(
        "invalid lease of {seconds} seconds; it must be 1 to {}",
        limits::LEASE_SECONDS_MAX
    )))
}
