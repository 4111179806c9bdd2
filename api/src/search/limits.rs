//! Limits on searching and indexing.

use std::time::Duration;

pub(crate) use skep_convert::limits::TEXT_BYTES_MAX;

/// The maximum total length of the words in one search.
pub(crate) const WORDS_BYTES_MAX: usize = 256;

/// The maximum number of folders that one search may name.
pub(crate) const FOLDERS_MAX: usize = 64;

/// The number of results in a page, unless the client asks for another.
pub(crate) const PAGE_DEFAULT: usize = 50;

/// The maximum number of results in a page.
pub(crate) const PAGE_MAX: usize = 200;
/// The maximum number of results that are counted by their properties.
pub(crate) const COUNTED_MAX: usize = 1_000;

/// The maximum number of tags that are counted for one result.
pub(crate) const COUNTED_TAGS_MAX: usize = 100;

/// The maximum number of tags, and of authors, for which counts are returned.
pub(crate) const FACET_VALUES_MAX: usize = 20;

/// The maximum number of results that a search can skip or count.
pub(crate) const CANDIDATES_MAX: usize = 1_000;

/// The number of hidden candidates that every search passes over before it may give up.
pub(crate) const HIDDEN_CANDIDATES_MIN: usize = 2_000;

/// The range of each of the two random numbers that are added to [`HIDDEN_CANDIDATES_MIN`].
pub(crate) const HIDDEN_CANDIDATES_SPREAD: usize = 5_000;

/// The number of entries that a search locates with one query.
pub(crate) const LOCATED_AT_ONCE: usize = 256;

/// The number of searches that a node runs at once, each for a different user.
pub(super) const SEARCHES_AT_ONCE: usize = 4;

/// The time that a search waits for its turn.
pub(super) const TURN_WAIT: Duration = Duration::from_secs(30);

/// The number of entries that the follower reads concurrently.
pub(crate) const READS_AT_ONCE: usize = 16;

/// The time that a search waits for the index to catch up.
pub(super) const CATCH_UP_WAIT: Duration = Duration::from_secs(2);

/// The interval at which the index catches up while nobody searches.
pub(super) const FOLLOW_INTERVAL: Duration = Duration::from_secs(10);

/// The same interval while entries keep changing, so that a search finds little left to index.
pub(super) const BUSY_FOLLOW_INTERVAL: Duration = Duration::from_secs(1);

/// The further time after which the index of an unchanged group looks for texts to try again.
pub(super) const IDLE_FOLLOW_INTERVAL: Duration = Duration::from_secs(60);

/// The time without changes after which an index closes its writer, and so ends its threads.
pub(super) const WRITER_IDLE: Duration = Duration::from_secs(5);

/// The number of a node's indexes that collect and commit updates at once.
pub(super) const WRITERS_AT_ONCE: usize = 3;

/// The number of a node's indexes that keep their writers between commits. The others keep them
/// only to merge, because even an unused writer has threads and a large queue.
pub(super) const WRITERS_KEPT: usize = 3;

/// The number of threads with which a writer merges. Small merges need not wait for a large one.
pub(super) const MERGE_THREADS: usize = 2;

/// The number of a group's voters that hold its index.
pub(super) const INDEX_COPIES: usize = 2;

/// The number of parts that a datasource counts as when the indexes are divided among the nodes.
pub(super) const WHOLE_DATASOURCE_WEIGHT: usize = 2;

/// A node may exceed the mean number of indexes by that mean divided by this number. With less
/// slack, one moved replica would displace more indexes.
pub(super) const HOLDER_SLACK_DIVISOR: usize = 6;

/// The time after which a search passes over a node that does not report the state of its index.
pub(super) const HOLDER_WAIT: Duration = Duration::from_secs(1);

/// The number of indexes that one search asks for candidates at once.
pub(super) const INDEXES_ASKED_AT_ONCE: usize = 8;

/// The interval at which a node compares its indexes with those that it should hold.
pub(super) const REVIEW_INTERVAL: Duration = Duration::from_secs(10);

/// The pause before the first rebuild. It doubles with each further one.
pub(super) const REBUILD_PAUSE_MIN: Duration = Duration::from_millis(100);

/// The longest pause between rebuilds.
pub(super) const REBUILD_PAUSE_MAX: Duration = Duration::from_secs(3_600);

/// The memory in which the index's writer builds a segment.
pub(super) const WRITER_BYTES: usize = 32 << 20;

/// The size of the pending updates at which they are committed.
pub(super) const PENDING_BYTES_MAX: usize = 8 << 20;

/// The amount of an entry's tags that is indexed.
pub(super) const TAGS_BYTES_MAX: usize = 1 << 10;

/// The maximum size of an office or PDF document whose text is indexed.
pub(super) const DOCUMENT_BYTES_MAX: u64 = 64 << 20;

/// The amount of a page or of saved mails that is parsed.
pub(super) const MARKUP_BYTES_MAX: u64 = 32 << 20;

/// The amount of a text that is indexed while room is short.
pub(super) const SHORT_TEXT_BYTES: usize = 256 << 10;

/// The amount of a text that is split into words, stored and unpacked at once.
pub(super) const TEXT_PIECE_BYTES: usize = 128 << 10;

/// The amount by which a piece of a text reaches into the next one.
pub(super) const TEXT_OVERLAP_BYTES: usize = 2 << 10;

/// The length of the quotation that shows where the index ends in a text.
pub(super) const LAST_WORDS_BYTES: usize = 60;

/// The number of a segment's candidates up to which each is looked up in the lists of subtrees.
pub(super) const FEW_CANDIDATES_MAX: u32 = 256;

/// The maximum number of documents whose texts are added to the index together. Each batch costs
/// a commit and a walk over all unread documents, so its time or size should end it first.
pub(super) const TEXTS_PER_BATCH: usize = 1_024;

/// The time after which a batch of texts takes no further document.
pub(super) const TEXT_BATCH_TIME: Duration = Duration::from_secs(1);

/// The time after which a file that could not be read is tried again.
pub(super) const TEXT_RETRY_SECONDS: u64 = 300;

/// The number of letters from which the start of a word is enough in a text.
pub(super) const START_LETTERS_MIN: usize = 2;

/// The number of letters up to which the starts of a text's words are terms of their own.
pub(super) const PREFIX_LETTERS_MAX: usize = 4;

/// The number of letters from which a word also matches inside another one.
pub(super) const INNER_LETTERS_MIN: usize = 5;

/// The length of the longest words in a text whose insides are indexed.
pub(super) const COMPOUND_LETTERS_MAX: usize = 64;

/// The number of terms after which the insides of a text's further words are not indexed.
pub(super) const INNER_TERMS_MAX: usize = 200_000;

/// The number of words up to which a gateway of release 0.4.0 checks the names of folders.
pub(super) const FOLDER_WORDS_MAX: usize = 8;

/// The number of names with a longer value that a search for a whole value looks past.
pub(crate) const LONGER_VALUES_MAX: usize = 200;

/// The number of folders up to which each round of a search reads all that a word stands for, and
/// of the further candidates whose folders it reads otherwise. A last round reads all.
pub(super) const NAMED_FOLDERS_ROUNDS: [usize; 3] = [200, 1_600, 12_800];

/// The length of the longest runs of characters under which names and tags are indexed.
pub(super) const GRAM_LETTERS: usize = 3;

/// The number of a phrase's rarest terms that select its candidates.
pub(super) const FILTERING_TERMS: usize = 3;

/// The factor by which each round of a search checks more candidates than the one before.
pub(super) const ROUND_GROWTH: usize = 64;

/// The number of letters from which a word may have a typo.
pub(super) const TYPO_LETTERS_MIN: usize = 4;

/// The number of letters from which a word with a typo also matches the start of a word.
pub(super) const TYPO_START_LETTERS_MIN: usize = 7;

/// The length of the passage that a result shows.
pub(super) const PASSAGE_BYTES: usize = 240;

/// The time after which the further results of a page get no passage.
pub(super) const PASSAGES_TIME: Duration = Duration::from_secs(1);

/// The part of a passage that lies before its match.
pub(super) const PASSAGE_LEAD_BYTES: usize = 30;

/// The number of blocks of stored texts that each segment keeps in memory.
pub(super) const CACHED_BLOCKS: usize = 2;

/// The maximum number of folders that wait in one queue for a rescan.
pub(super) const WAITING_RESCANS_MAX: usize = 4_096;

/// The number of members that a rescan lists at once.
pub(super) const RESCAN_PAGE_ENTRIES: u32 = 256;

/// The cost of the queries for one page of a rescan. Each of its entries costs one more.
pub(super) const RESCAN_PAGE_COST: usize = 4;

/// The cost after which a queue's rescans pause until the feeds have been read again.
pub(super) const RESCAN_SLICE_COST: usize = 2_560;

/// The time for which a new index collects the slices of its first pass for one commit.
pub(super) const FIRST_PASS_COMMIT_INTERVAL: Duration = Duration::from_secs(2);

/// The number of entries that may change during a first pass before it ends its shortcuts.
pub(super) const FIRST_PASS_CHANGES_MAX: usize = 50_000;

/// The maximum number of entries below a small folder. One slice is enough to rescan them.
pub(super) const SMALL_FOLDER_ENTRIES_MAX: u64 = 500;
