//! Finds the contents that the virus scanner has yet to see, and those that it has blocked.

use bytes::Bytes;
use skep_placement::ids::{ContentId, EntryId};

use crate::keys::{
    ChangeKey, ContentKey, Descending, InfectedKey, ScanProgressKey, VersionKey, WithheldKey,
};
use crate::state::files::path;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{
    ChangeKind, DueScans, Entry, EntryKind, InfectedContent, InfectedPage, InfectedRecord,
    ScanProgress, ScanTarget, ScannerSettings, VerdictKind, VersionRecord,
};

/// The number of targets after which the feed, and then the walk, ends its part of a page.
const TARGETS_MAX: usize = 32;
const LISTED_MAX: usize = 200;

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
            self.targets.push(ScanTarget {
                content,
                size: version.size,
                entry,
                author,
                rechecks: 0,
            });
        }
        Ok(())
    }
}

/// Returns the next blocked contents of the walk that this round has asked for.
pub(super) fn rechecks(state: &dyn ReadState, round: u64) -> Result<DueScans, StateError> {
    let mut progress = read::get(state, &ScanProgressKey {})?.unwrap_or_default();
    if progress.recheck_round < round {
        progress.recheck_round = round;
        progress.recheck_from = 0;
    } else if progress.recheck_from == 0 {
        return Ok(DueScans::default());
    }
    let content = ContentId(progress.recheck_from);
    let infected = read::rows_from(state, &[], &InfectedKey { content })
        .map(|row| row.map(|(key, file)| (key.content, file)));
    let withheld = read::rows_from(state, &[], &WithheldKey { content })
        .map(|row| row.map(|(key, file)| (key.content, file)));
    let rows = infected.take(TARGETS_MAX + 1).chain(withheld.take(TARGETS_MAX + 1));
    let mut rows = rows.collect::<Result<Vec<_>, _>>()?;
    rows.sort_by_key(|(content, _)| *content);
    progress.recheck_from = rows.get(TARGETS_MAX).map_or(0, |(next, _)| next.0);
    let mut targets = Vec::new();
    for (content, InfectedRecord { entry, author }) in rows.into_iter().take(TARGETS_MAX) {
        let record = read::expect(state, &ContentKey { content })?;
        let rechecks = record.verdict.map_or(0, |verdict| verdict.stamp);
        targets.push(ScanTarget { content: content.0, size: record.size, entry, author, rechecks });
    }
    Ok(DueScans { targets, more: progress.recheck_from != 0, progress: Some(progress) })
}

/// Lists the newest infected contents, and the newest withheld ones.
pub(super) fn infected(state: &dyn ReadState) -> Result<InfectedPage, StateError> {
    let progress = read::get(state, &ScanProgressKey {})?;
    let mut page = InfectedPage { progress, ..InfectedPage::default() };
    for row in read::rows::<InfectedKey>(state, &[], Direction::Backward).take(LISTED_MAX + 1) {
        let (key, file) = row?;
        page.contents.push(listed(state, key.content, file)?);
    }
    for row in read::rows::<WithheldKey>(state, &[], Direction::Backward).take(LISTED_MAX + 1) {
        let (key, file) = row?;
        page.withheld.push(listed(state, key.content, file)?);
    }
    for list in [&mut page.contents, &mut page.withheld] {
        page.more |= list.len() > LISTED_MAX;
        list.truncate(LISTED_MAX);
    }
    Ok(page)
}

fn listed(
    state: &dyn ReadState,
    content: ContentId,
    file: InfectedRecord,
) -> Result<InfectedContent, StateError> {
    let entry = EntryId::try_from(file.entry.as_ref()).unwrap_or(EntryId::ROOT);
    Ok(InfectedContent {
        content: content.0,
        verdict: read::expect(state, &ContentKey { content })?.verdict.map(|boxed| *boxed),
        author: file.author,
        path: path::names_of(state, entry)?.join("/"),
    })
}

/// Marks the files whose content is blocked. A listing reads nothing for them in a group that has
/// none. For a single file, the lookups cost less than the scans that would show that.
pub(super) fn mark_blocked(state: &dyn ReadState, shown: &mut [Entry]) -> Result<(), StateError> {
    let is_single = shown.len() <= 1;
    let may_be_infected =
        is_single || read::rows::<InfectedKey>(state, &[], Direction::Forward).next().is_some();
    let may_be_withheld =
        is_single || read::rows::<WithheldKey>(state, &[], Direction::Forward).next().is_some();
    if !may_be_infected && !may_be_withheld {
        return Ok(());
    }
    // A file that the caller may not read is shown without its size.
    for file in shown.iter_mut().filter(|it| it.kind() == EntryKind::File && it.size > 0) {
        let mut content = ContentId(file.content);
        if file.content == 0 {
            let entry = read::stored_id(&file.entry, "an entry id")?;
            let key = VersionKey { entry, number: Descending(file.version_number) };
            let Some(version) = read::get(state, &key)? else { continue };
            content = ContentId(version.content);
        }
        if may_be_infected && read::get(state, &InfectedKey { content })?.is_some() {
            file.set_blocked(VerdictKind::Infected);
        } else if may_be_withheld && read::get(state, &WithheldKey { content })?.is_some() {
            file.set_blocked(VerdictKind::Withheld);
        }
    }
    Ok(())
}
