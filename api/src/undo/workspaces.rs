//! The roots in which a caller may undo, by datasource.
//!
//! An administrator also gets every workspace and home without restrictions. Those serve only
//! where the administrator's own rights do not, and their entries are never named.

use std::collections::BTreeMap;
use std::sync::Arc;

use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Query, UndoPage, UndoPath, UndoQuery, UndoScope, WorkspaceScope, answer, query,
};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::limits::NAMED_PATH_CHARACTERS;
use super::selection::{UndoSelection, is_administrator};
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Authorized, ReadTree, Subject, WriteTree, if_allowed};
use crate::request::context::RequestContext;
use crate::service::cluster::freeze::refuse_frozen;
use crate::service::paths::instant;
use crate::service::paths::place::Place;
use crate::service::{Service, required};

struct UndoRoot {
    place: Place,
    scope: UndoScope,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ReadOnlyRoots {
    /// The changes in them are reported as refused.
    Kept,
    LeftOut,
}

pub(super) struct UndoWorkspaces {
    pub(super) who: Arc<SignedIn>,
    revision: u64,
    roots: BTreeMap<DatasourceId, Vec<UndoRoot>>,
}

impl UndoWorkspaces {
    pub(super) fn find(
        view: &SystemView,
        who: &Arc<SignedIn>,
        selection: &UndoSelection,
    ) -> Result<Self, Failure> {
        let mut found = Self {
            who: Arc::clone(who),
            revision: view.rights_revision()?,
            roots: BTreeMap::new(),
        };
        if !selection.path.is_empty() {
            found.add_path(view, selection)?;
            return Ok(found);
        }
        if !selection.by_operator {
            for workspace in rights::workspaces_of(view, who.identity(), who.facts())? {
                for place in Place::roots_of(view, who, workspace)? {
                    found.add_own(view, place, ReadOnlyRoots::Kept)?;
                }
            }
        }
        if is_administrator(who) {
            found.add_all(view)?;
        }
        Ok(found)
    }

    /// Returns true if the rights may differ in a newer view.
    pub(super) fn is_stale(&self, view: &SystemView, who: &SignedIn) -> Result<bool, Failure> {
        Ok(view.rights_revision()? != self.revision
            || is_administrator(who) != is_administrator(&self.who))
    }

    fn add_path(&mut self, view: &SystemView, selection: &UndoSelection) -> Result<(), Failure> {
        let named = selection.place(view, &self.who)?;
        if !selection.by_operator {
            let _may_see =
                Authorized::<ReadTree, _>::decide(view, Arc::clone(&self.who), named.clone())?;
        }
        for place in named.roots_by_part(view, &self.who)? {
            let place = place.with_path(place.root_path());
            if selection.by_operator {
                let scope = UndoScope { is_unrestricted: true, ..scope_of(&place) };
                self.add(place.datasource(), UndoRoot { place, scope });
            } else {
                self.add_own(view, place, ReadOnlyRoots::LeftOut)?;
            }
        }
        if self.roots.is_empty() || named.is_past() {
            let why = format!("{}: you may not change anything there", selection.path);
            return Err(Failure::new(ErrorCode::Forbidden, why));
        }
        Ok(())
    }

    fn add_own(
        &mut self,
        view: &SystemView,
        place: Place,
        read_only: ReadOnlyRoots,
    ) -> Result<(), Failure> {
        let who = || Arc::clone(&self.who);
        let read = if_allowed(Authorized::<ReadTree, _>::decide(view, who(), place.clone()))?;
        let write = if_allowed(Authorized::<WriteTree, _>::decide(view, who(), place.clone()))?;
        // A frozen datasource must refuse the undo, and not be left out silently.
        let is_frozen = refuse_frozen(view, place.datasource()).is_err();
        let is_kept = write.is_some() || is_frozen || read_only == ReadOnlyRoots::Kept;
        if let Some(read) = read.filter(|_| is_kept) {
            let reach = write
                .as_ref()
                .and_then(Authorized::reach)
                .or_else(|| read.reach())
                .cloned()
                .map(Arc::unwrap_or_clone);
            let scope = UndoScope { reach, ..scope_of(&place) };
            self.add(place.datasource(), UndoRoot { place, scope });
        }
        Ok(())
    }

    fn add_all(&mut self, view: &SystemView) -> Result<(), Failure> {
        for id in view.workspace_ids()? {
            let workspace = view.workspace(id)?;
            let workspace = workspace
                .filter(|it| !matches!(it.scope(), WorkspaceScope::Room | WorkspaceScope::Link));
            let Some(workspace) = workspace else { continue };
            for place in Place::roots_of(view, &SignedIn::operator(), workspace)? {
                let mut scope = UndoScope { is_unrestricted: true, ..scope_of(&place) };
                if place.home().is_none() {
                    self.add(place.datasource(), UndoRoot { place, scope });
                    continue;
                }
                scope.has_roots = true;
                scope.root.get_or_insert_default().names.clear();
                for part in view.parts_of(place.recorded_datasource())? {
                    self.add(
                        DatasourceId(part.id),
                        UndoRoot { place: place.clone(), scope: scope.clone() },
                    );
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, datasource: DatasourceId, root: UndoRoot) {
        self.roots.entry(datasource).or_default().push(root);
    }

    /// Returns the datasources and parts, in the order of their ids.
    pub(super) fn datasources(&self) -> Vec<DatasourceId> {
        self.roots.keys().copied().collect()
    }

    /// Returns a page, and the stamp of the state that it was planned from.
    pub(super) async fn ask(
        &self,
        service: &Service,
        datasource: DatasourceId,
        mut question: UndoQuery,
        context: &RequestContext,
    ) -> Result<(UndoPage, u64), Failure> {
        let roots = self.roots.get(&datasource).map(Vec::as_slice).unwrap_or_default();
        question.scopes = roots.iter().map(|root| root.scope.clone()).collect();
        question.with_hidden = is_administrator(&self.who);
        let record = service.metadata().system_stale().shared_datasource(datasource)?;
        question.reports_arrivals = record.is_some_and(|it| it.is_spread);
        let question = Query { what: Some(query::What::Undo(question)), reach: None };
        let found =
            service.metadata().query(datasource.into(), question, context.deadline()).await?;
        match found.what {
            Some(answer::What::Undo(page)) => Ok((page, found.stamp)),
            Some(answer::What::Absence(absence)) => {
                let why = format!(
                    "{}: history reaches back to {} only; choose a later time, or a path elsewhere",
                    roots.first().map(|root| root.place.shown()).unwrap_or_default(),
                    instant::show(absence.horizon)
                );
                Err(Failure::new(ErrorCode::OutsideRetention, why))
            }
            _ => required(None, "plan"),
        }
    }

    fn root(&self, datasource: DatasourceId, path: &UndoPath) -> Option<&UndoRoot> {
        self.roots.get(&datasource)?.get(usize::try_from(path.scope).ok()?)
    }

    /// Returns a path for a report, or `None` if the caller may not see it.
    pub(super) fn shown(
        &self,
        datasource: DatasourceId,
        path: Option<&UndoPath>,
    ) -> Option<String> {
        let path = path?;
        let root = self.root(datasource, path)?;
        if root.scope.is_unrestricted && !self.who.is_operator() {
            return None;
        }
        let mut names = root.place.path().names().to_vec();
        if root.scope.has_roots && root.place.home().is_none() {
            names.push(path.root_name.clone());
        }
        names.extend_from_slice(&path.names);
        Some(format!("{:.NAMED_PATH_CHARACTERS$}", names.join("/")))
    }

    /// Authorizes changes at the root of a page's first step.
    pub(super) fn authorize(
        &self,
        view: &SystemView,
        datasource: DatasourceId,
        page: &UndoPage,
    ) -> Result<Authorized<WriteTree, Place>, Failure> {
        let path = required(page.steps.first().and_then(|step| step.path.as_ref()), "path")?;
        let UndoRoot { place, scope } = required(self.root(datasource, path), "root")?;
        let no_home = || Failure::new(ErrorCode::Forbidden, "it is in nobody's personal files");
        let place = if !scope.has_roots {
            place.clone()
        } else if place.home().is_some() {
            let user: RecordId = path.root_name.parse().map_err(|_no_id| no_home())?;
            Place::of_user(view, user, place.path().clone())?
        } else {
            place.with_path(place.path().child(&path.root_name)?)
        };
        if place.datasource() != datasource {
            Err(no_home())
        } else if scope.is_unrestricted {
            Authorized::for_hand_over(view, place)
        } else {
            Authorized::decide(view, Arc::clone(&self.who), place)
        }
    }
}

fn scope_of(place: &Place) -> UndoScope {
    let has_roots = place.is_above_spaces() && place.datasource() != place.recorded_datasource();
    UndoScope { root: Some(place.root()), has_roots, ..UndoScope::default() }
}
