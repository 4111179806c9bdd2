//! A snapshot that owns its database, so that a view of a group's state can outlive the call that
//! created it.
//!
//! In the `rocksdb` crate, a snapshot borrows its database. This type holds both: the database is
//! behind an [`Arc`] and never moves, and the snapshot is dropped first.
#![expect(
    unsafe_code,
    reason = "a self-referential struct; the alternative is a lock and a copy per read"
)]

use std::mem;
use std::sync::Arc;

use rocksdb::{DB, Snapshot};
use skep_metadata::store::{Family, PerFamily};

use super::gaps::Gaps;

/// A point-in-time view that keeps its database open.
pub(super) struct OwnedSnapshot {
    /// Borrows from `db`. It must be declared first so that it is dropped first.
    snapshot: Snapshot<'static>,
    db: Arc<DB>,
    gaps: PerFamily<Gaps>,
    /// If false, the blocks that scans read are not cached.
    pub(super) caches_scans: bool,
}

impl OwnedSnapshot {
    /// Takes a snapshot of the database.
    pub(super) fn of(db: Arc<DB>) -> Self {
        let snapshot: Snapshot<'_> = db.snapshot();
        // SAFETY: Only the lifetime changes. The snapshot borrows the `DB` inside the `Arc`, which
        // does not move until the last clone is dropped. This value holds a clone and drops the
        // snapshot first. The extended lifetime never leaves this module: `Snapshot` is covariant
        // in it, and the accessor below shortens it to that of `&self`.
        let snapshot = unsafe { mem::transmute::<Snapshot<'_>, Snapshot<'static>>(snapshot) };
        Self { snapshot, db, gaps: PerFamily::default(), caches_scans: true }
    }

    pub(super) fn gaps(&self, family: Family) -> &Gaps {
        self.gaps.of(family)
    }

    pub(super) fn snapshot(&self) -> &Snapshot<'_> {
        &self.snapshot
    }

    pub(super) fn database(&self) -> &DB {
        &self.db
    }
}
