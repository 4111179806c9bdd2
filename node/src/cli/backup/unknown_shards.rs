//! `skep purge --unknown-shards`: gives up the shards of datasources that a restore has lost.

use serde_json::{Value, json};
use skep_chunks::workers::sweep::unknown::PURGE_UNKNOWN;
use skep_cluster::status::verdict::rows;
use skep_metadata::wire::meta::v1::{FreeUnknownShards, backup_command};
use skep_ports::ActionMode;

use super::calls::{BackupCalls, command};
use crate::cli::errors::CliError;
use crate::cli::rest::RestTarget;
use crate::cli::{output, status};

pub(in crate::cli) fn purge(target: &RestTarget, mode: ActionMode) -> Result<(), CliError> {
    let is_confirmed = mode == ActionMode::Apply;
    let cluster = target.node.with_admin(async |admin| {
        let cluster = status::parse(&status::status(&admin).await?)?;
        if is_confirmed {
            let what = backup_command::What::FreeUnknown(FreeUnknownShards {});
            BackupCalls(admin).once(command(what)).await?;
        }
        Ok(cluster)
    })?;
    let advice = rows(&cluster, "advice").iter().filter_map(Value::as_str);
    let found: Vec<&str> = advice.filter(|text| text.contains(PURGE_UNKNOWN)).collect();
    if target.json {
        output::line(json!({"Purged": is_confirmed, "Found": found}).to_string());
    } else if is_confirmed {
        output::line("each node frees its unknown shards when the worker `sweep` next runs");
    } else if found.is_empty() {
        output::line("the worker `sweep` has found no unknown shards since the nodes started");
    } else {
        found.iter().for_each(|text| output::line(text.replace(char::is_control, "?")));
        output::note("nothing was changed; this cannot be undone, so confirm it with --yes");
    }
    Ok(())
}
