//! Limits on commands and answers. They affect outcomes and must be the same on all replicas, so
//! changing one requires a new command version.

/// The maximum number of names in a path.
pub(crate) const PATH_NAMES_MAX: usize = 1_000;
/// The maximum depth at which a folder may be created, or end up after a move.
pub(crate) const FOLDER_DEPTH_MAX: u32 = 512;
/// The maximum length of a name.
pub(crate) const NAME_BYTES_MAX: usize = 255;
/// The maximum number of characters in the name of an entry.
pub(crate) const NAME_CHARACTERS_MAX: usize = 255;
/// The maximum number of entries that one command may touch.
pub(crate) const ENTRIES_TOUCHED_MAX: u64 = 10_000;
/// The longest pause between the steps of a save.
pub(crate) const SAVE_PAUSE_SECONDS: u64 = 15;
/// The maximum number of versions of a temporary file that can continue a saved one.
pub(crate) const SAVE_VERSIONS_MAX: u64 = 8;
/// The time for which a free name passes on the restrictions of the file that had it.
pub const INHERITANCE_SECONDS: u64 = 3_600;
/// The maximum number of versions of a file that gets a new id in order to inherit restrictions.
pub(crate) const HEIR_VERSIONS_MAX: usize = 500;
/// The maximum number of direct members of a folder that gets a new id.
pub(crate) const HEIR_MEMBERS_MAX: usize = 5_000;
/// The number of a path's last holders among which its predecessors are sought.
pub(crate) const PATH_HOLDERS_MAX: usize = 32;
/// The number of closed names in one answer.
pub(crate) const CLOSED_NAMES_PER_PAGE: usize = 200;
/// The length of the paths after which such an answer ends early.
pub(crate) const CLOSED_NAME_BYTES_PER_PAGE: usize = 128 << 10;
/// The time within which an upload must begin to replace its author's empty placeholder.
pub(crate) const PLACEHOLDER_SECONDS: u64 = 60;
/// The maximum size of an editor's lock file, which skips the recycle bin.
pub(crate) const LOCK_FILE_BYTES_MAX: u64 = 4 << 10;
/// The time for which a recycle bin keeps an entry even if the bin exceeds its size limit.
pub(crate) const BIN_SPARED_SECONDS: u64 = 7 * 24 * 3_600;
/// The maximum size of the rows that a batch or a copy may write. Every replica holds them in
/// memory.
pub(crate) const WRITTEN_BYTES_MAX: usize = 64 << 20;
/// The maximum number of store reads that a user's command may make. All other commands of the
/// group wait while it runs.
pub(crate) const READS_MAX: usize = 1_500_000;
/// The same for external users, whose owner could otherwise hold up the group for twice as long.
pub(crate) const EXTERNAL_READS_MAX: usize = READS_MAX / 2;
/// The number of store reads that an account's commands can make in a burst before the account must
/// pause (see `apply::pace`).
pub(crate) const READS_WITHOUT_PAUSE: usize = 500_000;
/// The number of reads of a log entry that count towards no pause while nobody else is waiting.
pub(crate) const READS_FREE_ALONE: usize = 1_000_000;
/// The number of reads up to which a command never counts towards a pause.
pub(crate) const READS_FREE: usize = 256;
/// The number of reads after which an account starts no further command in a contended log entry.
pub(crate) const READS_PER_ENTRY_SHARE: usize = 50_000;
/// The number of steps up to which a batch's stored result is returned even during a pause.
pub(crate) const STEPS_REPLAYED_FREELY: usize = 256;
/// The number of ancestors that count as one read when their ids or cached sums are handled.
pub(crate) const ANCESTORS_PER_READ: usize = 8;
/// The number of reads after which a step of upkeep leaves its remaining entries to the next.
pub(crate) const UPKEEP_READS: usize = 100_000;
/// The number of reads beyond that burst that adds one second to the account's pause.
pub(crate) const READS_PER_SECOND: usize = 100_000;
/// The longest such pause. Jobs retry for longer than this.
pub(crate) const PAUSE_SECONDS_MAX: u64 = 45;
/// The number of bytes of a record that count as one more read.
pub(crate) const BYTES_PER_READ: usize = 256;
/// The number of bytes of a written row that count as one more read.
pub(crate) const BYTES_PER_WRITE: usize = 128;
/// The number of reads that one row of a lock's index counts as. A deep lock has hundreds of them,
/// scattered over the store.
pub(crate) const READS_PER_LOCK_ROW: usize = 8;
/// The number of reads that take as long as one that misses the store's cache.
pub(crate) const READS_PER_CACHE_MISS: usize = 25;
/// The number of rows that are assumed to stay cached during a command. Each can take a block.
pub(crate) const CACHED_KEYS_ASSUMED: usize = 2_048;
/// The number of reads that copying a note counts as. Its index rows are scattered over the store.
pub(crate) const READS_PER_COPIED_NOTE: usize = 6;
/// The number of reads that starting a scan counts as.
pub(crate) const READS_PER_SCAN: usize = 4;
/// The reads that a paused account's command may make for each one that checked a new chunk.
pub(crate) const READS_PER_CHECKED_CHUNK: usize = 8;
/// The number of comparisons of a folder with a layer or a rule that count as one read.
pub(crate) const COMPARISONS_PER_READ: usize = 32;
/// The bytes of a note that count as one read when a rule tests each of its tags.
pub(crate) const TESTED_BYTES_PER_READ: usize = 16;
/// The maximum number of present and former ancestors that are checked to find the rights on a
/// recycled entry.
pub(crate) const JUDGED_FOLDERS_MAX: usize = 2_048;
/// The maximum number of folders that a recycled entry remembers.
pub(crate) const ORIGIN_FOLDERS_MAX: usize = 2 * FOLDER_DEPTH_MAX as usize;
/// The maximum number of earlier stays under the same name in a bin that an entry can return to.
pub(crate) const ORIGINS_MERGED_MAX: usize = 256;
/// The maximum number of overwritten files whose paths a recycled file remembers.
pub(crate) const ORIGIN_FILES_MAX: usize = 16;
/// The maximum length of the path that a recycled entry remembers.
pub(crate) const ORIGIN_PATH_BYTES_MAX: usize = 16 << 10;
/// The number of bytes of a recycled entry's origin that count as one read when it is copied.
pub(crate) const ORIGIN_BYTES_PER_READ: usize = 64;
/// The maximum number of former places that are checked for a recycled or past entry.
pub(crate) const JUDGED_PLACES_MAX: usize = 64;
/// The memory that the paths in one answer may take.
pub(crate) const PAGE_PATHS_BYTES: usize = 8 << 20;
/// The memory that the paths in a page of the feed may take, per change requested. The page is cut
/// short beyond that.
pub(crate) const CHANGE_PATHS_BYTES: usize = 1 << 10;
/// The maximum depth to which a comparison recurses.
pub(crate) const DIFF_DEPTH_MAX: usize = 256;
/// The maximum number of entries that a multi-command restore moves back, counting the folders
/// above them too.
pub(crate) const RESTORE_MOVES_MAX: usize = 250_000;
/// The maximum number of entry ids in use in a datasource, including deleted entries that are still
/// retained.
pub(crate) const ENTRIES_MAX: u64 = 100_000_000;
/// The maximum plaintext size of an inline content.
pub(crate) const INLINE_BYTES_MAX: usize = 4 << 10;
/// The encryption overhead of an inline content: a nonce and a tag.
pub(crate) const SEAL_BYTES: usize = 12 + 16;
/// The maximum size of a content that is committed in one command, without an upload.
pub(crate) const CHUNK_LIST_BYTES_MAX: u64 = 64 << 20;
/// The maximum number of resumable uploads in a group.
pub(crate) const RESUMABLE_UPLOADS_MAX: u64 = 4_096;
/// The maximum number of resumable uploads that one account has open in a group.
pub(crate) const RESUMABLE_UPLOADS_PER_ACCOUNT_MAX: u64 = 128;
/// The maximum number of resumable uploads that one user has open in a group.
pub(crate) const RESUMABLE_UPLOADS_PER_USER_MAX: u64 = 16;
/// The maximum length of a resumable upload's progress.
pub(crate) const UPLOAD_PROGRESS_BYTES_MAX: usize = 8 << 10;

/// The maximum number of open multipart uploads of one user in a datasource.
pub const MULTIPART_UPLOADS_PER_USER_MAX: u64 = 1_000;

/// The maximum number of parts in a multipart upload.
pub const MULTIPART_PARTS_MAX: u64 = 10_000;

/// The time after its last part at which a multipart upload expires.
pub const MULTIPART_SECONDS: u64 = 7 * 24 * 3_600;
/// The maximum encoded size of a bucket's lifecycle rules.
pub(crate) const EXPIRY_RULES_BYTES_MAX: usize = 256 << 10;
/// The number of keys, versions or uploads in one page of the search for expired ones.
pub(crate) const EXPIRY_PAGE_ROWS: u32 = 256;

/// The maximum number of chunks in a file that is joined from parts.
pub const JOINED_CHUNKS_MAX: u64 = 262_144;

/// The maximum encoded size of the properties of a version.
pub const PROPERTIES_BYTES_MAX: usize = 32 << 10;
/// The maximum size of a content.
pub(crate) const CONTENT_BYTES_MAX: u64 = 1 << 50;
/// The maximum number of chunks in a manifest part, and in one append to an upload.
pub const MANIFEST_PART_CHUNKS: usize = 1_024;
/// The maximum number of chunks in a manifest that is embedded in the content's record.
pub const MANIFEST_IN_RECORD_CHUNKS: usize = 16;

/// The time for which a report of an off-site backup keeps shards from being deleted.
pub const BACKUP_LEASE_SECONDS: u64 = 120;
/// The time after which a failed scheduled backup is tried again.
pub const BACKUP_RETRY_SECONDS: u64 = 900;
/// The longest wait for a schedule's first run, which is at a time of day.
pub const BACKUP_FIRST_WAIT_SECONDS_MAX: u64 = 25 * 3_600;
/// The number of targets that can be backed up to at once.
pub const RUNNING_BACKUPS_MAX: usize = 16;
/// The length of a backup's target or error.
pub const BACKUP_TEXT_BYTES_MAX: usize = 1_024;
/// The size of the sealed credentials of a backup schedule.
pub const BACKUP_CREDENTIALS_BYTES_MAX: usize = 16 << 10;
/// The maximum number of chunks that one command releases.
pub(crate) const RELEASED_CHUNKS_MAX: u64 = 2_048;
/// The maximum number of instances in one deletion report or orphan query.
pub(crate) const INSTANCES_NAMED_MAX: usize = 1_000;
/// The maximum duration of a lease on an upload, a pin or a job.
pub(crate) const LEASE_SECONDS_MAX: u64 = 7 * 24 * 3_600;
/// The maximum size of a note.
pub(crate) const NOTE_BYTES_MAX: usize = 64 << 10;
/// The maximum number of shared notes per entry, including WebDAV properties.
pub(crate) const NOTES_PER_ENTRY_MAX: usize = 128;
/// The maximum total size of an entry's shared notes.
pub(crate) const ENTRY_NOTES_BYTES_MAX: usize = 256 << 10;
/// The total size of notes, with their names, after which a listing page is cut short.
pub(crate) const PAGE_NOTES_BYTES: usize = 4 << 20;
/// The maximum length of a text field, such as a label or a description.
pub(crate) const TEXT_BYTES_MAX: usize = 4 << 10;
/// The maximum size of a job's parameters, position or message.
pub(crate) const JOB_TEXT_BYTES_MAX: usize = 1 << 20;
/// The maximum size of the parameters that a job keeps after it has ended.
pub(crate) const ENDED_JOB_PARAMETERS_BYTES_MAX: usize = 8 << 10;
/// The maximum number of lines in a job's log.
pub(crate) const JOB_EVENTS_MAX: usize = 16;
/// The number of sequence numbers that a session accepts, starting at its lowest unanswered one.
pub(crate) const SESSION_WINDOW: u64 = 4_096;
/// The number of rows that a cleanup command may delete. It still finishes the item that it is
/// working on.
pub(crate) const ROWS_DELETED_MAX: u64 = 8_192;
/// The maximum number of groups in a cluster.
pub(crate) const GROUPS_MAX: u64 = 4_096;
/// The maximum number of groups in a cluster for each of its active nodes. With seven voters each,
/// their replicas still fit into the nodes' logs.
pub(crate) const GROUPS_PER_NODE_MAX: u64 = 128;
/// The maximum number of groups in a cluster at level 1.
pub(crate) const LEVEL_1_GROUPS_MAX: u64 = 64;
/// The maximum number of placement groups that a pool can be split into.
pub(crate) const PLACEMENT_GROUPS_MAX: u32 = 16_384;
/// The maximum number of roots per workspace.
pub const WORKSPACE_ROOTS_MAX: usize = 64;
/// The maximum number of items per page.
pub const PAGE_MAX: usize = 1_000;
/// The maximum number of chunks in one answer.
pub(crate) const CHUNKS_ANSWERED_MAX: usize = 1_024;
/// The largest clock value accepted, in microseconds. It leaves enough headroom that stamps never
/// overflow.
pub(crate) const CLOCK_MAX: u64 = 1 << 62;
/// The retention period for the results of idempotent requests.
pub(crate) const IDEMPOTENT_SECONDS: u64 = 24 * 3_600;
/// The longest default retention of a locked bucket: 100 years.
pub const DEFAULT_RETENTION_DAYS_MAX: u64 = 36_525;
/// The shortest downtime or jump of the clock that is kept out of all ages.
pub(crate) const TIME_GAP_SECONDS_MIN: u64 = 5;
/// The number of downtimes and jumps that a group remembers separately. Older ones are merged.
pub(crate) const TIME_GAPS_MAX: usize = 128;
/// The time after a revocation in which a save without a revision cannot undo it as a side effect.
pub(crate) const REVOCATION_SECONDS: u64 = 24 * 3_600;
/// The size at which a move to another datasource ends a page of comments, bookmarks and watches.
pub(crate) const ATTACHMENTS_PAGE_BYTES: usize = 256 << 10;
/// The default retention period for audit records.
pub(crate) const AUDIT_DAYS_DEFAULT: u32 = 90;
/// The rate of one account's changes in a datasource whose audit log is full.
pub(crate) const FULL_AUDIT_LINES_PER_SECOND: u64 = 50;
/// The time for which an account can save up that rate.
pub(crate) const FULL_AUDIT_BURST_SECONDS: u64 = 60;
/// The number of records beyond which a group's audit log is full. Its writers are then slowed.
pub(crate) const AUDIT_LINES_MAX: u64 = 10_000_000;
/// The maximum number of steps in a batch: two for each entry that a command may touch, plus one
/// precondition.
pub(crate) const BATCH_STEPS_MAX: usize = 20_001;
/// The most changes of name that a restore's plan lists. A full list stands for any change.
pub(crate) const RESTORED_NAMES_MAX: usize = 1_000;
/// The number of rows after which a page of an undo ends, and of feed records that it keeps.
pub(crate) const UNDO_ROWS: usize = 50_000;
/// The number of changes of one entry, or of entries in a new folder, that an undo examines.
pub(crate) const UNDO_WALK_MAX: usize = 50_000;
/// The number of present and former states of a new folder's members that an undo examines.
pub(crate) const UNDO_FORMER_MEMBERS_MAX: usize = 4 * UNDO_WALK_MAX;
/// The number of other returns, each needed by the one before, that an undo looks ahead.
pub(crate) const UNDO_LOOK_AHEAD: usize = 16;
/// The maximum number of denied requests that one command adds to the audit log.
pub(crate) const REFUSALS_NOTED_MAX: usize = 256;
/// The default retention period for history, which limits reads of the past.
pub const HISTORY_SECONDS: u64 = 7 * 24 * 3_600;
/// The maximum number of history rows searched for a version.
pub(crate) const HISTORY_ROWS_SEARCHED: usize = 1_000;
/// The default period for which a superseded version is protected from pruning.
pub(crate) const KEEP_ALL_SECONDS: u64 = 24 * 3_600;
/// The maximum number of rows that one pruning command deletes.
pub(crate) const PRUNED_ROWS_MAX: u32 = 1_000;
/// The maximum number of one file's versions that a step of upkeep evaluates together.
pub(crate) const VERSIONS_PER_WINDOW_MAX: usize = 10_000;
/// The maximum number of locks in a datasource.
pub(crate) const LOCKS_MAX: usize = 10_000;
/// The maximum ratio of one account's locks to the locks that can still be taken.
pub(crate) const LOCKS_HELD_PER_FREE_MAX: u64 = 3;
/// The number of ended jobs of each state beyond which the oldest are deleted early.
pub(crate) const ENDED_JOBS_KEPT_MAX: usize = 20_000;
/// The time for which the job of a deletion is kept even beyond that, so that its client finds it.
pub(crate) const DELETION_JOB_SECONDS_MIN: u64 = 60;
/// The maximum number of (shared) locks on one entry.
pub(crate) const LOCKS_PER_ENTRY_MAX: usize = 64;
/// The maximum number of `If` header lists per command, and of tests per list.
pub(crate) const STATE_TESTS_MAX: usize = 64;
/// The maximum number of lock tokens that one command submits.
pub(crate) const LOCK_TOKENS_MAX: usize = 1_024;
/// The maximum lifetime of a lock.
pub(crate) const LOCK_SECONDS_MAX: u64 = 7 * 24 * 3_600;
/// The maximum number of sign-in sessions per user. A further session evicts the oldest ones.
pub(crate) const SESSIONS_PER_USER_MAX: usize = 256;
/// The number of sessions evicted at a time.
pub(crate) const SESSIONS_EVICTED: usize = 64;
/// The maximum number of personal tokens per user. Together with the session limit, it bounds the
/// work of deleting all of a user's tokens in one command.
pub(crate) const PERSONAL_TOKENS_PER_USER_MAX: usize = 1_000;
/// The maximum number of custom namespaces.
pub(crate) const NAMESPACES_MAX: usize = 256;
/// The maximum number of access policies per namespace.
pub(crate) const NAMESPACE_POLICIES_MAX: usize = 64;
/// The maximum number of known tags per namespace.
pub const TAGS_MAX: usize = 10_000;
/// The maximum length of a tag.
pub(crate) const TAG_BYTES_MAX: usize = 128;
/// The maximum number of tokens that one ticket is exchanged for.
pub(crate) const SUCCESSORS_MAX: usize = 2;
/// The time for which a spent refresh token still works.
pub(crate) const REFRESH_GRACE_SECONDS: u64 = 30;
/// The maximum number of second factors per user.
pub(crate) const FACTORS_MAX: usize = 4;
/// The number of recovery codes that a user gets.
pub const RECOVERY_CODES: usize = 10;
/// The number of wrong codes in a row that locks a user out of the second-factor check.
pub(crate) const WRONG_CODES_MAX: u32 = 10;
/// The duration of the first such lockout.
pub(crate) const SECOND_STEP_CLOSED_SECONDS: u64 = 600;
/// The maximum number of times that the lockout doubles while the password stays the same.
pub(crate) const SECOND_STEP_DOUBLINGS: u32 = 12;
/// The time for which notices are collected before they are mailed.
pub(crate) const NOTICE_MAIL_SECONDS: u64 = 600;
/// The maximum size of the certificates that are trusted for the SMTP server.
pub(crate) const MAIL_AUTHORITY_BYTES_MAX: usize = 16 * 1_024;
/// The maximum number of valid password resets, and of recent invitations, per user.
pub(crate) const MAILED_TICKETS_MAX: usize = 3;
/// The time for which an invitation counts as recent.
pub(crate) const INVITATION_RECENT_MICROS: u64 = 3_600 * 1_000_000;
/// The maximum number of mails that wait to be sent.
pub(crate) const MAILS_QUEUED_MAX: u64 = 4_000;
/// The number of attempts after which a mail can lose its place in a full queue.
pub(crate) const MAIL_ATTEMPTS_KEPT: u32 = 3;
/// The maximum size of an encoded mail.
pub(crate) const MAIL_BYTES_MAX: usize = 32 << 10;
/// The maximum number of mails that one user can cause in an hour.
pub(crate) const MAILS_PER_HOUR_MAX: u64 = 100;
/// The time between the first two attempts to send a mail.
pub(crate) const MAIL_RETRY_SECONDS: u64 = 60;
/// The number of attempts after which the time between them stops growing.
pub(crate) const MAIL_RETRY_DOUBLINGS: u32 = 6;
/// The maximum number of cells that a user can create.
pub(crate) const CELLS_PER_USER_MAX: u64 = 1_000;
/// The maximum encoded size of a share. Each root takes more the deeper it lies.
pub(crate) const SHARE_BYTES_MAX: usize = 32 << 10;
/// The maximum encoded size of all cells of one user. Many requests read all of a member's cells.
pub(crate) const CELLS_BYTES_PER_USER_MAX: usize = 1 << 20;
/// The maximum number of public links that a user can create.
pub(crate) const LINKS_PER_USER_MAX: u64 = 10_000;
/// The minimum length of the hash in a link's URL.
pub(crate) const LINK_HASH_BYTES_MIN: usize = 12;
/// The maximum length of the hash in a link's URL.
pub(crate) const LINK_HASH_BYTES_MAX: usize = 64;
/// The maximum number of named recipients of a link.
pub(crate) const LINK_RECIPIENTS_MAX: usize = 20;
/// The retention periods for audit records that administrators can choose, in days.
pub(crate) const AUDIT_DAYS: std::ops::RangeInclusive<u32> = 30..=3_650;
/// The maximum number of audit records that one search query reads.
pub(crate) const AUDIT_LINES_READ_MAX: u64 = 10_000;

/// The maximum length of the organisation's logo as a data URL.
pub const LOGO_BYTES_MAX: usize = 64 * 1024;
/// The maximum number of the organisation's links.
pub const ORGANISATION_LINKS_MAX: usize = 4;
/// The maximum length of the address of such a link.
pub const ORGANISATION_URL_BYTES_MAX: usize = 1_024;
/// The maximum size of the settings of office editing.
pub(crate) const OFFICE_SETTINGS_BYTES_MAX: usize = 64 * 1024;
/// The maximum length of the name of an editor's lock, as WOPI fixes it.
pub(crate) const EDITOR_LOCK_BYTES_MAX: usize = 1_024;
/// The lifetime of an editor's lock, as WOPI fixes it.
pub const EDITOR_LOCK_SECONDS: u64 = 30 * 60;

/// The amount by which an office editor's saves may exceed each quota of bytes. A document is
/// opened for editing only below all of them.
pub const EDITOR_OVERDRAFT_BYTES: u64 = 1 << 30;
/// The maximum number of stored policy groups.
pub(crate) const POLICY_GROUPS_MAX: u64 = 256;
/// The maximum encoded size of a policy group.
pub(crate) const POLICY_GROUP_BYTES_MAX: usize = 64 << 10;
/// The maximum number of rules in a policy group.
pub(crate) const POLICY_RULES_MAX: usize = 64;
/// The maximum number of conditions in a rule.
pub(crate) const POLICY_CONDITIONS_MAX: usize = 16;
/// The maximum number of subjects, of resources and of actions in a rule.
pub(crate) const POLICY_LIST_MAX: usize = 64;
/// The maximum length of a pattern in a rule.
pub(crate) const PATTERN_BYTES_MAX: usize = 1 << 10;
/// The maximum memory that a compiled pattern takes.
pub(crate) const PATTERN_COMPILED_BYTES_MAX: usize = 512 << 10;
/// The maximum number of patterns on files that a process keeps compiled.
pub(crate) const PATTERNS_CACHED: usize = 1_024;
/// The maximum number of revisions of the security policies that a process keeps compiled.
pub(crate) const RULE_SETS_CACHED: usize = 4;
/// The maximum number of stored resource policies per object.
pub const RESOURCE_POLICIES_MAX: usize = 64;
/// The maximum number of user groups.
pub(crate) const USER_GROUPS_MAX: u64 = 10_000;
/// The maximum depth at which user groups nest.
pub(crate) const USER_GROUP_DEPTH_MAX: usize = 16;
/// The maximum number of roles and teams together.
pub(crate) const ROLES_MAX: u64 = 110_000;
/// The maximum number of roles of a user, of teams of a user, and of roles of a profile.
pub const ROLES_PER_USER_MAX: usize = 64;
/// The maximum number of a user's teams that have the same owner.
pub(crate) const TEAMS_OF_ONE_OWNER_MAX: usize = ROLES_PER_USER_MAX / 2;
/// The maximum size of the folder ids in an entry's list of former locations.
pub(crate) const FORMER_PLACES_BYTES_MAX: usize = 1_024;
/// The maximum size of the stays in an entry's record, beyond which the oldest are merged.
pub(crate) const STAYS_BYTES_MAX: usize = 4_096;
/// The number of a lineage's entries that one step adds to its index.
pub(crate) const RELATIVES_PER_STEP: usize = 128;
/// The number of a lineage's entries that are read to spare an empty folder its inspection.
pub(crate) const RELATIVES_READ_MIN: u64 = 8;
/// The maximum number of merged stays in an entry's record.
pub(crate) const MERGED_STAYS_MAX: usize = 8;
/// The maximum number of folders that a merged stay names.
pub(crate) const MERGED_STAY_FOLDERS_MAX: usize = 8;
/// The size of a caller's roots beyond which no further cell counts for the past of moved entries.
pub(crate) const PAST_ROOTS_BYTES_MAX: usize = 256 << 10;
/// The maximum number of users who are given one role or added to one team.
pub const ROLE_MEMBERS_MAX: usize = 10_000;
/// The maximum number of connectors.
pub(crate) const CONNECTORS_MAX: u64 = 16;
/// The maximum size of a connector's settings.
pub(crate) const CONNECTOR_BYTES_MAX: usize = 64 << 10;
/// The maximum number of users that one command adds to a team, removes from it, or notifies.
pub const USERS_NAMED_MAX: usize = 1_000;
/// The maximum number of teams that one user creates.
pub(crate) const TEAMS_PER_OWNER_MAX: u64 = 256;
/// The number of external users that one user may create, unless the sharing rules say otherwise.
pub(crate) const EXTERNALS_PER_USER: u32 = 20;
/// The maximum length of a chat message or comment.
pub(crate) const MESSAGE_BYTES_MAX: usize = 8 << 10;
/// The maximum number of messages that are ever posted in one room.
pub(crate) const MESSAGES_PER_ROOM_MAX: u64 = 1_000_000;
/// The maximum number of messages that one user posts to a datasource within a second.
pub(crate) const MESSAGES_PER_SECOND_MAX: u32 = 10;
/// The number of messages in a page.
pub(crate) const MESSAGES_PAGE: usize = 100;
/// The maximum number of users that one message mentions.
pub const MENTIONS_MAX: usize = 20;
/// The number of notices that a datasource keeps for one user.
pub(crate) const INBOX_ROWS_MAX: u64 = 1_000;
/// The maximum number of watches of one user in a datasource.
pub(crate) const WATCHES_PER_USER_MAX: u64 = 10_000;
/// The maximum number of watches on one entry.
pub(crate) const WATCHES_PER_ENTRY_MAX: u64 = 1_000;
/// The number of a datasource's latest changes that are searched for an entry's activity.
pub(crate) const RECENT_CHANGES_SEARCHED: usize = 20_000;
/// The maximum number of commands with which users change rights in one second.
pub(crate) const RIGHTS_CHANGES_PER_SECOND_MAX: u32 = 50;
/// The maximum number of grants that one command changes.
pub const GRANTS_CHANGED_MAX: usize = 1_000;
/// The number of closed periods across which a reopened cell keeps its past.
pub(crate) const CLOSED_PERIODS_MAX: usize = 8;
/// The maximum number of grants in a cell.
pub(crate) const GRANTS_PER_CELL_MAX: u64 = 1_000;
/// The maximum number of grants in an admin workspace. One command can delete them all.
pub(crate) const GRANTS_PER_WORKSPACE_MAX: u64 = ENTRIES_TOUCHED_MAX;
/// The maximum number of entries for which one grant sets other rights than at the roots.
pub(crate) const GRANT_ROWS_MAX: usize = 256;
/// The maximum number of entries that are denied to one role.
pub(crate) const DENIALS_PER_ROLE_MAX: usize = 1_024;
/// The number of cached roles, grants and grant rows at which the rights cache is cleared.
pub(crate) const RIGHTS_CACHED_MAX: usize = 65_536;
/// The maximum number of workspace roots with the same first byte from which a view builds a
/// filter, if none is stored.
pub(crate) const ROOTS_PER_BUCKET_MAX: usize = 64;
/// The maximum number of older rows that one log entry adds to the system group's indexes.
pub(crate) const BACKFILL_ROWS_MAX: usize = 1_000;
/// The size of such rows after which a log entry indexes no further one.
pub(crate) const BACKFILL_BYTES_MAX: usize = 1 << 20;
/// The number of parts of a spread datasource in a small cluster, which can later hand them to
/// nodes that join.
pub const PARTS_MIN: usize = 8;
/// The number of nodes for which a spread datasource gets one part. More parts would only make
/// their batches smaller.
pub(crate) const NODES_PER_PART: usize = 4;
/// The number of entries from which a part gets no new spaces.
pub const PART_ENTRIES_FULL: u64 = 10_000_000;
/// The maximum number of users who are examined to find out who has a right.
pub(crate) const HOLDERS_EXAMINED_MAX: usize = 10_000;
/// The maximum number of entries that one command inspects for rules on the properties of files.
pub(crate) const ENTRIES_INSPECTED_MAX: u64 = 50_000;

/// The maximum number of pools. Once it is reached, a profile change that needs a new pool is
/// refused.
pub const POOLS_MAX: u64 = 64;

/// The maximum number of workspaces that are remembered for one user's sync clients.
pub const DESKTOP_WORKSPACES_MAX: usize = 2_000;

/// The maximum number of workers with settings.
pub const WORKERS_MAX: usize = 64;

/// The total size of the versions that one page of a search for unreadable versions checks.
pub const UNREADABLE_CHECKED_BYTES_MAX: u64 = 16 << 30;

/// The total size of the paths after which a page of unreadable versions is cut short.
pub const UNREADABLE_PATH_BYTES_MAX: usize = 256 << 10;

/// The multiple of a folder's quota that one writer's files, old versions and deleted files may
/// take however little room is left.
pub const QUOTAS_KEPT_FREELY: u64 = 2;
/// The divisor of the remaining room that they may take beyond that.
pub const EXCESS_ROOM_DIVISOR: u64 = 2;
