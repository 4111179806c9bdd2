//! The commands of a group, a folder per area. Each command runs in a transaction and either
//! succeeds or returns a rejection.
//!
//! Invariant: no command can make a replica panic. A malformed command is rejected as invalid.
#![deny(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

mod access;
mod accounts;
mod buckets;
mod compare_and_set;
mod contents;
mod described;
mod files;
mod job;
mod machines;
mod past;
mod session;

pub(crate) use self::files::editor_save::waive_quota;
pub use contents::collect::is_due;
pub use described::described;
pub(crate) use described::{
    AuditDescription, about, about_refused_step, about_step, about_upload, hex,
};
pub(crate) use files::note::by_value;
pub use machines::balance::balances_pools;
pub use machines::operator::{devices_after, dry_run};
pub(crate) use past::carried_origin::origin_of;

use self::access::{
    copy_closing, follow_move, grant, link, lost_rights, policy_group, rights_revision, share,
    workspace,
};
use self::accounts::{
    desktop, hand_over, membership, organisation, role, sign_in, token, user, user_group,
};
use self::buckets::{key, multipart, object};
use self::contents::{collect, repair, scan, scrub, surplus, upload, verdict};
use self::files::{
    adopt, batch, chat, copy_entry, delete_entry, folder, freeze, lock, move_entry, namespace,
    note, note_index, office, put_file,
};
use self::machines::{
    cluster, datasource, device, join_token, level, member, node, operator, part, placement,
    recover_group,
};
use self::past::{flag_bins, history, policy, prune, purge, recycle, return_entry, version};
use crate::level::Level;
use crate::state::GroupKind;
use crate::state::access::{reach, root};
use crate::state::buckets::versioned_guard;
use crate::state::files::{allowance, closed_name};
use crate::state::machines::closed_devices;
use crate::state::machines::topology;
use crate::state::rejection::{Stop, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::state::{audit, idempotent};
use crate::wire::meta::v1::command::What;
use crate::wire::meta::v1::outcome::What as Outcome;
use crate::wire::meta::v1::{
    ClusterCommand, Command, ContentCommand, Done, IdentityCommand, JobCommand, QuotaLimit,
    RejectionCode, TreeCommand, WorkspaceCommand, cluster_command, content_command,
    identity_command, job_command, tree_command, workspace_command,
};

/// Dispatches a command to its handler.
pub(crate) fn apply(transaction: &mut Transaction<'_>, command: &Command) -> Result<Outcome, Stop> {
    let what = required(command.what.as_ref(), "content")?;
    let is_system = transaction.kind() == GroupKind::System;
    let belongs_here = match what {
        What::OpenSession(_) | What::CloseSessions(_) | What::PruneMeta(_) | What::Scrub(_) => true,
        // A datasource's group accepts this command too, because a read of a file is audited in the
        // group that stores the file.
        What::Identity(IdentityCommand { what: Some(identity_command::What::NoteRefusal(_)) }) => {
            true
        }
        What::Tree(_) | What::Content(_) | What::People(_) => !is_system,
        What::Cluster(_) | What::Identity(_) | What::Workspace(_) | What::Job(_) => is_system,
    };
    if !belongs_here {
        return Err(refuse(RejectionCode::WrongGroup, "this command is for another kind of group"));
    }
    if is_system {
        rights_revision::check(transaction)?;
    } else {
        rights_revision::advance(transaction, command.rights_revision)?;
    }
    let before = lost_rights::before(transaction, what)?;
    let last_sub = transaction.last_sub();
    let done = match what {
        What::OpenSession(open) => return session::open(transaction, open),
        What::CloseSessions(close) => return session::close(transaction, close),
        What::Tree(command) => tree(transaction, command),
        What::Content(inner) => content(transaction, inner, &command.quotas),
        What::Cluster(inner) => {
            let run = |transaction: &mut Transaction<'_>| {
                topology::tracked(transaction, |transaction| cluster(transaction, inner))
            };
            // The first command of a cluster brings its level with it.
            if transaction.level().max(command.resulting_level()) >= Level::FIVE {
                machines::balance::after_growth(transaction, run)
            } else {
                run(transaction)
            }
        }
        What::Identity(command) => identity(transaction, command),
        What::Workspace(command) => workspace(transaction, command),
        What::People(command) => chat::apply(transaction, command),
        What::Job(command) => job(transaction, command),
        What::Scrub(command) => scrub::apply(transaction, command),
        What::PruneMeta(command) => {
            let count =
                idempotent::prune(transaction, command)? + audit::prune(transaction, command)?;
            let is_cut_short = transaction.reads() > crate::state::limits::UPKEEP_READS;
            let cursor = if is_cut_short { vec![1].into() } else { bytes::Bytes::new() };
            Ok(Done { count, cursor, ..Done::default() })
        }
    }?;
    freeze::check(transaction, command)?;
    versioned_guard::check_feed(transaction, last_sub)?;
    rights_revision::check_rate(transaction)?;
    lost_rights::record(transaction, before)?;
    Ok(Outcome::Done(reach::hide_totals(transaction, done)))
}

fn tree(transaction: &mut Transaction<'_>, command: &TreeCommand) -> Result<Done, Stop> {
    use tree_command::What;
    match command.what.as_ref().ok_or_else(empty)? {
        What::CreateFolder(command) => folder::create(transaction, command),
        What::OpenHidden(command) => folder::open_hidden(transaction, command),
        What::PutFile(command) if command.implicit_parents => {
            let hold = command.properties.as_ref().and_then(|it| it.hold.as_deref());
            object::write(transaction, command.path.as_ref(), false, hold, |it| {
                put_file::put(it, command)
            })
        }
        What::PutFile(command) => put_file::put(transaction, command),
        What::Key(command) => key::apply(transaction, command),
        What::MoveEntry(command) => move_entry::apply(transaction, command),
        What::CopyEntry(command) => copy_entry::apply(transaction, command),
        What::DeleteEntry(command) => delete_entry::apply(transaction, command),
        What::SetMeta(command) => note::set(transaction, command),
        What::SetTimes(command) => note::set_times(transaction, command),
        What::Batch(command) => batch::apply(transaction, command),
        What::UseVersion(command) => version::use_again(transaction, command),
        What::DescribeVersion(command) => version::describe(transaction, command),
        What::DeleteVersion(command) => version::delete(transaction, command),
        What::PruneVersions(command) => prune::versions(transaction, command),
        What::QueuePruning(command) => prune::queue(transaction, command),
        What::PruneHistory(command) => history::prune(transaction, command),
        What::ReapEntries(command) => history::reap(transaction, command),
        What::EmptyBins(command) => recycle::empty(transaction, command),
        What::FlagBins(command) => flag_bins::step(transaction, command),
        What::ForgetClosedNames(command) => closed_name::forget(transaction, command),
        What::IndexNotes(command) => note_index::step(transaction, command),
        What::AdoptAttachments(command) => adopt::apply(transaction, command),
        What::RenewLineage(command) => files::new_id::renew_lineage(transaction, command),
        What::ReleaseRoot(command) => root::release(transaction, command),
        What::SetDatasourceQuota(command) => datasource::set_limits(transaction, command),
        What::SetAllowance(command) => allowance::set(transaction, command),
        What::CopyFreeze(command) => freeze::copy(transaction, command),
        What::SetLock(command) => lock::set(transaction, command),
        What::RefreshLock(command) => lock::refresh(transaction, command),
        What::RemoveLock(command) => lock::remove(transaction, command),
        What::ExpireLocks(command) => lock::expire(transaction, command),
        What::TakeDownload(command) => link::take_download(transaction, command),
        What::ForgetDownloads(command) => link::forget_downloads(transaction, command),
    }
}

fn content(
    transaction: &mut Transaction<'_>,
    command: &ContentCommand,
    quotas: &[QuotaLimit],
) -> Result<Done, Stop> {
    use content_command::What;
    match command.what.as_ref().ok_or_else(empty)? {
        What::OpenUpload(command) => upload::open(transaction, command),
        What::AppendUpload(command) => upload::append(transaction, command),
        What::RenewUpload(command) => upload::renew(transaction, command),
        What::AbortUpload(command) => upload::abort(transaction, command),
        What::ExpireUploads(command) => upload::expire(transaction, command),
        What::OpenMultipart(given) => multipart::open(transaction, given),
        What::PutPart(command) => multipart::put_part(transaction, command, quotas),
        What::AbortMultipart(upload) => multipart::abort(transaction, upload),
        What::ShardRepaired(command) => repair::shard_repaired(transaction, command),
        What::Reencoded(command) => repair::reencoded(transaction, command),
        What::ReportDamage(command) => repair::report_damage(transaction, command),
        What::AdvanceHorizon(command) => repair::advance_horizon(transaction, command),
        What::BeginScan(command) => scan::begin(transaction, command),
        What::ContinueScan(command) => scan::advance(transaction, command),
        What::CloseDevices(command) => closed_devices::close(transaction, command),
        What::ReleaseCopy(command) => surplus::release(transaction, command),
        What::SurplusDeleted(command) => surplus::deleted(transaction, command),
        What::TakeContentsApart(command) => collect::take_apart(transaction, command),
        What::DeletesDone(command) => collect::deletes_done(transaction, command),
        What::PurgeFiles(command) => {
            return_entry::note_purge(transaction)?;
            purge::files(transaction, command)
        }
        What::PurgeDeleted(command) => {
            return_entry::note_purge(transaction)?;
            purge::apply(transaction, command)
        }
        What::PinContent(command) => collect::pin(transaction, command),
        What::CountSilent(command) => repair::count_silent(transaction, command),
        What::PutVerdicts(command) => verdict::put(transaction, command),
        What::ReleaseContent(content) => verdict::release(transaction, *content),
    }
}

fn cluster(transaction: &mut Transaction<'_>, command: &ClusterCommand) -> Result<Done, Stop> {
    use cluster_command::What;
    match command.what.as_ref().ok_or_else(empty)? {
        What::Init(command) => cluster::init(transaction, command),
        What::AddNode(command) => node::add(transaction, command),
        What::RegisterBoot(command) => node::register_boot(transaction, command),
        What::AddDevice(command) => device::add(transaction, command),
        What::SetDeviceState(command) => device::set_state(transaction, command),
        What::SetDeviceOut(command) => device::set_out(transaction, command),
        What::PlaceMember(command) => member::place(transaction, command),
        What::SetMemberRole(command) => member::set_role(transaction, command),
        What::DropMember(command) => member::drop_member(transaction, command),
        What::SetPlacement(command) => placement::set(transaction, command),
        What::ResizePool(command) => placement::resize(transaction, command),
        What::CreateDatasource(command) => datasource::create(transaction, command),
        What::PutJoinToken(command) => join_token::put(transaction, command),
        What::UseJoinToken(command) => join_token::withdraw(transaction, command),
        What::RecoverGroup(command) => recover_group::recover(transaction, command),
        What::FinishRecovery(command) => recover_group::finish(transaction, command),
        What::PutPolicy(command) => policy::put(transaction, command),
        What::DeletePolicy(command) => policy::delete(transaction, command),
        What::ChangeDatasource(command) => datasource::change(transaction, command),
        What::DeclareNodeLost(command) => node::declare_lost(transaction, command),
        What::Webhook(command) => past::webhook::apply(transaction, command),
        What::Operator(command) => operator::apply(transaction, command),
        What::PutOrganisation(command) => organisation::put(transaction, command),
        What::PutOffice(command) => office::put(transaction, command),
        What::PutSharingRules(command) => share::put_rules(transaction, command),
        What::Part(command) => part::apply(transaction, command),
        What::RaiseLevel(command) => level::check_raise(transaction, command),
        What::AdvanceCopyClosing(progress) => copy_closing::advance(transaction, progress),
        What::PutScanner(settings) => verdict::put_scanner(transaction, settings),
        What::ScanAgain(_) => verdict::scan_again(transaction),
        What::RecheckBlocked(_) => verdict::recheck_blocked(transaction),
    }
}

fn identity(transaction: &mut Transaction<'_>, command: &IdentityCommand) -> Result<Done, Stop> {
    use identity_command::What;
    match command.what.as_ref().ok_or_else(empty)? {
        What::PutUser(command) => user::put(transaction, command),
        What::SaveUser(command) => user::save(transaction, command),
        What::PutUserGroup(command) => user_group::put(transaction, command),
        What::DeleteUserGroup(command) => user_group::delete(transaction, command),
        What::PutRole(command) => role::put(transaction, command),
        What::DeleteRole(command) => role::delete(transaction, command),
        What::SetRoles(command) => membership::set_roles(transaction, command),
        What::SetMembers(command) => membership::set_members(transaction, command),
        What::DeleteUser(command) => user::delete(transaction, command),
        What::PutDesktopWorkspaces(command) => desktop::put(transaction, command),
        What::PutSyncLayout(command) => desktop::put_layout(transaction, command),
        What::SetPassword(command) => user::set_password(transaction, command),
        What::PutGrants(command) => grant::put_many(transaction, command),
        What::PutGrant(command) => grant::put(transaction, command),
        What::PutToken(command) => token::put(transaction, command),
        What::ExtendToken(command) => token::extend(transaction, command),
        What::DeleteToken(command) => token::delete(transaction, command),
        What::ExpireTokens(command) => token::expire(transaction, command),
        What::SignIn(command) => sign_in::apply(transaction, command),
        What::NoteRefusal(command) => audit::refusals(transaction, command),
        What::PutAuditSettings(command) => audit::put_settings(transaction, command),
        What::PutAuditArchive(archive) => audit::put_archive(transaction, archive),
        What::AdvanceAuditArchive(until) => audit::advance_archive(transaction, *until),
        What::PutPolicyGroup(command) => policy_group::put(transaction, command),
        What::DeletePolicyGroup(command) => policy_group::delete(transaction, command),
    }
}

fn workspace(transaction: &mut Transaction<'_>, command: &WorkspaceCommand) -> Result<Done, Stop> {
    use workspace_command::What;
    match command.what.as_ref().ok_or_else(empty)? {
        What::PutWorkspace(command) => workspace::put(transaction, command),
        What::DeleteWorkspace(command) => workspace::delete(transaction, command),
        What::PutNamespace(command) => namespace::put(transaction, command),
        What::DeleteNamespace(command) => namespace::delete(transaction, command),
        What::ChangeNamespaces(command) => namespace::change(transaction, command),
        What::FollowMove(command) => follow_move::apply(transaction, command),
        What::PutShare(command) => share::put(transaction, command),
        What::ChangeMembers(command) => share::change_members(transaction, command),
        What::DeleteShare(command) => share::delete(transaction, command),
        What::HandOver(command) => hand_over::step(transaction, command),
        What::MarkShare(command) => share::mark(transaction, command),
    }
}

fn job(transaction: &mut Transaction<'_>, command: &JobCommand) -> Result<Done, Stop> {
    use job_command::What;
    match command.what.as_ref().ok_or_else(empty)? {
        What::Create(command) => job::create(transaction, command),
        What::Claim(command) => job::claim(transaction, command),
        What::Report(command) => job::report(transaction, command),
        What::Cancel(command) => job::cancel(transaction, command),
        What::Dismiss(command) => job::dismiss(transaction, command),
        What::Prune(command) => job::prune(transaction, command),
    }
}

fn empty() -> Stop {
    invalid("the command specifies no operation")
}
