//! Measures the undo of a user who has overwritten, renamed or deleted every file.

use std::ops::Range;
use std::time::{Duration, Instant};

use futures_util::{StreamExt, TryStreamExt, stream};
use http::Method;
use serde_json::{Value, json};

use super::caller::{PatientCaller, signed_in};
use super::files::{PER_FOLDER, folder_path};
use super::findings::{CostUnit, SizeCost};
use super::progress::{busy, wait_while};
use super::requests::{LOGIN, SMALLEST_CACHES};
use super::site::{KeptSite, SitePair};
use super::{CONSTANT_AIM, LINEAR_AIM};
use crate::content::Content;
use crate::fault::Fault;
use crate::processes;
use crate::protocol::Operation;
use crate::protocol::skep::rest_path;
use crate::side::Side;
use crate::workload::{as_f64, instant_now};

const ORIGINAL: [u8; 8] = *b"original";
/// The fields of a report that count the three kinds of damage.
const COUNTS: [&str; 3] = ["Reverted", "MovedBack", "Undeleted"];
const FOLDERS_AT_ONCE: usize = 4;
const POLL: Duration = Duration::from_millis(20);
/// The age at which the session that polls is replaced, well before it ends.
const SESSION_AGE_MAX: Duration = Duration::from_secs(240);

struct UndoCost {
    seconds: f64,
    memory_bytes: u64,
}

pub(super) async fn time(pair: &mut SitePair<'_>) -> Result<SizeCost, Fault> {
    pair.start(&[]).await?;
    let seconds = async |site: &mut KeptSite| round(site).await.map(|it| it.seconds);
    let rounds = pair.alternate(pair.options.rounds, seconds).await?;
    Ok(pair.cost("undo", CostUnit::Seconds, LINEAR_AIM, rounds))
}

pub(super) async fn memory(pair: &mut SitePair<'_>) -> Result<SizeCost, Fault> {
    pair.start(&SMALLEST_CACHES.map(str::to_owned)).await?;
    let bytes = async |site: &mut KeptSite| round(site).await.map(|it| as_f64(it.memory_bytes));
    let rounds = pair.alternate(1, bytes).await?;
    Ok(pair.cost("a node's memory in an undo", CostUnit::Bytes, CONSTANT_AIM, rounds))
}

/// Writes a folder with its files. This can be repeated.
pub(super) async fn add_folder(side: &Side, folder: u64) -> Result<(), Fault> {
    let mut caller = PatientCaller::new(side, folder);
    caller.perform(&Operation::CreateFolders(vec![folder_path(folder)])).await?;
    let text = String::from_utf8_lossy(&ORIGINAL).into_owned();
    let files = members(folder).map(|file| (path(file), text.clone()));
    caller.perform(&Operation::Batch(files.collect())).await
}

async fn round(site: &KeptSite) -> Result<UndoCost, Fault> {
    // An interrupted run may have left its damage.
    in_each_folder(site, "admin", add_folder).await?;
    let since = instant_now().await;
    in_each_folder(site, LOGIN, damage).await?;
    wait_while(&site.cluster, busy).await?;
    let cost = undo(site, &since).await?;
    in_each_folder(site, LOGIN, verify).await?;
    wait_while(&site.cluster, busy).await?;
    Ok(cost)
}

async fn in_each_folder(
    site: &KeptSite,
    login: &str,
    work: impl AsyncFn(&Side, u64) -> Result<(), Fault>,
) -> Result<(), Fault> {
    let side = signed_in(&site.cluster, login).await?;
    let folders = stream::iter(0..site.files / PER_FOLDER).map(|folder| work(&side, folder));
    folders.buffer_unordered(FOLDERS_AT_ONCE).try_collect::<()>().await
}

async fn damage(side: &Side, folder: u64) -> Result<(), Fault> {
    let suffix = rand::random::<u32>();
    let change = |file: u64| {
        let path = rest_path(&path(file));
        match file % 3 {
            0 => json!({"Type": "PUT_FILE", "Path": path, "Contents": "scrambled"}),
            1 => json!({"Type": "MOVE", "Path": path, "Target": format!("{path}.{suffix:x}")}),
            _ => json!({"Type": "DELETE", "Path": path}),
        }
    };
    let batch = json!({"Operations": Vec::from_iter(members(folder).map(change))});
    PatientCaller::new(side, folder).json(Method::POST, "/a/tree/batch", &batch).await.map(drop)
}

async fn undo(site: &KeptSite, since: &str) -> Result<UndoCost, Fault> {
    let user = signed_in(&site.cluster, LOGIN).await?;
    let mut caller = PatientCaller::new(&user, 0);
    let begun = Instant::now();
    let mut signed_in_at = begun;
    let mut report = caller.json(Method::POST, "/a/skep/undo", &json!({"Since": since})).await?;
    let url = format!("/a/skep/undo/{}", report["Id"].as_str().unwrap_or_default());
    let mut memory_bytes = processes::anonymous_bytes(&user.pids);
    while matches!(report["Status"].as_str(), Some("Queued" | "Running")) {
        tokio::time::sleep(POLL).await;
        memory_bytes = memory_bytes.max(processes::anonymous_bytes(&user.pids));
        if signed_in_at.elapsed() > SESSION_AGE_MAX {
            caller = PatientCaller::new(&signed_in(&site.cluster, LOGIN).await?, 0);
            signed_in_at = Instant::now();
        }
        report = caller.json(Method::GET, &url, &Value::Null).await?;
    }
    let undone: u64 = COUNTS.into_iter().filter_map(|count| report[count].as_u64()).sum();
    if report["Status"] != "Finished" || report["ConflictCount"] != 0 || undone != site.files {
        return Err(Fault::new(format!("{undone} of {} changes are undone: {report}", site.files)));
    }
    Ok(UndoCost { seconds: begun.elapsed().as_secs_f64(), memory_bytes })
}

/// Downloads one file for each kind of damage.
async fn verify(side: &Side, folder: u64) -> Result<(), Fault> {
    let mut caller = PatientCaller::new(side, folder);
    // A content begins with the bytes of its seed.
    let content = Content { seed: u64::from_le_bytes(ORIGINAL), length: 8 };
    for file in members(folder).take(COUNTS.len()) {
        caller.perform(&Operation::Get(path(file), content, None)).await?;
    }
    Ok(())
}

fn members(folder: u64) -> Range<u64> {
    folder * PER_FOLDER..(folder + 1) * PER_FOLDER
}

/// Returns the path of a file. All names differ, so the recycle bin need not number them.
fn path(file: u64) -> String {
    format!("{}/{file}", folder_path(file / PER_FOLDER))
}
