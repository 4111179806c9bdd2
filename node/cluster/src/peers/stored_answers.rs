//! Stores the last answers for the nodes' names, so that a node can restart while no name server
//! answers. They are only hints, so a missing or damaged file is ignored.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use skep_devices::durable_file;
use skep_devices::durable_file::MODE_PLAIN;
use tokio_util::sync::CancellationToken;

use super::{AddressBook, lookup};

const FILE: &str = "resolved-names.json";
const FILE_BYTES_MAX: u64 = 1 << 20;
const INTERVAL: Duration = Duration::from_secs(2);

type Answers = BTreeMap<String, Vec<SocketAddr>>;

/// Hands the stored answers to [`lookup`]. Blocks.
pub fn load(data_folder: &Path) {
    let Ok(Some(text)) = durable_file::read(&data_folder.join(FILE), FILE_BYTES_MAX) else {
        return;
    };
    for (address, answer) in serde_json::from_slice::<Answers>(&text).unwrap_or_default() {
        lookup::assume(&address, answer);
    }
}

/// Stores the answers for the book's names whenever they have changed, until `stop` is cancelled.
pub async fn keep(book: Arc<AddressBook>, data_folder: PathBuf, stop: CancellationToken) {
    let mut stored = Answers::new();
    while !stop.is_cancelled() {
        stop.run_until_cancelled(tokio::time::sleep(INTERVAL)).await;
        let mut answers = Answers::new();
        for address in book.all() {
            let mut answer = lookup::last_answer(&address);
            // Name servers rotate their records.
            answer.sort_unstable();
            answers.extend((!answer.is_empty()).then_some((address, answer)));
        }
        if answers == stored {
            continue;
        }
        let text = serde_json::to_vec_pretty(&answers).expect("addresses always serialize");
        let path = data_folder.join(FILE);
        let write = move || durable_file::write(&path, &text, MODE_PLAIN);
        match tokio::task::spawn_blocking(write).await {
            Ok(Ok(())) => stored = answers,
            failure => tracing::debug!(?failure, "cannot store the resolved names"),
        }
    }
}
