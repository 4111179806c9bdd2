//! `skep policy`: manages security policies. No policy applies to these commands, so they are the
//! way back in after a lock-out.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use skep_convert::text::decode_unicode;

use crate::cli::consent::Consent;
use crate::cli::errors::CliError;
use crate::cli::rest::{RestTarget, encoded, items};
use crate::cli::table;
use crate::cli::table::{Column, count, text};

const AFTER_HELP: &str = "\
No security policy applies to these commands, and they do not check whether a rule locks the
administrators out.

Examples:
  skep policy show oidc-actions-policies --json --config skep.toml > rules.json
  skep policy put rules.json --config skep.toml
  skep policy reset oidc-actions-policies --yes --config skep.toml";

const COLUMNS: [Column; 5] = [
    ("id", "/Uuid", text),
    ("kind", "/ResourceGroup", text),
    ("rules", "/Policies", count),
    ("built in", "/IsDefault", text),
    ("name", "/Name", text),
];
const RULE_COLUMNS: [Column; 6] = [
    ("id", "/id", text),
    ("effect", "/effect", text),
    ("subjects", "/subjects", text),
    ("actions", "/actions", text),
    ("conditions", "/conditions", conditions),
    ("resources", "/resources", text),
];

/// Lists, stores or resets groups of security policies.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(in crate::cli) struct PolicyArguments {
    #[command(subcommand)]
    command: PolicyCommand,
}

#[derive(Debug, Args)]
struct NamedPolicyGroup {
    #[command(flatten)]
    target: RestTarget,
    /// The id of the policy group.
    group: String,
}

#[derive(Debug, Subcommand)]
enum PolicyCommand {
    /// Lists all policy groups.
    List(RestTarget),
    /// Shows the rules of a group.
    Show(NamedPolicyGroup),
    /// Creates or replaces a group.
    Put {
        #[command(flatten)]
        target: RestTarget,
        /// The group, in the form that `skep policy show --json` prints.
        file: PathBuf,
    },
    /// Restores the default rules of a built-in group, or deletes any other group.
    Reset {
        #[command(flatten)]
        named: NamedPolicyGroup,
        #[command(flatten)]
        consent: Consent,
    },
}

pub(in crate::cli) fn run(arguments: &PolicyArguments) -> Result<(), CliError> {
    match &arguments.command {
        PolicyCommand::List(target) => target.list(&all(target)?, &COLUMNS, "no policy group"),
        PolicyCommand::Show(NamedPolicyGroup { target, group }) => {
            let found = all(target)?.into_iter().find(|found| found["Uuid"] == *group);
            let found = found
                .ok_or_else(|| CliError::not_found(format!("there is no policy group {group}")))?;
            if target.json {
                target.report(&found, "");
            } else {
                table::print(items(&found["Policies"]), &RULE_COLUMNS, "no rule");
            }
        }
        PolicyCommand::Put { target, file } => {
            let group = read(file)
                .map_err(|error| CliError::usage(format!("{}: {error}", file.display())))?;
            let stored = target.call("PUT /a/policy", &group)?;
            target.report(&stored, &format!("stored policy group {}", text(&stored["Uuid"])));
        }
        PolicyCommand::Reset { named: NamedPolicyGroup { target, group }, consent } => {
            let route = format!("/a/policy/{}?force=true", encoded(group));
            let loss = || {
                target.check_deletion(&route)?;
                Ok(format!(
                    "removing the custom rules of {group} would allow what they deny, such as \
                     reading files, and end what they allow; `skep policy show {group} --json` \
                     prints a copy to keep"
                ))
            };
            let done = format!("removed the custom rules of {group}");
            let change = || target.change(&format!("DELETE {route}"), &json!({}), &done);
            consent.ask(target, loss, change)?;
        }
    }
    Ok(())
}

/// Formats a rule's conditions with their values.
fn conditions(all: &Value) -> String {
    let shown = all.as_object().into_iter().flatten().map(|(key, condition)| {
        format!("{key} {} {}", text(&condition["type"]), text(&condition["jsonOptions"]))
    });
    text(&json!(shown.collect::<Vec<_>>()))
}

fn all(target: &RestTarget) -> Result<Vec<Value>, CliError> {
    Ok(items(&target.call("POST /a/policy", &json!({}))?["PolicyGroups"]).to_vec())
}

fn read(file: &Path) -> std::io::Result<Value> {
    // A rule on a wrongly guessed name would deny nothing.
    let text = decode_unicode(&std::fs::read(file)?);
    Ok(serde_json::from_str(
        &text.ok_or_else(|| std::io::Error::other("save this file as UTF-8"))?,
    )?)
}
