//! Enforces folder and datasource quotas by comparing usage before and after each command.
//!
//! Invariants: a command that increases usage never leaves it above a quota. Usage that is already
//! above a quota may still shrink. Quotas never block internal maintenance of accepted data, such
//! as re-encoding, or moving an entry to the recycle bin. An office editor's saves have higher
//! limits of bytes: the gateway raises those of folders, and [`before`] that of the datasource. At
//! level 5, a last save may exceed the byte quotas of folders instead.

use skep_placement::ids::EntryId;

use crate::keys::{CurrentKey, LimitsKey};
use crate::level::Level;
use crate::state::access::reach::BIN;
use crate::state::files::path::{self, Lookup};
use crate::state::files::{allowance, quota_charge};
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::StateError;
use crate::wire::meta::v1::command::What;
use crate::wire::meta::v1::{
    Command, ContentCommand, DatasourceLimits, EntryPath, FolderSums, GroupTotals, PutFile,
    QuotaLimit, RejectionCode, TreeCommand, content_command, tree_command,
};

/// The usage before a command, for everything that has a quota.
pub(crate) struct UsageBefore<'a> {
    folders: Vec<FolderUsage<'a>>,
    datasource: Option<(DatasourceLimits, GroupTotals)>,
    device_room_bytes: Option<u64>,
    /// The command, if it is an office editor's last save at level 5.
    last_save: Option<&'a PutFile>,
}

/// A folder's quota and its previous usage. A folder that did not exist counts as empty.
struct FolderUsage<'a> {
    quota: &'a QuotaLimit,
    root: &'a EntryPath,
    was: Option<(EntryId, FolderSums)>,
}

/// Captures the usage before a command runs.
pub(crate) fn before<'a>(
    transaction: &Transaction<'_>,
    command: &'a Command,
) -> Result<UsageBefore<'a>, StateError> {
    let mut folders = Vec::new();
    for quota in &command.quotas {
        let Some(root) = &quota.root else { continue };
        folders.push(FolderUsage { quota, root, was: folder_usage(transaction, root)? });
    }
    let limits = if is_maintenance(command) { None } else { transaction.get(&LimitsKey {})? };
    let save = editor_save(command);
    let may_overdraw = save.is_some() && transaction.level() >= Level::SIX;
    let limits = if may_overdraw { limits.map(with_overdraft) } else { limits };
    let datasource = limits.map(|limits| (limits, transaction.totals()));
    let last_save = save
        .filter(|put| put.editor.as_ref().is_some_and(|it| it.is_last))
        .filter(|_| transaction.level() == Level::FIVE);
    Ok(UsageBefore { folders, datasource, device_room_bytes: command.device_room_bytes, last_save })
}

fn editor_save(command: &Command) -> Option<&PutFile> {
    let Some(What::Tree(TreeCommand { what: Some(what) })) = &command.what else { return None };
    let tree_command::What::PutFile(put) = what else { return None };
    put.editor.is_some().then_some(put)
}

fn with_overdraft(mut raised: DatasourceLimits) -> DatasourceLimits {
    if raised.stored_bytes_max != 0 {
        let allowed = raised.allowance.as_mut().map(|allowance| &mut allowance.stored_bytes);
        for bytes in allowed.into_iter().chain([&mut raised.stored_bytes_max]) {
            *bytes = bytes.saturating_add(limits::EDITOR_OVERDRAFT_BYTES);
        }
    }
    raised
}

/// Rejects a command that has increased usage beyond a quota. If it is a last save that exceeds
/// only byte quotas of folders, returns it with the rejection, which the caller may waive.
pub(crate) fn check<'a>(
    transaction: &mut Transaction<'_>,
    before: &UsageBefore<'a>,
) -> Result<Option<(&'a PutFile, Stop)>, Stop> {
    let mut waivable = None;
    // Recycling must work even at the quota, so newly created bins do not count.
    let bins = transaction.bins_made();
    let mut tightest: Option<(EntryId, &QuotaLimit)> = None;
    let mut room_bytes = before.device_room_bytes.unwrap_or(u64::MAX);
    for FolderUsage { quota, root, was } in &before.folders {
        let Some((folder, is)) = folder_usage(transaction, root)? else { continue };
        // A share's own quota comes before those of its parent. Anybody can create more shares, so
        // contents are charged to the last folder.
        let is_looser =
            tightest.is_some_and(|(of, it)| of == folder && it.bytes_max < quota.bytes_max);
        if quota.bytes_max != 0 && !is_looser {
            tightest = Some((folder, quota));
        }
        let was = was
            .filter(|(before, _)| *before == folder)
            .map_or_else(FolderSums::default, |(_, sums)| sums);
        if let Err(stop) = check_limit(is.bytes, was.bytes, quota.bytes_max, &quota.name, "bytes") {
            let stop = with_bin(transaction, folder, stop)?;
            let Some(save) = before.last_save else { return Err(stop) };
            waivable = Some((save, stop));
        }
        check_limit(
            entries(&is).saturating_sub(bins),
            entries(&was),
            quota.entries_max,
            &quota.name,
            "entries",
        )?;
    }
    if let Some((limits, was)) = &before.datasource {
        let is = transaction.totals();
        if limits.stored_bytes_max != 0 {
            room_bytes = room_bytes.min(limits.stored_bytes_max.saturating_sub(is.stored_bytes));
        }
        check_limit(
            is.stored_bytes,
            was.stored_bytes,
            limits.stored_bytes_max,
            "the datasource",
            "stored bytes",
        )?;
        check_limit(
            is.entries.saturating_sub(bins),
            was.entries,
            limits.entries_max,
            "the datasource",
            "entries",
        )?;
        allowance::check(transaction, limits, was)?;
    }
    let Some((folder, quota)) = tightest else { return Ok(waivable) };
    let part = before.datasource.as_ref().and_then(|(limits, was)| {
        allowance::PartRoom::of(limits, was.stored_bytes, transaction.totals().stored_bytes)
    });
    quota_charge::add(transaction, folder, quota, room_bytes, part)?;
    Ok(waivable)
}

/// Returns true for internal maintenance of chunks that the cluster has already accepted.
fn is_maintenance(command: &Command) -> bool {
    use content_command::What as Content;
    let Some(What::Content(ContentCommand { what: Some(what) })) = &command.what else {
        return false;
    };
    match what {
        Content::OpenUpload(_)
        | Content::AppendUpload(_)
        | Content::OpenMultipart(_)
        | Content::PutPart(_)
        | Content::AbortMultipart(_)
        | Content::RenewUpload(_)
        | Content::AbortUpload(_) => false,
        Content::ShardRepaired(_)
        | Content::Reencoded(_)
        | Content::ReportDamage(_)
        | Content::AdvanceHorizon(_)
        | Content::ExpireUploads(_)
        | Content::BeginScan(_)
        | Content::CloseDevices(_)
        | Content::ContinueScan(_)
        | Content::ReleaseCopy(_)
        | Content::SurplusDeleted(_)
        | Content::TakeContentsApart(_)
        | Content::PurgeDeleted(_)
        | Content::PurgeFiles(_)
        | Content::DeletesDone(_)
        | Content::CountSilent(_)
        | Content::PutVerdicts(_)
        | Content::ReleaseContent(_)
        | Content::PinContent(_) => true,
    }
}

fn check_limit(is: u64, was: u64, most: u64, whose: &str, what: &str) -> Result<(), Stop> {
    if most == 0 || is <= most || is <= was {
        return Ok(());
    }
    Err(refuse(
        RejectionCode::QuotaExceeded,
        format!("{whose} would hold {is} {what}; its quota is {most}, of which {was} are used"),
    ))
}

/// Adds to a rejection how much of the folder's usage is in its recycle bin.
fn with_bin(
    transaction: &Transaction<'_>,
    folder: EntryId,
    mut stop: Stop,
) -> Result<Stop, StateError> {
    if transaction.level() >= Level::TWO
        && let Stop::Refused(rejection) = &mut stop
        && let Some(bin) =
            transaction.get(&CurrentKey::new(folder, BIN))?.filter(|it| it.can_be_bin())
        && let Some(sums) = transaction.sums(read::stored_id(&bin.entry, "an entry id")?)?
        && sums.bytes != 0
    {
        rejection.detail =
            format!("{}; the recycle bin takes {} bytes", rejection.detail, sums.bytes);
    }
    Ok(stop)
}

fn entries(sums: &FolderSums) -> u64 {
    sums.files.saturating_add(sums.folders)
}

/// Returns the id and sums of a quota's root folder, or `None` if it does not exist.
pub(crate) fn folder_usage(
    transaction: &Transaction<'_>,
    root: &EntryPath,
) -> Result<Option<(EntryId, FolderSums)>, StateError> {
    let Ok(base) = EntryId::try_from(root.base.as_ref()) else { return Ok(None) };
    let Lookup::Found(located) = path::look_up(transaction.state(), base, &root.names)? else {
        return Ok(None);
    };
    let sums = transaction.sums(located.entry)?.unwrap_or_default();
    Ok(Some((located.entry, sums.for_quota())))
}

impl FolderSums {
    /// Counts the noncurrent versions of buckets like files, because no policy ends them.
    #[must_use]
    pub fn for_quota(self) -> Self {
        let bytes = self.bytes.saturating_add(self.kept_bytes);
        Self { bytes, files: self.files + self.kept_files, ..self }
    }
}
