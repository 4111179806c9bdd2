//! `skep unreadable`: lists the files that have a chunk with too few shards.

use clap::Args;
use serde_json::json;
use skep_cluster::admin_wire::{
    Datasource, ListDatasourcesRequest, ListUnreadableRequest, UnreadableVersion,
};
use skep_ports::WarningKind;

use crate::cli::client::Admin;
use crate::cli::errors::CliError;
use crate::cli::output;
use crate::cli::table::Listing;

const AFTER_HELP: &str = "\
Only known damage counts; `skep scrub --wait` finds the rest. If devices are silent, bring them
back first. If you have an off-site backup, `skep backup fill TARGET` restores the files from it.
Only if neither helps, upload these files again, delete their unreadable versions and purge.

The list can be very long, so --json prints one object per line.

Examples:
  skep unreadable";

/// Lists the file versions that cannot be read because too few of their shards are left.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct UnreadableArguments {
    #[command(flatten)]
    listing: Listing,
}

pub(crate) fn run(arguments: &UnreadableArguments) -> Result<(), CliError> {
    arguments.listing.target.with_admin(async |admin| {
        let request = ListDatasourcesRequest {};
        let listed = admin.ask(async |calls| calls.list_datasources(request).await).await?;
        let mut found = 0;
        for datasource in &listed.datasources {
            found += list(&admin, datasource, &arguments.listing).await?;
        }
        output::note(&format!("unreadable versions: {found}"));
        if found > 0 {
            output::note(WarningKind::FilesUnreadable.next_step().unwrap_or_default());
        }
        Ok(())
    })
}

/// Prints the unreadable versions of a datasource, and returns their number.
async fn list(
    admin: &Admin,
    datasource: &Datasource,
    listing: &Listing,
) -> Result<usize, CliError> {
    let first = ListUnreadableRequest { datasource: datasource.id, ..Default::default() };
    let (mut found, mut next) = (0, Some(first));
    while let Some(request) = next {
        let page = admin.ask(async |calls| calls.list_unreadable(request).await).await?;
        found += page.versions.len();
        for UnreadableVersion { path, number, is_current } in page.versions {
            let kind = if is_current { "current" } else { "old" };
            let name = &datasource.name;
            output::line(if listing.json {
                json!({"datasource": name, "path": path, "version": number, "current": is_current})
                    .to_string()
            } else {
                format!("{name} {path:?}, {kind} version {number}")
            });
        }
        next = page.next;
    }
    Ok(found)
}
