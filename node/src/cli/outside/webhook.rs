//! `skep webhook`: manages the addresses to which the cluster posts a folder's changes.

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;

use crate::cli::consent::Consent;
use crate::cli::errors::CliError;
use crate::cli::files::undo::in_snake_case;
use crate::cli::output;
use crate::cli::rest::{RestTarget, items};
use crate::cli::table::{Column, text};

const AFTER_HELP: &str = "\
Examples:
  skep webhook create https://ci.example.org/hook --folder common-files/inbox --as alice
  skep webhook list";

/// The time for a test, which is longer than a receiver has.
const TEST_WAIT: Duration = Duration::from_secs(45);

const COLUMNS: [Column; 9] = [
    ("id", "/id", text),
    ("url", "/url", text),
    ("folder", "/folder", text),
    ("as", "/login", text),
    ("kinds", "/kinds", text),
    ("lag (s)", "/lag_seconds", text),
    ("failing", "/failing", text),
    ("last error", "/last_error", text),
    ("since", "/failed_at", text),
];

/// Creates, lists, tests or deletes webhooks.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(in crate::cli) struct WebhookArguments {
    #[command(subcommand)]
    command: WebhookCommand,
}

#[derive(Debug, Subcommand)]
enum WebhookCommand {
    /// Creates a webhook, and prints its secret once.
    Create(WebhookToCreate),
    /// Lists the webhooks, each with its lag and its last error.
    List(RestTarget),
    /// Posts a signed test message. If that succeeds, a failing webhook tries again at once.
    Test(NamedWebhook),
    /// Deletes a webhook.
    Delete {
        #[command(flatten)]
        webhook: NamedWebhook,
        #[command(flatten)]
        consent: Consent,
    },
}

#[derive(Debug, Args)]
struct WebhookToCreate {
    #[command(flatten)]
    target: RestTarget,
    /// The receiver's address, with http or https.
    url: String,
    /// The folder whose changes are sent, as the user sees it.
    #[arg(long, value_name = "WORKSPACE/PATH")]
    folder: String,
    /// The user whose rights the webhook has.
    #[arg(long = "as", value_name = "LOGIN")]
    login: String,
    /// The kinds of change to send, separated by commas. If omitted, all are sent.
    #[arg(long, value_delimiter = ',')]
    kinds: Vec<KindToSend>,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum, serde::Serialize)]
#[serde(rename_all = "lowercase")]
enum KindToSend {
    Create,
    Update,
    Move,
    Delete,
    Metadata,
}

#[derive(Debug, Args)]
struct NamedWebhook {
    #[command(flatten)]
    target: RestTarget,
    /// The webhook's id.
    #[arg(value_parser = crate::cli::rest::listed_id)]
    id: uuid::Uuid,
}

pub(in crate::cli) fn run(arguments: &WebhookArguments) -> Result<(), CliError> {
    match &arguments.command {
        WebhookCommand::Create(WebhookToCreate { target, url, folder, login, kinds }) => {
            let request = json!({"Url": url, "Folder": folder, "Login": login, "Kinds": kinds});
            let made = in_snake_case(target.call("POST /a/skep/webhooks", &request)?);
            let id = text(&made["id"]);
            let secret = text(&made["secret"]);
            let done = format!("created webhook {id}\nits secret is shown only now: {secret}");
            target.report(&made, &done);
            output::confirm_secret("delete this webhook, and create it again")?;
        }
        WebhookCommand::List(target) => {
            let all = in_snake_case(target.get("/a/skep/webhooks")?);
            target.list(items(&all["webhooks"]), &COLUMNS, "no webhook");
        }
        WebhookCommand::Test(NamedWebhook { target, id }) => {
            let call = format!("POST /a/skep/webhooks/{id}/test");
            let result = in_snake_case(target.waiting(TEST_WAIT).call(&call, &json!({}))?);
            if result["success"] != true {
                return Err(CliError::failed(text(&result["error"])));
            }
            target.report(&result, "the receiver accepted the test message");
        }
        WebhookCommand::Delete { webhook: NamedWebhook { target, id }, consent } => {
            consent.ask(target, || loss(target, *id), || delete(target, *id))?;
        }
    }
    Ok(())
}

/// Describes what the deletion of a webhook would end.
fn loss(target: &RestTarget, id: uuid::Uuid) -> Result<String, CliError> {
    let all = in_snake_case(target.get("/a/skep/webhooks")?);
    let found = items(&all["webhooks"]).iter().find(|it| text(&it["id"]) == id.to_string());
    let found = found.ok_or_else(|| CliError::not_found(format!("there is no webhook {id}")))?;
    let url = text(&found["url"]);
    Ok(format!("deleting the webhook for {url} would drop its secret and its unsent changes"))
}

fn delete(target: &RestTarget, id: uuid::Uuid) -> Result<(), CliError> {
    let done = target.call(&format!("DELETE /a/skep/webhooks/{id}"), &json!({}))?;
    target.report(&in_snake_case(done), "deleted the webhook");
    Ok(())
}
