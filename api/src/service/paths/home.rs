//! Creates and measures home folders, in workspaces that give each user one.
//!
//! A home folder is created on first use. A write calls [`Service::ensure_home`] beforehand. A read
//! whose result depends on the folder existing uses [`Service::query_creating_home`]. All other
//! reads use [`Service::query`], which never writes.

use std::pin::pin;

use skep_admission::out_of_line;
use skep_metadata::state::rights::Identity;
use skep_metadata::system_view::{SystemView, WorkspaceClass};
use skep_metadata::wire::meta::v1::{
    Answer, Command, CreateFolder, EntryPath, FolderSums, Query, StatQuery, UserRecord,
    WorkspaceRecord, answer, query, tree_command,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use skep_ports::home_name;

use super::place::Place;
use crate::auth::rights::{Action, Administer, Authorized, Cluster};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::people::identity::record_id;
use crate::service::queries::PlaceQuestion;
use crate::service::{Service, id_bytes};

impl Service {
    /// Runs a query. If it finds the user's home folder missing, creates it and queries again.
    ///
    /// The query runs first so that reading an existing home folder never costs a write.
    pub(crate) async fn query_creating_home<A: Action>(
        &self,
        proof: &mut Authorized<A, Place>,
        what: query::What,
        context: &RequestContext,
    ) -> Result<Answer, Failure> {
        self.query_creating_home_with(proof, &|_place| what.clone(), context).await
    }

    /// Like [`Service::query_creating_home`], for a query that is built when it is needed.
    pub(crate) async fn query_creating_home_with<A: Action>(
        &self,
        proof: &mut Authorized<A, Place>,
        question: PlaceQuestion<'_>,
        context: &RequestContext,
    ) -> Result<Answer, Failure> {
        let work = pin!(async {
            if proof.subject().is_top_level() {
                let what = question(proof.subject());
                let what = Box::pin(self.query_top_level(proof, what, context)).await?;
                return Ok(Answer { what: Some(what), ..Answer::default() });
            }
            let is_present = proof.subject().instant() == 0;
            match self.query_with(proof, question, context).await {
                Ok(answer) if is_present && home_is_missing(proof.subject(), &answer) => {}
                answered => return answered,
            }
            if proof.reach().is_some() {
                // A hidden home folder looks like a missing one. `ensure_home` remembers that it
                // exists, so this does not cost a write on every query.
                self.ensure_home(proof, context).await?;
            } else {
                out_of_line::boxed(|| self.create_home(proof, context)).await?;
            }
            self.query_with(proof, question, context).await
        });
        out_of_line::pinned(work).await
    }

    /// Creates the user's home folder before a change inside it, unless it is known to exist.
    pub(crate) async fn ensure_home<A: Action>(
        &self,
        proof: &mut Authorized<A, Place>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let Some(home) = proof.subject().home() else { return Ok(()) };
        if self.home_is_known(home, self.account_revision(proof.who().identity())?) {
            return Ok(());
        }
        out_of_line::boxed(|| self.create_home(proof, context)).await
    }

    /// Returns the size of a user's home folder in each workspace that gives users one.
    pub(crate) async fn home_sizes(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        user: &UserRecord,
        context: &RequestContext,
    ) -> Result<Vec<(WorkspaceRecord, FolderSums)>, Failure> {
        let mut sizes = Vec::new();
        for workspace in view.workspaces_in(WorkspaceClass::Homes)? {
            for root in workspace.roots.iter().filter(|root| root.folder_per_user) {
                let names = vec![home_name(record_id(&user.id))];
                let path = Some(EntryPath::new(root.entry.clone(), names));
                let stat = query::What::Stat(StatQuery { path, ..StatQuery::default() });
                let question = Query { what: Some(stat), reach: None };
                let group = view.part_of_home(root, record_id(&user.id))?.into();
                let found = self.metadata().query(group, question, context.deadline()).await?;
                let sums = match found.what {
                    Some(answer::What::Entry(entry)) => entry.sums.unwrap_or_default(),
                    // The folder has not been used yet.
                    _ => FolderSums::default(),
                };
                sizes.push((workspace.clone(), sums));
            }
        }
        Ok(sizes)
    }

    async fn create_home<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let revision = self.account_revision(proof.who().identity())?;
        let command = CreateFolder {
            path: Some(proof.subject().root()),
            entry: id_bytes(self.draw_entry().0),
            existing_ok: true,
            ..CreateFolder::default()
        };
        // The user has no rights on the folder that contains all home folders.
        let unrestricted = |_: &SystemView, command: &mut Command| {
            command.reach = None;
            // Without the folder, the user could not even look at a frozen workspace.
            command.even_if_frozen = true;
            Ok(())
        };
        let what = tree_command::What::CreateFolder(command);
        self.propose_jointly(proof, what, &context.aside(), &unrestricted).await?;
        if let Some(home) = proof.subject().home() {
            self.remember_home(home, revision);
        }
        Ok(())
    }

    /// Returns the user's revision, which a hand-over raises before it takes the home away.
    fn account_revision(&self, who: &Identity) -> Result<u64, Failure> {
        if who.revision != 0 {
            return Ok(who.revision);
        }
        // The identity of a personal token is not bound to a revision.
        Ok(self.metadata().system_stale().user(who.user)?.map_or(0, |user| user.revision))
    }

    fn home_is_known(&self, home: (RecordId, RecordId), revision: u64) -> bool {
        self.homes.lock().expect("no holder of this lock panics").get(&home) == Some(&revision)
    }

    fn remember_home(&self, home: (RecordId, RecordId), revision: u64) {
        let mut homes = self.homes.lock().expect("no holder of this lock panics");
        if homes.len() >= limits::HOMES_REMEMBERED {
            homes.pop_first();
        }
        homes.insert(home, revision);
    }

    pub(crate) fn forget_home(&self, home: (RecordId, RecordId)) {
        self.homes.lock().expect("no holder of this lock panics").remove(&home);
    }
}

fn home_is_missing(place: &Place, answer: &Answer) -> bool {
    let Some(answer::What::Absence(absence)) = &answer.what else { return false };
    place.home().is_some()
        && !absence.not_a_folder
        && usize::try_from(absence.depth).is_ok_and(|depth| depth < place.root_depth())
}
