//! Builds the layers of a decision about one root of a workspace. A *layer* is a set of rights, and
//! the caller gets only the rights that all layers allow. There are layers for the caller's own
//! rights, the limits of external users, the rights of a share's owner, the file rules, and the
//! token's scopes.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use skep_placement::ids::{DatasourceId, EntryId, RecordId};

use super::gate::{Asking, Person, Rules};
use super::{Cause, Denial, Facts, Finding, LayerKind, Principal, bits, cache};
use crate::level::Level;
use crate::state::access::reach::PRESENT_ONLY;
use crate::state::files::tree::bytes_of;
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{
    EntryPath, EntryRights, EntryRule, Layer, Reach, WorkspaceRecord, WorkspaceRoot, WorkspaceScope,
};

/// The inputs of a decision about files.
pub(super) struct Evaluation<'a> {
    pub(super) view: &'a SystemView,
    pub(super) principal: &'a Principal,
    pub(super) scopes: &'a [String],
    /// `None` if there is no request. Each condition is then assumed to have the result that gives
    /// the principal more access.
    pub(super) facts: Option<&'a Facts>,
    pub(super) now_micros: u64,
    pub(super) rules: Arc<Rules>,
    /// True if the causes of all rights are to be recorded.
    pub(super) explains: bool,
}

/// The result of an evaluation for one root.
#[derive(Default)]
pub(super) struct Layers {
    pub(super) reach: Reach,
    /// The kind and the findings of each layer of the reach, if they are recorded.
    pub(super) findings: Vec<(LayerKind, Vec<Finding>)>,
    /// The conditions of the policy groups on the grants, in words.
    pub(super) conditions: Vec<String>,
    /// The name of each of the reach's rules on files.
    pub(super) entry_rule_names: Vec<String>,
}

impl Layers {
    pub(super) fn add_entry_rule(&mut self, name: String, rule: EntryRule) {
        self.entry_rule_names.push(name);
        self.reach.entry_rules.push(rule);
    }

    pub(super) fn push(&mut self, draft: LayerDraft) {
        let row = |(entry, rights)| EntryRights {
            datasource: 0,
            entry: bytes_of(entry),
            rights,
            restricts_since: 0,
        };
        let at = draft.rows.into_iter().map(row).collect();
        let is_limit = draft.kind == LayerKind::Limit;
        let (within, rights, inherits) = (draft.within, draft.rights, draft.inherits);
        self.reach.layers.push(Layer { within, rights, at, is_limit, inherits });
        self.findings.extend(draft.findings.map(|findings| (draft.kind, findings)));
    }
}

/// A layer that is being built.
pub(super) struct LayerDraft {
    kind: LayerKind,
    pub(super) within: Bytes,
    pub(super) rights: u32,
    pub(super) inherits: bool,
    rows: BTreeMap<EntryId, u32>,
    findings: Option<Vec<Finding>>,
}

impl LayerDraft {
    /// Sets the rights on an entry, or at the root for `None`, overriding earlier ones.
    pub(super) fn set(&mut self, entry: Option<EntryId>, rights: u32, cause: impl Fn() -> Cause) {
        *entry.map_or(&mut self.rights, |entry| self.rows.entry(entry).or_default()) = rights;
        if let Some(findings) = &mut self.findings {
            let (layer, cause) = (self.kind, cause());
            findings.push(Finding { layer, cause, entry, rights, decisive: false });
        }
    }

    /// Removes all but `most` from the rights that have been set on the covered entries.
    pub(super) fn limit_rows(
        &mut self,
        is_covered: impl Fn(EntryId) -> bool,
        most: u32,
        cause: impl Fn() -> Cause,
    ) {
        let wider =
            self.rows.iter().filter(|(entry, rights)| is_covered(**entry) && *rights & !most != 0);
        let limited: Vec<_> = wider.map(|(entry, rights)| (*entry, rights & most)).collect();
        for (entry, rights) in limited {
            self.set(Some(entry), rights, &cause);
        }
    }

    /// Adds to the rights on an entry, or at the root for `None`.
    pub(super) fn add(&mut self, entry: Option<EntryId>, rights: u32, cause: impl Fn() -> Cause) {
        let before = entry.map_or(Some(&self.rights), |entry| self.rows.get(&entry)).copied();
        if before.is_none_or(|before| rights & !before != 0) {
            self.set(entry, before.unwrap_or(0) | rights, cause);
        }
    }
}

impl<'a> Evaluation<'a> {
    pub(super) fn new(
        view: &'a SystemView,
        principal: &'a Principal,
        scopes: &'a [String],
        facts: &'a Facts,
    ) -> Result<Self, StateError> {
        let (now_micros, rules) = (facts.now_micros, Rules::of(view)?);
        Ok(Self { view, principal, scopes, facts: Some(facts), now_micros, rules, explains: false })
    }

    /// Returns all layers for a root. If there are scopes, their layer is the last.
    pub(super) fn layers(
        &self,
        workspace: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<Result<Layers, Denial>, StateError> {
        let mut layers = Layers::default();
        self.add_own_layer(&mut layers, LayerKind::Own, workspace, root)?;
        if workspace.scope() != WorkspaceScope::Admin {
            let has_ended = (1..=self.now_micros).contains(&workspace.access_end);
            if has_ended
                || self.now_micros < workspace.access_start
                || !self.add_owner_layers(&mut layers, workspace, root)?
            {
                return Ok(Err(Denial::Ended));
            }
            let is_cell = workspace.scope() == WorkspaceScope::Room;
            layers.reach.since = if is_cell { root.first_shared_at() } else { PRESENT_ONLY };
            layers.reach.closed = root.closed_periods();
            layers.reach.share_root = root.entry.clone();
            layers.reach.ends_at = workspace.access_end;
            if self.view.level()? >= Level::TWO {
                layers.reach.shared_at = root.shared_at;
            }
        } else if matches!(self.principal, Principal::Visitor(id) if workspace.id == id.0[..])
            && !self.add_author_layers(&mut layers, workspace, root)?
        {
            return Ok(Err(Denial::Ended));
        }
        self.add_file_rules(&mut layers)?;
        if let Some(owner) = self.binding_owner(workspace, root)? {
            let principal = &Principal::User(owner.into());
            let as_owner = Evaluation { principal, rules: Arc::clone(&self.rules), ..*self };
            as_owner.add_file_rules(&mut layers)?;
        }
        if cache::is_frozen(self.view, root.datasource)? {
            let mut draft = self.draft(LayerKind::FileRule);
            draft.set(None, bits::READING, || Cause::Frozen);
            layers.push(draft);
        }
        if !self.scopes.is_empty() {
            layers.push(self.scope_layer(workspace, root)?);
        }
        for test in layers.reach.entry_rules.iter_mut().flat_map(|rule| &mut rule.tests) {
            test.composes = self.view.level()? >= Level::THREE;
        }
        Ok(Ok(layers))
    }

    /// Limits a share to what its owner could do in this request. Returns false if the owner, the
    /// parent workspace or its root is gone.
    pub(super) fn add_owner_layers(
        &self,
        layers: &mut Layers,
        share: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<bool, StateError> {
        let id = |bytes: &[u8]| RecordId::try_from(bytes).ok();
        let (Some(owner), Some(parent), Some(_)) =
            (id(&share.owner), id(&root.from_workspace), id(&root.from_root))
        else {
            return Ok(false);
        };
        // A cell stays open if its owner is disabled, because its members depend on it. A public
        // link closes, because only its owner is responsible for it.
        let is_cell = share.scope() == WorkspaceScope::Room;
        let owner = self.view.shared_user(owner)?.filter(|owner| is_cell || !owner.disabled);
        let parent = self.view.shared_workspace(parent)?;
        let parent = parent.filter(|parent| parent.scope() == WorkspaceScope::Admin);
        let (Some(owner), Some(parent)) = (owner, parent) else { return Ok(false) };
        let Some(parent_root) = parent_root(&parent, root, self.whole_of(root)?) else {
            return Ok(false);
        };
        let owner = Principal::User(owner);
        let as_owner = Evaluation { principal: &owner, rules: Arc::clone(&self.rules), ..*self };
        as_owner.add_own_layer(layers, LayerKind::Owner, &parent, parent_root)?;
        as_owner.add_file_rules(layers)?;
        if parent_root.folder_per_user {
            if self.view.level()? >= Level::TWO {
                let names = id(&share.owner).iter().map(ToString::to_string).collect();
                layers.reach.owner_home = Some(EntryPath::new(parent_root.entry.clone(), names));
            }
            let within = root.from_root.clone();
            layers.push(LayerDraft { within, rights: bits::ALL, ..self.draft(LayerKind::Owner) });
        }
        Ok(true)
    }

    pub(super) fn add_file_rules(&self, layers: &mut Layers) -> Result<(), StateError> {
        if !self.rules.has_file_rules() {
            return Ok(());
        }
        for rule in self.rules.file_rules(&Asking { person: &self.person()?, facts: self.facts }) {
            if let Some(entry_rule) = rule.entry_rule() {
                layers.add_entry_rule(rule.name, entry_rule);
                continue;
            }
            let mut draft = LayerDraft { rights: bits::ALL, ..self.draft(LayerKind::FileRule) };
            draft.set(rule.folder, bits::ALL & !rule.denied, || Cause::FileRule(rule.name.clone()));
            layers.push(draft);
        }
        Ok(())
    }

    /// Returns the datasource of a root as rules name it. They know no parts.
    pub(super) fn whole_of(&self, root: &WorkspaceRoot) -> Result<u64, StateError> {
        Ok(self.view.whole_of(DatasourceId(root.datasource))?.0)
    }

    /// Returns the principal as security policies see it.
    pub(super) fn person(&self) -> Result<Person, StateError> {
        match self.principal {
            Principal::User(user) => Person::of_user(self.view, user),
            Principal::Visitor(link) => Ok(Person::of_link(*link)),
        }
    }

    /// Starts a layer that applies everywhere and allows nothing.
    pub(super) fn draft(&self, kind: LayerKind) -> LayerDraft {
        let findings = self.explains.then(Vec::new);
        LayerDraft {
            kind,
            within: Bytes::new(),
            rights: 0,
            inherits: false,
            rows: BTreeMap::new(),
            findings,
        }
    }
}

/// Finds the root of the parent workspace through which an entry was shared. In personal files,
/// `from_root` is the owner's own folder below that root.
fn parent_root<'a>(
    parent: &'a WorkspaceRecord,
    shared: &WorkspaceRoot,
    whole: u64,
) -> Option<&'a WorkspaceRoot> {
    let nearby = [shared.datasource, whole];
    let roots = || parent.roots.iter().filter(move |root| nearby.contains(&root.datasource));
    let personal = roots().filter(|root| root.folder_per_user && root.entry != shared.from_root);
    roots()
        .find(|root| !root.folder_per_user && root.entry == shared.from_root)
        .or_else(|| personal.max_by_key(|root| shared.above.contains(&root.entry)))
}
