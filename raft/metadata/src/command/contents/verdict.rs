//! The commands of virus scanning: its settings, verdicts and releases.
//!
//! Invariant: a finding, its audit line and its author's notice are written together, and once.

use skep_placement::ids::{ContentId, EntryId, RecordId};

use crate::command::files::activity::deliver;
use crate::keys::{ContentKey, InfectedKey, ScanProgressKey, ScannerKey, WithheldKey};
use crate::level::Level;
use crate::state::contents::{content, verdict};
use crate::state::files::path;
use crate::state::rejection::{Stop, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{audit, limits};
use crate::wire::meta::v1::{
    AuditRecord, Done, InfectedRecord, NewVerdict, NoticeKind, NoticeRecord, PutVerdicts,
    RejectionCode, ScannerSettings, Verdict, VerdictKind,
};

const VERDICTS_MAX: usize = 100;

/// Replaces the settings, except for their rounds.
pub(crate) fn put_scanner(
    transaction: &mut Transaction<'_>,
    sent: &ScannerSettings,
) -> Result<Done, Stop> {
    text(&sent.address, "address of the scanner", limits::TEXT_BYTES_MAX)?;
    text(&sent.exempt.join(" "), "list of exempt datasources", limits::TEXT_BYTES_MAX)?;
    let ScannerSettings { round, recheck_round, .. } =
        transaction.get(&ScannerKey {})?.unwrap_or_default();
    transaction.put(&ScannerKey {}, &ScannerSettings { round, recheck_round, ..sent.clone() });
    Ok(Done::default())
}

/// Outdates all verdicts that are not final.
pub(crate) fn scan_again(transaction: &mut Transaction<'_>) -> Result<Done, Stop> {
    let was = enabled_scanner(transaction)?;
    transaction.put(&ScannerKey {}, &ScannerSettings { round: was.round + 1, ..was });
    Ok(Done::default())
}

/// Orders another scan of the infected and the withheld contents. They stay blocked meanwhile.
pub(crate) fn recheck_blocked(transaction: &mut Transaction<'_>) -> Result<Done, Stop> {
    let mut settings = enabled_scanner(transaction)?;
    settings.recheck_round += 1;
    transaction.put(&ScannerKey {}, &settings);
    Ok(Done::default())
}

fn enabled_scanner(transaction: &Transaction<'_>) -> Result<ScannerSettings, Stop> {
    let settings = transaction.get(&ScannerKey {})?.filter(|settings| settings.enabled);
    settings.ok_or_else(|| invalid("virus scanning is off; enable it first"))
}

/// Stores verdicts. From level 5, the outcome counts the contents whose block it announces.
pub(crate) fn put(transaction: &mut Transaction<'_>, command: &PutVerdicts) -> Result<Done, Stop> {
    if command.verdicts.len() > VERDICTS_MAX {
        return Err(invalid("the command has too many verdicts"));
    }
    let mut done = Done::default();
    for new in &command.verdicts {
        if put_one(transaction, new)? && transaction.level() >= Level::FIVE {
            done.count += 1;
        }
    }
    if let Some(progress) = &command.progress {
        transaction.put(&ScanProgressKey {}, progress);
    }
    Ok(done)
}

/// Returns true if the verdict is a new finding or, from level 6, blocks a content for the first
/// time.
fn put_one(transaction: &mut Transaction<'_>, new: &NewVerdict) -> Result<bool, Stop> {
    let target = required(new.target.as_ref(), "target")?;
    let sent = required(new.verdict.as_ref(), "verdict")?;
    text(&sent.reason, "reason", limits::NAME_BYTES_MAX)?;
    if matches!(sent.kind(), VerdictKind::Unspecified | VerdictKind::Released) {
        return Err(invalid("a scan cannot have this verdict"));
    }
    let content = ContentId(target.content);
    let stored = transaction.get(&ContentKey { content })?;
    let Some(record) = stored.filter(content::is_readable) else { return Ok(false) };
    let is_infected = sent.kind() == VerdictKind::Infected;
    let stays = |was: &Verdict| was.is_final() || (was.round > sent.round && !is_infected);
    let is_rechecked = |was: &&Verdict| target.rechecks != 0 && was.stamp == target.rechecks;
    let rechecked = record.verdict.as_deref().filter(is_rechecked).cloned();
    let is_harmless = matches!(sent.kind(), VerdictKind::Clean | VerdictKind::PartlyRead);
    let cleared = rechecked.clone().filter(|was| was.blocks() && is_harmless);
    let file = InfectedRecord { entry: target.entry.clone(), author: target.author.clone() };
    if cleared.is_none() && record.verdict.as_deref().is_some_and(stays) {
        // The kind stays, because an ordinary scan could lift any other.
        if let Some(was) = rechecked.filter(|was| was.kind() == VerdictKind::Infected) {
            let reason = if is_infected {
                sent.reason.clone()
            } else {
                format!("an unscannable part ({:.200})", sent.reason)
            };
            if is_infected && reason != was.reason {
                let detail = format!("{reason} in content {}", content.0);
                write_audit_line(transaction, "find-virus", &file, detail)?;
            }
            verdict::put(transaction, content, record, Verdict { reason, ..was }, &file);
        }
        return Ok(false);
    }
    let is_newly_withheld = transaction.level() >= Level::SIX
        && sent.kind() == VerdictKind::Withheld
        && !record.verdict.as_deref().is_some_and(Verdict::blocks);
    let stamp = transaction.stamp();
    verdict::put(transaction, content, record, Verdict { stamp, ..sent.clone() }, &file);
    if let Some(was) = cleared {
        let detail = format!("{} in content {}", was.reason, content.0);
        write_audit_line(transaction, "clear-file", &file, detail)?;
    }
    if is_infected {
        let detail = format!("{} in content {}", sent.reason, content.0);
        write_audit_line(transaction, "find-virus", &file, detail)?;
    } else if !is_newly_withheld {
        return Ok(false);
    }
    if let Ok(author) = RecordId::try_from(target.author.as_ref()) {
        let kind = NoticeKind::Infected.into();
        let notice = NoticeRecord { kind, entry: file.entry, stamp, ..NoticeRecord::default() };
        deliver(transaction, author, &notice)?;
    }
    Ok(true)
}

/// Lets everybody read a content that is not clean from now on.
pub(crate) fn release(transaction: &mut Transaction<'_>, content: u64) -> Result<Done, Stop> {
    let content = ContentId(content);
    let record = transaction.get(&ContentKey { content })?.unwrap_or_default();
    let was = record.verdict.as_deref().cloned().unwrap_or_default();
    match was.kind() {
        VerdictKind::Unspecified | VerdictKind::Clean => {
            return Err(refuse(RejectionCode::NotFound, "no blocked content has this id"));
        }
        VerdictKind::Released => return Ok(Done::default()),
        VerdictKind::Infected
        | VerdictKind::PartlyRead
        | VerdictKind::Unscannable
        | VerdictKind::TooLarge
        | VerdictKind::Withheld => {}
    }
    let file = if was.kind() == VerdictKind::Withheld {
        transaction.get(&WithheldKey { content })?
    } else {
        transaction.get(&InfectedKey { content })?
    };
    let file = file.unwrap_or_default();
    write_audit_line(
        transaction,
        "release-file",
        &file,
        format!("{} in content {}", was.reason, content.0),
    )?;
    let kind = VerdictKind::Released.into();
    let released = Verdict { kind, stamp: transaction.stamp(), ..was };
    verdict::put(transaction, content, record, released, &file);
    Ok(Done::default())
}

fn write_audit_line(
    transaction: &mut Transaction<'_>,
    action: &str,
    file: &InfectedRecord,
    detail: String,
) -> Result<(), Stop> {
    let entry = EntryId::try_from(file.entry.as_ref()).unwrap_or(EntryId::ROOT);
    let names = path::names_of(transaction.state(), entry)?;
    let line = AuditRecord {
        stamp: transaction.stamp(),
        actor: Some(transaction.actor().clone()),
        from: transaction.client_address().to_owned(),
        request_id: transaction.request_id().to_owned(),
        action: action.to_owned(),
        subject: audit::shortened(names.join("/")),
        entry: file.entry.clone(),
        outcome: "done".to_owned(),
        detail,
        ..AuditRecord::default()
    };
    Ok(audit::put(transaction, &line)?)
}
