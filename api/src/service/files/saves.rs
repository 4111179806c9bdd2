//! Adds to a command what its group needs to continue a file through an overwrite or a save in
//! several steps. The group decides whether it is one. All protocols inherit.

use std::time::Duration;

use bytes::Bytes;
use skep_metadata::state::policy::Rules;
use skep_metadata::state::{lineage, rights};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    Command, Entry, EntryPath, LocateAnswer, LocateManyQuery, Query, Restrictions, Saver,
    TreeCommand, answer, batch_step, command, query,
};
use skep_placement::ids::EntryId;
use skep_ports::error_code::Failure;

use super::heirs;
use super::tree::is_folder;
use crate::auth::rights::{Action, Authorized};
use crate::request::context::RequestContext;
use crate::request::quirks::Quirk;
use crate::service::Service;
use crate::service::paths::place::Place;

impl Service {
    /// Completes a tree command that may overwrite a file, or may be a step of a save.
    pub(in crate::service) async fn prepare_save<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        command: &mut Command,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let Some(command::What::Tree(TreeCommand { what: Some(what) })) = &command.what else {
            return Ok(());
        };
        let (place, who) = (proof.subject(), proof.who());
        let began = context.save_step_at.filter(|_| !who.identity().link);
        let may_overwrite =
            matches!(what, What::MoveEntry(_) | What::CopyEntry(_) | What::Batch(_));
        // This view is at least as recent as the one that authorized the request.
        let view = self.metadata().system_stale();
        let all = rights::note_restrictions(&view)?;
        let is_restricting = !all.namespaces.is_empty() || rights::has_restricted_entries(&view)?;
        if began.is_none() && !may_overwrite && !is_restricting {
            return Ok(());
        }
        let mut sent = command.restrictions.take().unwrap_or_default();
        sent.keeps_overwritten =
            (began.is_some() || may_overwrite) && is_policy_shorter_than_bin(&view, place)?;
        sent.inherits = is_restricting && context.inherits && heirs::fills_path(what);
        if began.is_some() || sent.inherits {
            let files = self.files_of_save(place, what, &view, &mut sent, context).await?;
            for file in &files {
                sent.entries.extend(rights::restricted_relative(&view, file)?);
                if view.is_root(
                    place.datasource(),
                    EntryId::try_from(file.as_ref()).unwrap_or_default(),
                )? {
                    sent.shared.push(file.clone());
                }
            }
            if !sent.entries.is_empty() {
                sent.dates = rights::restriction_dates(&view, &sent.entries)?;
            }
            (sent.namespaces, sent.opening) = (all.namespaces, all.opening);
        }
        if is_restricting {
            Box::pin(heirs::complete(self, place, what, &mut sent, context)).await?;
        }
        if let Some(began) = began {
            let token = who.token_hash().into_iter().flatten().take(8);
            command.saver = Some(Saver {
                credential: who.identity().user.0.into_iter().chain(token).collect(),
                request_micros: u64::try_from(began.elapsed().as_micros()).unwrap_or(0),
                deletes_first: Quirk::DeletesBeforeSaving.applies(&context.facts),
            });
        }
        command.restrictions = (sent != Restrictions::default()).then_some(sent);
        Ok(())
    }

    /// Returns the ids of the original and the successor, if a command may join two such files.
    /// Adds to `sent` what the arrival of a folder needs.
    async fn files_of_save(
        &self,
        place: &Place,
        what: &What,
        view: &SystemView,
        sent: &mut Restrictions,
        context: &RequestContext,
    ) -> Result<Vec<Bytes>, Failure> {
        let may_inherit = rights::has_restricted_entries(view)?;
        // A new file has no shares, so most uploads need no query.
        let paths = match what {
            What::MoveEntry(moved) => vec![moved.from.as_ref(), moved.to.as_ref()],
            What::DeleteEntry(delete) => vec![delete.path.as_ref()],
            What::Batch(batch) => match batch.steps.first().and_then(|it| it.what.as_ref()) {
                Some(batch_step::What::HoldsStill(check)) if !check.arriving.is_empty() => {
                    vec![check.path.as_ref()]
                }
                _ => return Ok(Vec::new()),
            },
            _ => match heirs::created_by(what).filter(|_| may_inherit) {
                Some(path) => vec![Some(path)],
                None => return Ok(Vec::new()),
            },
        };
        let paths = paths.into_iter().flatten().cloned().collect();
        Box::pin(self.locate_files_of_save(place, what, paths, sent, context)).await
    }

    async fn locate_files_of_save(
        &self,
        place: &Place,
        what: &What,
        paths: Vec<EntryPath>,
        sent: &mut Restrictions,
        context: &RequestContext,
    ) -> Result<Vec<Bytes>, Failure> {
        let mut found = locate(self, place, paths, context).await?;
        let last = found.pop().unwrap_or_default();
        // The entry may leave its name before the command is applied.
        if let Some(there) = &last.entry
            && (matches!(what, What::CreateFolder(_))
                || sent.inherits && matches!(what, What::PutFile(_)))
        {
            return Ok(vec![there.entry.clone()]);
        }
        let mut predecessors = last.path_predecessors;
        predecessors.push(last.predecessor);
        predecessors.retain(|id| !id.is_empty());
        let mut files = predecessors.clone();
        files.extend(Some(last.save_partner).filter(|id| !id.is_empty()));
        files.dedup();
        if (files.is_empty() && !last.had_folder)
            || last.entry.is_some() != matches!(what, What::DeleteEntry(_))
        {
            return Ok(Vec::new());
        }
        let view = self.metadata().system_stale();
        let source = found.pop().and_then(|found| found.entry);
        // Any member of the former folder may be restricted.
        if last.had_folder
            && matches!(what, What::MoveEntry(_) | What::CopyEntry(_))
            && source.as_ref().is_none_or(is_folder)
        {
            sent.entries = rights::restrictions(&view)?.entries;
        }
        let Some(source) = source else { return Ok(files) };
        // A grant would no more follow a folder to a new id than a share.
        if is_folder(&source) && !rights::grants_opening(&view, &source.entry)?.is_empty() {
            sent.shared.push(source.entry.clone());
        }
        // An entry that already has all restrictions of its predecessor has none to inherit.
        for entry in predecessors {
            let predecessor = Entry { entry, ..Entry::default() };
            if rights::is_restricted(&view, &source.entry)?
                && rights::restricts_alike(&view, &predecessor, &source)?
            {
                files.retain(|id| *id != predecessor.entry);
                sent.entries.retain(|id| !lineage::are_related(id, &predecessor.entry));
            }
        }
        files.push(source.entry);
        Ok(files)
    }
}

/// Finds the entries at some paths, and the other files that a save there may concern.
pub(in crate::service) async fn locate(
    service: &Service,
    place: &Place,
    paths: Vec<EntryPath>,
    context: &RequestContext,
) -> Result<Vec<LocateAnswer>, Failure> {
    // The request is older when its command is applied, but at most until its deadline.
    let age = context.save_step_at.map(|began| context.deadline().duration_since(began));
    let inherits = rights::has_restricted_entries(&service.metadata().system_stale())?;
    let age = inherits.then(|| age.unwrap_or(Duration::ZERO));
    let wanted = LocateManyQuery {
        paths,
        without_names: true,
        with_save_partners: true,
        inherits,
        request_micros: age.map(|age| u64::try_from(age.as_micros()).unwrap_or(0)),
        ..LocateManyQuery::default()
    };
    let question = Query { what: Some(query::What::LocateMany(wanted)), reach: None };
    match service.metadata().query(place.group(), question, context.deadline()).await?.what {
        Some(answer::What::LocateMany(located)) => Ok(located.found),
        _ => Ok(Vec::new()),
    }
}

fn is_policy_shorter_than_bin(view: &SystemView, place: &Place) -> Result<bool, Failure> {
    let Some(datasource) = view.datasource(place.datasource())? else { return Ok(false) };
    let seconds =
        if datasource.recycle_seconds == 0 { u64::MAX } else { datasource.recycle_seconds };
    Ok(Rules::of(&view.policy_of(&datasource)?).is_ok_and(|rules| !rules.keeps_all_for(seconds)))
}
