//! Tells a datasource which restrictions must survive a command that replaces an entry. Only the
//! system group knows them, and the caller's reach contains only those on the caller.

use std::collections::BTreeSet;

use skep_metadata::state::{lineage, rights};
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    BatchStep, EntryPath, LocateManyQuery, Query, Restrictions, answer, batch_step, query,
};

use super::Service;
use super::place::Place;
use super::tree::is_folder;
use crate::error_code::Failure;
use crate::request_context::RequestContext;

impl Service {
    /// Returns the restrictions for a command, or `None` if it cannot lift any.
    pub(super) async fn restrictions_for(
        &self,
        place: &Place,
        what: &What,
        context: &RequestContext,
    ) -> Result<Option<Restrictions>, Failure> {
        let target = match what {
            What::MoveEntry(command) if command.overwrite => command.to.as_ref(),
            What::CopyEntry(command) if command.overwrite => command.to.as_ref(),
            What::Batch(batch) if batch.steps.iter().any(may_replace) => None,
            _ => return Ok(None),
        };
        let view = self.metadata().system(context.deadline()).await?;
        let mut restrictions = rights::restrictions(&view)?;
        drop(view);
        if let What::Batch(batch) = what {
            let kept: BTreeSet<&[u8]> = batch.steps.iter().filter_map(created_lineage).collect();
            restrictions.entries.retain(|named| !kept.contains(lineage::of(named)));
        }
        // The list can be long, so an ordinary rename or save goes without it.
        if let Some(target) = target.filter(|_| !restrictions.entries.is_empty())
            && !self.may_be_restricted(place, target, &restrictions, context).await?
        {
            restrictions.entries = Vec::new();
        }
        Ok((restrictions != Restrictions::default()).then_some(restrictions))
    }

    /// Returns true if a path leads to a folder, or to a file that may be restricted.
    async fn may_be_restricted(
        &self,
        place: &Place,
        path: &EntryPath,
        restrictions: &Restrictions,
        context: &RequestContext,
    ) -> Result<bool, Failure> {
        let what = Some(query::What::LocateMany(LocateManyQuery { paths: vec![path.clone()] }));
        let question = Query { what, reach: None };
        let answer = self.metadata().query(place.group(), question, context.deadline()).await?;
        let Some(answer::What::LocateMany(located)) = answer.what else { return Ok(true) };
        Ok(located.found.iter().filter_map(|found| found.entry.as_ref()).any(|entry| {
            is_folder(entry)
                || !restrictions.namespaces.is_empty()
                || restrictions.entries.iter().any(|it| lineage::are_related(it, &entry.entry))
        }))
    }
}

/// Returns the lineage of the entry that a step creates. Restrictions on it stay in force.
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
fn may_replace(step: &BatchStep) -> bool {
    match &step.what {
        Some(batch_step::What::MoveEntry(command)) => command.overwrite,
        Some(batch_step::What::DeleteEntry(command)) => {
            command.replaced || !command.replaced_by.is_empty()
        }
        Some(batch_step::What::UseVersion(command)) => !command.of_entry.is_empty(),
        _ => false,
    }
}
