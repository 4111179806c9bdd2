//! Password hashing with argon2id. A check takes 19 MiB and tens of milliseconds, so only a few run
//! at a time, on blocking threads.

use std::sync::Arc;

use argon2::password_hash::phc::{Output, PasswordHash, Salt};
use argon2::{Argon2, Params};
use skep_admission::Limit;
use skep_admission::fair_queue::FairQueue;
use skep_placement::ids::RecordId;
use skep_ports::Random;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use unicode_normalization::UnicodeNormalization;

use crate::auth::attempts::Standing;
use crate::limits;
use crate::request::account;

mod memory;

/// A dummy hash for unknown logins, so that they take as long to check as known ones. New hashes
/// take their costs from it.
const DUMMY_HASH: &str = "$argon2id$v=19$m=19456,t=2,p=1$c2tlcC1ub2JvZHktc2FsdA$\
                          3Y4kmFAGyNw3bUDe2Uh0pWd0nq7pMNZyAAs8yqQ0yPU";

/// Hashes and checks passwords.
#[derive(Clone, Debug)]
pub struct Passwords {
    sign_ins: PasswordQueue,
    /// Lets suspect addresses into the queue of sign-ins one at a time, so they cannot fill it.
    suspects: PasswordQueue,
    /// A separate queue for hashing new passwords. These requests are not limited per address, so
    /// they could otherwise fill the queue of sign-ins.
    changes: PasswordQueue,
    /// Lets each account have only one new password in that queue.
    changers: Arc<FairQueue<RecordId>>,
}

#[derive(Clone, Debug)]
struct PasswordQueue {
    running: Arc<Semaphore>,
    waiting: Arc<Semaphore>,
}

/// The right to check one password without further waiting. It ends on drop.
#[derive(Debug)]
pub(crate) struct ReservedHasher {
    _hasher: OwnedSemaphorePermit,
    _turn_of_suspects: Option<OwnedSemaphorePermit>,
}

impl Default for Passwords {
    fn default() -> Self {
        let queue = |at_once| PasswordQueue {
            running: Arc::new(Semaphore::new(at_once)),
            waiting: Arc::new(Semaphore::new(limits::PASSWORD_CHECKS_WAITING)),
        };
        Self {
            sign_ins: queue(limits::PASSWORD_CHECKS),
            suspects: queue(1),
            changes: queue(limits::PASSWORD_CHANGES),
            changers: Arc::new(FairQueue::per_holder(Limit::PasswordHashes)),
        }
    }
}

impl Passwords {
    /// Returns true if the password matches the hash. Takes equally long if there is no hash.
    ///
    /// # Errors
    /// [`ErrorCode::TooBusy`] if the queue is full; [`ErrorCode::Internal`] if the stored hash is
    /// not in PHC format.
    ///
    /// # Cancel safety
    /// Once started, a check runs to completion and keeps its permit until then.
    pub async fn verify(&self, password: Secret, phc: Option<String>) -> Result<bool, Failure> {
        self.reserve(Standing::Good).await?.verify(password, phc).await
    }

    /// Waits until a password can be checked. The caller must set a timeout.
    pub(crate) async fn reserve(&self, standing: Standing) -> Result<ReservedHasher, Failure> {
        let turn = match standing {
            Standing::Good => None,
            Standing::Suspect => Some(self.suspects.enter().await?),
        };
        Ok(ReservedHasher { _hasher: self.sign_ins.enter().await?, _turn_of_suspects: turn })
    }

    /// Hashes a new password for storage.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] if the password is too short or too long; [`ErrorCode::TooBusy`]
    /// if the queue is full.
    pub async fn hash(&self, password: Secret, random: &dyn Random) -> Result<String, Failure> {
        let mut salt = [0; 16];
        random.fill(&mut salt);
        let _turn = self.changers.wait(account::id()).await;
        self.changes.blocking(move || hash_password(&password, salt)).await
    }

    /// Returns true if a new password is the same as the old one, which has the hash `phc`.
    pub(crate) async fn is_unchanged(&self, new: Secret, phc: String) -> Result<bool, Failure> {
        let _turn = self.changers.wait(account::id()).await;
        self.changes.blocking(move || verify_password(&new, Some(phc.as_str()))).await
    }
}

impl ReservedHasher {
    /// Like [`Passwords::verify`], but begins at once.
    pub(crate) async fn verify(
        self,
        password: Secret,
        phc: Option<String>,
    ) -> Result<bool, Failure> {
        run_holding(self, move || verify_password(&password, phc.as_deref())).await
    }
}

impl PasswordQueue {
    async fn enter(&self) -> Result<OwnedSemaphorePermit, Failure> {
        let _waiting = self.waiting.try_acquire().map_err(|_none_left| too_many_checks())?;
        let hasher = Arc::clone(&self.running).acquire_owned();
        Ok(Limit::PasswordHashes.wait_for(hasher).await.expect("the semaphore is never closed"))
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        run_holding(self.enter().await?, work).await
    }
}

/// Runs work on a blocking thread, and keeps the permit until it ends, even if the caller leaves.
async fn run_holding<T: Send + 'static>(
    permit: impl Send + 'static,
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let joined = tokio::task::spawn_blocking(move || {
        let result = work();
        drop(permit);
        result
    })
    .await;
    joined.map_err(|_panicked| internal("a password check failed; try again"))?
}

/// Returns the refusal of a password that the node has no time to check.
pub(crate) fn too_many_checks() -> Failure {
    Failure::overloaded(
        Limit::PasswordHashes,
        "too many password checks are queued on this node; try again later or use another node",
    )
}

/// Computes the argon2id hash in PHC format on the current thread. This is for `skep init` and
/// tests; other callers use [`Passwords::hash`].
///
/// # Errors
/// [`ErrorCode::BadRequest`] if the password is too short or too long.
pub fn hash_password(password: &Secret, salt: [u8; 16]) -> Result<String, Failure> {
    check_strength(password)?;
    let failed = || internal("the password could not be hashed; try again");
    let mut hash = PasswordHash::new(DUMMY_HASH).map_err(|_malformed| failed())?;
    hash.salt = Salt::new(&salt).ok();
    hash.hash = Some(hash_like(&hash, password)?.ok_or_else(failed)?);
    Ok(hash.to_string())
}

/// Checks a password. Without a hash, the check takes equally long and always fails.
fn verify_password(password: &Secret, phc: Option<&str>) -> Result<bool, Failure> {
    let malformed = |_bad_form| internal("a stored password hash is malformed; set a new password");
    let stored = PasswordHash::new(phc.unwrap_or(DUMMY_HASH)).map_err(malformed)?;
    let mut is_right = false;
    // Every form is hashed, so the time depends only on what was sent.
    for form in unicode_forms(password) {
        let computed = hash_like(&stored, &form)?;
        // Outputs are compared in constant time.
        is_right |= computed.is_some() && computed == stored.hash;
    }
    Ok(is_right && phc.is_some())
}

/// Returns a password as it was sent, and its composed and decomposed forms if they differ.
fn unicode_forms(password: &Secret) -> Vec<Secret> {
    let sent = password.expose();
    let mut forms = vec![password.clone()];
    for form in [Secret::new(sent.nfc().collect()), Secret::new(sent.nfd().collect())] {
        if forms.iter().all(|known| known.expose() != form.expose()) {
            forms.push(form);
        }
    }
    forms
}

/// Hashes a password with the salt and the costs of a stored hash. Returns `None` if it lacks them.
fn hash_like(stored: &PasswordHash, password: &Secret) -> Result<Option<Output>, Failure> {
    let (Ok(params), Some(salt)) = (Params::try_from(stored), &stored.salt) else {
        return Ok(None);
    };
    memory::with_blocks(params.block_count(), |blocks| {
        let mut output = vec![0_u8; params.output_len()?];
        Argon2::from(params)
            .hash_password_into_with_memory(password.expose().as_bytes(), salt, &mut output, blocks)
            .ok()?;
        Output::new(&output).ok()
    })
    .map_err(|_unmapped| internal("there is too little memory to hash a password; try again"))
}

/// Refuses a password that is too short or too long.
pub(crate) fn check_strength(password: &Secret) -> Result<(), Failure> {
    let characters = password.expose().chars().count();
    if characters < limits::PASSWORD_CHARACTERS_MIN {
        let least = limits::PASSWORD_CHARACTERS_MIN;
        return Err(Failure::new(
            ErrorCode::BadRequest,
            format!("a password needs at least {least} characters"),
        ));
    }
    if password.expose().len() > limits::PASSWORD_BYTES {
        return Err(Failure::new(
            ErrorCode::BadRequest,
            format!("a password has at most {} bytes", limits::PASSWORD_BYTES),
        ));
    }
    Ok(())
}

fn internal(sentence: &str) -> Failure {
    Failure::new(ErrorCode::Internal, sentence)
}

#[cfg(test)]
mod tests {
    use argon2::Argon2;
    use argon2::password_hash::PasswordHasher;
    use argon2::password_hash::phc::PasswordHash;
    use futures_util::FutureExt;
    use skep_admission::fair_share::{FairShares, Meter};
    use tokio::task::unconstrained;

    use super::{DUMMY_HASH, Passwords, RecordId, Standing, hash_password, limits};
    use skep_ports::secret::Secret;

    fn secret(text: &str) -> Secret {
        Secret::new(text.to_owned())
    }

    #[tokio::test]
    async fn a_password_is_verified_by_its_hash_only() {
        let passwords = Passwords::default();
        let phc = hash_password(&secret("correct horse"), [3; 16]).expect("hashed");
        assert!(phc.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{phc}");
        assert!(
            passwords.verify(secret("correct horse"), Some(phc.clone())).await.expect("checked")
        );
        assert!(!passwords.verify(secret("wrong horse"), Some(phc)).await.expect("checked"));
        assert!(!passwords.verify(secret("anything"), None).await.expect("checked"));
        assert!(passwords.verify(secret("x"), Some("not phc".to_owned())).await.is_err());
    }

    #[tokio::test]
    async fn one_account_cannot_fill_the_queue_of_new_passwords() {
        let (passwords, shares) = (Passwords::default(), FairShares::default());
        let change = |account: u8| {
            let check = passwords.is_unchanged(secret("new"), DUMMY_HASH.to_owned());
            Box::pin(Meter::of_account(&shares, RecordId([account; 16])).run(check))
        };
        let running = passwords.changes.running.try_acquire().expect("nothing runs");
        let mut flood: Vec<_> = (0..limits::PASSWORD_CHECKS_WAITING).map(|_| change(1)).collect();
        for queued in &mut flood {
            assert!(unconstrained(queued).now_or_never().is_none());
        }
        let mut other = change(2);
        assert!(unconstrained(&mut other).now_or_never().is_none(), "it was not queued");
        drop((flood, running));
        other.await.expect("it is checked");
    }

    #[tokio::test]
    async fn a_flood_of_new_passwords_does_not_stop_sign_ins() {
        let passwords = Passwords::default();
        let _queued: Vec<_> =
            std::iter::from_fn(|| passwords.changes.waiting.try_acquire().ok()).collect();
        passwords.is_unchanged(secret("new"), DUMMY_HASH.to_owned()).await.expect_err("full");
        assert!(!passwords.verify(secret("anything"), None).await.expect("checked"));
    }

    #[tokio::test]
    async fn suspect_addresses_cannot_fill_the_queue_of_sign_ins() {
        let passwords = Passwords::default();
        let guess = |standing| Box::pin(passwords.reserve(standing));
        let running: Vec<_> =
            std::iter::from_fn(|| passwords.sign_ins.running.try_acquire().ok()).collect();
        let mut flood: Vec<_> =
            (0..=limits::PASSWORD_CHECKS_WAITING).map(|_| guess(Standing::Suspect)).collect();
        for queued in &mut flood {
            assert!(unconstrained(queued).now_or_never().is_none());
        }
        let mut other = guess(Standing::Good);
        assert!(unconstrained(&mut other).now_or_never().is_none(), "it was not queued");
        drop(running);
        other.await.expect("it is checked while the flood still waits");
    }

    #[test]
    fn the_dummy_hash_costs_as_much_as_a_real_one() {
        let nobody = PasswordHash::new(DUMMY_HASH).expect("PHC form");
        assert!(nobody.salt.is_some() && nobody.hash.is_some(), "a check would end early");
    }

    #[test]
    fn a_hash_equals_the_one_that_the_library_computes_by_default() {
        let phc = hash_password(&secret("correct horse"), [3; 16]).expect("hashed");
        let expected = Argon2::default().hash_password_with_salt(b"correct horse", &[3; 16]);
        assert_eq!(phc, expected.expect("hashed").to_string());
    }

    #[test]
    fn short_and_huge_passwords_are_refused() {
        assert!(hash_password(&secret("short"), [0; 16]).is_err());
        assert!(hash_password(&secret(&"x".repeat(2_000)), [0; 16]).is_err());
    }
}
