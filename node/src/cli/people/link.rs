//! `skep link`: manages the public links of all users.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::access_end;
use crate::cli::consent::Consent;
use crate::cli::errors::CliError;
use crate::cli::rest::{RestTarget, items};
use crate::cli::setup::init::read_secret;
use crate::cli::table::{Column, moment, text};

const AFTER_HELP: &str = "\
Examples:
  skep link list
  skep link create common-files/plan.pdf --owner alice --downloads 3 --days 7 --config skep.toml
  skep link create common-files/inbox --owner alice --allow upload --config skep.toml";

const COLUMNS: [Column; 8] = [
    ("name", "/Label", text),
    ("owner", "/Owner/Login", text),
    ("allows", "/Permissions", text),
    ("password", "/PasswordRequired", text),
    ("downloads", "/CurrentDownloads", text),
    ("ends", "/AccessEnd", moment),
    ("url", "/LinkUrl", text),
    ("id", "/Uuid", text),
];

/// Lists, creates or deletes public links.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(in crate::cli) struct LinkArguments {
    #[command(subcommand)]
    command: LinkCommand,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum, serde::Serialize)]
enum VisitorAction {
    Preview,
    Download,
    Upload,
}

#[derive(Debug, Args)]
struct LinkToCreate {
    #[command(flatten)]
    target: RestTarget,
    /// The file or folder to share, as the owner sees it.
    #[arg(value_name = "WORKSPACE/PATH")]
    path: String,
    /// The user who shares. Visitors never get more rights than this user has.
    #[arg(long, value_name = "LOGIN")]
    owner: String,
    /// The actions that visitors may take, separated by commas.
    #[arg(long, value_delimiter = ',', default_value = "preview,download")]
    allow: Vec<VisitorAction>,
    /// Protects the link with the password in the first line of this file.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Ends the link after this many downloads.
    #[arg(long, value_name = "COUNT")]
    downloads: Option<std::num::NonZeroU32>,
    /// Ends the link after this many days.
    #[arg(long)]
    days: Option<u32>,
}

#[derive(Debug, Subcommand)]
enum LinkCommand {
    /// Lists the links of all users.
    List(RestTarget),
    /// Creates a link for a user.
    Create(LinkToCreate),
    /// Deletes a link; its files stay where they are.
    Delete {
        #[command(flatten)]
        target: RestTarget,
        /// The link's id.
        #[arg(value_parser = crate::cli::rest::listed_id)]
        id: uuid::Uuid,
        #[command(flatten)]
        consent: Consent,
    },
}

pub(in crate::cli) fn run(arguments: &LinkArguments) -> Result<(), CliError> {
    match &arguments.command {
        LinkCommand::List(target) => {
            let mut query = json!({"ShareType": "LINKS", "Subject": "*", "OwnedBySubject": true});
            let rows = target.search("/a/share/resources", query.clone(), "Resources")?;
            let mut links: Vec<_> = rows.iter().map(|row| row["Link"].clone()).collect();
            query["Limit"] = json!(1);
            let page = target.call("POST /a/share/resources", &query)?;
            links.extend(items(&page["PublicBuckets"]).iter().map(bucket_as_link));
            target.list(&links, &COLUMNS, "no link");
            Ok(())
        }
        LinkCommand::Create(link) => create(link),
        LinkCommand::Delete { target, id, consent } => {
            let call = format!("DELETE /a/share/link/{id}");
            let loss = || {
                let name = text(&target.get(&format!("/a/share/link/{id}"))?["Label"]);
                Ok(format!("deleting link \"{name}\" would end its address for all who have it"))
            };
            consent.ask(target, loss, || target.change(&call, &json!({}), "deleted the link"))
        }
    }
}

fn bucket_as_link(bucket: &Value) -> Value {
    let name = text(&bucket["Slug"]);
    let reads = items(&bucket["Readable"]).iter().map(|keys| format!("read {}", text(keys)));
    let lists = items(&bucket["Listable"]).iter().map(|keys| format!("list {}", text(keys)));
    let allowed: Vec<String> = reads.chain(lists).filter(|_| bucket["Ended"] != true).collect();
    json!({
        "Uuid": bucket["Uuid"],
        "Label": format!("{name} (S3 bucket)"),
        "Owner": {"Login": bucket["Author"]},
        "Permissions": allowed,
        "PasswordRequired": false,
        "LinkUrl": format!("/{name}/"),
        "Ended": bucket["Ended"],
    })
}

fn create(link: &LinkToCreate) -> Result<(), CliError> {
    let password = link.password_file.as_deref().map(read_secret).transpose()?;
    let request = json!({
        "ShareLink": {
            "RootNodes": [{"Path": link.path}],
            "Permissions": link.allow,
            "MaxDownloads": link.downloads.map_or(0, u32::from),
            "AccessEnd": access_end(link.days),
        },
        "PasswordEnabled": password.is_some(),
        "CreatePassword": password.as_deref().map_or("", String::as_str),
    });
    let made = link.target.acting_for(&link.owner).call("PUT /a/share/link", &request)?;
    let (url, id) = (text(&made["LinkUrl"]), text(&made["Uuid"]));
    link.target.report(&made, &format!("created link {url} with the id {id}"));
    Ok(())
}
