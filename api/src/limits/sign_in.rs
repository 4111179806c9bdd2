//! The bounds on passwords, attempts to sign in, sessions and tokens.

use std::time::Duration;

/// The maximum number of concurrent password checks. Each takes 19 MiB.
pub const PASSWORD_CHECKS: usize = 2;
/// The maximum number of new passwords that are hashed concurrently, in addition to the password
/// checks.
pub const PASSWORD_CHANGES: usize = 1;
/// The maximum number of queued password checks per node.
pub const PASSWORD_CHECKS_WAITING: usize = 128;
/// The number of failed sign-ins within [`ATTEMPT_WINDOW`] after which an address, or its IPv6 /48,
/// queues behind all others.
pub const ATTEMPTS_UNSUSPECTED: u32 = 3;
/// The number of right passwords that are hashed for one account within [`ATTEMPT_WINDOW`], after
/// which its further ones queue behind all others.
pub const HASHES_UNSUSPECTED: u32 = 32;
/// The maximum number of queued password sign-ins per address.
pub const SIGN_INS_WAITING: usize = 128;
/// The maximum time that a password waits for its check.
pub const SIGN_IN_WAIT: Duration = Duration::from_secs(15);
/// The retry delay reported when an address's sign-in queue is full.
pub const SIGN_IN_RETRY: Duration = Duration::from_secs(2);
/// The maximum length of a password.
pub const PASSWORD_BYTES: usize = 1_024;
/// The minimum length of a new password.
pub const PASSWORD_CHARACTERS_MIN: usize = 8;
/// The time for which a verified password is cached after its last use from an address.
pub const PASSWORD_REMEMBERED: Duration = Duration::from_secs(7 * 24 * 3_600);
/// The maximum number of pairs of a login and an address for which a password is cached.
pub const PASSWORDS_REMEMBERED: usize = 20_000;
/// The maximum number of failed sign-ins per login and address within [`ATTEMPT_WINDOW`].
pub const ATTEMPTS_PER_LOGIN: u32 = 10;
/// The number of failed sign-ins per address within [`ATTEMPT_WINDOW`] after which each attempt is
/// delayed by [`ATTEMPT_PAUSE`].
pub const ATTEMPTS_PER_ADDRESS: u32 = 100;
/// The delay for sign-ins from an address with many failures.
pub const ATTEMPT_PAUSE: Duration = Duration::from_millis(200);
/// The window in which failed sign-ins are counted.
pub const ATTEMPT_WINDOW: Duration = Duration::from_secs(600);
/// The maximum number of rows in the table of failed sign-ins.
pub const ATTEMPTS_REMEMBERED: usize = 20_000;
/// The maximum length of a token sent by a client.
pub const TOKEN_BYTES: usize = 256;
/// The lifetime of an API session.
pub const SESSION_LIFETIME: Duration = Duration::from_secs(3_600);
/// The lifetime of a browser session.
pub const BROWSER_SESSION_LIFETIME: Duration = Duration::from_secs(8 * 3_600);
/// The lifetime of an access token.
pub const ACCESS_LIFETIME: Duration = Duration::from_secs(600);
/// The time after which an unused refresh token expires.
pub const REFRESH_LIFETIME: Duration = Duration::from_secs(60 * 24 * 3_600);
/// The time after which an unused document token expires.
pub const DOCUMENT_LIFETIME: Duration = Duration::from_secs(1_800);
/// The lifetime of an authorization code.
pub const CODE_LIFETIME: Duration = Duration::from_secs(60);
/// The time that a person has for one step of signing in.
pub const STEP_LIFETIME: Duration = Duration::from_secs(900);
/// The lifetime of a link for resetting a password.
pub const RESET_LIFETIME: Duration = Duration::from_secs(1_200);
/// The most accounts with one address that get a link for one request.
pub(crate) const RESET_ACCOUNTS: usize = 10;
/// The lifetime of an invitation.
pub const INVITATION_LIFETIME: Duration = Duration::from_secs(7 * 24 * 3_600);
/// The maximum length of the query of an OAuth authorization request.
pub const AUTHORIZATION_BYTES: usize = 2_048;
/// The maximum number of scopes per token.
pub const TOKEN_SCOPES: usize = 64;
/// The maximum length of a chain of personal tokens in which each ends with the one before it.
pub const TOKEN_CHAIN: usize = 8;
/// The number of sessions that one user may open from one address in [`SIGN_INS_PERIOD`].
pub const SIGN_INS: u32 = 500;
/// The period of [`SIGN_INS`].
pub const SIGN_INS_PERIOD: Duration = Duration::from_secs(120);
/// The time for a person to agree to a sync client, and then for the client to fetch its token.
pub const DEVICE_SIGN_IN_LIFETIME: Duration = Duration::from_secs(20 * 60);
