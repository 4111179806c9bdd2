//! `skep unreadable`: lists the files that have a chunk with too few shards.

use clap::Args;
use prost::Message;
use serde_json::{Value, json};
use skep_cluster::admin_wire::offsite_request::What;
use skep_cluster::admin_wire::{
    Datasource, ListDatasourcesRequest, ListUnreadableRequest, OffsiteRequest, StatusRequest,
    UnreadableVersion,
};
use skep_cluster::status::verdict::rows;
use skep_metadata::wire::meta::v1::RepairQuery;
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
        let reply = admin.ask(async |calls| calls.status(StatusRequest {}).await).await?;
        let status: Value = serde_json::from_str(&reply.json).unwrap_or_default();
        // Ask first, because a scan that ends during the listing may add to the pages before.
        let doubt = match silent_devices(&status) {
            None => unfinished_scan(&admin, &status).await,
            silent => silent,
        };
        let mut found = 0;
        for datasource in &listed.datasources {
            found += list(&admin, datasource, &arguments.listing).await?;
        }
        let doubt = doubt.map(|why| format!(" so far; this count is not final, because {why}"));
        output::note(&format!("unreadable versions: {found}{}", doubt.unwrap_or_default()));
        if found > 0 {
            output::note(WarningKind::FilesUnreadable.next_step().unwrap_or_default());
        }
        Ok(())
    })
}

/// Explains that the cluster still counts on devices that do not answer, if there are any.
pub(crate) fn silent_devices(status: &Value) -> Option<String> {
    let is_silent = |device: &&Value| device["state"] == "silent" || device["state"] == "failed";
    let silent = rows(status, "devices").iter().filter(is_silent);
    let ids: Vec<_> = silent.map(|device| device["id"].to_string()).collect();
    (!ids.is_empty()).then(|| {
        format!(
            "the shards on devices that do not answer ({}) may still count as present; bring those \
             back, or remove them if they are gone for good, and repeat this command",
            ids.join(", ")
        )
    })
}

/// Explains that a repair queue may still lack chunks. Its first page is refused until then.
async fn unfinished_scan(admin: &Admin, status: &Value) -> Option<String> {
    for datasource in rows(status, "datasources").iter().filter_map(|row| row["id"].as_u64()) {
        let first = RepairQuery { after: None, limit: 1 }.encode_to_vec();
        let what = Some(What::RepairQueue(first.into()));
        let request = OffsiteRequest { datasource, what, ..OffsiteRequest::default() };
        if admin.ask(async |calls| calls.offsite(request).await).await.is_err() {
            let why = "the worker `placement` has not checked all chunks since the devices \
                       changed; repeat this command later";
            return Some(why.to_owned());
        }
    }
    None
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
