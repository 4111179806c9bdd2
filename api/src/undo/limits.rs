//! The bounds of an undo.

/// The number of the author's changes that one page covers, and so one command.
pub(super) const PAGE_CHANGES: u32 = 500;
/// The number of steps from which a command is followed at once by a checkpoint.
pub(super) const CHECKPOINT_STEPS: usize = 50;
/// The number of attempts at one entry while it keeps changing.
pub(super) const ENTRY_TRIES: u32 = 4;
/// The number of changes that a report names.
pub(super) const NAMED_CHANGES: usize = 20;
/// The size of the conflicts that a report names. Each checkpoint stores them.
pub(super) const NAMED_CONFLICTS_BYTES: usize = 48 << 10;
/// The size of the ruined files that a report names.
pub(super) const NAMED_RUINS_BYTES: usize = 48 << 10;
/// The pause that ends a burst of losses.
pub(super) const BURST_PAUSE_MICROS: u64 = 600_000_000;
/// The number of bursts that a checkpoint stores. It forgets the smallest one first.
pub(super) const BURSTS: usize = 256;
/// The number of characters that a report shows of a path.
pub(super) const NAMED_PATH_CHARACTERS: usize = 500;
/// The size of the path that limits an undo. An ended job keeps only small parameters.
pub(super) const PATH_BYTES: usize = 3 << 10;
/// The number of pages of each feed that a list of authors reads.
pub(super) const AUTHOR_PAGES: usize = 8;
