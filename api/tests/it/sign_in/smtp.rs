//! Runs a real SMTP server, from the Debian package `python3-aiosmtpd`.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::harness::Node;

/// Debian installs modules for this interpreter, which need not be the first on the path.
const PYTHON: &str = "/usr/bin/python3";

pub(super) struct SmtpServer {
    process: Child,
    log: NamedTempFile,
    pub(super) settings: Value,
    pub(super) token_url: String,
}

impl SmtpServer {
    /// Starts a server and a node that uses it. If the package is missing, reports the test as
    /// skipped and returns `None`.
    pub(super) async fn with_node() -> Option<(Self, Node)> {
        Self::secured_by("none").await
    }

    /// Like [`Self::with_node`], with `tls`, `starttls` or `none`.
    pub(super) async fn secured_by(security: &str) -> Option<(Self, Node)> {
        let probe = Command::new(PYTHON).args(["-c", "import aiosmtpd"]).output();
        if !probe.is_ok_and(|output| output.status.success()) {
            report_skipped("sign_in::mail: python3-aiosmtpd is not installed");
            return None;
        }
        let log = NamedTempFile::new().expect("a file");
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a key");
        let identity = NamedTempFile::new().expect("a file");
        std::fs::write(&identity, made.signing_key.serialize_pem() + &made.cert.pem())
            .expect("the key is written");
        let mut process = Command::new(PYTHON)
            .args(["-Wignore", "-c", include_str!("smtp.py")])
            .arg(log.path())
            .arg(security)
            .arg(identity.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("Python starts");
        let mut port = String::new();
        let mut output = BufReader::new(process.stdout.take().expect("a pipe"));
        output.read_line(&mut port).expect("the server prints its port");
        let (port, token_port) = port.trim().split_once(' ').expect("two ports");
        let token_url = format!("https://127.0.0.1:{token_port}/token");
        let settings = json!({
            "Host": "127.0.0.1", "Port": port.parse::<u16>().expect("a port"),
            "Security": security, "Authority": made.cert.pem(),
            "User": "skep", "Password": "smtp secret",
            "From": "Skep <files@example.org>", "SiteUrl": "https://files.example.org/",
        });
        let node = Node::start().await;
        node.call_as(&node.admin().await, "PUT", "/a/skep/mail", settings.clone()).await;
        Some((Self { process, log, settings, token_url }, node))
    }

    /// Returns true if a mail with this text has arrived.
    pub(super) fn has_received(&self, text: &str) -> bool {
        std::fs::read_to_string(self.log.path()).expect("the log exists").contains(text)
    }

    /// Lets the node send all mail that is due, and returns what has arrived since the last call.
    pub(super) async fn receive(&self, node: &Node) -> Vec<Value> {
        while node.app.service().deliver_next_mail().await.expect("the queue advances") {}
        let lines = std::fs::read_to_string(self.log.path()).expect("the log exists");
        self.log.as_file().set_len(0).expect("the log is writable");
        lines.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
    }
}

impl Drop for SmtpServer {
    fn drop(&mut self) {
        // Waiting closes the server's input first, which ends it.
        let _ended = self.process.wait();
    }
}

pub(crate) fn report_skipped(why: &str) {
    let log = std::env::var_os("SKEP_SKIPPED_LOG").unwrap_or_else(|| "/dev/stderr".into());
    let line = format!("SKIPPED: {why}\n");
    let file = std::fs::OpenOptions::new().append(true).create(true).open(log);
    file.and_then(|mut file| file.write_all(line.as_bytes()))
        .expect("the skipped test is reported");
}
