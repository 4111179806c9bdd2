//! The table of all kinds of warnings. A new kind needs only a row here.
//!
//! A row has the variant, the constructor of its [`Warning`], the severity and the sentence.
//! `next` is the operator's next step, if the sentence does not name it. `after` lists the causes:
//! a summary leaves the warning out while one of them is present.
//!
//! Invariant: the constructor's name is the kind's name for programs, so it never changes.

use std::fmt::Display;

use serde::{Deserialize, Serialize};

use super::Warning;

/// The effect of a warning on `skep status --check`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WarningSeverity {
    /// A choice, a user's quota or routine work. The check passes.
    Remark,
    /// A fault. The check exits with 1.
    Fault,
    /// A fault that cannot wait. The check exits with 2.
    Critical,
}

macro_rules! kinds {
    ($($kind:ident $name:ident($($part:ident),*) $severity:ident $text:literal
        $(next $step:literal)? $(after [$($cause:ident),+])?;)+) => {
        /// The kind of a warning.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
        #[serde(from = "String", into = "&str")]
        pub enum WarningKind {
            /// A node of another release has sent no kind, or one that this release lacks.
            #[default]
            Unknown,
            $(#[doc = $text] $kind,)+
        }

        impl WarningKind {
            /// All kinds.
            pub const ALL: &[Self] = &[Self::Unknown, $(Self::$kind),+];

            /// Returns the stable name.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { Self::Unknown => "unknown", $(Self::$kind => stringify!($name)),+ }
            }

            /// Returns the severity.
            #[must_use]
            pub fn severity(self) -> WarningSeverity {
                match self {
                    Self::Unknown => WarningSeverity::Fault,
                    $(Self::$kind => WarningSeverity::$severity),+
                }
            }

            /// Returns the operator's next step, unless the sentence names it.
            #[must_use]
            pub fn next_step(self) -> Option<&'static str> {
                match self { $($(Self::$kind => Some($step),)?)+ _ => None }
            }

            /// Returns the kinds that this one follows from, or repeats.
            #[must_use]
            pub fn causes(self) -> &'static [Self] {
                match self { $($(Self::$kind => &[$(Self::$cause),+],)?)+ _ => &[] }
            }
        }

        impl Warning {
            $(#[doc = $text]
            #[must_use]
            pub fn $name($($part: impl Display),*) -> Self {
                Self { kind: WarningKind::$kind, text: format!($text) }
            })+
        }
    };
}

kinds! {
    // Nodes
    NodeRemoved node_removed() Fault "this node was removed from the cluster; shut it down";
    NodeSilent node_silent(id, name) Fault "node {id} ({name}) does not answer"
        next "start the node; if it is gone for good, run `skep node replace NAME`";
    NodeFaulty node_faulty(id, name, fault) Fault "node {id} ({name}) {fault}";
    NodeBehind node_behind(id, name, groups) Fault "node {id} ({name}) is behind in {groups} of \
        its groups; it counts again once it has caught up";
    ClockOff clock_off(id, name, ms) Fault "the clock of node {id} ({name}) is {ms} ms off the \
        nodes' median: check its time synchronisation";
    SuccessorAwaited successor_awaited(id, name) Fault "the profiles are kept for a successor of \
        node {id} ({name}): let a new node join, or run `skep node forget {id}` to do without one";
    CannotRestart cannot_restart(fault) Fault "{fault}";
    LogGone log_gone() Critical "the Raft log is gone, and only this process has the latest \
        writes: it refuses new ones; keep it running, and run `skep backup run TARGET`";
    DataFolderFull data_folder_full(node) Critical "the data folder of node {node} is nearly full"
        next "enlarge that disk, or move other files off it";
    DataFolderOnZfs data_folder_on_zfs(folder) Remark "{folder} is on ZFS, where Skep cannot \
        reserve space for a full disk: give it a dataset of its own with a `refreservation`";
    UnsafeFileSystem unsafe_file_system(folder, fault, step) Fault
        "{folder} is {fault}. Use a local disk with ext4, XFS or btrfs; {step}";
    HttpsCertificateEnds https_certificate_ends(node, end, file) Fault
        "the HTTPS certificate of node {node} {end}: renew {file}";
    HttpsCertificateDue https_certificate_due(node) Critical
        "node {node} needs a new HTTPS certificate now" after [HttpsCertificateEnds];
    NodeCertificateEnds node_certificate_ends(node, end) Fault
        "the cluster's certificate for node {node} {end}: its log says why it was not renewed";
    UpgradeUnfinished upgrade_unfinished() Fault
        "an upgrade is not finished; see `skep upgrade status`";
    OldNodeRunning old_node_running(id, previous) Critical "node {id} runs a release before \
        {previous}, which this one refuses: stop it and start it with the new release, or go back \
        to the old release on all nodes";
    NotServed not_served(reason) Critical
        "{reason}" after [OldNodeRunning];
    WorkerPaused worker_paused(names) Fault
        "paused workers: {names}; `skep worker resume NAME` lets each continue";
    OutwardPaused outward_paused(names) Fault "paused workers that act outside the cluster: \
        {names}. A drill must leave them so; otherwise run `skep worker resume NAME` for each";
    SheetUnprinted sheet_unprinted() Fault "no node has printed the recovery sheet, so the files \
        could be lost with the master key: run `skep key export`, and keep it on another machine";
    KeyInMemory key_in_memory(file) Remark "the master key {file} is in memory: keep the recovery \
        sheet, because the key must be supplied again after a restart";

    // Metadata
    SystemUnreadable system_unreadable(error) Fault
        "this node's replica of the system group cannot be read: {error}";
    NoQuorum no_quorum(name) Fault
        "datasource {name} has no quorum now: it cannot be read or written"
        next "start the nodes that are down; run `skep recover` only if they are gone";
    AskedNodeFaulty asked_node_faulty(name) Fault
        "datasource {name} does not answer through this node, which is faulty: ask another node";
    DatasourceUnavailable datasource_unavailable(name, node) Critical
        "datasource {name} is unavailable through node {node}" after [NoQuorum, AskedNodeFaulty];
    NoLeader no_leader(id, name) Fault "group {id} ({name}) has no known leader"
        next "wait for the election; if this lasts, read the nodes' logs"
        after [NodeSilent, NoQuorum];
    VoterMissing voter_missing(id, name) Fault
        "group {id} ({name}) lacks a working voter, or its voters are changing"
        next "stop no node until this has passed"
        after [NodeSilent, NodeFaulty, NodeBehind, ReplicaDamaged];
    TwoVoters two_voters(id, name) Remark
        "group {id} ({name}) has two voters: safe, but not available with one of them down";
    VotersCrowded voters_crowded(domain, contents, metadata) Remark "the contents survive the loss \
        of {contents} of the {domain}s, but the metadata only of {metadata}: its groups have too \
        few voters in different {domain}s";
    SoleReplica sole_replica() Remark "the metadata has no replica on another node: if the disk of \
        the data folder fails, the node is down until you restore it with `skep backup \
        --offline`, and the last changes are lost";
    ReplicaDamaged replica_damaged(group, node, damage) Fault "the replica of group {group} on \
        node {node} is damaged, and is rebuilt as soon as an intact copy is found: {damage}";
    ReplicasDiffer replicas_differ(group, index, nodes) Fault "THE REPLICAS OF GROUP {group} \
        DIFFER at entry {index}: nodes {nodes}. A minority is rebuilt from the majority. Test the \
        memory of these nodes; if it is sound, report this as a bug in skep";

    // The crate `raft` words these itself, and sends their names (`WarningTopic::kind`).
    LogDamaged log_damaged(text) Fault "{text}";
    SpareMissing spare_missing(text) Fault "{text}";
    LogReverted log_reverted(text) Fault "{text}";
    LimitsNear limits_near(text) Fault "{text}";
    StateSetAside state_set_aside(text) Fault "{text}";
    SyncsSlow syncs_slow(text) Fault "{text}";

    // Devices and contents
    DeviceFailed device_failed(id, reason) Fault "device {id} has failed: {reason}"
        next "mount the disk again, or run `skep device replace ID`";
    DeviceRefusesWrites device_refuses_writes(id, why) Fault "device {id} refuses writes: {why}"
        next "check the disk and its file system";
    DeviceReindexing device_reindexing(id, percent) Fault "device {id} is rebuilding its index \
        ({percent} % done), and returns by itself; a restart of its node begins that again";
    DeviceNearlyFull device_nearly_full(id, details) Fault "device {id} is nearly full{details}";
    DeviceFull device_full(advice) Fault "a device is full{advice}";
    AllDevicesFull all_devices_full() Critical "all devices are nearly full or out of service"
        next "add a disk with `skep device add`";
    RoomShort room_short(bytes, hardware) Critical
        "only {bytes} of files still fit; add a disk to {hardware}" after [AllDevicesFull];
    SharedFileSystem shared_file_system(first, others) Remark "the device {first} shares its file \
        system with {others}, so they fail together; keep one folder for each disk, and use `skep \
        device remove` for the others";
    StepVetoed step_vetoed(pool, profile, why, hardware) Remark "pool {pool} would survive more \
        failures with the profile {profile}, but {why}; add a disk to {hardware}";
    RebalanceNeeded rebalance_needed(pool, profile, needed, capacity) Remark "pool {pool} comes \
        from an earlier release, and would survive more failures with the profile {profile}; `skep \
        rebalance` moves its data, which then takes {needed} of {capacity}";
    ProfileNeedsZone profile_needs_zone(pool, profile) Remark "pool {pool} does not survive the \
        loss of a zone with the fixed profile {profile}; choose `auto` with `skep datasource \
        set-profile`";
    RecordsLost records_lost() Fault
        "a device has lost records; until the scrub has found out which, remove no other device";
    OneCopy one_copy(pool) Remark "pool {pool} keeps one copy: files are lost if a device fails";
    RepairQueued repair_queued(chunks_wait) Remark "{chunks_wait} for repair or a move";
    RepairLacksRoom repair_lacks_room() Fault "repairs or moves have stopped to leave room for \
        uploads: add a node or a disk, or delete files permanently and run `skep purge`";
    ShardsSilent shards_silent(count) Fault "{count} chunks have shards on devices that do not \
        answer: if the devices are permanently gone, run `skep node remove` or `skep device \
        remove` to rebuild the shards" after [NodeSilent, DeviceFailed, DeviceReindexing];
    ChunksUnreadable chunks_unreadable(count) Fault "unreadable chunks, which have too few shards: \
        {count}; `skep unreadable` lists their files" after [FilesUnreadable];
    FilesUnreadable files_unreadable() Critical
        "some files are unreadable; `skep unreadable` lists them"
        next "bring failed nodes and disks back, or run `skep backup fill TARGET`; only if \
        neither helps, delete those files or old versions, also from the recycle bin, and run \
        `skep purge`";
    TooManyFailures too_many_failures(node) Critical
        "as node {node} sees it, more nodes or devices have failed than the cluster survives"
        next "bring the failed nodes and disks back; only if they are gone for good, run `skep \
        node remove NAME` or `skep device remove ID`, and then `skep backup fill TARGET`";
    RedundancyReduced redundancy_reduced() Fault "redundancy is not full"
        next "follow the repair with `skep progress`"
        after [NodeSilent, DeviceFailed, DeviceReindexing, VoterMissing, NoQuorum, FilesUnreadable,
            RepairLacksRoom];

    // Backups
    RestoreUnfinished restore_unfinished() Fault
        "the restore is unfinished: join all nodes, and run `skep backup fill TARGET`";
    BackupFailed backup_failed(target, error) Fault "the last backup to {target} failed: {error}"
        next "mend the cause, and try it with `skep backup run TARGET`";
    BackupOverdue backup_overdue(target) Fault "the backup to {target} is overdue; is its node up?";
    BackupPostponed backup_postponed(target) Fault
        "a wrong clock has postponed the backup to {target}";
    BackupsStopped backups_stopped(target, why) Fault "the backups to {target} have stopped: {why}";
    BackupNodeLeaving backup_node_leaving(target, node) Fault "the scheduled backups to {target} \
        end with node {node}: keep that folder, and run `skep backup schedule TARGET` on another \
        node";

    // Workspaces
    QuotaUsedUp quota_used_up(unit, workspace, whose) Remark
        "the quota of {unit} in the workspace {workspace}{whose} is used up";
    QuotasOmitted quotas_omitted(count) Remark "only the first {count} quotas are shown";
    QuotasUnreadable quotas_unreadable(error) Fault "the quotas cannot be read: {error}";
    WorkspacesOverlap workspaces_overlap(outer, inner) Remark "the workspace {outer} shows all \
        files of the workspace {inner}: anyone with access to {outer} can open them";
    OverlapsOmitted overlaps_omitted(count) Remark "{count} more workspaces overlap with others";
    RuleOnFile rule_on_file(path, datasource) Remark "a rule closes the file {path} in the \
        datasource {datasource}, but not the copies that programs write beside it: close a new \
        folder in the same way, and move the file into it";
    CopiesLeftOpen copies_left_open(path, datasource) Fault "the upgrade could not close every \
        copy beside the restricted file {path} in the datasource {datasource}: close a new folder \
        in the same way, and move the file and its copies into it";
    FileRulesOmitted file_rules_omitted(count) Remark "rules close {count} more single files";
    FileRulesUnexamined file_rules_unexamined(count) Remark
        "only the first {count} restricted items were searched for rules on single files";
    PublicBucketClosed public_bucket_closed(name) Fault "the public bucket {name} refuses all \
        visitors, because the author of its policy has no access or may not share: set the policy \
        again, or delete it";

    // Outside servers
    ConnectorFailing connector_failing(name, why) Fault "the connector {name} has a problem: {why}";
    RoleKept role_kept(role, logins) Fault "the role {role} stays with {logins}, because it \
        restricts them and their connector no longer shows its group: if that group was renamed, \
        copy the role's rules to the new one, and then confirm with `skep role remove`";
    SignInFailed sign_in_failed(name, error) Fault
        "a sign-in through the connector {name} failed: {error}";
    MailWaiting mail_waiting(error) Fault "mail is waiting to be sent: {error}";
    ScannerFailing scanner_failing(error) Fault
        "unscanned files cannot be read, because the virus scanner fails at {error}";
    ScannerWeak scanner_weak(weakness) Remark
        "files can pass unread, because the virus scanner {weakness}";
    EditorFailing editor_failing(error) Fault "documents cannot be opened in the editor: {error}";
    EditorRefused editor_refused(refusal) Fault "{refusal}";
    WebhookFailing webhook_failing(id, error) Fault "the webhook {id} is failing: {error}";
    WebhookBehind webhook_behind(id, minutes) Fault "the webhook {id} is {minutes} minutes behind";
}

impl From<String> for WarningKind {
    fn from(name: String) -> Self {
        Self::ALL.iter().copied().find(|kind| kind.name() == name).unwrap_or_default()
    }
}

impl From<WarningKind> for &str {
    fn from(kind: WarningKind) -> Self {
        kind.name()
    }
}
