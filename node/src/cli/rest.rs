//! Makes REST calls through the admin service, and prints their results as text or JSON.

use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use serde_json::{Value, json};
use skep_cluster::admin_wire::CallRestRequest;
use skep_ports::error_code::Failure;

use super::table::{self, Column};
use crate::cli::client::{CALL_TIMEOUT, TargetNode};
use crate::cli::errors::CliError;
use crate::cli::output;

/// The number of items that one call asks for.
const PAGE: usize = 200;

/// The node to contact, and the form of the output.
#[derive(Clone, Debug, Args)]
pub(in crate::cli) struct RestTarget {
    #[command(flatten)]
    pub(in crate::cli) node: TargetNode,
    /// Prints JSON, in the form of the REST API.
    #[arg(long)]
    pub(in crate::cli) json: bool,
    #[arg(skip)]
    account: String,
    #[arg(skip)]
    patience: Option<Duration>,
}

impl RestTarget {
    /// Returns a target for a command that prints its results itself.
    pub(in crate::cli) fn of(node: TargetNode) -> Self {
        Self { node, json: false, account: String::new(), patience: None }
    }

    /// Returns a target whose calls have the rights of this user, who owns what they create.
    pub(crate) fn acting_for(&self, login: &str) -> Self {
        Self { account: login.to_owned(), ..self.clone() }
    }

    /// Returns a target whose calls may take this long.
    pub(crate) fn waiting(&self, patience: Duration) -> Self {
        Self { patience: Some(patience), ..self.clone() }
    }

    /// Fails with the refusal that `DELETE` would get at this path. It changes nothing.
    pub(crate) fn check_deletion(&self, path: &str) -> Result<(), CliError> {
        self.expecting(405, &format!("REHEARSE {path}"), &json!({})).map(drop)
    }

    /// Makes a call, such as `POST /a/user`, and returns the body of a successful answer.
    pub(crate) fn fetch(&self, call: &str, body: &Value) -> Result<Bytes, CliError> {
        self.expecting(200, call, body)
    }

    fn expecting(&self, status: u32, call: &str, body: &Value) -> Result<Bytes, CliError> {
        let (method, path) = call.split_once(' ').expect("a call is a method and a path");
        let request = CallRestRequest {
            method: method.to_owned(),
            path: path.to_owned(),
            body: body.to_string().into(),
            login: self.account.clone(),
        };
        let reply = self.node.with_admin(async |admin| {
            let patience = self.patience.unwrap_or(CALL_TIMEOUT);
            admin.call_with_timeout(patience, async |calls| calls.call_rest(request).await).await
        })?;
        if reply.status == status {
            return Ok(reply.body);
        }
        let error: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
        Err(CliError::failed(match error.get("Detail") {
            Some(detail) => self.reworded(table::text(detail)),
            None => format!("{call} failed with the status {}", reply.status),
        }))
    }

    /// Drops a refusal's doubt about rights, because no user, role or share is hidden from the
    /// operator.
    fn reworded(&self, detail: String) -> String {
        let doubt = Failure::not_found("").detail;
        match detail.strip_prefix("the ").and_then(|rest| rest.strip_suffix(doubt.as_str())) {
            Some(kind) if self.account.is_empty() => format!("there is no such {kind}"),
            _ => detail,
        }
    }

    pub(in crate::cli) fn call(&self, call: &str, body: &Value) -> Result<Value, CliError> {
        serde_json::from_slice(&self.fetch(call, body)?)
            .map_err(|error| CliError::failed(format!("{call} did not answer with JSON: {error}")))
    }

    pub(crate) fn get(&self, path: &str) -> Result<Value, CliError> {
        self.call(&format!("GET {path}"), &json!({}))
    }

    /// Pages through a search, and returns all items of the answers' field `list`.
    pub(in crate::cli) fn search(
        &self,
        path: &str,
        mut query: Value,
        list: &str,
    ) -> Result<Vec<Value>, CliError> {
        let mut found = Vec::new();
        query["Limit"] = json!(PAGE);
        loop {
            query["Offset"] = json!(found.len());
            let answer = self.call(&format!("POST {path}"), &query)?;
            found.extend_from_slice(items(&answer[list]));
            // A page of very large items can end early.
            let has_more = answer["Total"].as_u64().is_some_and(|total| total > found.len() as u64);
            if items(&answer[list]).is_empty() || (items(&answer[list]).len() < PAGE && !has_more) {
                return Ok(found);
            }
        }
    }

    /// Makes a call that changes something, and reports it.
    pub(crate) fn change(&self, call: &str, body: &Value, done: &str) -> Result<(), CliError> {
        self.call(call, body).map(|answer| self.report(&answer, done))
    }

    /// Prints `answer` if JSON output was requested, and otherwise `sentence`.
    pub(in crate::cli) fn report(&self, answer: &Value, sentence: &str) {
        output::line(if self.json { format!("{answer:#}") } else { sentence.to_owned() });
    }

    /// Prints items as a JSON list or as a table.
    pub(crate) fn list(&self, rows: &[Value], columns: &[Column], if_empty: &str) {
        if self.json {
            output::line(format!("{:#}", json!(rows)));
        } else {
            table::print(rows, columns, if_empty);
        }
    }
}

/// Returns the items of a list, which may be absent.
pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Parses the id of a link, cell or webhook.
pub(crate) fn listed_id(text: &str) -> Result<uuid::Uuid, &'static str> {
    text.parse().map_err(|_other| "give the id that the subcommand `list` shows in its column `id`")
}

/// Percent-encodes a name for a path or a query.
pub(crate) fn encoded(name: &str) -> String {
    let encode = |byte: u8| match byte {
        b'-' | b'0'..=b'9' | b'A'..=b'Z' | b'a'..=b'z' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    name.bytes().map(encode).collect()
}
