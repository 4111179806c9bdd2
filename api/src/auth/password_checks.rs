//! Decides whether and when the password of a user or a link is checked.
//!
//! Invariants:
//! - A password that is remembered for an address is accepted there before any queue. Only wrong
//!   passwords for the same login from the same address can prevent that.
//! - An attempt counts as a failure only once its hash begins. A refusal by the node, or a client
//!   that gives up waiting, therefore counts against neither the login nor the address.
//! - Every other attempt passes the same queues and costs the same hash, whether or not its login
//!   exists or is remembered. Only a flood of an account's right passwords changes its rank.

use std::net::IpAddr;

use skep_admission::Limit;
use skep_admission::budget::{network_of, subnet_of};
use skep_admission::fair_queue::FairQueue;
use skep_ports::Random;
use skep_ports::error_code::Failure;
use skep_ports::secret::Secret;
use tokio::time::{Instant, sleep, timeout_at};

use crate::auth::attempts::{Attempts, Pace, Standing};
use crate::auth::password::{Passwords, too_many_checks};
use crate::auth::remembered::{Recall, RememberedPasswords, StoredPassword};
use crate::auth::sign_in_queue;
use crate::limits;

/// A password that a client has sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PasswordAttempt<'a> {
    pub(crate) login: &'a str,
    /// `None` if no password is right for this login.
    pub(crate) stored: Option<StoredPassword<'a>>,
    pub(crate) password: &'a Secret,
    pub(crate) remote: IpAddr,
    /// The time at which the attempt is refused if it is still queued.
    pub(crate) deadline: Instant,
}

/// The result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PasswordVerdict {
    /// The password is right, and needed no hash.
    Remembered,
    Right,
    Wrong,
}

/// The cache, the counts and the queues that all attempts on a node share.
pub(crate) struct PasswordChecks {
    pub(super) passwords: Passwords,
    pub(super) attempts: Attempts,
    remembered: RememberedPasswords,
    addresses: FairQueue<IpAddr>,
    /// Lets each site ([`network_of`]) have only one attempt in the queues of the hashers.
    sites: FairQueue<IpAddr>,
}

impl PasswordChecks {
    pub(crate) fn new(random: &dyn Random) -> Self {
        Self {
            passwords: Passwords::default(),
            attempts: Attempts::default(),
            remembered: RememberedPasswords::new(random, limits::PASSWORDS_REMEMBERED),
            addresses: FairQueue::per_holder(Limit::SignInQueue),
            sites: FairQueue::per_holder(Limit::SignInQueue),
        }
    }

    /// Checks a password.
    ///
    /// # Errors
    /// `TooManyAttempts` if the login is blocked for the address, or the address's queue is full.
    /// `TooBusy` if the node's queue is full, or the deadline has passed.
    pub(crate) async fn check(
        &self,
        attempt: PasswordAttempt<'_>,
    ) -> Result<PasswordVerdict, Failure> {
        let PasswordAttempt { login, stored, password, remote, deadline } = attempt;
        self.attempts.check(login, remote, Instant::now())?;
        let recalled = self.recall(attempt);
        if recalled == Recall::Right {
            return Ok(PasswordVerdict::Remembered);
        }
        let _address =
            wait_until(deadline, sign_in_queue::turn(&self.addresses, subnet_of(remote))).await??;
        self.attempts.check(login, remote, Instant::now())?;
        // An earlier request of the same burst may have verified the password meanwhile.
        if recalled == Recall::Absent && self.recall(attempt) == Recall::Right {
            return Ok(PasswordVerdict::Remembered);
        }
        if self.attempts.pace(remote, Instant::now()) == Pace::AfterPause {
            Limit::PasswordGuesses.count_wait();
            sleep(limits::ATTEMPT_PAUSE).await;
        }
        let _site = wait_until(deadline, self.sites.wait(network_of(remote))).await?;
        let hasher = wait_until(deadline, self.passwords.reserve(self.standing(attempt))).await??;
        self.attempts.begin(login, remote, Instant::now())?;
        if stored.is_none() {
            self.attempts.mark_unknown(login, remote);
        }
        let phc = stored.map(|stored| stored.phc.to_owned());
        let verified = hasher.verify(password.clone(), phc).await;
        let is_right = verified.inspect_err(|_| self.attempts.withdraw(login, remote))?;
        let Some(stored) = stored.filter(|_| is_right) else { return Ok(PasswordVerdict::Wrong) };
        self.attempts.succeeded(login, remote);
        self.attempts.count_hash(stored.payer, Instant::now());
        self.remembered.remember(stored, remote, password, Instant::now());
        Ok(PasswordVerdict::Right)
    }

    fn standing(&self, attempt: PasswordAttempt<'_>) -> Standing {
        let now = Instant::now();
        if attempt.stored.is_some_and(|stored| self.attempts.has_many_hashes(stored.payer, now)) {
            return Standing::Suspect;
        }
        self.attempts.standing(attempt.remote, now)
    }

    fn recall(&self, attempt: PasswordAttempt<'_>) -> Recall {
        attempt.stored.map_or(Recall::Absent, |stored| {
            self.remembered.recall(stored, attempt.remote, attempt.password, Instant::now())
        })
    }
}

async fn wait_until<F: Future>(deadline: Instant, turn: F) -> Result<F::Output, Failure> {
    timeout_at(deadline, turn).await.map_err(|_elapsed| too_many_checks())
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};
    use std::sync::LazyLock;
    use std::time::Duration;

    use futures_util::FutureExt;
    use skep_placement::ids::RecordId;
    use tokio::task::unconstrained;

    use super::PasswordVerdict::{Remembered, Right, Wrong};
    use super::{Instant, IpAddr, PasswordAttempt, PasswordChecks, Secret, StoredPassword, limits};
    use crate::auth::attempts::Standing;
    use crate::auth::password::{ReservedHasher, hash_password};
    use crate::auth::remembered::tests::Zeros;
    use skep_ports::error_code::ErrorCode;

    const OFFICE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
    static RIGHT: LazyLock<Secret> = LazyLock::new(|| Secret::new("correct horse".to_owned()));
    static WRONG: LazyLock<Secret> = LazyLock::new(|| Secret::new("wrong horse".to_owned()));
    static PHC: LazyLock<String> = LazyLock::new(|| hash_password(&RIGHT, [3; 16]).unwrap());

    fn alice(password: &Secret, remote: IpAddr) -> PasswordAttempt<'_> {
        let stored = Some(StoredPassword { phc: &PHC, revision: 1, payer: RecordId([1; 16]) });
        let deadline = Instant::now() + Duration::from_secs(600);
        PasswordAttempt { login: "alice", stored, password, remote, deadline }
    }

    fn invented(remote: IpAddr) -> PasswordAttempt<'static> {
        PasswordAttempt { login: "invented", stored: None, ..alice(&WRONG, remote) }
    }

    async fn occupy_hashers(checks: &PasswordChecks) -> Vec<ReservedHasher> {
        let mut hashers = Vec::new();
        for _ in 0..limits::PASSWORD_CHECKS {
            hashers.push(checks.passwords.reserve(Standing::Good).await.unwrap());
        }
        hashers
    }

    /// Starts an attempt, which must have to wait.
    fn queued<'a>(checks: &'a PasswordChecks, attempt: PasswordAttempt<'a>) -> impl Sized + 'a {
        let mut waiting = Box::pin(checks.check(attempt));
        assert!(unconstrained(&mut waiting).now_or_never().is_none(), "it is not queued");
        waiting
    }

    #[tokio::test]
    async fn a_remembered_password_passes_a_flood_and_guesses_from_elsewhere() {
        let checks = PasswordChecks::new(&Zeros);
        assert_eq!(checks.check(alice(&RIGHT, OFFICE)).await, Ok(Right));
        for _ in 0..limits::ATTEMPTS_PER_LOGIN {
            assert_eq!(checks.check(alice(&WRONG, [10, 0, 0, 2].into())).await, Ok(Wrong));
        }
        let _hashers = occupy_hashers(&checks).await;
        let _flood: Vec<_> =
            (0..limits::SIGN_INS_WAITING).map(|_| queued(&checks, invented(OFFICE))).collect();
        assert_eq!(checks.check(alice(&RIGHT, OFFICE)).now_or_never(), Some(Ok(Remembered)));
        let refusal = checks.check(invented(OFFICE)).await.expect_err("the queue is full");
        assert_eq!(checks.check(alice(&WRONG, OFFICE)).await, Err(refusal), "it reveals the login");
    }

    #[tokio::test]
    async fn attempts_that_are_refused_or_abandoned_in_a_queue_are_not_counted() {
        let checks = PasswordChecks::new(&Zeros);
        let hashers = occupy_hashers(&checks).await;
        for _ in 0..limits::ATTEMPTS_PER_LOGIN {
            drop(queued(&checks, alice(&RIGHT, OFFICE)));
            let late = PasswordAttempt { deadline: Instant::now(), ..alice(&RIGHT, OFFICE) };
            assert_eq!(checks.check(late).await.unwrap_err().code, ErrorCode::TooBusy);
        }
        let flood: Vec<_> = (0..=u8::MAX)
            .take(limits::PASSWORD_CHECKS_WAITING)
            .map(|number| queued(&checks, invented([10, 1, 0, number].into())))
            .collect();
        for _ in 0..limits::ATTEMPTS_PER_LOGIN {
            let refusal = checks.check(alice(&RIGHT, OFFICE)).await.unwrap_err();
            assert_eq!(refusal.code, ErrorCode::TooBusy);
        }
        drop((flood, hashers));
        assert_eq!(checks.attempts.standing(OFFICE, Instant::now()), Standing::Good);
        assert_eq!(checks.check(alice(&RIGHT, OFFICE)).await, Ok(Right));
    }

    #[tokio::test]
    async fn the_right_passwords_of_one_account_cannot_fill_the_queue_of_the_hashers() {
        let checks = PasswordChecks::new(&Zeros);
        for number in (0..=u8::MAX).take(limits::HASHES_UNSUSPECTED as usize) {
            assert_eq!(checks.check(alice(&RIGHT, [10, 2, 0, number].into())).await, Ok(Right));
        }
        let _hashers = occupy_hashers(&checks).await;
        let _flood: Vec<_> = (0..=u8::MAX)
            .take(limits::PASSWORD_CHECKS_WAITING)
            .map(|number| queued(&checks, alice(&RIGHT, [10, 1, 0, number].into())))
            .collect();
        let stored = Some(StoredPassword { phc: &PHC, revision: 1, payer: RecordId([2; 16]) });
        queued(&checks, PasswordAttempt { login: "bob", stored, ..alice(&RIGHT, OFFICE) });
    }

    #[tokio::test]
    async fn one_site_cannot_fill_the_queues_of_the_hashers() {
        for failures in [0, limits::ATTEMPTS_UNSUSPECTED] {
            let checks = PasswordChecks::new(&Zeros);
            let subnet = |number| IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 1, number, 0, 0, 0, 1));
            for _ in 0..failures {
                checks.attempts.begin("typo", OFFICE, Instant::now()).unwrap();
                checks.attempts.begin("typo", subnet(0), Instant::now()).unwrap();
            }
            let _hashers = occupy_hashers(&checks).await;
            let _flood: Vec<_> = (0..256).map(|it| queued(&checks, invented(subnet(it)))).collect();
            queued(&checks, alice(&RIGHT, OFFICE));
        }
    }
}
