//! Merges the audit lines of all groups by their stamps.
//!
//! Invariant: a cursor holds one position for each group, so a search that continues from it, on
//! any node, neither misses nor repeats a line.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::str::FromStr;

use skep_metadata::wire::meta::v1::{AuditLine, AuditRecord, AuditSearch};
use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{LinePosition, as_permitted, names};
use crate::request::context::RequestContext;
use crate::service::audit::OversightProof;
use crate::service::{Service, required};

/// The positions at which a search continues. A group without a position is read from the start.
#[derive(Debug, Default)]
pub(crate) struct AuditCursor(BTreeMap<GroupId, LinePosition>);

impl fmt::Display for AuditCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(group, (index, sub))| write!(f, "{}.{index}.{sub}_", group.0))
    }
}

impl FromStr for AuditCursor {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        let position = |part: &str| {
            let (group, rest) = part.split_once('.')?;
            let (index, sub) = rest.split_once('.')?;
            Some((GroupId(group.parse().ok()?), (index.parse().ok()?, sub.parse().ok()?)))
        };
        text.split_terminator('_').map(position).collect::<Option<_>>().map(Self).ok_or_else(|| {
            Failure::new(ErrorCode::BadRequest, "the position must come from an earlier answer")
        })
    }
}

/// An audit line and the place where it is stored.
#[derive(Clone, Debug)]
pub(crate) struct FoundLine {
    pub(crate) group: GroupId,
    pub(crate) position: LinePosition,
    pub(crate) record: AuditRecord,
}

/// A search in progress.
pub(crate) struct AuditReader {
    pub(super) service: Service,
    proof: OversightProof,
    context: RequestContext,
    search: AuditSearch,
    sources: Vec<GroupLines>,
    /// The end of each log when the search began.
    ends: AuditCursor,
    lines_read: u64,
}

/// The state of a search in one group.
struct GroupLines {
    group: GroupId,
    fetched: VecDeque<AuditLine>,
    /// The position and stamp of the last line that the group has looked at.
    frontier: (LinePosition, u64),
    more: bool,
}

impl Service {
    /// Begins a search, or continues it from `cursor`.
    pub(crate) async fn read_audit(
        &self,
        proof: OversightProof,
        search: AuditSearch,
        cursor: &AuditCursor,
        context: &RequestContext,
    ) -> Result<AuditReader, Failure> {
        let mut reader = AuditReader {
            service: self.clone(),
            search: as_permitted(&proof, search),
            proof,
            context: context.clone(),
            sources: Vec::new(),
            ends: AuditCursor::default(),
            lines_read: 0,
        };
        for group in self.audit_groups(context).await? {
            let position = cursor.0.get(&group).copied().unwrap_or_default();
            let source = reader.fetch(group, position).await?;
            reader.sources.push(source);
        }
        Ok(reader)
    }
}

/// Public: a reader holds the proof with which its search began.
impl AuditReader {
    /// Returns up to `count` further lines. It stops early at the end, or once the groups have
    /// looked at `lines_read_max` lines since the search began.
    pub(crate) async fn next_lines(
        &mut self,
        count: usize,
        lines_read_max: u64,
    ) -> Result<Vec<FoundLine>, Failure> {
        let mut lines = Vec::new();
        while lines.len() < count
            && let Some(next) = self.next_source()
        {
            let source = &mut self.sources[next];
            let (group, position) = (source.group, source.frontier.0);
            match source.fetched.pop_front() {
                Some(line) => lines.push(FoundLine {
                    group,
                    position: (line.index, line.sub),
                    record: required(line.record, "audit record")?,
                }),
                None if self.lines_read >= lines_read_max => break,
                None => self.sources[next] = self.fetch(group, position).await?,
            }
        }
        let view = self.service.metadata().system_stale();
        let records = lines.iter_mut().map(|line| &mut line.record).collect();
        Box::pin(super::items::add_paths(&self.service, &view, records, &self.context)).await?;
        Ok(lines)
    }

    /// Returns the names of the ids in some texts. They decide no rights, so they may be stale.
    pub(super) fn names_in(&self, texts: &[String]) -> Result<BTreeMap<String, String>, Failure> {
        names::names_in(&self.service.metadata().system_stale(), texts.iter().map(String::as_str))
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.next_source().is_none()
    }

    /// Returns the cursor for the lines that have not been returned yet.
    pub(crate) fn cursor(&self) -> AuditCursor {
        let position = |source: &GroupLines| match source.fetched.front() {
            None => source.frontier.0,
            Some(next) if self.search.oldest_first => (next.index, next.sub.saturating_sub(1)),
            Some(next) => (next.index, next.sub.saturating_add(1)),
        };
        AuditCursor(self.sources.iter().map(|source| (source.group, position(source))).collect())
    }

    /// Returns the cursor for the lines that were written after the search began.
    pub(crate) fn ends(&self) -> &AuditCursor {
        &self.ends
    }

    /// Chooses the group that has the next line. If that cannot be decided yet, chooses the group
    /// that must be read further.
    fn next_source(&self) -> Option<usize> {
        let stamps = self.sources.iter().enumerate().filter_map(|(place, source)| {
            let stamp = match source.fetched.front() {
                Some(line) => line.record.as_ref().map_or(0, |record| record.stamp),
                None => source.more.then_some(source.frontier.1)?,
            };
            Some((stamp, place))
        });
        let next = if self.search.oldest_first { stamps.min() } else { stamps.max() };
        next.map(|(_stamp, place)| place)
    }

    async fn fetch(&mut self, group: GroupId, from: LinePosition) -> Result<GroupLines, Failure> {
        let (service, context) = (&self.service, self.context.continued());
        if self.proof.is_old() {
            let now_micros = service.now_micros();
            self.proof.renew_in_place(service.metadata(), now_micros, context.deadline()).await?;
        }
        let (page, index) = service.audit_page(group, &self.search, from, &context).await?;
        let progress = required(page.progress, "progress")?;
        self.lines_read += progress.lines_read;
        self.ends.0.entry(group).or_insert((index + 1, 0));
        let frontier = ((progress.index, progress.sub), progress.stamp);
        Ok(GroupLines { group, fetched: page.lines.into(), frontier, more: page.more })
    }
}
