//! Keeps `prune` apart from all other writers of a target. Runs may overlap each other.
//!
//! A command first writes its lock and then lists the others, so of two commands at least one sees
//! the other. Ages are differences between the target's own timestamps. A lock is an empty object,
//! which fits on a full disk. A command that may not delete releases its lock by filling it.

use std::cell::Cell;
use std::time::SystemTime;

use futures_util::TryStreamExt;
use object_store::{ObjectMeta, PutPayload};
use skep_chunks::clock::System;
use skep_cluster::tls::authority::hex;
use tokio::time::{sleep, timeout};

use super::errors::OffsiteError;
use super::limits::{ANSWER_DEADLINE, ANSWERS_NEEDED, LOCK_LEASE, LOCK_RENEWAL};
use super::target::{BackupTarget, LOCKS};

/// The command that holds a lock.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LockHolder {
    Run,
    Prune,
}

impl LockHolder {
    fn name(self) -> &'static str {
        match self {
            Self::Run => "run",
            Self::Prune => "prune",
        }
    }
}

/// A lease on a target.
pub(crate) struct TargetLock<'a> {
    target: &'a BackupTarget,
    holder: LockHolder,
    name: String,
    /// The wall clock also counts the time for which the machine was suspended.
    renewed_at: Cell<SystemTime>,
}

impl<'a> TargetLock<'a> {
    pub(crate) fn new(target: &'a BackupTarget, holder: LockHolder) -> Self {
        let name = format!("{LOCKS}/{}-{}", holder.name(), hex(&System.new_id()));
        Self { target, holder, name, renewed_at: Cell::new(SystemTime::now()) }
    }

    /// Takes the lock, renews it during `work`, and releases it.
    pub(crate) async fn hold<T, E: From<OffsiteError>>(
        &self,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let wait = self.target.location.answer_deadline(ANSWER_DEADLINE);
        timeout(wait, self.target.put(&self.name, PutPayload::default()))
            .await
            .map_err(|_elapsed| OffsiteError::Silent(self.target.location.to_string()))??;
        let result = match self.check_others().await {
            Ok(()) => tokio::select! {
                result = work => result,
                () = self.renew_until_lost() => Err(OffsiteError::LockLost.into()),
            },
            Err(error) => Err(error.into()),
        };
        let _expires_anyway = timeout(ANSWER_DEADLINE, self.release()).await;
        result
    }

    /// Fails unless the lock still holds. Call it before each step that relies on the lock.
    pub(super) async fn confirm(&self) -> Result<(), OffsiteError> {
        // A lock has no seal, so any answer with the status 200 looks like it.
        for _reading in 0..ANSWERS_NEEDED {
            self.target.read(&self.name, None, Some).await?.ok_or(OffsiteError::LockLost)?;
        }
        if self.is_fresh() { Ok(()) } else { Err(OffsiteError::LockLost) }
    }

    fn is_fresh(&self) -> bool {
        self.renewed_at.get().elapsed().unwrap_or_default() < LOCK_LEASE / 2
    }

    async fn check_others(&self) -> Result<(), OffsiteError> {
        for _listing in 0..ANSWERS_NEEDED {
            self.check_listed().await?;
        }
        Ok(())
    }

    async fn check_listed(&self) -> Result<(), OffsiteError> {
        let mut locks: Vec<ObjectMeta> = self.target.list(LOCKS).try_collect().await?;
        let own = locks.iter().position(|lock| lock.location.to_string() == self.name);
        let now = locks.swap_remove(own.ok_or(OffsiteError::LockLost)?).last_modified;
        for lock in locks {
            let name = lock.location.filename().unwrap_or_default();
            let mut holders = [LockHolder::Run, LockHolder::Prune].into_iter();
            let Some(other) = holders.find(|it| name.starts_with(it.name())) else { continue };
            let age = (now - lock.last_modified).to_std().unwrap_or_default();
            let is_held = lock.size == 0 && age < LOCK_LEASE;
            if is_held && [self.holder, other].contains(&LockHolder::Prune) {
                return Err(OffsiteError::Locked(other.name()));
            }
            if self.holder == LockHolder::Prune {
                self.target.delete(&format!("{LOCKS}/{name}")).await?;
            }
        }
        Ok(())
    }

    async fn renew_until_lost(&self) {
        while self.is_fresh() {
            sleep(LOCK_RENEWAL).await;
            if let Ok(Err(OffsiteError::LockLost)) = timeout(ANSWER_DEADLINE, self.renew()).await {
                return;
            }
        }
    }

    async fn renew(&self) -> Result<(), OffsiteError> {
        let began = SystemTime::now();
        self.confirm().await?;
        self.target.put(&self.name, PutPayload::default()).await?;
        self.renewed_at.set(began);
        Ok(())
    }

    async fn release(&self) -> Result<(), OffsiteError> {
        match self.target.delete(&self.name).await {
            Ok(()) => Ok(()),
            Err(_forbidden) => self.target.put(&self.name, "released".into()).await,
        }
    }
}

/// Returns the number of locks in a target.
pub(crate) async fn count(target: &BackupTarget) -> Result<usize, OffsiteError> {
    Ok(target.names(LOCKS).await?.len())
}

/// Removes all locks, and returns their number. A command that is still running then fails.
pub(crate) async fn remove_all(target: &BackupTarget) -> Result<usize, OffsiteError> {
    let names = target.names(LOCKS).await?;
    for name in &names {
        target.delete(&format!("{LOCKS}/{name}")).await?;
    }
    Ok(names.len())
}
