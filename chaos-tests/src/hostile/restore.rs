//! The hostile client's restores: it changes a folder and then takes it back to an earlier instant.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use reqwest::Method;
use serde_json::{Value, json};

use super::HostileClient;
use crate::client::Client;
use crate::oracle::READABLE_WITHIN;
use crate::wait::INTERVAL;

/// The folder is left alone for this long before and after the instant, because the cluster's time
/// is only an estimate of this machine's clock.
const CLOCK_MARGIN: Duration = Duration::from_millis(500);

impl HostileClient {
    /// Overwrites and deletes files of a folder, then restores the folder.
    pub(super) async fn change_and_restore(&mut self, folder: usize) {
        tokio::time::sleep(CLOCK_MARGIN).await;
        let instant = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970");
        tokio::time::sleep(CLOCK_MARGIN).await;
        let before = self.folders[folder].files.clone();
        self.put(folder).await;
        self.delete_file(folder).await;
        self.put(folder).await;

        let restored = self.restore(folder, instant).await.is_some();
        for (name, possible) in &mut self.folders[folder].files {
            // Forget the newer content only if it was certain. If it was not, a request went
            // unanswered, and that request may still take effect after the restore.
            if restored && possible.len() == 1 {
                possible.clear();
            }
            possible.extend(before.get(name).cloned().unwrap_or_else(|| vec![None]));
        }
        if restored {
            self.tally.restored += 1;
        } else {
            self.settled.push(self.folders.remove(folder));
        }
    }

    /// Runs a restore job. Returns `None` unless the job is known to have succeeded.
    async fn restore(&mut self, folder: usize, instant: Duration) -> Option<()> {
        let parameters = json!({
            "node": self.folders[folder].places[0].trim_start_matches('/'),
            "at": format!("{}.{:06}", instant.as_secs(), instant.subsec_micros()),
        });
        let body = json!({"JsonParameters": parameters.to_string()});
        let job = call(&self.client(), Method::PUT, "/a/jobs/user/restore-instant", &body).await?;
        let query = json!({"JobIDs": [job["JobUuid"].as_str()?], "LoadTasks": "Any"});
        let started = Instant::now();
        while started.elapsed() < READABLE_WITHIN {
            let jobs = call(&self.client(), Method::POST, "/a/jobs/user", &query).await;
            match jobs.as_ref().and_then(|jobs| jobs["Jobs"][0]["Tasks"][0]["Status"].as_str()) {
                Some("Finished") => return Some(()),
                Some("Error") => return None,
                _running => tokio::time::sleep(INTERVAL).await,
            }
        }
        None
    }
}

async fn call(client: &Client, method: Method, path: &str, body: &Value) -> Option<Value> {
    client.request(method, path).json(body).send().await.ok()?.json().await.ok()
}
