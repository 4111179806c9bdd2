//! The step after the rise to level 6, which repeats each rule on a single file on the known copies
//! beside that file.
//!
//! Invariants: the step gives no right. It closes only a copy whose author may edit the original,
//! so nobody loses a file of their own. Each part of it can be repeated.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::state::lineage;
use skep_metadata::state::rights::{DENIALS, Target, hiding};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, CopyClosing, Entry, EntryKind, EntryPath, EntryRights, GrantRecord, ListQuery,
    PutPolicyGroup, VersionsQuery, answer, cluster_command, command, identity_command, query,
};
use skep_placement::ids::{DatasourceId, EntryId, GroupId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::copy_names;
use super::stored::{self, HidingPolicies, RuledFile};
use crate::auth::rights::Authorized;
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::files::tree::entry_id;
use crate::service::jobs::worker::cluster_context;
use crate::service::people::identity::record_id;
use crate::service::{Service, id_bytes};

/// Examines the next restricted entries if this node leads the system group. Returns true if more
/// may be left.
///
/// Public: this is the cluster's own background work.
pub(crate) async fn advance(service: &Service) -> Result<bool, Failure> {
    let due = |view: &SystemView| -> Result<Option<Box<CopyClosing>>, Failure> {
        Ok(view.cluster()?.unwrap_or_default().copy_closing.filter(|it| !it.is_done))
    };
    if due(&service.metadata().system_stale())?.is_none()
        || !service.metadata().is_leader(GroupId::SYSTEM).await
    {
        return Ok(false);
    }
    let view = fresh_view(service).await?;
    let Some(mut progress) = due(&view)? else { return Ok(false) };
    let mut lineages = stored::restricted_lineages(&view)?;
    lineages.retain(|id| lineage::of(id) > lineage::of(&progress.after));
    lineages.truncate(limits::COPY_CLOSING_STEP);
    let policies = HidingPolicies::of(&view)?;
    for datasource in view.serving_datasources()? {
        let datasource = DatasourceId(datasource.id);
        let deadline = context().deadline();
        for file in stored::files_in(service.metadata(), datasource, &lineages, deadline).await? {
            if file.is_hidden_alone(&view, &policies)? && !close_copies(service, &file).await? {
                let path = file.found.names.join("/");
                tracing::warn!(%path, "a copy beside this restricted file may still be open");
                progress.left_open.push(file.id);
            }
        }
    }
    progress.left_open.truncate(PAGE_MAX);
    let is_left = !lineages.is_empty();
    progress.is_done = !is_left;
    if let Some(last) = lineages.pop() {
        progress.after = last;
    }
    let what = Some(cluster_command::What::AdvanceCopyClosing(*progress));
    let what = command::What::Cluster(ClusterCommand { what });
    service.propose(&Authorized::operator(&view)?, GroupId::SYSTEM, what, &context()).await?;
    Ok(is_left)
}

/// Closes the copies beside one file. Returns false if one may have stayed open.
async fn close_copies(service: &Service, file: &RuledFile) -> Result<bool, Failure> {
    let (copies, mut is_complete) = copies_beside(service, file).await?;
    let original = Target::of(file.datasource, &file.found)?;
    for copy in copies {
        let author = first_author(service, file, &copy).await?;
        let view = fresh_view(service).await?;
        // The rights of a deleted account or of a link's visitor cannot be judged.
        let Some(author) = view.user(record_id(&author))? else {
            is_complete = false;
            continue;
        };
        if hiding::may_edit(&view, author, service.now_micros(), &original)? {
            is_complete &= repeat_grants(service, &view, file, entry_id(&copy)).await?;
            is_complete &= repeat_policies(service, &view, file, entry_id(&copy)).await?;
        }
    }
    Ok(is_complete)
}

/// Returns the files that are named like copies of one beside them, and true if none was missed.
async fn copies_beside(service: &Service, file: &RuledFile) -> Result<(Vec<Entry>, bool), Failure> {
    let original = file.found.names.last().map_or("", String::as_str);
    let folder = file.found.ancestors.last().cloned().unwrap_or_default();
    let mut copies = Vec::new();
    let mut is_complete = true;
    'prefixes: for prefix in copy_names::prefixes(original) {
        let mut after = prefix.clone();
        for _page in 0..limits::COPY_CLOSING_PAGES {
            let path = Some(EntryPath::new(folder.clone(), Vec::new()));
            let list = query::What::List(ListQuery { path, after, ..ListQuery::default() });
            let found = service.query_as_cluster(file.datasource, list).await?.what;
            let Some(answer::What::List(page)) = found else { continue 'prefixes };
            after = page.entries.last().map(|it| it.name.clone()).unwrap_or_default();
            copies.extend(page.entries.into_iter().filter(|it| {
                it.kind() == EntryKind::File
                    && it.name.starts_with(&prefix)
                    && !lineage::are_related(&it.entry, &file.id)
                    && copy_names::is_copy(&it.name, original)
            }));
            if !page.more || !after.starts_with(&prefix) {
                continue 'prefixes;
            }
        }
        is_complete = false;
    }
    Ok((copies, is_complete))
}

/// Returns the author of a copy's oldest version in one page of them. A file belongs to its maker,
/// even if a colleague has edited it since.
async fn first_author(service: &Service, file: &RuledFile, copy: &Entry) -> Result<Bytes, Failure> {
    let path = Some(EntryPath::new(copy.entry.clone(), Vec::new()));
    let asked = query::What::Versions(VersionsQuery { path, ..VersionsQuery::default() });
    let oldest = match service.query_as_cluster(file.datasource, asked).await?.what {
        Some(answer::What::Versions(mut page)) => page.versions.pop(),
        _ => None,
    };
    Ok(oldest.and_then(|version| version.author).unwrap_or_default().user)
}

/// Repeats the rows of the workspaces in which the file is hidden, with the exceptions that other
/// roles have there. Returns false if a grant is full.
async fn repeat_grants(
    service: &Service,
    view: &SystemView,
    file: &RuledFile,
    copy: EntryId,
) -> Result<bool, Failure> {
    let grants = hiding::grants_naming(view, &file.id)?;
    let closing = grants.iter().filter(|grant| file.is_hidden_alone_by(grant));
    let workspaces: BTreeSet<Bytes> = closing.map(|grant| grant.workspace.clone()).collect();
    let proof = Authorized::operator(view)?;
    let mut is_complete = true;
    // A rule must not arrive without its exceptions, so each workspace changes in one command.
    // Denials have none, and one role's full list must not hold back the others.
    let mut parts: Vec<Vec<&GrantRecord>> = Vec::new();
    for workspace in &workspaces {
        let of_workspace = grants.iter().filter(|grant| grant.workspace == *workspace);
        if *workspace == DENIALS.0.as_slice() {
            parts.extend(of_workspace.filter(|it| file.is_hidden_alone_by(it)).map(|it| vec![it]));
        } else {
            parts.push(of_workspace.collect());
        }
    }
    for part in parts {
        let plan = |view: &SystemView| {
            let mut changed = Vec::new();
            for read in &part {
                let grant = view.grant(record_id(&read.user), record_id(&read.workspace))?;
                changed.extend(grant.and_then(|grant| with_copy(grant, file, copy)));
            }
            Ok((changed, 0))
        };
        is_complete &= was_stored(service.change_grants(&proof, plan, &context()).await)?;
    }
    Ok(is_complete)
}

/// Returns a grant in which the file's rows are repeated on a copy, unless it has them already.
fn with_copy(mut grant: GrantRecord, file: &RuledFile, copy: EntryId) -> Option<GrantRecord> {
    let count = grant.at.len();
    let is_denial = grant.workspace == DENIALS.0.as_slice();
    let mut rows = grant.at.clone();
    rows.retain(|row| lineage::are_related(&row.entry, &file.id));
    for row in rows {
        // A row on a relative of the copy can take rights from it, but give none.
        let named = EntryId::try_from(row.entry.as_ref()).unwrap_or_default();
        let mut relative = lineage::successor(&copy.0, named.0);
        if relative == copy.0 {
            relative[15] ^= 1;
        }
        let entry = id_bytes(if is_denial { copy.0 } else { relative });
        if grant.at.iter().all(|other| other.entry != entry) {
            grant.at.push(EntryRights { entry, ..row });
        }
    }
    (grant.at.len() > count).then_some(grant)
}

/// Adds a copy to the security policies' rules that hide the file. Returns false if one is full.
async fn repeat_policies(
    service: &Service,
    view: &SystemView,
    file: &RuledFile,
    copy: EntryId,
) -> Result<bool, Failure> {
    let mut rules = BTreeMap::<String, Vec<usize>>::new();
    for (uuid, position) in file.policies(&HidingPolicies::of(view)?) {
        rules.entry(uuid).or_default().push(position);
    }
    let resource = format!("acl:{copy}");
    let mut is_complete = true;
    for (uuid, positions) in rules {
        let Some(was) = view.policy_group(&uuid)? else { continue };
        let mut group = was.clone();
        for position in positions {
            let rule = group.rules.get_mut(position);
            if let Some(rule) = rule.filter(|it| !it.resources.contains(&resource)) {
                rule.resources.push(resource.clone());
            }
        }
        if group != was {
            let put = PutPolicyGroup { changed_at_was: was.changed_at, group: Some(group) };
            let what = identity_command::What::PutPolicyGroup(put);
            let proof = Authorized::operator(view)?;
            is_complete &= was_stored(service.propose_identity(&proof, what, &context()).await)?;
        }
    }
    Ok(is_complete)
}

/// Returns false if a change would always be refused, as that of a full grant is. After any other
/// failure, the step is repeated later.
fn was_stored<T>(result: Result<T, Failure>) -> Result<bool, Failure> {
    use ErrorCode::{BadRequest, Forbidden, LimitReached, NotFound, TooLarge};
    let lasting = [LimitReached, TooLarge, BadRequest, NotFound, Forbidden];
    match result {
        Ok(_) => Ok(true),
        Err(failure) if lasting.contains(&failure.code) => Ok(false),
        Err(failure) => Err(failure),
    }
}

async fn fresh_view(service: &Service) -> Result<SystemView, Failure> {
    Ok(service.metadata().system(context().deadline()).await?)
}

fn context() -> RequestContext {
    cluster_context("close-copies")
}
