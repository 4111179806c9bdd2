//! Describes what a command has done to object lock, for its audit line.

use crate::state::object_id;
use crate::wire::meta::v1::key_command::What as Key;
use crate::wire::meta::v1::set_root_rules::Part;
use crate::wire::meta::v1::tree_command::What as Tree;
use crate::wire::meta::v1::{
    Command, Done, HoldChange, KeyCommand, LegalHold, RetentionMode, SetRootRules, command,
};

const BYPASS: &str = "; bypassing GOVERNANCE";

/// Returns `None` if the command says nothing about object lock.
pub(super) fn detail(command: &Command, done: &Done) -> Option<String> {
    let Some(command::What::Tree(tree)) = &command.what else { return None };
    if let Some(Tree::PutFile(put)) = &tree.what {
        return put.properties.as_ref()?.hold.as_deref().map(change);
    }
    let Some(Tree::Key(KeyCommand { what })) = &tree.what else { return None };
    match what {
        Some(Key::PutFolder(put)) => put.hold.as_ref().map(change),
        Some(Key::SetHold(set)) => {
            let bypass = if set.bypass_governance { BYPASS } else { "" };
            Some(format!("{}; {}{bypass}", version(done.object?.id), change(set.change.as_ref()?)))
        }
        Some(Key::Remove(remove)) if remove.bypass_governance => {
            Some(version(remove.object_id?) + BYPASS)
        }
        Some(Key::SetRules(SetRootRules { part: Some(Part::Lock(rule)), .. })) => {
            Some(match mode_name(rule.mode()) {
                Some(mode) => format!("by default {mode} for {} days", rule.total_days()),
                None => "no default retention".to_owned(),
            })
        }
        Some(_) | None => None,
    }
}

fn version(id: u64) -> String {
    match id {
        0 => "version null".to_owned(),
        _ => format!("version {}", object_id::to_version(id)),
    }
}

fn change(change: &HoldChange) -> String {
    let retention = change.retention.map(|it| match mode_name(it.mode()) {
        Some(mode) => format!("{mode} until {} (Unix time)", it.until / 1_000_000),
        None => "no retention".to_owned(),
    });
    let legal = match change.legal() {
        LegalHold::Unspecified => None,
        LegalHold::On => Some("legal hold on"),
        LegalHold::Off => Some("legal hold off"),
    };
    retention.as_deref().into_iter().chain(legal).collect::<Vec<_>>().join("; ")
}

fn mode_name(mode: RetentionMode) -> Option<&'static str> {
    match mode {
        RetentionMode::Unspecified => None,
        RetentionMode::Governance => Some("GOVERNANCE"),
        RetentionMode::Compliance => Some("COMPLIANCE"),
    }
}
