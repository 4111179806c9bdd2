//! `skep unreadable`: lists the files that have a chunk with too few shards.

use clap::Args;
use skep_cluster::admin_wire::{
    Datasource, ListDatasourcesRequest, ListUnreadableRequest, UnreadableVersion,
};

use crate::cli::client::{Admin, TargetNode};
use crate::cli::errors::CliError;
use crate::cli::output;

const AFTER_HELP: &str = "\
Only known damage counts; `skep scrub --wait` finds the rest. If devices are silent, bring them
back first. Otherwise, upload these files again, delete their unreadable versions and purge.

Examples:
  skep unreadable --config /etc/skep/skep.toml";

/// Lists the file versions that cannot be read because too few of their shards are left.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct UnreadableArguments {
    #[command(flatten)]
    target: TargetNode,
}

pub(crate) fn run(arguments: &UnreadableArguments) -> Result<(), CliError> {
    arguments.target.with_admin(async |admin| {
        let request = ListDatasourcesRequest {};
        let listed = admin.ask(async |calls| calls.list_datasources(request).await).await?;
        let mut found = 0;
        for datasource in &listed.datasources {
            found += list(&admin, datasource).await?;
        }
        output::note(&format!("unreadable versions: {found}"));
        Ok(())
    })
}

/// Prints the unreadable versions of a datasource, and returns their number.
async fn list(admin: &Admin, datasource: &Datasource) -> Result<usize, CliError> {
    let first = ListUnreadableRequest { datasource: datasource.id, ..Default::default() };
    let (mut found, mut next) = (0, Some(first));
    while let Some(request) = next {
        let page = admin.ask(async |calls| calls.list_unreadable(request).await).await?;
        found += page.versions.len();
        for UnreadableVersion { path, number, is_current } in page.versions {
            let kind = if is_current { "current" } else { "old" };
            output::line(format!("{} {path:?}, {kind} version {number}", datasource.name));
        }
        next = page.next;
    }
    Ok(found)
}
