//! Adds to a command what its group needs to continue a file through an overwrite or a save in
//! several steps. The group decides whether it is one.

use bytes::Bytes;
use skep_metadata::level::Level;
use skep_metadata::state::policy::Rules;
use skep_metadata::state::{lineage, rights};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    Command, EntryPath, LocateManyQuery, Query, Restrictions, Saver, TreeCommand, answer, command,
    query,
};
use skep_placement::ids::EntryId;

use crate::auth::rights::{Action, Authorized};
use crate::error_code::Failure;
use crate::request::context::RequestContext;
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
        if self.metadata().level() < Level::TWO || (began.is_none() && !may_overwrite) {
            return Ok(());
        }
        // This view is at least as recent as the one that authorized the request.
        let view = self.metadata().system_stale();
        let mut sent = command.restrictions.take().unwrap_or_default();
        sent.keeps_overwritten = is_policy_shorter_than_bin(&view, place)?;
        if let Some(began) = began {
            let all = rights::restrictions(&view)?;
            let files = self.files_of_save(place, what, &all, context).await?;
            for file in &files {
                sent.entries.extend(
                    all.entries.iter().filter(|it| lineage::are_related(it, file)).cloned(),
                );
                if view.is_root(
                    place.datasource(),
                    EntryId::try_from(file.as_ref()).unwrap_or_default(),
                )? {
                    sent.shared.push(file.clone());
                }
            }
            (sent.namespaces, sent.opening) = (all.namespaces, all.opening);
            let token = who.token_hash().into_iter().flatten().take(8);
            command.saver = Some(Saver {
                credential: who.identity().user.0.into_iter().chain(token).collect(),
                request_micros: u64::try_from(began.elapsed().as_micros()).unwrap_or(0),
            });
        }
        command.restrictions = (sent != Restrictions::default()).then_some(sent);
        Ok(())
    }

    /// Returns the ids of the original and the successor, if a command may join two such files.
    async fn files_of_save(
        &self,
        place: &Place,
        what: &What,
        all: &Restrictions,
        context: &RequestContext,
    ) -> Result<Vec<Bytes>, Failure> {
        // A new file has no shares, so most uploads need no query.
        let paths = match what {
            What::PutFile(put) if !all.entries.is_empty() => vec![&put.path],
            What::SetLock(lock) if !all.entries.is_empty() => vec![&lock.path],
            What::CopyEntry(copy) if !all.entries.is_empty() => vec![&copy.to],
            What::MoveEntry(moved) => vec![&moved.from, &moved.to],
            What::DeleteEntry(delete) => vec![&delete.path],
            _ => return Ok(Vec::new()),
        };
        let paths = paths.into_iter().flatten().cloned().collect();
        Box::pin(self.locate_files_of_save(place, what, paths, context)).await
    }

    async fn locate_files_of_save(
        &self,
        place: &Place,
        what: &What,
        paths: Vec<EntryPath>,
        context: &RequestContext,
    ) -> Result<Vec<Bytes>, Failure> {
        let wanted = LocateManyQuery {
            paths,
            without_names: true,
            with_save_partners: true,
            ..LocateManyQuery::default()
        };
        let question = Query { what: Some(query::What::LocateMany(wanted)), reach: None };
        let answer = self.metadata().query(place.group(), question, context.deadline()).await?;
        let Some(answer::What::LocateMany(mut located)) = answer.what else {
            return Ok(Vec::new());
        };
        let last = located.found.pop().unwrap_or_default();
        if last.save_partner.is_empty()
            || last.entry.is_some() != matches!(what, What::DeleteEntry(_))
        {
            return Ok(Vec::new());
        }
        let source = located.found.pop().and_then(|found| found.entry).map(|it| it.entry);
        Ok(source.into_iter().chain([last.save_partner]).collect())
    }
}

fn is_policy_shorter_than_bin(view: &SystemView, place: &Place) -> Result<bool, Failure> {
    let Some(datasource) = view.datasource(place.datasource())? else { return Ok(false) };
    let seconds =
        if datasource.recycle_seconds == 0 { u64::MAX } else { datasource.recycle_seconds };
    Ok(Rules::of(&view.policy_of(&datasource)?).is_ok_and(|rules| !rules.keeps_all_for(seconds)))
}
