//! Limits on scans of a folder and of its recent changes, and on the notices that result.

use std::time::Duration;

/// The maximum number of feed pages that are read to find a folder's recent changes.
pub const RECENT_CHANGES_PAGES: u32 = 16;
/// The maximum size of the names in a folder's recent changes.
pub const RECENT_CHANGES_BYTES: usize = 1 << 20;
/// The maximum number of a workspace's roots whose recent changes one request reads.
pub const RECENT_CHANGES_ROOTS: usize = 16;
/// The maximum number of entries that one request walks, to add up sizes or to search the past.
pub const WALKED_ENTRIES_MAX: usize = 200_000;
/// The maximum number of a folder's members that a form selects for an archive.
pub(crate) const POSTED_SELECTION_NAMES: usize = 100_000;
/// The maximum size of that form.
pub(crate) const POSTED_SELECTION_BYTES: usize = 16 << 20;
/// The maximum number of extensions whose sizes are added up separately.
pub const USAGE_EXTENSIONS_MAX: usize = 1_000;
/// The maximum number of activities in a page. The count of unread activities is also capped at
/// this number.
pub const ACTIVITIES_PAGE: usize = 100;
/// The maximum number of inbox notices for which one request checks whether the caller may see
/// them.
pub const ACTIVITIES_EXAMINED: usize = 1_000;
/// The maximum number of reads per datasource that wait to be reported to watchers. It also limits
/// how many already reported reads a node remembers.
pub const WATCHED_READS_MAX: usize = 16_384;
/// The period within which a node reports repeated reads of one file by one user only once.
pub const WATCHED_READ_WINDOW: Duration = Duration::from_secs(600);
/// The interval at which the leader of a datasource turns new changes into notices.
pub const ACTIVITY_INTERVAL: Duration = Duration::from_millis(500);
/// The interval at which the leader of a datasource counts deleted and overwritten files.
pub(crate) const LOSS_INTERVAL: Duration = Duration::from_secs(1);
/// The period within which those losses add up.
pub(crate) const LOSS_WINDOW_MICROS: u64 = 600_000_000;
/// The number of files whose loss through one credential raises a notice.
pub(crate) const LOST_FILES: u64 = 200;
/// Like [`LOST_FILES`], for files that others created.
pub(crate) const LOST_FOREIGN_FILES: u64 = 20;
/// The pause between two notices about one credential.
pub(crate) const LOSS_QUIET_MICROS: u64 = 86_400_000_000;
/// The number of log entries whose losses a new leader counts again.
pub(crate) const LOSS_ENTRIES_REREAD: u64 = 2_000;
/// The age beyond which a loss is no longer counted.
pub(crate) const LOSS_AGE_MICROS_MAX: u64 = 3_600_000_000;
/// The number of credentials for which a node counts. It forgets the least active one first.
pub(crate) const LOSS_AUTHORS_MAX: usize = 4_096;
/// The maximum number of other people's teams that the preview of a cell describes.
pub(crate) const TEAMS_PREVIEWED: usize = 50;
/// The maximum number of members that it names for each of them.
pub(crate) const TEAM_MEMBERS_PREVIEWED: usize = 100;
/// The number of notices about single newcomers that one change of teams sends. Beyond it, each
/// cell's owner gets one notice about all of them.
pub(crate) const NEWCOMER_NOTICES: usize = 200;
/// The maximum number of users who are notified of one share.
pub const SHARE_NOTICES: usize = 10_000;
/// The number of new members above which a share is announced only in their inboxes, not by mail.
pub const SHARE_MAILS: usize = 50;
/// The time for which changes are batched before sockets check for new messages and notices.
pub const SIGNAL_PAUSE: Duration = Duration::from_millis(50);
/// The maximum number of shares that one page of the report of all shares looks at.
pub(crate) const REPORT_SHARES_EXAMINED: usize = 10_000;
/// The number of items and members at which such a page ends early.
pub(crate) const REPORT_PAGE_PARTS: usize = 2_000;
/// The maximum number of items whose paths one query of that report looks up.
pub(crate) const REPORT_ITEMS_LOCATED: usize = 100;
