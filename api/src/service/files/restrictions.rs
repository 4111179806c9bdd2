//! Looks up the access restrictions and shares that a command must preserve when it replaces an
//! entry, so that they can be sent with the command. The datasource's group cannot find them
//! itself: only the system group stores them, and the rights that a command carries include only
//! the restrictions on its caller.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::state::{lineage, rights};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    BatchStep, Command, Entry, EntryPath, LocateAnswer, LocateManyQuery, MoveEntry, Query, Reach,
    Restrictions, answer, batch_step, query,
};
use skep_placement::ids::EntryId;
use skep_ports::error_code::Failure;

use super::pinned_moves;
use super::tree::{entry_id, is_folder};
use crate::auth::rights::{Action, Authorized};
use crate::request::context::RequestContext;
use crate::service::paths::place::Place;
use crate::service::{Service, required};

impl Service {
    /// Returns the restrictions for a command, or `None` if it cannot lift any.
    pub(in crate::service) async fn restrictions_for<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        what: &What,
        context: &RequestContext,
    ) -> Result<Option<Restrictions>, Failure> {
        let place = proof.subject();
        let mut restrictions = self.restrictions_on_targets(place, what, context).await?;
        if destinations(what).next().is_some() && !proof.who().is_operator() {
            let view = self.metadata().system(context.deadline()).await?;
            restrictions.granted = rights::granted_entries(&view, proof.who().identity().user)?;
        }
        if proof.reach().is_some_and(|reach| withholds_downloads(reach)) {
            restrictions.unshared = self.unshared_above_targets(place, what, context).await?;
        }
        Ok((restrictions != Restrictions::default()).then_some(restrictions))
    }

    /// Returns the sorted ids of the folders that a command moves entries into, and of their
    /// ancestors, without the roots of workspaces and shares.
    async fn unshared_above_targets(
        &self,
        place: &Place,
        what: &What,
        context: &RequestContext,
    ) -> Result<Vec<Bytes>, Failure> {
        let parents: BTreeSet<_> = destinations(what)
            .filter_map(|to| Some((&to.base, to.names.split_last()?.1)))
            .collect();
        let parents: Vec<_> = parents
            .into_iter()
            .map(|(base, names)| EntryPath::new(base.clone(), names.to_vec()))
            .collect();
        if parents.is_empty() {
            return Ok(Vec::new());
        }
        let mut folders = BTreeSet::new();
        let mut size = self.collected_size();
        for some in parents.chunks(PAGE_MAX / 4) {
            for found in self.located_at(place, some, context).await? {
                folders.extend(found.ancestors.into_iter().chain(found.entry.map(|it| it.entry)));
            }
            size.grow_to(folders.len() * 2 * size_of::<Bytes>())?;
        }
        let view = self.metadata().system(context.deadline()).await?;
        let mut unshared = Vec::new();
        for folder in folders {
            if let Ok(id) = EntryId::try_from(folder.as_ref())
                && !view.is_root(place.datasource(), id)?
            {
                unshared.push(folder);
            }
        }
        Ok(unshared)
    }

    /// Returns the restrictions and shares that a command could lift by replacing an entry.
    async fn restrictions_on_targets(
        &self,
        place: &Place,
        what: &What,
        context: &RequestContext,
    ) -> Result<Restrictions, Failure> {
        let Some(ends) = overwrites(what) else { return Ok(Restrictions::default()) };
        let ends = self.entries_at(place, &ends, context).await?;
        let view = self.metadata().system(context.deadline()).await?;
        let mut restrictions = rights::note_restrictions(&view)?;
        for file in ends.iter().flatten().filter(|entry| !is_folder(entry)) {
            if view.is_root(place.datasource(), entry_id(file))? {
                restrictions.shared.push(file.entry.clone());
            }
        }
        // The list of all restrictions can be long, so an ordinary rename or save goes without it.
        let needs_list = |target: &Entry| {
            Ok::<_, Failure>(
                is_folder(target)
                    || rights::is_restricted(&view, &target.entry)?
                    || !restrictions.namespaces.is_empty()
                    || !restrictions.shared.is_empty(),
            )
        };
        let mut entries = Vec::new();
        match (what, ends.as_slice()) {
            // A step of a save can also join files that the command does not name.
            (What::Batch(batch), _)
                if context.save_step_at.is_none()
                    && pinned_moves::replace_only(&batch.steps, &ends) =>
            {
                for file in ends.iter().flatten() {
                    entries.extend(rights::restricted_relative(&view, &file.entry)?);
                }
            }
            (What::MoveEntry(_) | What::CopyEntry(_), [source, target])
                if !target.as_ref().map_or(Ok(false), needs_list)?
                    && (target.is_none() || !source.as_ref().is_some_and(is_folder)) =>
            {
                // No path finds a source that a job has staged, but the command names its id.
                if let What::MoveEntry(command) = what {
                    let moved = source.as_ref().map_or(&command.expected, |it| &it.entry);
                    entries.extend(rights::restricted_relative(&view, moved)?);
                }
            }
            _ => entries = rights::restrictions(&view)?.entries,
        }
        match (what, ends.as_slice()) {
            (What::Batch(batch), _) => {
                let kept: BTreeSet<_> = batch.steps.iter().filter_map(created_lineage).collect();
                entries.retain(|named| !kept.contains(lineage::of(named)));
            }
            // The target has the same restrictions as the source, so the moved content stays
            // restricted. The source's restrictions can therefore be left off the list.
            (What::MoveEntry(_), [Some(source), Some(target)])
                if !is_folder(target)
                    && rights::is_restricted(&view, &source.entry)?
                    && needs_list(target)?
                    && !lineage::are_related(&source.entry, &target.entry)
                    && rights::restricts_alike(&view, source, target)? =>
            {
                entries.retain(|named| !lineage::are_related(named, &source.entry));
            }
            _ => {}
        }
        Ok(Restrictions { entries, ..restrictions })
    }

    /// Returns the entry at each path, even if it is hidden from the caller.
    pub(in crate::service) async fn entries_at(
        &self,
        place: &Place,
        paths: &[EntryPath],
        context: &RequestContext,
    ) -> Result<Vec<Option<Entry>>, Failure> {
        let (mut entries, mut size) = (Vec::with_capacity(paths.len()), self.collected_size());
        for some in paths.chunks(PAGE_MAX / 4) {
            size.add(some.len() * size_of::<Entry>())?;
            let located = self.located_at(place, some, context).await?;
            entries.extend(located.into_iter().map(|found| found.entry));
        }
        Ok(entries)
    }

    /// Returns the entries at some paths with their ancestors, of which there can be hundreds each.
    pub(in crate::service) async fn located_at(
        &self,
        place: &Place,
        paths: &[EntryPath],
        context: &RequestContext,
    ) -> Result<Vec<LocateAnswer>, Failure> {
        let wanted = LocateManyQuery {
            paths: paths.to_vec(),
            without_names: true,
            ..LocateManyQuery::default()
        };
        let question = Query { what: Some(query::What::LocateMany(wanted)), reach: None };
        let answer = self.metadata().query(place.group(), question, context.deadline()).await?;
        let found = match answer.what {
            Some(answer::What::LocateMany(located)) => Some(located.found),
            _ => None,
        };
        required(found, "entries")
    }
}

/// Keeps a command that takes the past of `source` from copying notes that its caller may not read.
/// A reach does that too, but the owner of a personal folder has none.
pub(in crate::service) fn confine_notes(
    view: &SystemView,
    source: &Place,
    command: &mut Command,
) -> Result<(), Failure> {
    if source.home().is_some() {
        let restrictions = command.restrictions.get_or_insert_default();
        let all = rights::note_restrictions(view)?;
        (restrictions.namespaces, restrictions.opening) = (all.namespaces, all.opening);
        restrictions.source_home = Some(source.root());
    }
    Ok(())
}

/// Returns true if there may be an entry that a reach does not allow to download.
fn withholds_downloads(reach: &Reach) -> bool {
    let lacks = |rights: u32| rights & rights::bits::DOWNLOAD == 0;
    reach.entry_rules.iter().any(|rule| !lacks(rule.denied))
        || reach
            .layers
            .iter()
            .any(|layer| lacks(layer.rights) || layer.at.iter().any(|row| lacks(row.rights)))
}

/// Returns the paths to which a command moves or returns entries.
fn destinations(what: &What) -> impl Iterator<Item = &EntryPath> {
    let steps = if let What::Batch(batch) = what { batch.steps.as_slice() } else { &[] };
    let returns = steps.iter().filter_map(|step| match &step.what {
        Some(batch_step::What::ReturnEntry(command)) => command.to.as_ref(),
        _ => None,
    });
    moves(what).filter_map(|command| command.to.as_ref()).chain(returns)
}

/// Returns the moves in a command.
fn moves(what: &What) -> impl Iterator<Item = &MoveEntry> {
    let (single, steps) = match what {
        What::MoveEntry(command) => (Some(command), [].as_slice()),
        What::Batch(batch) => (None, batch.steps.as_slice()),
        _ => (None, [].as_slice()),
    };
    single.into_iter().chain(steps.iter().filter_map(|step| match &step.what {
        Some(batch_step::What::MoveEntry(command)) => Some(command),
        _ => None,
    }))
}

/// Returns the source and then the target of each move or copy that may overwrite, or `None` if the
/// command can replace nothing.
fn overwrites(what: &What) -> Option<Vec<EntryPath>> {
    let ends = match what {
        What::MoveEntry(command) if command.overwrite => vec![&command.from, &command.to],
        What::CopyEntry(command) if command.overwrite => vec![&command.from, &command.to],
        What::Batch(batch) if batch.steps.iter().any(may_replace) => {
            let moves = moves(what).filter(|command| command.overwrite);
            moves.flat_map(|command| [&command.from, &command.to]).collect()
        }
        _ => return None,
    };
    Some(ends.into_iter().map(|path| path.clone().unwrap_or_default()).collect())
}

/// Returns the lineage (the id prefix to which restrictions are tied) of the entry that a step
/// creates. Restrictions on that lineage will apply to the new entry.
fn created_lineage(step: &BatchStep) -> Option<&[u8]> {
    match step.what.as_ref()? {
        batch_step::What::CreateFolder(command) if !command.existing_ok => {
            Some(lineage::of(&command.entry))
        }
        batch_step::What::UseVersion(command)
            if command.condition.as_ref().is_some_and(|condition| condition.must_not_exist) =>
        {
            Some(lineage::of(&command.entry))
        }
        _ => None,
    }
}

/// Returns true if a step can put another entry, or another file's content, in an entry's place.
pub(super) fn may_replace(step: &BatchStep) -> bool {
    match &step.what {
        Some(batch_step::What::MoveEntry(command)) => command.overwrite,
        Some(batch_step::What::DeleteEntry(command)) => {
            command.replaced || !command.replaced_by.is_empty()
        }
        Some(batch_step::What::UseVersion(command)) => !command.of_entry.is_empty(),
        _ => false,
    }
}
