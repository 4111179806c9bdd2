//! Describes commands for the audit log, as an action and a subject.

use super::accounts::people_described as people;
use crate::wire::meta::v1::command::What;
use crate::wire::meta::v1::{
    BatchStep, ClusterCommand, Command, ContentCommand, DeleteEntry, EntryPath, IdentityCommand,
    JobCommand, MoveEntry, SetMeta, TreeCommand, WorkspaceCommand, WorkspaceRecord, batch_step,
    cluster_command, content_command, identity_command, job_command, key_command, tree_command,
    workspace_command,
};

/// The action that a command performs, and its subject.
pub(crate) struct AuditDescription<'a> {
    pub(crate) action: &'static str,
    /// The subject in human-readable form.
    pub(crate) subject: String,
    /// The path of the affected entry, for tree commands.
    pub(crate) path: Option<&'a EntryPath>,
}

impl<'a> AuditDescription<'a> {
    fn entry(action: &'static str, at: Option<&'a EntryPath>) -> Self {
        Self { action, subject: path(at), path: at }
    }

    fn moved(command: &'a MoveEntry) -> Self {
        let action = if command.restore { "restore" } else { "move" };
        Self {
            action,
            subject: both(command.from.as_ref(), command.to.as_ref()),
            path: command.from.as_ref(),
        }
    }

    fn deleted(command: &'a DeleteEntry) -> Self {
        Self::entry(if command.permanently { "delete" } else { "recycle" }, command.path.as_ref())
    }

    fn noted(command: &'a SetMeta) -> Self {
        let subject = format!("{} {}", path(command.path.as_ref()), command.namespace);
        Self { action: "set-metadata", subject, path: command.path.as_ref() }
    }

    pub(super) fn other(action: &'static str, subject: String) -> Self {
        Self { action, subject, path: None }
    }
}

/// Returns a command's action and subject, or `None` for internal maintenance commands.
#[must_use]
pub fn described(command: &Command) -> Option<(&'static str, String)> {
    about(command).map(|about| (about.action, about.subject))
}

/// Describes a command. Returns `None` for internal maintenance commands, and for upload commands,
/// which are audited through the version that they produce.
pub(crate) fn about(command: &Command) -> Option<AuditDescription<'_>> {
    match command.what.as_ref()? {
        What::Tree(TreeCommand { what: Some(what) }) => tree(what),
        What::Cluster(ClusterCommand { what: Some(what) }) => cluster(what),
        What::Identity(IdentityCommand { what: Some(what) }) => identity(what),
        What::Workspace(WorkspaceCommand { what: Some(what) }) => workspace(what),
        What::Job(JobCommand { what: Some(what) }) => job(what),
        What::People(command) => super::files::chat::described(command)
            .map(|(action, subject)| AuditDescription::other(action, subject)),
        What::Scrub(_)
        | What::OpenSession(_)
        | What::CloseSessions(_)
        | What::PruneMeta(_)
        | What::Content(_)
        | What::Tree(_)
        | What::Cluster(_)
        | What::Identity(_)
        | What::Workspace(_)
        | What::Job(_) => None,
    }
}

/// Describes an upload command. It is audited only when rejected, because no version results then.
pub(crate) fn about_upload(command: &Command) -> Option<AuditDescription<'static>> {
    use content_command::What as Content;
    let Some(What::Content(ContentCommand { what: Some(what) })) = &command.what else {
        return None;
    };
    Some(match what {
        Content::OpenUpload(_) => AuditDescription::other("open-upload", String::new()),
        Content::AppendUpload(command) => {
            AuditDescription::other("append-upload", command.upload.to_string())
        }
        Content::RenewUpload(command) => {
            AuditDescription::other("renew-upload", command.upload.to_string())
        }
        Content::AbortUpload(command) => {
            AuditDescription::other("abort-upload", command.upload.to_string())
        }
        Content::OpenMultipart(given) => AuditDescription::other("open-upload", given.path.clone()),
        Content::PutPart(command) => AuditDescription::other("append-upload", hex(&command.upload)),
        Content::AbortMultipart(upload) => AuditDescription::other("abort-upload", hex(upload)),
        Content::ExpireUploads(_)
        | Content::ShardRepaired(_)
        | Content::Reencoded(_)
        | Content::ReportDamage(_)
        | Content::AdvanceHorizon(_)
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
        | Content::PinContent(_) => return None,
    })
}

/// Describes a batch step. Returns `None` for a step that only checks a condition.
pub(crate) fn about_step(step: &BatchStep) -> Option<AuditDescription<'_>> {
    use batch_step::What;
    Some(match step.what.as_ref()? {
        What::CreateFolder(command) => {
            AuditDescription::entry("create-folder", command.path.as_ref())
        }
        What::PutFile(command) => AuditDescription::entry("write-file", command.path.as_ref()),
        What::MoveEntry(command) => AuditDescription::moved(command),
        What::DeleteEntry(command) => AuditDescription::deleted(command),
        What::SetMeta(command) => AuditDescription::noted(command),
        What::UseVersion(command) => AuditDescription::entry("use-version", command.path.as_ref()),
        What::SetTimes(command) => AuditDescription::entry("set-times", command.path.as_ref()),
        What::ReturnEntry(command) if command.stays_deleted => return None,
        What::ReturnEntry(command) => {
            let action = if command.to.is_some() { "restore" } else { "use-version" };
            AuditDescription::entry(action, command.path.as_ref())
        }
        What::HoldsStill(_) => return None,
    })
}

/// Describes a rejected batch step, including one that only checks a condition.
pub(crate) fn about_refused_step(step: &BatchStep) -> Option<AuditDescription<'_>> {
    match &step.what {
        Some(batch_step::What::HoldsStill(command)) => {
            Some(AuditDescription::entry("compare", command.path.as_ref()))
        }
        Some(_) | None => about_step(step),
    }
}

fn tree(what: &tree_command::What) -> Option<AuditDescription<'_>> {
    use tree_command::What;
    Some(match what {
        What::CreateFolder(command) => {
            AuditDescription::entry("create-folder", command.path.as_ref())
        }
        What::PutFile(command) => AuditDescription::entry("write-file", command.path.as_ref()),
        What::MoveEntry(command) => AuditDescription::moved(command),
        What::CopyEntry(command) => AuditDescription {
            action: "copy",
            subject: both(command.from.as_ref(), command.to.as_ref()),
            path: command.from.as_ref(),
        },
        What::DeleteEntry(command) => AuditDescription::deleted(command),
        What::SetMeta(command) => AuditDescription::noted(command),
        What::SetTimes(command) => AuditDescription::entry("set-times", command.path.as_ref()),
        What::Key(command) => key(command.what.as_ref()?)?,
        What::RenewLineage(command) if command.successor.is_empty() => return None,
        What::RenewLineage(command) => {
            let subject = format!("{} as {}", hex(&command.entry), hex(&command.successor));
            AuditDescription::other("open-alone", subject)
        }
        What::OpenHidden(_) => AuditDescription::other("begin-copy", String::new()),
        What::Batch(command) => {
            AuditDescription::other("batch", format!("{} steps", command.steps.len()))
        }
        What::UseVersion(command) => AuditDescription::entry("use-version", command.path.as_ref()),
        What::DescribeVersion(command) => {
            AuditDescription::entry("describe-version", command.path.as_ref())
        }
        What::DeleteVersion(command) => {
            AuditDescription::entry("delete-version", command.path.as_ref())
        }
        What::SetLock(command) => AuditDescription::entry("lock", command.path.as_ref()),
        What::RefreshLock(command) => {
            AuditDescription::entry("refresh-lock", command.path.as_ref())
        }
        What::RemoveLock(command) => AuditDescription::entry("unlock", command.path.as_ref()),
        What::TakeDownload(command) => {
            AuditDescription::entry("link-download", command.path.as_ref())
        }
        What::SetDatasourceQuota(_) => AuditDescription::other("set-quota", String::new()),
        What::EmptyBins(_)
        | What::ExpireLocks(_)
        | What::FlagBins(_)
        | What::ForgetClosedNames(_)
        | What::PruneVersions(_)
        | What::QueuePruning(_)
        | What::PruneHistory(_)
        | What::IndexNotes(_)
        | What::AdoptAttachments(_)
        | What::ReleaseRoot(_)
        | What::CopyFreeze(_)
        | What::SetAllowance(_)
        | What::ForgetDownloads(_)
        | What::ReapEntries(_) => {
            return None;
        }
    })
}

fn key(what: &key_command::What) -> Option<AuditDescription<'_>> {
    use key_command::What;
    Some(match what {
        What::PutFolder(put) => {
            AuditDescription::entry("create-folder", put.create.as_ref()?.path.as_ref())
        }
        What::SetRules(set) => {
            AuditDescription::other("set-bucket-rules", super::buckets::root_rules::described(set))
        }
        What::Remove(remove) if remove.object_id.is_some_and(|id| id != 0) => {
            AuditDescription::entry("delete-version", remove.delete.as_ref()?.path.as_ref())
        }
        What::Remove(remove) => AuditDescription::deleted(remove.delete.as_ref()?),
        What::SetHold(set) => {
            AuditDescription::entry("set-hold", set.version.as_ref()?.path.as_ref())
        }
        What::Tag(tag) => AuditDescription::entry("describe-version", tag.path.as_ref()),
        What::Expire(expire) => {
            AuditDescription::entry(super::buckets::expiry::action(expire), expire.path.as_ref())
        }
        What::RemoveRoot(root) => AuditDescription::other("delete", hex(&root.entry)),
    })
}

fn cluster(what: &cluster_command::What) -> Option<AuditDescription<'static>> {
    use cluster_command::What;
    Some(match what {
        What::Init(_) => AuditDescription::other("init-cluster", String::new()),
        What::AddNode(command) => AuditDescription::other(
            "add-node",
            command.node.as_ref().map_or_else(String::new, |node| node.name.clone()),
        ),
        What::AddDevice(command) => AuditDescription::other(
            "add-device",
            command.device.as_ref().map_or_else(String::new, |device| device.label.clone()),
        ),
        What::SetDeviceState(command) => {
            AuditDescription::other("set-device-state", command.device.to_string())
        }
        What::SetDeviceOut(command) => {
            let action = if command.out { "device-out" } else { "device-back" };
            AuditDescription::other(action, command.device.to_string())
        }
        What::DeclareNodeLost(command) => {
            AuditDescription::other("declare-node-lost", command.node.to_string())
        }
        What::CreateDatasource(command) => {
            AuditDescription::other("create-datasource", command.name.clone())
        }
        What::ChangeDatasource(command) => {
            AuditDescription::other("change-datasource", command.datasource.to_string())
        }
        What::PutPolicy(command) => AuditDescription::other(
            "put-policy",
            command.policy.as_ref().map_or_else(String::new, |policy| policy.uuid.clone()),
        ),
        What::Webhook(command) => super::past::webhook::about(command)?,
        What::Part(command) => super::machines::part::about(command)?,
        What::Operator(command) => super::machines::operator::about(command)?,
        What::PutOrganisation(put) => AuditDescription::other("put-organisation", put.name.clone()),
        What::PutOffice(put) => AuditDescription::other("put-office", put.editor_url.clone()),
        What::PutScanner(put) => {
            let action = if put.enabled { "enable-scanner" } else { "disable-scanner" };
            AuditDescription::other(action, put.address.clone())
        }
        What::ScanAgain(_) => AuditDescription::other("scan-again", String::new()),
        What::RecheckBlocked(_) => AuditDescription::other("scan-blocked-again", String::new()),
        What::PutSharingRules(_) => AuditDescription::other("put-sharing-rules", String::new()),
        What::AdvanceCopyClosing(_) => return None,
        What::RaiseLevel(raise) => AuditDescription::other("raise-level", raise.level.to_string()),
        What::DeletePolicy(_) => AuditDescription::other("delete-policy", String::new()),
        What::PutJoinToken(_) => AuditDescription::other("make-join-token", String::new()),
        What::UseJoinToken(_) => AuditDescription::other("withdraw-join-token", String::new()),
        What::RecoverGroup(command) => {
            AuditDescription::other("recover-group", command.group.to_string())
        }
        What::FinishRecovery(_)
        | What::RegisterBoot(_)
        | What::PlaceMember(_)
        | What::SetMemberRole(_)
        | What::DropMember(_)
        | What::SetPlacement(_)
        | What::ResizePool(_) => return None,
    })
}

fn identity(what: &identity_command::What) -> Option<AuditDescription<'static>> {
    use identity_command::What;
    Some(match what {
        What::PutUser(command) => AuditDescription::other(
            "put-user",
            command.user.as_ref().map_or_else(String::new, |user| user.login.clone()),
        ),
        What::SaveUser(save) => AuditDescription::other("put-user", people::saved_user(save)),
        What::PutUserGroup(put) => AuditDescription::other("put-user-group", people::group(put)),
        What::DeleteUserGroup(of) => AuditDescription::other("delete-user-group", hex(&of.group)),
        What::PutRole(command) => AuditDescription::other("put-role", people::role(command)),
        What::DeleteRole(command) => AuditDescription::other("delete-role", hex(&command.role)),
        What::SetRoles(command) => AuditDescription::other("set-roles", people::roles(command)),
        What::SetMembers(set) => AuditDescription::other("set-members", people::members(set)),
        What::DeleteUser(command) => AuditDescription::other("delete-user", hex(&command.user)),
        What::SetPassword(command) => AuditDescription::other("set-password", hex(&command.user)),
        What::PutGrants(command) => {
            AuditDescription::other("change-grants", super::access::grant::described(command))
        }
        What::PutGrant(command) => AuditDescription::other(
            "grant",
            format!("{} on {}", hex(&command.user), hex(&command.workspace)),
        ),
        What::PutToken(command) => super::accounts::sign_in::about_token(command.token.as_ref()?)?,
        What::SignIn(command) => super::accounts::sign_in::about(command)?,
        What::DeleteToken(command) if command.id.is_empty() => {
            AuditDescription::other("delete-token", "*".to_owned())
        }
        What::DeleteToken(command) => AuditDescription::other("delete-token", hex(&command.id)),
        What::PutPolicyGroup(command) => AuditDescription::other(
            "put-security-policy",
            command.group.as_ref().map_or_else(String::new, |group| group.uuid.clone()),
        ),
        What::DeletePolicyGroup(command) => {
            AuditDescription::other("delete-security-policy", command.uuid.clone())
        }
        What::PutAuditArchive(to) => AuditDescription::other("put-audit-archive", to.path.clone()),
        What::PutAuditSettings(_) => AuditDescription::other("put-audit-settings", String::new()),
        // The request that used the token has a more informative audit record.
        What::ExtendToken(_) => return None,
        What::PutSyncLayout(put) if put.is_switch => {
            AuditDescription::other("switch-sync-layout", hex(&put.user))
        }
        // They change no right, and follow from a listing.
        What::PutDesktopWorkspaces(_) | What::PutSyncLayout(_) => return None,
        What::ExpireTokens(_) | What::NoteRefusal(_) | What::AdvanceAuditArchive(_) => return None,
    })
}

fn workspace(what: &workspace_command::What) -> Option<AuditDescription<'static>> {
    use workspace_command::What;
    Some(match what {
        What::PutWorkspace(command) => AuditDescription::other(
            "put-workspace",
            command.workspace.as_ref().map_or_else(String::new, |workspace| workspace.slug.clone()),
        ),
        What::DeleteWorkspace(command) => {
            AuditDescription::other("delete-workspace", hex(&command.workspace))
        }
        What::PutShare(command) => share(command.workspace.as_ref()?, command.changed_at_was),
        What::ChangeMembers(command) => {
            AuditDescription::other("update-cell", hex(&command.workspace))
        }
        What::DeleteShare(command) => {
            let action = if command.is_link { "delete-link" } else { "delete-cell" };
            AuditDescription::other(action, hex(&command.workspace))
        }
        What::MarkShare(_) | What::FollowMove(_) => return None,
        What::ChangeNamespaces(change) => {
            let put = change.put.iter().flat_map(|put| &put.namespace).map(|it| it.name.as_str());
            let names: Vec<_> =
                put.chain(change.delete.iter().map(|it| it.name.as_str())).collect();
            let action = if change.put.is_empty() { "delete-namespace" } else { "put-namespace" };
            AuditDescription::other(action, names.join(", "))
        }
        What::HandOver(command) if command.heir.is_empty() => {
            AuditDescription::other("hand-over", format!("{} to nobody", hex(&command.user)))
        }
        What::HandOver(command) => AuditDescription::other(
            "hand-over",
            format!("{} to {}", hex(&command.user), hex(&command.heir)),
        ),
        What::PutNamespace(command) => AuditDescription::other(
            "put-namespace",
            command.namespace.as_ref().map_or_else(String::new, |namespace| namespace.name.clone()),
        ),
        What::DeleteNamespace(command) => {
            AuditDescription::other("delete-namespace", command.name.clone())
        }
    })
}

/// Names a share by its label. Its id and slug are generated again when a creation is retried.
fn share(share: &WorkspaceRecord, changed_at_was: u64) -> AuditDescription<'static> {
    let action = match (&share.link, changed_at_was) {
        (None, 0) => "create-cell",
        (None, _) => "update-cell",
        (Some(_), 0) => "create-link",
        (Some(_), _) => "update-link",
    };
    AuditDescription::other(action, share.label.clone())
}

fn job(what: &job_command::What) -> Option<AuditDescription<'static>> {
    use job_command::What;
    match what {
        What::Create(command) => command
            .job
            .as_ref()
            .map(|job| AuditDescription::other("begin-job", format!("{} {}", job.name, job.label))),
        What::Cancel(command) => Some(AuditDescription::other("cancel-job", hex(&command.job))),
        What::Dismiss(command) => Some(AuditDescription::other("delete-job", hex(&command.job))),
        What::Claim(_) | What::Report(_) | What::Prune(_) => None,
    }
}

/// Formats a path. If its base is not the root, the path is prefixed with the base's id.
fn path(path: Option<&EntryPath>) -> String {
    let Some(path) = path else { return String::new() };
    let names = path.names.join("/");
    if path.base.iter().all(|byte| *byte == 0) {
        names
    } else {
        format!("{}/{names}", hex(&path.base))
    }
}

fn both(from: Option<&EntryPath>, to: Option<&EntryPath>) -> String {
    format!("{} to {}", path(from), path(to))
}

/// Formats an id in hexadecimal, as it appears in subjects.
pub(crate) fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 0xf]);
    digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
}
