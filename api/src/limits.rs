//! The bounds on every queue, body, name, timeout and retry in this crate.

use std::time::Duration;

mod accounts;
mod connections;
mod connectors;
mod s3;
mod scans;
mod sign_in;

pub use accounts::*;
pub use connections::*;
pub use connectors::*;
pub use s3::*;
pub use scans::*;
pub use sign_in::*;

/// The deadline for all metadata operations of one request. It restarts after a body is read.
pub const METADATA_WAIT: Duration = Duration::from_millis(4_000);
/// The time that each step of a batch adds to that deadline.
pub const BATCH_STEP_WAIT: Duration = Duration::from_millis(2);
/// The time for which a job waits for a group that it reads. No client is waiting for an answer.
pub const JOB_READ_WAIT: Duration = Duration::from_secs(600);
/// The timeout for one command of a job.
pub const JOB_STEP_WAIT: Duration = Duration::from_secs(10);
/// The wait for a small body, after which its upload notes the entries on its path.
pub const PROMPT_BODY_WAIT: Duration = Duration::from_millis(50);

/// The time for which the authentication of a request waits for a small body.
pub const EARLY_BODY_WAIT: Duration = Duration::from_millis(2);

/// The number of pairs of credentials and path whose groups a node remembers.
pub const GROUP_GUESSES_MAX: usize = 50_000;
/// The number of datasources' groups whose read ids a request fetches on a guess.
pub(crate) const GUESSED_GROUPS_MAX: usize = 16;
/// The time after which a slow request fetches a read id again. No guarantee depends on it.
pub(crate) const READ_ID_KEPT: Duration = Duration::from_millis(500);
/// The idle timeout while receiving a body.
pub const BODY_SILENCE: Duration = Duration::from_secs(60);
/// The timeout for receiving a small body, or the start of any buffered body.
pub const SMALL_BODY_WAIT: Duration = Duration::from_secs(30);
/// The timeout for receiving a large buffered body.
pub const BODY_WAIT: Duration = Duration::from_secs(120);
/// The maximum time that a buffered body waits for memory.
pub const BODY_MEMORY_WAIT: Duration = Duration::from_secs(4);
/// The maximum number of body bytes buffered before the sender has authenticated.
pub const ANONYMOUS_BODY_BYTES: usize = 8 * 1024;
/// The number of pieces in which a buffered or drained body may arrive, however small they are.
pub const BODY_PIECES_FREE: usize = 128;
/// The number of bytes that such a body must have for each further piece.
pub const BODY_PIECE_BYTES_MIN: usize = 256;
/// The default limit on the total size of all buffered bodies.
pub const BODIES_BYTES: usize = 32 * 1024 * 1024;
/// The size of buffered bodies that an account gets even if others have used up that limit.
pub const BODIES_BYTES_ALLOWANCE: usize = 64 * 1024;
/// The number of uploads outside their budget that are shared by the further addresses of accounts.
pub const UPLOADS_SPARE: usize = 32;
/// The memory for the buffers of all uploads, as a multiple of the limit on buffered bodies.
pub const UPLOAD_BUFFERS_FACTOR: usize = 4;
/// The estimated buffers of one upload: the connection's own, and two pieces read from it.
pub const UPLOAD_BUFFER_BYTES: usize = 3 * HEAD_BYTES;
/// The estimated buffers of an upload in a form, including those of its parser.
pub const FORM_BUFFER_BYTES: usize = 512 * 1024;
/// The initial size of the buffer for a JSON response. It holds one entry with its usual notes.
pub(crate) const JSON_ANSWER_BYTES_USUAL: usize = 1024;
/// The maximum size of a JSON or form body.
pub const JSON_BODY_BYTES: usize = 4 * 1024 * 1024;
/// The maximum number of JSON values that are parsed before the sender has authenticated.
pub const ANONYMOUS_JSON_VALUES: usize = 64;
/// The estimated memory of one parsed JSON value.
pub const PARSED_VALUE_BYTES: usize = 128;
/// The number of values that a JSON body may contain, however short it is.
pub const JSON_VALUES_FREE: usize = 4_096;
/// The number of body bytes required for each JSON value beyond [`JSON_VALUES_FREE`].
pub const JSON_BYTES_PER_VALUE: usize = 8;
/// The maximum size of a WebDAV request's XML body.
pub const XML_BODY_BYTES: usize = 32 * 1024;
/// The maximum number of tags in an XML body.
pub const XML_TAGS: usize = 512;
/// The maximum number of attributes and namespace declarations in an XML body.
pub const XML_ATTRIBUTES: usize = 512;
/// The maximum length of a namespace prefix.
pub const XML_PREFIX_BYTES: usize = 64;
/// The maximum total size of the escaped namespaces of all elements in an XML body.
pub const XML_NAMESPACES_BYTES: usize = 64 * 1024;
/// The maximum total size of the properties that one request sets, as XML.
pub const PROPERTY_PATCH_BYTES: usize = 256 * 1024;
/// The maximum memory for the copies of one path in a command that changes many of its notes.
pub const REPEATED_PATH_BYTES: usize = 512 * 1024;
/// The maximum size of a WebDAV property, as XML.
pub const PROPERTY_BYTES: usize = 8 * 1024;
/// The length to which request paths are truncated in the log.
pub const PATH_LOGGED_BYTES: usize = 1024;
/// The maximum length of a login, a label or a similar name.
pub const NAME_BYTES: usize = 255;
/// The maximum number of components in a path.
pub const PATH_DEPTH: usize = 256;
/// The maximum length of a path that a client sends. Answers repeat it for each entry below it.
pub const PATH_BYTES: usize = 4_096;
/// The estimated memory for one name of a path in a request body, with all its copies.
pub const PARSED_NAME_BYTES: usize = 96;
/// The quarters of all that memory which are working memory: proofs, results, responses and the
/// state of sockets together.
pub(crate) const WORKING_QUARTERS: usize = 3;
/// The maximum total size of the responses that users and link visitors have not read yet.
pub const RESPONSES_BYTES: usize = 256 << 20;
/// The size of responses, and of collected results, that an account gets even if others have used
/// up their budget.
pub const RESULTS_BYTES_ALLOWANCE: usize = 1 << 20;
/// The size up to which a response, or a piece of one, does not count towards that limit.
pub const RESPONSE_BYTES_FREE: usize = 32 * 1024;
/// The maximum number of paths in one request.
pub const PATHS_PER_REQUEST: usize = 1_000;
/// The allowed lengths of the parts of a resumable upload.
pub const UPLOAD_PART_BYTES: std::ops::RangeInclusive<u32> = 64 << 10..=32 << 20;
/// The maximum number of parts of a resumable upload.
pub const UPLOAD_PARTS: u64 = 1 << 20;
/// The time after its last use at which a resumable upload expires.
pub const RESUMABLE_UPLOAD_LEASE: Duration = Duration::from_secs(24 * 3_600);
/// The lifetime of a signed path to content.
pub const SIGNED_PATH_LIFETIME: Duration = Duration::from_secs(600);
/// The maximum length of a signed path. Proxies commonly refuse longer addresses.
pub const SIGNED_PATH_BYTES: usize = 8_000;
/// The maximum number of entries in one page of a listing.
pub const PAGE_ENTRIES: u32 = 1_000;
/// The maximum number of page boundaries that a node caches to speed up paging.
pub const PAGE_HINTS: usize = 4_096;
/// The age at which an instant is in the past for every clock in the cluster. No new command can
/// then be stamped before it, so the state at that instant can no longer change.
pub const SETTLED_MICROS: u64 = 20_000_000;
/// The maximum number of folder entries sorted in memory.
pub const SORTED_ENTRIES: usize = 10_000;
/// The maximum number of items of one recycle bin in the overview of all bins.
pub(crate) const BIN_ITEMS_SHOWN: u32 = 5_000;
/// The number of items after which the overview of all recycle bins only counts further ones.
pub(crate) const BINS_ITEMS_SHOWN: usize = 15_000;
/// The maximum size of the entries, paths and notes that one request collects in memory.
pub const COLLECTED_BYTES: usize = 64 * 1024 * 1024;
/// The size of results that a request may collect without charging the node's budget.
pub const COLLECTED_BYTES_FREE: usize = 1024 * 1024;
/// The same allowance for one page of a listing. It is smaller, because a client can keep thousands
/// of pages in memory at once.
pub const LISTING_BYTES_FREE: usize = 64 * 1024;
/// The node's budget for the collected results of all requests.
pub const COLLECTED_BYTES_PER_NODE: usize = 2 * COLLECTED_BYTES;
/// The time for which a zip download may stall before other users can reclaim its memory.
pub const ARCHIVE_STALL: Duration = Duration::from_secs(10);
/// The maximum number of chunks in the first page of a manifest.
pub const CHUNKS_PER_PAGE: u32 = 256;
/// The maximum length of a client-supplied request id.
pub const REQUEST_ID_BYTES: usize = 64;
/// The maximum number of home folders whose existence is cached.
pub const HOMES_REMEMBERED: usize = 10_000;
/// The maximum number of names tried for a copy in the same folder as its source.
pub const COPY_NAMES: u32 = 100;
/// The maximum number of concurrent jobs per node.
pub const JOBS_AT_ONCE: usize = 8;
/// The threshold for sharing job slots: once a node runs this many jobs, it starts new ones only
/// for accounts that have no job running there.
pub const JOBS_WITHOUT_SHARING: usize = 2;
/// The maximum number of unfinished copy, move and restore jobs per account.
pub const JOBS_PER_USER: usize = 100;
/// The size of parameters above which a job counts as large.
pub(crate) const LARGE_JOB_BYTES: usize = 4 << 10;
/// The total size of parameters that an account's unfinished jobs may reach before further large
/// jobs are refused.
pub(crate) const JOB_BYTES_PER_USER: usize = 1 << 20;
/// The length at which a job's message is cut off.
pub const JOB_MESSAGE_BYTES: usize = 4 << 10;
/// The maximum number of jobs in a listing.
pub const JOBS_LISTED: usize = 500;
/// The duration of a job's lease.
pub const JOB_LEASE: Duration = Duration::from_secs(12);
/// The time for which a move may show its item in two datasources before a deletion in one of them
/// counts as that of a duplicate.
pub const MOVE_OVERLAP: Duration = Duration::from_secs(2);
/// The maximum time for which the move of one item waits for a backup's snapshots.
pub const BACKUP_WAIT: Duration = Duration::from_secs(30);
/// The interval at which such a move checks whether it may continue.
pub const BACKUP_POLL: Duration = Duration::from_millis(250);
/// The interval at which a job saves its progress.
pub const JOB_REPORT: Duration = Duration::from_secs(3);
/// The interval at which a node looks for jobs with expired leases.
pub const JOB_SEARCH: Duration = Duration::from_secs(1);
/// The maximum number of commands in flight per job.
pub const JOB_COMMANDS: usize = 32;
/// The maximum number of retries of a job's command while the cluster is unavailable.
pub const JOB_TRIES: u32 = 60;
/// The time for which a job is kept after it has ended.
pub const JOB_RETENTION: Duration = Duration::from_secs(7 * 24 * 3_600);
/// The interval at which old jobs and expired tokens are deleted.
pub const HOUSEKEEPING: Duration = Duration::from_secs(600);
/// The number of entries in the system group after which that happens sooner.
pub(crate) const HOUSEKEEPING_ENTRIES: u64 = 4_000;
/// The maximum number of jobs or tokens deleted by one command.
pub const HOUSEKEEPING_STEP: u32 = 500;
/// The maximum time that a WebDAV request waits for the job it started.
pub const DAV_JOB_WAIT: Duration = Duration::from_secs(120);
/// The time for which desktop sync clients are still shown a workspace whose access has ended.
pub(crate) const DESKTOP_STUB_TIME: Duration = Duration::from_secs(30 * 86_400);
/// The maximum number of jobs that the retries of a WebDAV request with one idempotency key start.
pub const DAV_JOBS_PER_KEY: usize = 16;
/// The maximum number of users in one page of a listing.
pub const USERS_LISTED: usize = 1_000;
/// The interval at which open streams are reauthorized, so that a revocation stops them within a
/// minute.
pub const STREAM_RIGHTS_CHECK: Duration = Duration::from_secs(30);
/// The maximum number of bytes drained from the body of a refused request.
pub const LEFTOVER_BYTES: usize = 4 * 1024 * 1024;
/// The maximum time spent draining the body of a refused request.
pub const LEFTOVER_WAIT: Duration = Duration::from_secs(1);
/// The maximum time for which the node discards what a refused client still sends.
pub const LINGER_WAIT: Duration = Duration::from_secs(5);
/// The maximum length of a `Location` header. By default, nginx has 4 KiB for all headers together.
pub const LOCATION_BYTES: usize = 2_048;
/// The maximum length of an `Idempotency-Key`.
pub const IDEMPOTENCY_KEY_BYTES: usize = 255;
/// The maximum number of files scanned by one query of a policy preview.
pub const PREVIEW_FILES: u32 = 1_000;
/// The maximum number of client-defined attributes per workspace.
pub const WORKSPACE_ATTRIBUTES: usize = 64;
/// The maximum size of one workspace attribute.
pub const WORKSPACE_ATTRIBUTE_BYTES: usize = 4_096;
/// The maximum number of steps in a batch.
pub const BATCH_STEPS: usize = 10_000;
/// The maximum number of parent folders that the recursive steps of a batch may have to create.
pub const BATCH_PARENTS: usize = 20_000;
/// The number of steps up to which a batch never waits for memory.
pub(crate) const BATCH_STEPS_FREE: usize = 128;
/// The estimated memory of one step, from its proof to its rows and its part of the answer.
pub(crate) const BATCH_STEP_BYTES: usize = 16 << 10;
/// The default memory for all larger batches.
pub(crate) const BATCHES_BYTES: usize = 384 << 20;
/// The maximum time that a batch waits for that memory. Proxies commonly give up after a minute.
pub(crate) const BATCH_MEMORY_WAIT: Duration = Duration::from_secs(30);
/// The maximum number of a restore's batches that leave no fewer differences than before.
pub(crate) const RESTORE_STEPS: usize = 1_000;
/// The maximum size of a note's value.
pub const NOTE_BYTES: usize = 64 * 1024;
/// The maximum number of notes that a search returns.
pub const NOTES_FOUND: usize = 10_000;
/// The maximum number of datasources queried concurrently to find an entry by id.
pub const DATASOURCE_LOOKUPS: usize = 8;
/// The maximum number of state lists in an `If` header, and of conditions in each list.
pub const STATE_TESTS: usize = 64;
/// The maximum number of lock tokens per request.
pub const LOCK_TOKENS: usize = 256;
/// The size of the locks after which a WebDAV listing shows no further ones for an entry.
pub const LOCKS_SHOWN_BYTES: usize = 64 * 1024;
/// The lifetime of a lock if the client does not specify one.
pub const LOCK_SECONDS: u64 = 600;
/// The maximum lifetime of a lock.
pub const LOCK_SECONDS_MAX: u64 = 7 * 24 * 3_600;
/// The maximum number of changes per feed response, and of feed rows scanned per query.
pub const FEED_CHANGES: u32 = 1_000;
/// The maximum number of feed pages scanned before responding.
pub const FEED_PAGES: u32 = 10;
/// The number of changes per feed response if the client does not specify one.
pub const FEED_CHANGES_DEFAULT: u32 = 100;
/// The maximum duration of a long poll for changes.
pub const FEED_WAIT: Duration = Duration::from_secs(60);
/// The interval at which an idle change stream reports its position.
pub const FEED_HEARTBEAT: Duration = Duration::from_secs(15);
/// The minimum interval between feed queries while changes keep arriving.
pub const FEED_PAUSE: Duration = Duration::from_millis(20);
/// The same interval on a node that has no replica of the group.
pub const REMOTE_FEED_PAUSE: Duration = Duration::from_millis(100);
/// The same interval for each waiting follower. Every change wakes them all, if only briefly.
pub(crate) const FEED_PAUSE_PER_FOLLOWER: Duration = Duration::from_micros(25);
/// The number of pages that a node keeps for the followers of one group.
pub(crate) const SHARED_PAGES_MAX: usize = 256;
/// The memory of those pages together.
pub(crate) const SHARED_PAGES_BYTES: usize = 2 << 20;
/// The number of changed entries after which a node's watch on a group wakes all its followers.
pub const WATCHED_ENTRIES_MAX: usize = 4_096;
/// The feed polling interval while no replica can notify the node.
pub const FEED_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The time for which rendered metrics are cached.
pub const METRICS_SHARED: Duration = Duration::from_millis(200);
/// The default limit on change streams, sockets and long polls per node.
pub const FEEDS_OPEN: usize = 1_024;
/// The number of feeds per user that are exempt from the fairness rule.
pub const FEEDS_MODEST: usize = 16;
/// The number of feeds that an account gets even if others have reached the node's limit.
pub const FEEDS_ALLOWANCE: usize = 8;
/// The maximum number of unauthenticated event sockets.
pub const ANONYMOUS_SOCKETS: usize = 256;
/// The number of unauthenticated sockets per address that are exempt from the fairness rule.
pub const ANONYMOUS_SOCKETS_MODEST: usize = 8;
/// The maximum size of a client message on the event socket.
pub const SOCKET_MESSAGE_BYTES: usize = 2_048;
/// The time that an event socket client gets to authenticate.
pub const SOCKET_SUBSCRIBE_WAIT: Duration = Duration::from_secs(30);
/// The maximum time that an event socket client may be unresponsive (even to pings) or remain
/// unsubscribed.
pub const SOCKET_SILENCE: Duration = Duration::from_secs(60);
/// The timeout for sending on the event socket.
pub const SOCKET_SEND_WAIT: Duration = Duration::from_secs(30);
/// The maximum number of queued events per socket.
pub const SOCKET_EVENTS: usize = 64;
/// The maximum total size of the messages that wait for the clients of all sockets.
pub const SOCKET_MESSAGES_BYTES: usize = 128 << 20;
/// The maximum memory for the shares that all sockets follow or chat in.
pub const SOCKET_SHARES_BYTES: usize = 128 << 20;
/// The estimated memory of the task that follows one root for a socket.
pub const SOCKET_FOLLOWER_BYTES: usize = 6 << 10;
/// An account gets each of those totals divided by this number, even if others have taken all.
pub const SOCKET_MESSAGES_ALLOWANCE_DIVISOR: usize = 128;
/// The maximum number of roots that one event socket follows. It names the workspaces of the rest.
pub const SOCKET_WORKSPACES: usize = 128;
/// The maximum number of refusals queued for the audit log per node. Further ones are dropped and
/// counted.
pub const REFUSALS_WAITING: usize = 4_096;
/// The maximum number of kinds of anonymous refusal that get their own audit records per
/// [`ANONYMOUS_REFUSAL_WINDOW`]. All other kinds share one counter.
pub const ANONYMOUS_REFUSAL_KINDS: usize = 16;
/// The window over which anonymous refusals are aggregated.
pub const ANONYMOUS_REFUSAL_WINDOW: Duration = Duration::from_secs(600);
/// The maximum length of a text field in an anonymous refusal. The client controls these fields.
pub const ANONYMOUS_REFUSAL_TEXT_BYTES: usize = 128;
/// The maximum number of refusals written to the audit log by one command.
pub const REFUSALS_PER_COMMAND: usize = 256;
/// The maximum length of a text field in an authenticated user's refusal.
pub const REFUSAL_TEXT_BYTES: usize = 1_024;
/// The interval at which queued refusals are written to the audit log.
pub const REFUSALS_WRITTEN: Duration = Duration::from_secs(1);
/// The timeout for flushing queued refusals during shutdown.
pub const REFUSALS_LAST_WAIT: Duration = Duration::from_secs(4);
/// The lifetime of a content lock. Editors renew it by taking it again.
pub const CONTENT_LOCK_SECONDS: u64 = 24 * 3_600;

/// The duration above which even a successful request is logged.
pub const SLOW_REQUEST: Duration = Duration::from_secs(2);

/// The maximum size of an image file that gets a thumbnail.
pub(crate) const THUMBNAIL_SOURCE_BYTES: u64 = 32 << 20;
/// The time that a request waits for its thumbnail.
pub(crate) const THUMBNAIL_WAIT: Duration = Duration::from_secs(30);
/// The number of thumbnails that a node makes at once, each for a different person.
pub(crate) const THUMBNAILS_AT_ONCE: usize = 2;

/// The number of missing assets for which a node asks its peers at once.
pub(crate) const PEER_ASSETS_AT_ONCE: usize = 4;

/// The time that a request waits for an asset from a peer.
pub(crate) const PEER_ASSET_WAIT: Duration = Duration::from_secs(2);

/// The maximum length of an asset's path.
pub(crate) const ASSET_PATH_BYTES: usize = 128;

/// The maximum total size of the assets from peers that a node keeps in memory.
pub(crate) const PEER_ASSETS_KEPT_BYTES: usize = 8 << 20;

/// The maximum number of a file's versions whose removal times are predicted.
pub(crate) const FORECAST_VERSIONS: usize = 100;

/// The maximum number of times that a forecast evaluates the policy.
pub(crate) const FORECAST_STEPS: usize = 700;

/// The maximum number of values in a cache of thumbnails or assets.
pub(crate) const CACHED_VALUES: usize = 4_096;

/// The maximum total size of the thumbnails that a node keeps in memory.
pub(crate) const THUMBNAILS_KEPT_BYTES: usize = 32 << 20;

/// The size above which a user's command is tried out before it enters the system group's log.
pub(crate) const REHEARSED_COMMAND_BYTES: usize = 8 << 10;
/// The maximum length of each fact about a request (such as its path) that security policies see.
pub const FACT_BYTES: usize = 256;
/// The maximum number of addresses that a request's headers report beside the trusted ones.
pub(crate) const FORWARDED_ADDRESSES: usize = 8;
/// The maximum number of rows in one answer about access rights.
pub const ACL_ROWS: usize = 10_000;
/// The maximum number of rows that one search for access rights examines.
pub const ACL_ROWS_EXAMINED: usize = 1_000_000;
/// The maximum number of queries in one search for access rights, and of actions in each.
pub const ACL_QUERIES: usize = 64;
/// The maximum number of restricted entries among which the status looks for single files.
pub(crate) const FILE_RULES_EXAMINED: usize = 10_000;
/// The maximum number of files with a rule of their own that the status names.
pub(crate) const FILE_RULES_SHOWN: usize = 20;
/// The number of restricted entries after which the closing of old copies stores its progress.
pub(crate) const COPY_CLOSING_STEP: usize = 100;
/// The maximum number of pages of similar names in which it looks for the copies of one file.
pub(crate) const COPY_CLOSING_PAGES: usize = 100;

/// The maximum number of items that one request selects for a share.
pub const SHARE_ROOTS: usize = 64;
/// The maximum number of members that one request names.
pub const SHARE_MEMBERS: usize = 1_001;
/// The maximum number of shares in one page of a list.
pub const SHARES_LISTED: usize = 200;
/// The number of characters of a cell's label that its slug and its folder use.
pub const CELL_NAME_CHARACTERS: usize = 50;
/// The highest number that is tried to make the name of a new folder unique.
pub const NUMBERED_FOLDERS: u32 = 100;
/// The maximum number of people that the preview of a cell counts.
pub const PEOPLE_PREVIEWED: usize = 10_000;
/// The maximum number of people that a cell's card counts.
pub(crate) const PEOPLE_COUNTED: usize = 200;
/// The number of links whose cookies a browser keeps over HTTPS. By default, nginx has 8 KiB for
/// all cookies together.
pub(crate) const LINKS_PER_BROWSER: usize = 24;
/// The lifetime of a link visitor's session.
pub const LINK_SESSION_LIFETIME: Duration = Duration::from_secs(24 * 3_600);
/// The maximum number of requests for unknown links from one address in [`ATTEMPT_WINDOW`].
pub const LINK_MISSES_PER_ADDRESS: u32 = 100;
/// The maximum number of downloads through links by one address in [`ATTEMPT_WINDOW`].
pub const LINK_DOWNLOADS_PER_ADDRESS: u32 = 10_000;
/// The number of entries on one page of a linked folder.
pub const LINK_PAGE_ENTRIES: u32 = 200;
/// The maximum length of the name that a link's visitor sends with an upload.
pub(crate) const SENDER_CHARACTERS: usize = 60;
/// The maximum number of items that one request selects for an archive.
pub const ARCHIVE_SELECTION: usize = 1_000;

/// The maximum size of a body that is parsed into a tree of values, which takes far more memory.
pub const JSON_TREE_BYTES: usize = 256 * 1024;
/// The amount of a text file that the web page shows, and the largest one that it edits.
pub const SHOWN_TEXT_BYTES: u64 = 1024 * 1024;
/// The maximum number of people in one imported file.
pub const IMPORTED_PEOPLE: usize = 2_000;
/// The number of lines of an imported file in which its header is looked for.
pub const IMPORT_TITLE_LINES: usize = 50;
/// The maximum number of recipients that a user can name in one request.
pub const MAIL_RECIPIENTS: usize = 20;
/// The maximum length of the note that a user adds to a mail.
pub const MAIL_NOTE_BYTES: usize = 2_000;
/// The length at which the text of a mail is cut.
pub const MAIL_TEXT_BYTES: usize = 8_000;
/// The maximum time for connecting and signing in to the SMTP server.
pub const SMTP_WAIT: Duration = Duration::from_secs(25);
/// The maximum time in which the server then accepts a mail. It may scan the mail first, and will
/// deliver it even if its client has given up.
pub(crate) const SMTP_ACCEPT_WAIT: Duration = Duration::from_secs(300);
/// The same for a test mail, whose result must arrive before a proxy gives up.
pub(crate) const SMTP_TEST_ACCEPT_WAIT: Duration = Duration::from_secs(30);
/// The time for connecting to the SMTP server. Each of its addresses gets an equal share.
pub(crate) const SMTP_CONNECT_WAIT: Duration = Duration::from_secs(12);
/// The maximum time for the answer to `QUIT`, which changes nothing.
pub(crate) const SMTP_QUIT_WAIT: Duration = Duration::from_secs(1);
/// The time before the end of its claim at which a node claims a mail again.
pub(crate) const MAIL_CLAIM_MARGIN: Duration = Duration::from_secs(30);
/// The maximum number of times that it tries so. Two renewals outlast the longest delivery.
pub(crate) const MAIL_CLAIM_RENEWALS: u32 = 4;
/// The number of attempts after which a mail is given up. They take about two days.
pub const MAIL_ATTEMPTS: u32 = 50;
/// The length at which the answer with an access token for SMTP is cut.
pub(crate) const MAIL_TOKEN_ANSWER_BYTES: usize = 64 << 10;
/// The interval at which each node looks for mail that is due.
pub const MAIL_SEARCH: Duration = Duration::from_millis(500);
/// The maximum size of the answer to a REST call from the command line.
pub const OPERATOR_ANSWER_BYTES: usize = 60 << 20;

/// The period within which a node audits repeated reads of one version by one user only once.
pub const AUDITED_READ_WINDOW: Duration = Duration::from_secs(600);
/// The bytes of one account's audit lines of reads and refusals, per node and
/// [`AUDIT_ALLOWANCE_WINDOW`], beyond which they count as bulk lines.
pub const AUDIT_ALLOWANCE_BYTES: usize = 128 << 10;
/// The period after which each account gets a new allowance of audit lines.
pub const AUDIT_ALLOWANCE_WINDOW: Duration = Duration::from_secs(600);
/// The maximum number of audited reads that a node remembers.
pub const AUDITED_READS_REMEMBERED: usize = 100_000;

/// The bytes that an account's unfinished uploads may take on a node, however small their quota is.
pub const ARRIVING_BYTES_FREE: u64 = 16 << 20;
/// The maximum length of a search of the audit log.
pub const AUDIT_QUERY_BYTES: usize = 4_096;
/// The maximum number of terms in a search of the audit log.
pub const AUDIT_QUERY_TERMS: usize = 64;
/// The maximum number of audit lines in one answer.
pub const AUDIT_PAGE_LINES: usize = 1_000;
/// The number of audit lines in an answer if the client does not choose one.
pub const AUDIT_PAGE_LINES_DEFAULT: usize = 100;
/// The number of audit lines that are fetched from a group at a time.
pub const AUDIT_LINES_PER_QUERY: u32 = 250;
/// The number of audit lines after which a search or a dry run stops reading.
pub const AUDIT_LINES_SEARCHED: u64 = 100_000;
/// The number of audit lines after which a count stops reading.
pub const AUDIT_LINES_COUNTED: u64 = 2_000_000;
/// An export also includes lines that are dated up to this long after it began. This margin is
/// needed because the groups' clocks may differ.
pub const AUDIT_EXPORT_LEEWAY_MICROS: u64 = 60_000_000;
/// The maximum number of audit lines in an XLSX file.
pub const AUDIT_WORKBOOK_ROWS: usize = 2_000_000;
/// The maximum number of audit lines in an XLSX file of an encrypted cluster.
pub(crate) const AUDIT_WORKBOOK_ROWS_IN_MEMORY: usize = 20_000;
/// The maximum number of XLSX files that a node builds at the same time.
pub const AUDIT_WORKBOOKS_AT_ONCE: usize = 2;
/// The number of examples that a dry run gives for each effect.
pub const DRY_RUN_EXAMPLES: usize = 20;
/// The number of entries after which a dry run of file rules stops looking them up.
pub const DRY_RUN_ENTRIES: usize = 2_000;
/// The maximum length of a share's label. Every entry of a listing repeats it.
pub const SHARE_LABEL_BYTES: usize = 255;
/// The maximum length of a share's description.
pub const SHARE_TEXT_BYTES: usize = 4 * 1024;
/// The estimated memory for one member or item on the card of a share, or for a found note.
pub const CARD_ROW_BYTES: usize = 2 * 1024;

/// The number of external users that one user may try to create in [`USER_CREATIONS_PERIOD`].
pub const USER_CREATIONS: u32 = 20;
/// The period in which attempts to create external users are counted.
pub const USER_CREATIONS_PERIOD: Duration = Duration::from_secs(3_600);
/// The maximum number of roles in a user's record, including teams and user groups.
pub const ROLES_SENT: usize = 256;
/// The maximum number of filters and ids in one search for people or workspaces.
pub const PEOPLE_FILTERS: usize = 256;
/// The maximum size of a search for people, which is compared with every user.
pub const PEOPLE_SEARCH_BYTES: usize = 32 << 10;
/// The maximum number of users, user groups or roles in one answer.
pub const PEOPLE_LISTED: usize = 10_000;
/// The time that an expensive read waits for its turn.
pub(crate) const SCAN_WAIT: Duration = Duration::from_secs(30);
/// The number of contacts in a page.
pub const CONTACTS_PAGE: usize = 100;
/// The time for which changes are batched before sockets check for changed jobs and workspaces.
pub const ACCOUNT_EVENTS_PAUSE: Duration = Duration::from_millis(250);
/// The time after which the follower of an idle inbox releases its view of the system group.
pub const INBOX_VIEW_AGE: Duration = Duration::from_secs(120);
/// The maximum number of rooms that one chat socket joins.
pub const SOCKET_ROOMS: usize = 16;
/// The memory for the records of the workspaces in which one socket chats.
pub const SOCKET_WORKSPACES_BYTES: usize = 256 << 10;
/// The timeout for asking other nodes who is in a chat.
pub const PRESENCE_WAIT: Duration = Duration::from_secs(1);
/// The minimum interval at which one socket makes its node ask the others who is in a chat.
pub const PRESENCE_PAUSE: Duration = Duration::from_millis(500);
/// The pause between two pages of the search for shares that have stopped working.
pub const SHARE_SWEEP_INTERVAL: Duration = Duration::from_secs(60);
/// The number of shares in one such page.
pub const SHARES_SWEPT: usize = 1_000;

/// The maximum length of the cookies that security policies see.
pub(crate) const COOKIES_BYTES: usize = 4_096;

/// The maximum number of notices that one mail lists.
pub(crate) const NOTICES_PER_MAIL: usize = 20;

/// The age in microseconds beyond which a notice is not mailed.
pub(crate) const NOTICE_MAIL_AGE_MICROS: u64 = 24 * 3_600 * 1_000_000;

/// The interval at which leaders look for notices to mail and for days to archive.
pub const ERRAND_INTERVAL: Duration = Duration::from_secs(60);

/// The delay in microseconds before a finished day is archived. After it, no group adds audit lines
/// to that day any more.
pub(crate) const AUDIT_ARCHIVE_DELAY_MICROS: u64 = 600 * 1_000_000;

/// The number of chunk records that are read for the size of one placement group, and again for
/// its queue.
pub(crate) const PLACEMENT_RECORDS_READ: u64 = 20_000;
/// The number of such records per query.
pub(crate) const PLACEMENT_RECORDS_PER_PAGE: u32 = 1_000;
