//! Explains a decision. It runs the same evaluation as the decision itself, and records the causes.

use std::sync::Arc;

use skep_placement::ids::{EntryId, RecordId};

use super::gate::Rules;
use super::layers::{Evaluation, Layers};
use super::{Denial, Facts, Identity, Principal, Target, rights_at};
use crate::state::access::reach::judge;
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{EntryRule, PolicyGroupRecord, WorkspaceRecord};

/// A question about the rights on an entry.
#[derive(Clone, Copy, Debug)]
pub struct Question<'a> {
    /// The entry.
    pub target: &'a Target,
    /// The rights that are asked about, all of which are needed.
    pub needs: u32,
    /// A policy group to treat as if it were stored.
    pub draft: Option<&'a PolicyGroupRecord>,
}

impl Question<'_> {
    pub(super) fn rules(&self, view: &SystemView) -> Result<Arc<Rules>, StateError> {
        self.draft.map_or_else(|| Rules::of(view), |draft| Rules::with_draft(view, draft))
    }
}

/// A caller's rights on an entry, with their causes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Explanation {
    /// The rights on the entry.
    pub rights: u32,
    /// The reason why the account or the share is closed, if it is.
    pub denial: Option<Denial>,
    /// The grants, denials and rules that concern the entry, in the order of their evaluation.
    pub findings: Vec<Finding>,
    /// The rules on the properties of files, by name. `rights` does not account for them.
    pub entry_rules: Vec<(String, EntryRule)>,
}

/// One grant, denial or rule that a decision considered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The layer that it belongs to.
    pub layer: LayerKind,
    /// The grant, denial or rule.
    pub cause: Cause,
    /// The entry that it names, or `None` if it applies to the whole workspace.
    pub entry: Option<EntryId>,
    /// The rights that it allows.
    pub rights: u32,
    /// True if it decided the result: it withholds a needed right, or it grants the rights that
    /// allow access.
    pub decisive: bool,
}

/// One of the sets of rights that a decision intersects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LayerKind {
    /// The caller's own rights in the workspace.
    Own,
    /// The grants of others that limit an external user.
    Limit,
    /// The rights of a share's owner in the parent workspace.
    Owner,
    /// A security policy on files, or the freeze of a datasource.
    FileRule,
    /// The scopes of the token.
    Scope,
}

/// The source of a finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A grant.
    Grant {
        /// The user, user group, role or team that has it.
        role: RecordId,
        /// The workspace in which it applies.
        workspace: RecordId,
        /// The user who last changed it.
        by: Option<RecordId>,
        /// The stamp of that change.
        at: u64,
        /// The policy group that limits it, or an empty text.
        policy_group: String,
    },
    /// A denial.
    Denial {
        /// The user, user group or role that has it.
        role: RecordId,
        /// The user who last changed this role's denials.
        by: Option<RecordId>,
        /// The stamp of that change.
        at: u64,
    },
    /// The workspace's default permission.
    DefaultPermission,
    /// The user owns the workspace.
    Ownership,
    /// The permissions of a public link.
    Link,
    /// No grant concerns the entry.
    NoGrant,
    /// The entry is not below a root of the workspace.
    Outside,
    /// The security policy with this name.
    FileRule(String),
    /// The datasource is frozen.
    Frozen,
    /// The scopes of the token.
    Scope,
}

/// Explains the rights that `who` has on an entry through a workspace. The caller must hide the
/// findings that the person who asks may not see.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn explain(
    view: &SystemView,
    who: &Identity,
    facts: &Facts,
    workspace: &WorkspaceRecord,
    question: &Question<'_>,
) -> Result<Explanation, StateError> {
    let closed = |denial| Explanation { denial: Some(denial), ..Explanation::default() };
    let principal = match Principal::of(view, who)? {
        Ok(principal) => principal,
        Err(denial) => return Ok(closed(denial)),
    };
    let evaluation = Evaluation {
        rules: question.rules(view)?,
        explains: true,
        ..Evaluation::new(view, &principal, &who.scopes, facts)?
    };
    let mut ways = Vec::new();
    for root in evaluation.roots_above(workspace, question.target)? {
        let layers = evaluation.layers(workspace, root)?;
        ways.push(layers.map_or_else(closed, |layers| explained(layers, question)));
    }
    // If roots are nested, explain the root that gives the most rights.
    let rights = ways.iter().fold(0, |all, way| all | way.rights);
    let best = ways.into_iter().max_by_key(|way| (way.rights & question.needs, way.rights));
    Ok(match best {
        Some(best) => Explanation { rights, ..best },
        None => {
            let findings = vec![withheld(LayerKind::Own, Cause::Outside)];
            Explanation { findings, ..Explanation::default() }
        }
    })
}

fn explained(layers: Layers, question: &Question<'_>) -> Explanation {
    let chain = &question.target.chain;
    let suffices = |rights: u32| rights & question.needs == question.needs;
    let rights = rights_at(&layers.reach, chain);
    let mut all = Vec::new();
    for (layer, (kind, mut findings)) in layers.reach.layers.iter().zip(layers.findings) {
        findings.retain(|finding| {
            finding.entry.is_none_or(|entry| question.target.is_restricted_with(entry))
        });
        let (left, row) = judge(layer, chain);
        let is_inside =
            layer.within.is_empty() || chain.iter().any(|entry| layer.within == entry.0.as_slice());
        if !is_inside {
            findings = vec![withheld(kind, Cause::Outside)];
        } else if let Some(last) = findings.iter_mut().rfind(|finding| finding.entry == row) {
            last.decisive = !suffices(left) || (suffices(rights) && kind == LayerKind::Own);
        } else if left == 0 {
            let cause = if kind == LayerKind::Scope { Cause::Scope } else { Cause::NoGrant };
            findings.push(withheld(kind, cause));
        }
        findings.retain(|finding| kind != LayerKind::Limit || finding.decisive);
        // A file rule can apply both to the caller and to the share's owner.
        findings.retain(|finding| !all.contains(finding));
        all.extend(findings);
    }
    let entry_rules = layers.entry_rule_names.into_iter().zip(layers.reach.entry_rules).collect();
    Explanation { rights, denial: None, findings: all, entry_rules }
}

fn withheld(layer: LayerKind, cause: Cause) -> Finding {
    Finding { layer, cause, entry: None, rights: 0, decisive: true }
}
