//! `skep connector`: sign-in through OpenID Connect, LDAP and Active Directory.

mod flags;

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use self::flags::ConnectorFlags;
use crate::cli::consent::Consent;
use crate::cli::errors::CliError;
use crate::cli::output;
use crate::cli::rest::{RestTarget, encoded, items};
use crate::cli::table;
use crate::cli::table::{Column, moment, text};

const HELP: &str = "\
Examples:
  skep connector add sso --kind oidc --url https://id.example.org/realms/staff \\
    --client-id skep --secret-file secret.txt
  skep connector sync office --dry-run";
const PATH: &str = "/a/skep/connectors";
/// The time for a call that reads a whole directory.
const PATIENCE: Duration = Duration::from_secs(3_600);

const COLUMNS: [Column; 6] = [
    ("name", "/Name", text),
    ("kind", "/Settings/Kind", text),
    ("address", "/Settings/Url", text),
    ("disabled", "/Settings/Disabled", text),
    ("synchronized", "/SyncedAt", moment),
    ("problem", "/SyncProblem", text),
];
const SAMPLE_COLUMNS: [Column; 7] = [
    ("login", "/Login", text),
    ("name", "/Name", text),
    ("email", "/Email", text),
    ("admitted", "/Admitted", text),
    ("admin", "/Admin", text),
    ("groups", "/Groups", text),
    ("roles", "/Roles", text),
];

/// Manages sign-in through OpenID Connect, LDAP and Active Directory.
#[derive(Debug, Args)]
#[command(after_help = HELP)]
pub(in crate::cli) struct ConnectorArguments {
    #[command(subcommand)]
    command: ConnectorVerb,
}

#[derive(Debug, Args)]
struct NamedConnector {
    #[command(flatten)]
    target: RestTarget,
    /// The connector's name, in lowercase letters, digits and hyphens.
    name: String,
}

#[derive(Debug, Args)]
struct ConnectorEdit {
    #[command(flatten)]
    connector: NamedConnector,
    /// Saves the settings without testing them.
    #[arg(long)]
    no_test: bool,
    #[command(flatten)]
    flags: Box<ConnectorFlags>,
}

#[derive(Debug, Args)]
struct ConnectorLogins {
    #[command(flatten)]
    connector: NamedConnector,
    /// The logins of the accounts.
    #[arg(required = true)]
    logins: Vec<String>,
}

#[derive(Debug, Subcommand)]
enum ConnectorVerb {
    /// Lists the connectors, with the result of their latest synchronization.
    List(RestTarget),
    /// Shows the settings of one.
    Show(NamedConnector),
    /// Tests and adds a connector.
    Add(ConnectorEdit),
    /// Tests and changes the given settings. An empty value clears a text or a list.
    Set(ConnectorEdit),
    /// Tests the connection, and shows the access of some of a directory's people.
    Test {
        #[command(flatten)]
        connector: NamedConnector,
        /// Looks up this person in the directory.
        #[arg(long)]
        login: Option<String>,
    },
    /// Updates the accounts and disables leavers now.
    Sync {
        #[command(flatten)]
        connector: NamedConnector,
        /// Only shows the changes.
        #[arg(long)]
        dry_run: bool,
        /// Goes on even if unusually many people seem to have left.
        #[arg(long)]
        force: bool,
    },
    /// Gives accounts to the connector's people with the same logins. Their passwords are removed.
    Link(ConnectorLogins),
    /// Makes accounts local ones, which can be given a password.
    Unlink(ConnectorLogins),
    /// Deletes a connector. Its accounts and their files stay, but nobody can use the accounts.
    Delete {
        #[command(flatten)]
        connector: NamedConnector,
        #[command(flatten)]
        consent: Consent,
    },
}

pub(in crate::cli) fn run(arguments: &ConnectorArguments) -> Result<(), CliError> {
    match &arguments.command {
        ConnectorVerb::List(target) => {
            target.list(items(&target.get(PATH)?["Connectors"]), &COLUMNS, "no connector");
            Ok(())
        }
        ConnectorVerb::Show(connector) => connector.show(),
        ConnectorVerb::Add(edit) if edit.flags.kind.is_none() => {
            Err(CliError::failed("--kind is missing: use oidc, ldap or active-directory"))
        }
        ConnectorVerb::Add(edit) => edit.save(&json!({"Revision": "0", "Settings": {}})),
        ConnectorVerb::Set(edit) => edit.save(&edit.connector.stored()?),
        ConnectorVerb::Test { connector, login } => {
            let draft = json!({"Settings": connector.stored()?["Settings"], "Login": login});
            connector.print_test(&connector.post("test", &draft)?);
            Ok(())
        }
        ConnectorVerb::Sync { connector, dry_run, force } => {
            connector.sync(&json!({"DryRun": dry_run, "Force": force}))
        }
        ConnectorVerb::Link(accounts) => accounts.change("PUT", "linked"),
        ConnectorVerb::Unlink(accounts) => accounts.change("DELETE", "unlinked"),
        ConnectorVerb::Delete { connector, consent } => {
            let NamedConnector { target, name } = connector;
            let loss = || {
                connector.stored()?;
                Ok(format!("deleting connector {name} would drop it, and lock its people out"))
            };
            let call = format!("DELETE {}", connector.path());
            let done = format!("deleted connector {name}");
            consent.ask(target, loss, || target.change(&call, &json!({}), &done))
        }
    }
}

impl NamedConnector {
    fn path(&self) -> String {
        format!("{PATH}/{}", encoded(&self.name))
    }

    fn stored(&self) -> Result<Value, CliError> {
        let all = self.target.get(PATH)?;
        let found = items(&all["Connectors"]).iter().find(|it| it["Name"] == self.name).cloned();
        found.ok_or_else(|| CliError::not_found(format!("there is no connector {}", self.name)))
    }

    fn post(&self, action: &str, body: &Value) -> Result<Value, CliError> {
        self.target.waiting(PATIENCE).call(&format!("POST {}/{action}", self.path()), body)
    }

    fn show(&self) -> Result<(), CliError> {
        let stored = self.stored()?;
        let mut fields = stored["Settings"].as_object().cloned().unwrap_or_default();
        fields.insert("RedirectUri".to_owned(), stored["RedirectUri"].clone());
        fields.retain(|_, value| !text(value).is_empty() && value.as_bool() != Some(false));
        if let Some(certificate) = fields.get_mut("Authority") {
            *certificate = json!("set");
        }
        let lines: Vec<_> =
            fields.iter().map(|(key, it)| format!("{key:15} {}", text(it))).collect();
        self.target.report(&stored, &lines.join("\n"));
        Ok(())
    }

    fn print_test(&self, report: &Value) {
        self.target.report(report, "the connection works");
        let sample = items(&report["Sample"]);
        if !self.target.json && !sample.is_empty() {
            output::line(format!("showing {} of {} users", sample.len(), report["Users"]));
            table::print(sample, &SAMPLE_COLUMNS, "");
        }
    }

    fn sync(&self, options: &Value) -> Result<(), CliError> {
        let report = self.post("sync", options)?;
        let is_dry = options["DryRun"] == true;
        let mut lines = Vec::new();
        for list in ["Created", "Updated", "Disabled"] {
            let (logins, mood) = (&report[list], if is_dry { "would be " } else { "" });
            let count = format!("{} {mood}{}", items(logins).len(), list.to_lowercase());
            lines.push(format!("{count}: {}", text(logins)).trim_end_matches(": ").to_owned());
        }
        lines.extend(items(&report["Problems"]).iter().map(|it| format!("problem: {}", text(it))));
        if is_dry && report["NeedsForce"] == true {
            lines.push("so many leavers need --force".to_owned());
        }
        self.target.report(&report, &lines.join("\n"));
        Ok(())
    }
}

impl ConnectorEdit {
    fn save(&self, stored: &Value) -> Result<(), CliError> {
        let Self { connector, no_test, flags } = self;
        let draft = flags.draft(stored)?;
        if !no_test && draft["Settings"]["Disabled"] != true {
            let report = connector.post("test", &draft)?;
            if !connector.target.json {
                connector.print_test(&report);
            }
        }
        let saved = connector.target.call(&format!("PUT {}", connector.path()), &draft)?;
        let advice = match text(&saved["RedirectUri"]).as_str() {
            "" => String::new(),
            path if path.starts_with('/') => {
                format!(
                    "\nset api.public_url, and register it at the provider with the path {path}"
                )
            }
            uri => format!("\nthe provider must allow the redirect URI {uri}"),
        };
        connector.target.report(&saved, &format!("saved connector {}{advice}", connector.name));
        Ok(())
    }
}

impl ConnectorLogins {
    fn change(&self, method: &str, done: &str) -> Result<(), CliError> {
        self.logins.iter().try_for_each(|login| {
            let call = format!("{method} {}/users/{}", self.connector.path(), encoded(login));
            self.connector.target.change(&call, &json!({}), &format!("{done} {login}"))
        })
    }
}
