//! `skep user hand-over`.

use clap::Args;
use serde_json::{Value, json};

use super::rest::{RestTarget, encoded, items};
use super::table::text;
use crate::cli::errors::CliError;

#[derive(Debug, Args)]
pub(in crate::cli) struct HandOverChoice {
    /// The new owner of the user's shares and personal files.
    #[arg(long, value_name = "LOGIN", required_unless_present = "end")]
    heir: Option<String>,
    /// Keeps public links open, with the heir's rights.
    #[arg(long, requires = "heir")]
    keep_links: bool,
    /// Ends the shares instead.
    #[arg(long, conflicts_with = "heir")]
    end: bool,
    /// Only shows which shares would stop working.
    #[arg(long)]
    dry_run: bool,
}

pub(super) fn run(
    target: &RestTarget,
    login: &str,
    choice: &HandOverChoice,
) -> Result<(), CliError> {
    let HandOverChoice { heir, keep_links, end, dry_run } = choice;
    let heir = heir.as_deref().unwrap_or_default();
    let path = format!("/a/skep/user/{}/hand-over", encoded(login));
    let answer = match (dry_run, end) {
        (true, true) => target.get(&format!("{path}?shares=end")),
        (true, false) => {
            target.get(&format!("{path}?heir={}&keep_links={keep_links}", encoded(heir)))
        }
        (false, _) => {
            let body = json!({"Heir": heir, "KeepLinks": keep_links, "End": end});
            target.call(&format!("POST {path}"), &body)
        }
    }?;
    let is_id = login.parse::<skep_placement::ids::RecordId>().is_ok();
    let mut lines = vec![if *dry_run || is_id {
        text(&answer["Message"])
    } else {
        let done = if *end { "ended" } else { "handed over" };
        format!("{done} the shares of, and disabled, user {login}")
    }];
    lines.extend(
        items(&answer["Kept"]).iter().map(|share| format!("keeps working: {}", named(share))),
    );
    let ended = |share: &Value| format!("stops working: {}: {}", named(share), text(&share["Why"]));
    lines.extend(items(&answer["Ended"]).iter().map(ended));
    target.report(&answer, &lines.join("\n"));
    Ok(())
}

fn named(share: &Value) -> String {
    let [kind, label, id] = ["Kind", "Label", "Uuid"].map(|field| text(&share[field]));
    format!("{kind} \"{label}\" ({id})")
}
