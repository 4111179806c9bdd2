//! `skep user hand-over`.

use clap::Args;
use serde_json::{Value, json};

use crate::cli::consent::{self, Consent};
use crate::cli::errors::CliError;
use crate::cli::output;
use crate::cli::rest::{RestTarget, encoded, items};
use crate::cli::table::text;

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
    #[command(flatten)]
    consent: Consent,
}

pub(super) fn run(
    target: &RestTarget,
    login: &str,
    choice: &HandOverChoice,
) -> Result<(), CliError> {
    let HandOverChoice { heir, keep_links, end, consent } = choice;
    let heir = heir.as_deref().unwrap_or_default();
    let path = format!("/a/skep/user/{}/hand-over", encoded(login));
    let preview = target.get(&if *end {
        format!("{path}?shares=end")
    } else {
        format!("{path}?heir={}&keep_links={keep_links}", encoded(heir))
    });
    if let Ok(preview) = &preview {
        for holder in items(&preview["SyncedBy"]) {
            let holder = text(holder);
            output::note(&format!("the desktops of {holder} can lose edits that are still unsent"));
        }
        for policy in items(&preview["HeirPolicies"]).iter().map(text) {
            output::note(&format!("the policy {policy:?} binds {heir}, and so all kept shares"));
        }
        for share in items(&preview["Narrowed"]).iter().map(text) {
            output::note(&format!("{heir} has fewer rights in {share:?}, and so will its members"));
        }
    }
    let answer = if consent.yes {
        // The answer may be lost, and that of a repeat lacks the shares that have passed already.
        // If the preview fails, the call itself gives the refusal again.
        let foreseen = preview.unwrap_or_default();
        for share in items(&foreseen["Ended"]) {
            output::note(&format!("expected to stop working: {}", with_reason(share)));
        }
        let body = json!({"Heir": heir, "KeepLinks": keep_links, "End": end});
        target.call(&format!("POST {path}"), &body)?
    } else {
        preview?
    };
    let is_id = login.parse::<skep_placement::ids::RecordId>().is_ok();
    let mut lines = vec![if !consent.yes || is_id {
        text(&answer["Message"])
    } else {
        let done = if *end { "ended" } else { "handed over" };
        format!("{done} the shares of, and disabled, user {login}")
    }];
    lines
        .extend(items(&answer["Kept"]).iter().map(|share| format!("stays open: {}", named(share))));
    let ended = |share: &Value| format!("stops working: {}", with_reason(share));
    lines.extend(items(&answer["Ended"]).iter().map(ended));
    if !consent.yes && !consent.dry_run {
        let fate = if *end { "end their shares" } else { "give their shares and files away" };
        lines[0] = format!("the hand-over would disable {login}, and {fate}");
        return Err(consent::unconfirmed(&lines.join("\n")));
    }
    target.report(&answer, &lines.join("\n"));
    Ok(())
}

fn with_reason(share: &Value) -> String {
    format!("{}: {}", named(share), text(&share["Why"]))
}

pub(super) fn named(share: &Value) -> String {
    let [kind, label, id] = ["Kind", "Label", "Uuid"].map(|field| text(&share[field]));
    format!("{kind} \"{label}\" ({id})")
}
