//! Finds the contents that the virus scanner has yet to see, and those that it has found infected.

use bytes::Bytes;
use skep_placement::ids::{ContentId, EntryId};

use crate::keys::{ChangeKey, ContentKey, Descending, InfectedKey, ScanProgressKey, VersionKey};
use crate::state::files::path;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{
    ChangeKind, DueScans, InfectedContent, InfectedPage, ScanProgress, ScanTarget, ScannerSettings,
    VersionRecord,
};

/// The number of targets after which the feed, and then the walk, ends its part of a page.
const TARGETS_MAX: usize = 32;
const INFECTED_LISTED_MAX: usize = 200;

/// Examines the next changes of the feed, and the next versions of a walk over all of them.
pub(super) fn due(state: &dyn ReadState, wanted: &ScannerSettings) -> Result<DueScans, StateError> {
    let stored = read::get(state, &ScanProgressKey {})?.unwrap_or_default();
    let mut page = DuePage { state, wanted, targets: Vec::new(), progress: stored.clone() };
    let is_behind = page.follow_feed()?;
    page.walk()?;
    let more = is_behind || !page.progress.entry.is_empty();
    let progress = Some(page.progress).filter(|progress| *progress != stored);
    Ok(DueScans { targets: page.targets, progress, more })
}

struct DuePage<'a> {
    state: &'a dyn ReadState,
    wanted: &'a ScannerSettings,
    targets: Vec<ScanTarget>,
    progress: ScanProgress,
}

impl DuePage<'_> {
    /// Returns true if more changes are waiting.
    fn follow_feed(&mut self) -> Result<bool, StateError> {
        let last = ChangeKey { index: self.progress.feed_index, sub: self.progress.feed_sub };
        for (examined, row) in read::rows_after(self.state, &[], &last).enumerate() {
            if examined == limits::PAGE_MAX || self.targets.len() == TARGETS_MAX {
                return Ok(true);
            }
            let (key, change) = row?;
            self.progress.feed_index = key.index;
            self.progress.feed_sub = key.sub;
            if matches!(change.kind(), ChangeKind::Created | ChangeKind::NewVersion) {
                let entry = read::stored_id(&change.entry, "an entry id")?;
                let number = Descending(change.version_number);
                if let Some(version) = read::get(self.state, &VersionKey { entry, number })? {
                    self.examine(entry, version)?;
                }
            }
        }
        Ok(false)
    }

    fn walk(&mut self) -> Result<(), StateError> {
        if self.progress.round < self.wanted.round {
            self.progress.round = self.wanted.round;
            self.progress.entry = Bytes::copy_from_slice(&EntryId::ROOT.0);
        }
        let Ok(entry) = EntryId::try_from(self.progress.entry.as_ref()) else { return Ok(()) };
        let last = VersionKey { entry, number: Descending(self.progress.number) };
        for (examined, row) in read::rows_after(self.state, &[], &last).enumerate() {
            if examined == limits::PAGE_MAX || self.targets.len() == 2 * TARGETS_MAX {
                return Ok(());
            }
            let (key, version) = row?;
            self.progress.entry = Bytes::copy_from_slice(&key.entry.0);
            self.progress.number = key.number.0;
            self.examine(key.entry, version)?;
        }
        self.progress.entry.clear();
        Ok(())
    }

    fn examine(&mut self, entry: EntryId, version: VersionRecord) -> Result<(), StateError> {
        let content = version.content;
        let record = read::get(self.state, &ContentKey { content: ContentId(content) })?;
        if record.is_some_and(|it| self.wanted.wants_scan(it.size, it.verdict.as_deref()))
            && self.targets.iter().all(|target| target.content != content)
        {
            let entry = Bytes::copy_from_slice(&entry.0);
            let author = version.author.unwrap_or_default().user;
            self.targets.push(ScanTarget { content, size: version.size, entry, author });
        }
        Ok(())
    }
}

/// Lists the newest infected contents.
pub(super) fn infected(state: &dyn ReadState) -> Result<InfectedPage, StateError> {
    let progress = read::get(state, &ScanProgressKey {})?;
    let mut page = InfectedPage { progress, ..InfectedPage::default() };
    for row in read::rows::<InfectedKey>(state, &[], Direction::Backward) {
        if page.contents.len() == INFECTED_LISTED_MAX {
            page.more = true;
            break;
        }
        let (InfectedKey { content }, file) = row?;
        let entry = EntryId::try_from(file.entry.as_ref()).unwrap_or(EntryId::ROOT);
        page.contents.push(InfectedContent {
            content: content.0,
            verdict: read::expect(state, &ContentKey { content })?.verdict.map(|boxed| *boxed),
            author: file.author,
            path: path::names_of(state, entry)?.join("/"),
        });
    }
    Ok(page)
}
