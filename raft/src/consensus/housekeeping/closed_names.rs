//! Drops the closed names whose restrictions have been lifted. Until then they only take room,
//! because a name passes on nothing that the gateway does not report as restricted.

use std::sync::Arc;

use skep_metadata::keys::ByIdKey;
use skep_metadata::query;
use skep_metadata::state::{read, rights};
use skep_metadata::store::{ReadState, StateError};
use skep_metadata::wire::meta::v1::{
    ClosedName, ForgetClosedNames, TreeCommand, command, tree_command,
};
use skep_placement::ids::EntryId;

use super::sweep_step::propose;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;

/// Checks the page of names that follows `after`, and moves that cursor.
pub(super) async fn run(context: &Arc<Context>, replica: &Replica, after: &mut ClosedName) {
    let state = Arc::clone(&replica.state);
    let start = std::mem::take(after);
    let read = move || page(state.store().snapshot().as_ref(), &start);
    let Ok(Ok(found)) = tokio::task::spawn_blocking(read).await else { return };
    let Some((last, _)) = found.last() else { return };
    after.clone_from(last);
    // The view is younger than the rows, so it has every restriction that they were written for.
    let deadline = tokio::time::Instant::now() + limits::DEFAULT_DEADLINE;
    let Ok(view) = context.system(deadline).await else { return };
    let Ok(as_of) = view.index() else { return };
    let is_lifted = |name: &ClosedName| {
        let was = name.record.as_ref().and_then(|it| it.was.as_ref());
        was.is_some_and(|was| matches!(rights::is_restricted(&view, &was.entry), Ok(false)))
    };
    let spent = found.into_iter().filter(|(name, has_anchor)| !has_anchor || is_lifted(name));
    let names: Vec<ClosedName> = spent.map(|(name, _)| name).collect();
    drop(view);
    if !names.is_empty() {
        let what = Some(tree_command::What::ForgetClosedNames(ForgetClosedNames { names, as_of }));
        propose(context, replica, command::What::Tree(TreeCommand { what })).await;
    }
}

/// Returns some names, each with true unless its folder has been reaped.
fn page(state: &dyn ReadState, after: &ClosedName) -> Result<Vec<(ClosedName, bool)>, StateError> {
    let mut found = Vec::new();
    for name in query::closed_names(state, after)?.names {
        let entry = EntryId::try_from(name.folder.as_ref()).unwrap_or_default();
        let has_anchor = entry == EntryId::ROOT || read::get(state, &ByIdKey { entry })?.is_some();
        found.push((name, has_anchor));
    }
    Ok(found)
}
