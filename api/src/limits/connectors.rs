//! The bounds on sign-in through OpenID providers and LDAP directories.

use std::time::Duration;

/// The maximum number of sign-ins for which a node asks one directory or provider at once.
pub const CONNECTOR_SIGN_INS: usize = 32;
/// The maximum time for connecting to a provider or a directory.
pub const CONNECTOR_WAIT: Duration = Duration::from_secs(5);
/// The default number of minutes between the synchronizations of a connector.
pub const CONNECTOR_SYNC_MINUTES: u32 = 10;
/// The number of people who may vanish from a directory at once, even if they are over a tenth.
pub const LEAVERS_UNSUSPECTED: usize = 2;
/// The maximum number of users in a directory, and also of their groups.
pub const DIRECTORY_ENTRIES: usize = 100_000;
/// The number of users in one page of a directory.
pub const DIRECTORY_PAGE: u16 = 500;
/// The maximum number of concurrent searches or commands of a synchronization.
pub const DIRECTORY_REQUESTS: usize = 16;
/// The maximum time for which a directory may be silent during a search or a password check.
pub const DIRECTORY_SEARCH_WAIT: Duration = Duration::from_secs(15);
/// The maximum time for the whole answer to one request to a directory.
pub(crate) const DIRECTORY_ANSWER_WAIT: Duration = Duration::from_secs(60);
/// The maximum time for reading a whole directory.
pub(crate) const DIRECTORY_READ_WAIT: Duration = Duration::from_secs(3_600);
/// The maximum size of one message of a directory, such as an entry.
pub(crate) const DIRECTORY_MESSAGE_BYTES: usize = 1 << 20;
/// The maximum nesting of such a message. An entry has five levels.
pub(crate) const DIRECTORY_MESSAGE_DEPTH: usize = 16;
/// The memory for a directory's answers during a sign-in, and also for what is kept of them.
pub(crate) const DIRECTORY_SIGN_IN_BYTES: usize = 8 << 20;
/// The memory for the answers that are arriving while a whole directory is read.
pub(crate) const DIRECTORY_ARRIVING_BYTES: usize = 64 << 20;
/// The memory for all users of a directory and their memberships.
pub(crate) const DIRECTORY_KEPT_BYTES: usize = 1 << 30;
/// The maximum time for all requests of one sign-in to a directory or a provider.
pub(crate) const CONNECTOR_SIGN_IN_WAIT: Duration = Duration::from_secs(60);
/// The number of people that the test of a directory shows.
pub const DIRECTORY_SAMPLE: usize = 5;
/// The time for which HTTP Basic accepts a password after a directory has checked it.
pub const DIRECTORY_PASSWORD_REMEMBERED: Duration = Duration::from_secs(300);
/// The time for which a password that a directory has refused is not sent to it again.
pub const DIRECTORY_REFUSAL_REMEMBERED: Duration = Duration::from_secs(300);
/// The same time for a password that is certainly wrong until its owner changes theirs. Directories
/// add up failures until there is a pause, which is often half an hour.
pub const DIRECTORY_WRONG_PASSWORD_REMEMBERED: Duration = Duration::from_secs(24 * 3_600);
/// The maximum time for one request to an OpenID provider.
pub const PROVIDER_WAIT: Duration = Duration::from_secs(10);
/// The maximum size of an answer of an OpenID provider.
pub const PROVIDER_ANSWER_BYTES: usize = 512 << 10;
/// The size of a browser's unfinished sign-ins at providers, above which the oldest are dropped.
/// Proxies often refuse a header of more than 8 KiB.
pub(crate) const PROVIDER_COOKIES_BYTES: usize = 4 << 10;
/// The maximum number of such sign-ins that are read from a request.
pub(crate) const PROVIDER_COOKIES_READ: usize = 32;
/// The time for which the endpoints of an OpenID provider are cached.
pub const PROVIDER_REMEMBERED: Duration = Duration::from_secs(60);
/// The default number of days after a sign-in at an OpenID provider for which tokens work.
pub const PROVIDER_TOKEN_DAYS: u32 = 30;
/// The default number of days without a sign-in at an OpenID provider that disable an account.
pub const PROVIDER_LEAVER_DAYS: u32 = 90;
