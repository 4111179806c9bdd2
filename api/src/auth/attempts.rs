//! Rate-limits failed sign-ins, using a bounded table on each node.
//!
//! Invariant: a login is blocked only by failures for that login, and only for the address they
//! came from. Neither other users behind the same address nor attackers elsewhere can lock a user
//! out.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard};

use skep_admission::Limit;
use skep_admission::budget::{network_of, subnet_of};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use crate::limits;

/// The key under which failures are counted: one login at an address, or the whole address. IPv6
/// addresses are grouped by /64.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum AttemptKey {
    Login(IpAddr, String),
    Address(IpAddr),
    /// An IPv6 /48, which one client can control.
    Site(IpAddr),
    /// Counts the right passwords that were hashed for an account, instead of failures.
    Account(RecordId),
}

#[derive(Clone, Copy, Debug)]
struct FailureCount {
    count: u32,
    first: Instant,
    /// True if no account has this login. Such a row does not slow down guesses at any real
    /// password, so it is evicted first.
    is_unknown: bool,
}

impl FailureCount {
    fn none(first: Instant) -> Self {
        Self { count: 0, first, is_unknown: false }
    }
}

/// Counts failed sign-ins within a time window.
#[derive(Debug, Default)]
pub struct Attempts {
    rows: Mutex<BTreeMap<AttemptKey, FailureCount>>,
}

/// The delay before an attempt's password is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// Check immediately.
    AtOnce,
    /// Pause first, because many sign-ins from this address have failed. The attempt is not
    /// refused, since the failures may be other people's.
    AfterPause,
}

/// The rank of an attempt in the queue of password checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// Few sign-ins from the address have failed recently.
    Good,
    /// The attempt may be a guess or part of a flood, so it queues behind all others.
    Suspect,
}

impl Attempts {
    /// Refuses an attempt if the login is blocked for this address.
    ///
    /// # Errors
    /// [`ErrorCode::TooManyAttempts`] with the time to wait.
    pub fn check(&self, login: &str, address: IpAddr, now: Instant) -> Result<(), Failure> {
        check_not_blocked(&self.rows(), login, address, now)
    }

    /// Counts an attempt as failed when its check begins, so that a guess counts even if the client
    /// disconnects before the answer.
    ///
    /// # Errors
    /// [`ErrorCode::TooManyAttempts`] with the time to wait, if too many attempts for this login
    /// have failed from this address.
    pub fn begin(&self, login: &str, address: IpAddr, now: Instant) -> Result<(), Failure> {
        let mut rows = self.rows();
        check_not_blocked(&rows, login, address, now)?;
        count(&mut rows, login_key(login, address), now);
        if let Some(site) = of_site(address) {
            count(&mut rows, site, now);
        }
        count(&mut rows, of_address(address), now);
        Ok(())
    }

    /// Returns the delay before the next attempt from an address.
    pub fn pace(&self, address: IpAddr, now: Instant) -> Pace {
        let failures = self.failures(&of_address(address), now);
        if failures < limits::ATTEMPTS_PER_ADDRESS { Pace::AtOnce } else { Pace::AfterPause }
    }

    /// Returns the standing of the next attempt from an address.
    pub fn standing(&self, address: IpAddr, now: Instant) -> Standing {
        let widest = of_site(address).unwrap_or_else(|| of_address(address));
        let failures = self.failures(&widest, now);
        if failures < limits::ATTEMPTS_UNSUSPECTED { Standing::Good } else { Standing::Suspect }
    }

    /// Counts the hash of a right password. Only those who know one of an account's passwords can
    /// raise this count.
    pub fn count_hash(&self, account: RecordId, now: Instant) {
        count(&mut self.rows(), AttemptKey::Account(account), now);
    }

    /// Returns true if the right passwords that were hashed for an account may be a flood.
    pub fn has_many_hashes(&self, account: RecordId, now: Instant) -> bool {
        self.failures(&AttemptKey::Account(account), now) >= limits::HASHES_UNSUSPECTED
    }

    fn failures(&self, row: &AttemptKey, now: Instant) -> u32 {
        let rows = self.rows();
        let current = rows.get(row).filter(|it| now < it.first + limits::ATTEMPT_WINDOW);
        current.map_or(0, |failures| failures.count)
    }

    /// Records that no account has the login of an attempt that has begun.
    pub fn mark_unknown(&self, login: &str, address: IpAddr) {
        if let Some(failures) = self.rows().get_mut(&login_key(login, address)) {
            failures.is_unknown = true;
        }
    }

    fn rows(&self) -> MutexGuard<'_, BTreeMap<AttemptKey, FailureCount>> {
        self.rows.lock().expect("no holder of this lock panics")
    }

    /// Undoes the count for a successful attempt, and clears the login's earlier failures.
    pub fn succeeded(&self, login: &str, address: IpAddr) {
        self.withdraw(login, address);
        self.rows().remove(&login_key(login, address));
    }

    /// Undoes the count for an attempt that has begun, but has not turned out to be wrong.
    pub fn withdraw(&self, login: &str, address: IpAddr) {
        let mut rows = self.rows();
        let own = [of_address(address), login_key(login, address)];
        for row in of_site(address).into_iter().chain(own) {
            if let Some(failures) = rows.get_mut(&row) {
                failures.count = failures.count.saturating_sub(1);
            }
        }
    }
}

fn check_not_blocked(
    rows: &BTreeMap<AttemptKey, FailureCount>,
    login: &str,
    address: IpAddr,
    now: Instant,
) -> Result<(), Failure> {
    let Some(failures) = rows.get(&login_key(login, address)) else { return Ok(()) };
    let left = (failures.first + limits::ATTEMPT_WINDOW).saturating_duration_since(now);
    if failures.count < limits::ATTEMPTS_PER_LOGIN || left.is_zero() {
        return Ok(());
    }
    Limit::PasswordGuesses.count_refusal();
    Err(Failure::new(
        ErrorCode::TooManyAttempts,
        "too many failed sign-ins; wait before trying again",
    )
    .retry_after(left))
}

/// Adds a failure to a row, and returns how many it has within the window.
fn count(rows: &mut BTreeMap<AttemptKey, FailureCount>, row: AttemptKey, now: Instant) -> u32 {
    if rows.len() >= limits::ATTEMPTS_REMEMBERED {
        rows.retain(|_, failures| now < failures.first + limits::ATTEMPT_WINDOW);
    }
    if rows.len() >= limits::ATTEMPTS_REMEMBERED && !rows.contains_key(&row) {
        // Evict the oldest row, not the one with the lowest count. Otherwise an attacker who has
        // filled the table could erase the record of each guess by sending one more request. Rows
        // for logins that do not exist are evicted before all others, because anybody can add any
        // number of them.
        let oldest = rows.iter().min_by_key(|(_, failures)| (!failures.is_unknown, failures.first));
        if let Some(oldest) = oldest.map(|(row, _)| row.clone()) {
            rows.remove(&oldest);
        }
    }
    let failures = rows.entry(row).or_insert_with(|| FailureCount::none(now));
    if now >= failures.first + limits::ATTEMPT_WINDOW {
        *failures = FailureCount::none(now);
    }
    failures.count = failures.count.saturating_add(1);
    failures.count
}

fn login_key(login: &str, address: IpAddr) -> AttemptKey {
    AttemptKey::Login(subnet_of(address), login.to_owned())
}

fn of_address(address: IpAddr) -> AttemptKey {
    AttemptKey::Address(subnet_of(address))
}

fn of_site(address: IpAddr) -> Option<AttemptKey> {
    Some(network_of(address)).filter(IpAddr::is_ipv6).map(AttemptKey::Site)
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use tokio::time::Instant;

    use super::{Attempts, Pace, Standing};
    use crate::limits;

    fn address(text: &str) -> IpAddr {
        text.parse().expect("an address")
    }

    #[test]
    fn failures_block_one_login_from_one_address_until_the_window_ends() {
        let (attempts, now) = (Attempts::default(), Instant::now());
        let (here, there) = (address("10.0.0.1"), address("10.0.0.2"));
        for _ in 0..limits::ATTEMPTS_PER_LOGIN {
            assert_eq!(attempts.begin("alice", here, now), Ok(()));
        }
        let refused = attempts.begin("alice", here, now).expect_err("closed");
        assert_eq!(refused.retry_after_seconds(), Some(600));
        assert!(attempts.begin("bob", here, now).is_ok());
        assert!(attempts.begin("alice", there, now).is_ok());
        assert!(attempts.begin("alice", here, now + limits::ATTEMPT_WINDOW).is_ok());
    }

    #[test]
    fn failures_make_a_whole_site_suspect() {
        let (attempts, now) = (Attempts::default(), Instant::now());
        for number in 0..limits::ATTEMPTS_UNSUSPECTED {
            let from = address(&format!("2001:db8:1:{number:x}::1"));
            assert_eq!(attempts.standing(from, now), Standing::Good);
            attempts.begin("nobody", from, now).expect("not blocked");
        }
        let neighbour = address("2001:db8:1:ff::1");
        assert_eq!(attempts.standing(neighbour, now), Standing::Suspect);
        assert_eq!(attempts.standing(neighbour, now + limits::ATTEMPT_WINDOW), Standing::Good);
        assert_eq!(attempts.standing(address("2001:db8:2::1"), now), Standing::Good);
    }

    #[test]
    fn trying_many_logins_slows_down_the_whole_client_network() {
        let (attempts, now) = (Attempts::default(), Instant::now());
        for number in 0..limits::ATTEMPTS_PER_ADDRESS {
            let from = address(&format!("2001:db8::{number:x}"));
            assert_eq!(attempts.pace(from, now), Pace::AtOnce);
            attempts.begin(&format!("user{number}"), from, now).expect("not blocked");
        }
        assert_eq!(attempts.pace(address("2001:db8::ffff"), now), Pace::AfterPause);
        assert_eq!(attempts.pace(address("2001:db8:0:1::1"), now), Pace::AtOnce);
    }

    #[test]
    fn a_success_clears_failures_and_is_not_counted() {
        let (attempts, now, here) = (Attempts::default(), Instant::now(), address("10.0.0.1"));
        for _ in 0..10 * limits::ATTEMPTS_PER_ADDRESS {
            attempts.begin("alice", here, now).expect("not blocked");
            attempts.succeeded("alice", here);
        }
        assert_eq!(attempts.pace(here, now), Pace::AtOnce);
    }

    #[test]
    fn a_full_table_still_counts_new_guesses() {
        let (attempts, now, here) = (Attempts::default(), Instant::now(), address("10.0.0.1"));
        for number in 0..2 * limits::ATTEMPTS_REMEMBERED {
            attempts.begin(&format!("filler{}", number / 2), here, now).expect("open");
        }
        let later = now + limits::ATTEMPT_PAUSE;
        for number in 0..limits::ATTEMPTS_PER_LOGIN {
            attempts.begin("alice", here, later).expect("open");
            attempts.begin(&format!("other{number}"), here, later).expect("open");
        }
        attempts.check("alice", here, later).expect_err("closed");
    }

    #[test]
    fn invented_logins_do_not_displace_the_failures_of_an_account() {
        let (attempts, now, here) = (Attempts::default(), Instant::now(), address("10.0.0.1"));
        for _ in 0..limits::ATTEMPTS_PER_LOGIN {
            attempts.begin("alice", here, now).expect("open");
        }
        let later = now + limits::ATTEMPT_PAUSE;
        for number in 0..limits::ATTEMPTS_REMEMBERED + 10 {
            let login = format!("invented{number}");
            attempts.begin(&login, here, later).expect("open");
            attempts.mark_unknown(&login, here);
        }
        attempts.check("alice", here, later).expect_err("closed");
    }

    #[test]
    fn the_table_is_bounded() {
        let (attempts, now) = (Attempts::default(), Instant::now());
        for number in 0..11_000_u32 {
            assert!(attempts.begin("x", IpAddr::from(number.to_be_bytes()), now).is_ok());
        }
        assert!(attempts.rows.lock().expect("not poisoned").len() <= limits::ATTEMPTS_REMEMBERED);
    }
}
