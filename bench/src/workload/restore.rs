//! Restores a folder to a past instant after a tenth of its files have changed.

use std::time::{Duration, Instant};

use serde_json::json;

use super::data::create_folders;
use super::history_data::{instant_now, write_files};
use super::job;
use crate::fault::Fault;
use crate::protocol::skep::rest_path;
use crate::protocol::{ListingPage, Operation, PastFiles};
use crate::side::Side;

/// Entries that are compared by one request.
const PAGE: u64 = 1_000;
/// The longest wait for the end of the account's pause, and the interval between attempts.
const PAUSE_MAX: Duration = Duration::from_secs(60);
const PAUSE_POLL: Duration = Duration::from_secs(1);
/// The file contents before and after the change.
const THEN: &str = "then";
const LATER: &str = "changed later";

/// Returns how long the changes took, and how long the job that undoes them. Checks that every
/// file has its original length.
///
/// # Errors
/// If a request fails or a file was not restored.
pub(crate) async fn restore(side: &Side, entries: u64) -> Result<[Duration; 2], Fault> {
    let folder = format!("restored-{entries}");
    create_folders(side, vec![folder.clone()]).await?;
    write_files(side, &folder, (0..entries).collect(), THEN).await?;
    let at = instant_now().await;
    let begun = Instant::now();
    write_files(side, &folder, (0..entries).filter(|number| number % 10 == 0).collect(), LATER)
        .await?;
    let changing = begun.elapsed();
    let took =
        job::run(side, "restore-instant", &json!({"node": rest_path(&folder), "at": at})).await?;
    let mut connection = side.connection(1);
    let then = PastFiles { at: String::new(), length: u64::try_from(THEN.len()).unwrap_or(0) };
    for offset in (0..entries).step_by(usize::try_from(PAGE).unwrap_or(usize::MAX)) {
        let page = ListingPage { offset, limit: PAGE.min(entries - offset), step: 1 };
        // An empty `at` selects the current state instead of a past one.
        let listed = side
            .client
            .perform(&mut connection, &Operation::ListAt(folder.clone(), page, then.clone()))
            .await;
        listed.map_err(|fault| fault.at("after the restoration"))?;
    }
    wait_out_pause(side, &folder).await?;
    Ok([changing, took])
}

/// Skep makes an account pause after a change this large. The next row must not pay for that.
async fn wait_out_pause(side: &Side, folder: &str) -> Result<(), Fault> {
    let deadline = Instant::now() + PAUSE_MAX;
    loop {
        let names = ["a", "b"].map(|name| format!("{folder}/{name}"));
        match create_folders(side, names.to_vec()).await {
            Err(fault) if fault.is_busy && Instant::now() < deadline => {
                tokio::time::sleep(PAUSE_POLL).await;
            }
            result => return result,
        }
    }
}
