//! `skep user invite`: mails invitations to people and to whole groups.

use std::collections::BTreeSet;

use clap::Args;
use serde_json::{Value, json};

use super::group;
use crate::cli::errors::CliError;
use crate::cli::output;
use crate::cli::rest::{RestTarget, encoded};
use crate::cli::table::text;

const NO_MAIL: &str = "no mail server is set; enter one in the console under \"Settings\" or with \
    `PUT /a/skep/mail`, or use `skep user password LOGIN` instead";

#[derive(Debug, Args)]
pub(in crate::cli) struct InviteArguments {
    #[command(flatten)]
    target: RestTarget,
    /// The users' logins. If one cannot be invited, the others still are, and the command fails.
    #[arg(value_name = "LOGIN", required_unless_present = "group")]
    logins: Vec<String>,
    /// Invites the users in and below this group, or all with `/`; can be repeated. Skips those who
    /// have signed in, are disabled or external, or use a connector.
    #[arg(long, value_name = "PATH")]
    group: Vec<String>,
}

pub(in crate::cli) fn run(arguments: &InviteArguments) -> Result<(), CliError> {
    let target = &arguments.target;
    // Groups are read first, so that a mistyped one sends nothing.
    let mut members = Vec::new();
    for path in &arguments.group {
        members.extend(group::members(target, &format!("/{}", path.trim_matches('/')))?);
    }
    let mut invitations = Invitations::default();
    for login in &arguments.logins {
        let user = invitations.call(target, login, &format!("GET /a/user/{}", encoded(login)));
        if let Some(user) = user {
            invitations.handle(target, &user, None);
        }
    }
    for user in &members {
        invitations.handle(target, user, reason_to_skip(user));
    }
    invitations.finish(target)
}

/// Says why a member of a group needs no invitation.
fn reason_to_skip(user: &Value) -> Option<&'static str> {
    let attributes = &user["Attributes"];
    if attributes["skep:signed_in"] == "true" {
        Some("has already signed in")
    } else if attributes["locks"].as_str().is_some_and(|locks| locks.contains("logout")) {
        Some("is disabled")
    } else if attributes["skep:connector"].is_string() {
        Some("signs in through a connector")
    } else if attributes["profile"] == "shared" {
        Some("is an external user")
    } else {
        None
    }
}

/// The outcome for each person so far.
#[derive(Default)]
struct Invitations {
    handled_ids: BTreeSet<String>,
    invited: Vec<String>,
    skipped: Vec<Value>,
    failed: Vec<Value>,
    /// An error that is not about one person, such as a node that is down. No call follows it.
    fatal: Option<CliError>,
}

impl Invitations {
    /// Invites or skips a user, once.
    fn handle(&mut self, target: &RestTarget, user: &Value, reason_to_skip: Option<&str>) {
        if !self.handled_ids.insert(text(&user["Uuid"])) {
            return;
        }
        let login = user["Login"].as_str().unwrap_or_default();
        let invite = format!("POST /a/skep/user/{}/invite", encoded(login));
        let line = if let Some(reason) = reason_to_skip {
            self.skipped.push(json!({"Login": login, "Reason": reason}));
            format!("skipped user {login}, who {reason}")
        } else if self.call(target, login, &invite).is_some() {
            self.invited.push(login.to_owned());
            format!("invited user {login}")
        } else {
            return;
        };
        if !target.json {
            output::line(line);
        }
    }

    /// Makes a call about one person, and records its failure.
    fn call(&mut self, target: &RestTarget, login: &str, call: &str) -> Option<Value> {
        if self.fatal.is_some() {
            self.failed.push(json!({"Login": login, "Reason": "not tried"}));
            return None;
        }
        let error = match target.call(call, &json!({})) {
            Ok(answer) => return Some(answer),
            Err(error) => error,
        };
        let lacks_mail = error.to_string().contains("not set up to send mail");
        let error = if lacks_mail { CliError::failed(NO_MAIL) } else { error };
        self.failed.push(json!({"Login": login, "Reason": error.to_string()}));
        if error.is_failed_operation() && !lacks_mail {
            output::error(&format!("{login}: {error}"));
        } else {
            self.fatal = Some(error);
        }
        None
    }

    fn finish(self, target: &RestTarget) -> Result<(), CliError> {
        let summary = match self.invited.len() {
            0 => "nobody was invited".to_owned(),
            1 => "the invitation will be sent".to_owned(),
            count => format!("{count} invitations will be sent"),
        };
        if target.json || (self.invited.is_empty() && self.failed.is_empty()) {
            let answer = json!({
                "Success": self.failed.is_empty(), "Message": summary,
                "Invited": self.invited, "Skipped": self.skipped, "Failed": self.failed,
            });
            target.report(&answer, &summary);
        }
        if self.failed.is_empty() {
            return Ok(());
        }
        let logins: Vec<_> = self.failed.iter().map(|failed| text(&failed["Login"])).collect();
        let left = format!("not invited: {}", logins.join(", "));
        Err(match self.fatal {
            Some(error) => error.with_detail(&left),
            None => CliError::failed(left),
        })
    }
}
