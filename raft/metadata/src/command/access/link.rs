//! The state that only public links have, unlike other shares: the hash in the URL, a revision and
//! a download count.
//!
//! Invariants:
//! - Hashes are unique, and no rejection quotes one, because hashes are secret and rejections are
//!   audited.
//! - A hash that is no longer in use stays reserved for its last owner. Otherwise another user
//!   could take over the URL and receive the files that people still upload to it.
//! - A link has a single root, so all its downloads are counted in one group. A move to another
//!   datasource takes the count along.
//! - A download is counted only while the count is below the limit.

use bytes::Bytes;
use skep_placement::ids::RecordId;

use crate::keys::{DownloadCountKey, LinkByHashKey, TrailingName};
use crate::state::access::reach;
use crate::state::files::entry;
use crate::state::limits;
use crate::state::rejection::{Stop, id, invalid, refuse, text};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    Done, ForgetDownloads, LinkRecord, RejectionCode, TakeDownload, WorkspaceRecord,
};

/// Validates a link that is about to replace `was`, and sets its revision. Ignores cells.
pub(crate) fn prepare(
    share: &mut WorkspaceRecord,
    was: Option<&WorkspaceRecord>,
    resumed: &[Bytes],
) -> Result<(), Stop> {
    let Some(link) = &mut share.link else { return Ok(()) };
    check(link)?;
    let [root] = share.roots.as_slice() else {
        return Err(invalid("a link has exactly one root"));
    };
    if root.is_file && link.rights & bits::ADD != 0 {
        return Err(invalid("visitors can upload only into a folder"));
    }
    // The count of downloads is stored in the datasource.
    let is_resumed = resumed.contains(&root.entry)
        && was.is_some_and(|was| was.roots.iter().all(|old| old.datasource == root.datasource));
    if !is_resumed && was.is_some_and(|was| was.roots != share.roots) {
        return Err(invalid("a link keeps its root"));
    }
    link.revision = was.and_then(|was| was.link.as_ref()).map_or(1, |was| {
        let ends_sessions = is_resumed
            || was.hash != link.hash
            || was.password_phc != link.password_phc
            || was.rights != link.rights
            || (link.only_recipients && !was.only_recipients)
            || was.recipients.iter().any(|recipient| !link.recipients.contains(recipient));
        was.revision + u64::from(ends_sessions)
    });
    Ok(())
}

fn check(link: &LinkRecord) -> Result<(), Stop> {
    let (least, most) = (limits::LINK_HASH_BYTES_MIN, limits::LINK_HASH_BYTES_MAX);
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    if !(least..=most).contains(&link.hash.len()) || !link.hash.bytes().all(fits) {
        return Err(invalid(format!(
            "the address of a link has {least} to {most} characters from a-z, A-Z, 0-9, - and _"
        )));
    }
    if link.rights == 0 || link.rights & !(bits::READING | bits::ADD) != 0 {
        return Err(invalid("a link allows previews, downloads or uploads, and nothing else"));
    }
    check_recipients(link)?;
    text(&link.password_phc, "password hash", limits::TEXT_BYTES_MAX)?;
    text(&link.template, "template name", limits::NAME_BYTES_MAX)
}

fn check_recipients(link: &LinkRecord) -> Result<(), Stop> {
    let most = limits::LINK_RECIPIENTS_MAX;
    if link.recipients.len() > most {
        return Err(invalid(format!("a link has at most {most} recipients")));
    }
    if link.only_recipients && link.recipients.is_empty() {
        return Err(invalid("a link that is only for its recipients needs at least one"));
    }
    for recipient in &link.recipients {
        id::<RecordId>(&recipient.id, "recipient id")?;
        text(&recipient.name, "name of a recipient", limits::NAME_BYTES_MAX)?;
        if recipient.name.trim().is_empty() {
            return Err(invalid("each recipient needs a name"));
        }
    }
    Ok(())
}

/// Updates the index of hashes for a workspace that is created, replaced or deleted.
pub(crate) fn index(
    transaction: &mut Transaction<'_>,
    was: Option<&WorkspaceRecord>,
    is: Option<&WorkspaceRecord>,
) -> Result<(), Stop> {
    let key_of = |workspace: &WorkspaceRecord| {
        workspace.link.as_ref().map(|link| LinkByHashKey { hash: TrailingName(link.hash.clone()) })
    };
    if let Some((workspace, key)) = was.zip(was.and_then(key_of)) {
        transaction.put(&key, &is.unwrap_or(workspace).owner);
    }
    if let Some((workspace, key)) = is.zip(is.and_then(key_of)) {
        if transaction.get(&key)?.is_some_and(|holder| holder != workspace.owner) {
            return Err(refuse(RejectionCode::AlreadyExists, "another link has this address"));
        }
        transaction.put(&key, &workspace.id);
    }
    Ok(())
}

/// Counts one download. The outcome contains the new count.
pub(crate) fn take_download(
    transaction: &mut Transaction<'_>,
    command: &TakeDownload,
) -> Result<Done, Stop> {
    let key = DownloadCountKey { link: id(&command.link, "link id")? };
    let located = reach::existing(transaction, command.path.as_ref())?;
    reach::check(transaction, &located, bits::READ)?;
    let count = transaction.get(&key)?.unwrap_or(0) + 1;
    if command.max != 0 && count > command.max {
        return Err(refuse(RejectionCode::LimitReached, "the link's downloads are used up"));
    }
    transaction.put(&key, &count);
    if !command.recipient.is_empty() {
        let key = DownloadCountKey { link: id(&command.recipient, "recipient id")? };
        let own = transaction.get(&key)?.unwrap_or(0) + 1;
        transaction.put(&key, &own);
    }
    let shown = entry::show(transaction.state(), &located, false)?;
    Ok(Done { count, entry: Some(shown), ..Done::default() })
}

/// Removes the count of a deleted link or recipient.
pub(crate) fn forget_downloads(
    transaction: &mut Transaction<'_>,
    command: &ForgetDownloads,
) -> Result<Done, Stop> {
    transaction.delete(&DownloadCountKey { link: id(&command.link, "link id")? });
    Ok(Done::default())
}
