//! Limits on commands and answers. They affect outcomes and must be the same on all replicas, so
//! changing one requires a new command version.

/// The maximum number of names in a path.
pub(crate) const PATH_NAMES_MAX: usize = 1_000;
/// The maximum depth at which a folder may be created, or end up after a move.
pub(crate) const FOLDER_DEPTH_MAX: u32 = 512;
/// The maximum length of a name.
pub(crate) const NAME_BYTES_MAX: usize = 255;
/// The maximum number of entries that one command may touch.
pub(crate) const ENTRIES_TOUCHED_MAX: u64 = 10_000;
/// The maximum size of the rows that a batch or a copy may write. Every replica holds them in
/// memory.
pub(crate) const WRITTEN_BYTES_MAX: usize = 64 << 20;
/// The memory that the paths in one answer may take.
pub(crate) const PAGE_PATHS_BYTES: usize = 8 << 20;
/// The maximum depth to which a comparison recurses.
pub(crate) const DIFF_DEPTH_MAX: usize = 256;
/// The maximum number of entry ids in use in a datasource, including deleted entries that are still
/// retained.
pub(crate) const ENTRIES_MAX: u64 = 100_000_000;
/// The maximum plaintext size of an inline content.
pub(crate) const INLINE_BYTES_MAX: usize = 4 << 10;
/// The encryption overhead of an inline content: a nonce and a tag.
pub(crate) const SEAL_BYTES: usize = 12 + 16;
/// The maximum size of a content that is committed in one command, without an upload.
pub(crate) const CHUNK_LIST_BYTES_MAX: u64 = 64 << 20;
/// The maximum size of a content.
pub(crate) const CONTENT_BYTES_MAX: u64 = 1 << 50;
/// The maximum number of chunks in a manifest part, and in one append to an upload.
pub(crate) const MANIFEST_PART_CHUNKS: usize = 1_024;
/// The maximum number of chunks in a manifest that is embedded in the content's record.
pub(crate) const MANIFEST_IN_RECORD_CHUNKS: usize = 16;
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
/// The total size of notes after which a listing page is cut short.
pub(crate) const PAGE_NOTES_BYTES: usize = 4 << 20;
/// The maximum length of a text field, such as a label or a description.
pub(crate) const TEXT_BYTES_MAX: usize = 4 << 10;
/// The maximum size of a job's parameters, position or message.
pub(crate) const JOB_TEXT_BYTES_MAX: usize = 1 << 20;
/// The number of sequence numbers that a session accepts, starting at its lowest unanswered one.
pub(crate) const SESSION_WINDOW: u64 = 4_096;
/// The number of deleted rows after which a cleanup command stops, once it has finished the current
/// item.
pub(crate) const ROWS_DELETED_MAX: u64 = 8_192;
/// The maximum number of groups in a cluster.
pub(crate) const GROUPS_MAX: u64 = 64;
/// The maximum number of former device sets per placement group.
pub(crate) const PAST_SETS_MAX: usize = 256;
/// The maximum number of placement groups that a pool can be split into.
pub(crate) const PLACEMENT_GROUPS_MAX: u32 = 16_384;
/// The maximum number of roots per workspace.
pub(crate) const WORKSPACE_ROOTS_MAX: usize = 64;
/// The maximum number of items per page.
pub const PAGE_MAX: usize = 1_000;
/// The maximum number of chunks in one answer.
pub(crate) const CHUNKS_ANSWERED_MAX: usize = 1_024;
/// The largest clock value accepted, in microseconds. It leaves enough headroom that stamps never
/// overflow.
pub(crate) const CLOCK_MAX: u64 = 1 << 62;
/// The retention period for the results of idempotent requests.
pub(crate) const IDEMPOTENT_SECONDS: u64 = 24 * 3_600;
/// The retention period for audit records.
pub(crate) const AUDIT_SECONDS: u64 = 90 * 24 * 3_600;
/// The default maximum number of audit records per group. The oldest are dropped first.
pub(crate) const AUDIT_LINES_MAX: u64 = 10_000_000;
/// The maximum number of steps in a batch: two for each entry that a command may touch, plus one
/// precondition.
pub(crate) const BATCH_STEPS_MAX: usize = 20_001;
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
/// The maximum number of locks in a datasource.
pub(crate) const LOCKS_MAX: usize = 10_000;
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
pub(crate) const TAGS_MAX: usize = 10_000;
/// The maximum length of a tag.
pub(crate) const TAG_BYTES_MAX: usize = 128;
