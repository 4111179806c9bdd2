//! Answers "what would this rule have done?" from the audit log. Nothing is stored.
//!
//! The request behind each audit line is evaluated twice, with and without the draft. Both use the
//! recorded facts of the request, but today's roles and files. Policy groups that are attached to
//! grants are not covered.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use skep_metadata::state::rights::gate::{self, Asking, Person, Rules};
use skep_metadata::state::rights::{Facts, bits};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    AuditRecord, AuditSearch, EntryPath, LocateAnswer, LocateQuery, PolicyGroupRecord, Query,
    StatQuery, answer, query,
};
use skep_placement::ids::{GroupId, RecordId};
use skep_ports::error_code::Failure;

use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::audit::OversightProof;
use crate::service::audit::reader::{AuditCursor, FoundLine};
use crate::service::audit::refused_item::concerns;

/// The result of a dry run.
#[derive(Debug, Default)]
pub(crate) struct DryRun {
    pub(crate) lines_read: usize,
    /// False if older lines of the period were left unread.
    pub(crate) is_complete: bool,
    pub(crate) unchanged: JudgedLines,
    pub(crate) refused: JudgedLines,
    pub(crate) allowed: JudgedLines,
}

/// The lines on which the draft has the same effect.
#[derive(Debug, Default)]
pub(crate) struct JudgedLines {
    pub(crate) count: u64,
    pub(crate) examples: Vec<FoundLine>,
}

impl Service {
    /// Tries a checked draft on the lines of `period`, newest first.
    pub(crate) async fn try_policy_group(
        &self,
        proof: OversightProof,
        draft: &PolicyGroupRecord,
        period: AuditSearch,
        context: &RequestContext,
    ) -> Result<DryRun, Failure> {
        let view = self.metadata().system(context.deadline()).await?;
        let (present, drafted) = (Rules::of(&view)?, Rules::with_draft(&view, draft)?);
        let mut reader = self.read_audit(proof, period, &AuditCursor::default(), context).await?;
        let mut judge = LineJudge { service: self, context, entries: BTreeMap::new() };
        let mut run = DryRun::default();
        while judge.entries.len() < limits::DRY_RUN_ENTRIES
            && let Some(line) = reader.next_lines(1, limits::AUDIT_LINES_SEARCHED).await?.pop()
        {
            run.lines_read += 1;
            let Some((person, facts)) = request_of(&view, &line.record)? else { continue };
            let passed = judge.passes(&present, &person, &facts, &line).await?;
            let judged = match (passed, judge.passes(&drafted, &person, &facts, &line).await?) {
                (true, false) => &mut run.refused,
                (false, true) => &mut run.allowed,
                _ => &mut run.unchanged,
            };
            judged.count += 1;
            if judged.examples.len() < limits::DRY_RUN_EXAMPLES {
                judged.examples.push(line);
            }
        }
        Ok(DryRun { is_complete: reader.is_finished(), ..run })
    }
}

/// Rebuilds the request behind a line. Returns `None` if the security policies never checked it, or
/// if its user or link no longer exists.
fn request_of(view: &SystemView, line: &AuditRecord) -> Result<Option<(Person, Facts)>, Failure> {
    let request = line.origin.as_ref().and_then(|origin| origin.facts.clone());
    let Some(request) = request.filter(|request| !request.path.is_empty()) else { return Ok(None) };
    let actor = line.actor.as_ref().and_then(|actor| RecordId::try_from(actor.user.as_ref()).ok());
    let person = match actor {
        None => gate::is_open_to_strangers(&request.path).then(Person::anonymous),
        Some(id) => match view.user(id)? {
            Some(user) => Some(Person::of_user(view, &user)?),
            None => view.workspace(id)?.map(|_link| Person::of_link(id)),
        },
    };
    Ok(person.map(|person| (person, Facts { request: Arc::new(request), now_micros: line.stamp })))
}

/// Returns the right that the action of a line needs on its entry.
fn right_for(line: &AuditRecord) -> u32 {
    match line.action.as_str() {
        "read" | "list" | "preview" => bits::READ,
        "download" | "link-download" => bits::DOWNLOAD,
        "create-folder" | "copy" => bits::ADD,
        "write-file" if line.created => bits::ADD,
        "write-file" | "set-metadata" | "set-times" | "use-version" | "lock" => bits::CHANGE,
        "delete" | "recycle" => bits::REMOVE,
        "move" | "restore" => bits::REMOVE | bits::ADD,
        _ => 0,
    }
}

struct LineJudge<'a> {
    service: &'a Service,
    context: &'a RequestContext,
    /// The entries that were looked up, with their notes. A deleted one has an empty answer.
    entries: BTreeMap<(GroupId, Bytes), LocateAnswer>,
}

impl LineJudge<'_> {
    async fn passes(
        &mut self,
        rules: &Rules,
        person: &Person,
        facts: &Facts,
        line: &FoundLine,
    ) -> Result<bool, Failure> {
        if rules.admit(person, facts).is_err() {
            return Ok(false);
        }
        for rule in rules.file_rules(&Asking { person, facts: Some(facts) }) {
            if rule.denied & right_for(&line.record) == 0 {
                continue;
            }
            if rule.folder.is_none() && rule.tests.is_empty() {
                return Ok(false);
            }
            if concerns(&rule, &self.entry_of(line).await?) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn entry_of(&mut self, line: &FoundLine) -> Result<LocateAnswer, Failure> {
        let key = (line.group, line.record.entry.clone());
        if let Some(known) = self.entries.get(&key) {
            return Ok(known.clone());
        }
        let ask = |what| {
            let question = Query { what: Some(what), ..Query::default() };
            self.service.metadata().query(line.group, question, self.context.continued().deadline())
        };
        let path = Some(EntryPath::new(key.1.clone(), Vec::new()));
        let stat = StatQuery { path, with_meta: true, ..StatQuery::default() };
        let place = ask(query::What::Locate(LocateQuery { entry: key.1.clone() })).await?.what;
        let found = match (place, ask(query::What::Stat(stat)).await?.what) {
            (Some(answer::What::Locate(place)), Some(answer::What::Entry(entry))) => {
                LocateAnswer { entry: Some(entry), ..place }
            }
            _ => LocateAnswer::default(),
        };
        // An entry can take hundreds of kilobytes with its path and its notes.
        if self.entries.len() >= 128 {
            self.entries.clear();
        }
        self.entries.insert(key, found.clone());
        Ok(found)
    }
}
