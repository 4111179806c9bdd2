//! Prevents concurrent resumable uploads into one folder from exceeding its quota between them. An
//! upload's *claim* describes the space that its file will need, and the quotas that apply.
//!
//! Invariant: an upload stores a part only if the quota has room for its whole file, in addition to
//! the folder's files and the parts that its account's other uploads have already stored. An upload
//! that has stored nothing therefore reserves no space. If there is room for only one of two
//! uploads, one of them can still finish.
//!
//! Only its sender can abort an upload. So the parts of other accounts do not count. Otherwise a
//! removed member could block the folder.

use skep_placement::ids::ContentId;

use crate::keys::{ContentKey, UploadExpiryKey};
use crate::state::files::quota::folder_usage;
use crate::state::read;
use crate::state::rejection::{Stop, refuse, required};
use crate::state::transaction::Transaction;
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{EntryPath, RejectionCode, UploadClaim, UploadRecord};

/// Replaces the paths of a claim's quota folders with ids, because a share and its parent workspace
/// reach the same folder by different paths.
pub(super) fn by_id(
    transaction: &Transaction<'_>,
    claim: &UploadClaim,
) -> Result<UploadClaim, Stop> {
    let mut claim = claim.clone();
    for quota in &mut claim.quotas {
        let path = required(quota.folder.as_ref(), "folder of the quota")?;
        if let Some((folder, _)) = folder_usage(transaction, path)? {
            quota.folder = Some(EntryPath::new(folder.0.to_vec().into(), Vec::new()));
        }
    }
    Ok(claim)
}

/// Refuses an upload if other unfinished uploads leave too little quota for it. If there are no
/// others, the check is left to the commit, which knows the current quota.
pub(super) fn check(
    transaction: &Transaction<'_>,
    content: ContentId,
    upload: &UploadRecord,
) -> Result<(), Stop> {
    let Some(claim) = &upload.claim else { return Ok(()) };
    for quota in &claim.quotas {
        let Some(folder) = &quota.folder else { continue };
        let others = stored_by_others(transaction, content, upload, folder)?;
        let used = folder_usage(transaction, folder)?.map_or(0, |(_, sums)| sums.bytes);
        let own = used.saturating_sub(claim.replaced_bytes).saturating_add(claim.bytes);
        if others > 0 && own.saturating_add(others) > quota.bytes_max {
            let detail = "other unfinished uploads take the room; finish or abort them";
            return Err(refuse(RejectionCode::QuotaExceeded, detail));
        }
    }
    Ok(())
}

fn stored_by_others(
    transaction: &Transaction<'_>,
    own: ContentId,
    upload: &UploadRecord,
    folder: &EntryPath,
) -> Result<u64, StateError> {
    let mut bytes = 0_u64;
    for row in read::rows::<UploadExpiryKey>(transaction.state(), &[], Direction::Forward) {
        let content = row?.0.content;
        let record = read::expect(transaction.state(), &ContentKey { content })?;
        let other = record.upload.filter(|other| other.account == upload.account);
        let quotas = other.and_then(|other| other.claim).unwrap_or_default().quotas;
        if content != own && quotas.iter().any(|quota| quota.folder.as_ref() == Some(folder)) {
            bytes = bytes.saturating_add(record.size);
        }
    }
    Ok(bytes)
}
