//! Measures the pages of one large folder, for a user from whom one of its members is hidden.

use std::time::Instant;

use futures_util::future::try_join_all;
use http::Method;
use serde_json::{Value, json};

use super::caller::{PatientCaller, signed_in};
use super::files::PER_FOLDER;
use super::findings::{CostUnit, SizeCost};
use super::people::id_of;
use super::requests::LOGIN;
use super::site::{KeptSite, SitePair};
use crate::fault::Fault;
use crate::processes;
use crate::protocol::skep::rest_path;
use crate::protocol::{Operation, file_of};
use crate::side::Side;
use crate::workload::{as_f64, instant_now};

const FOLDER: &str = "crowd";
const PAGE_ENTRIES: u64 = 50;
const CLIENTS: u64 = 3;
/// The aim for a page at a hundred times the size.
const PAGE_AIM: f64 = 2.0;
/// The aim for a page whose total needs a scan.
const SCAN_AIM: f64 = 100.0;

#[derive(Clone, Copy, PartialEq, Eq)]
enum PageTime {
    Present,
    UnchangedPast,
    ChangedPast,
}

/// Creates the folder and its hidden member. This can be repeated.
pub(super) async fn prepare(side: &Side) -> Result<(), Fault> {
    let mut admin = PatientCaller::new(side, 0);
    let user = id_of(&admin.json(Method::GET, &format!("/a/user/{LOGIN}"), &Value::Null).await?)?;
    let name = format!("{FOLDER}/closed");
    admin.perform(&Operation::CreateFolders(vec![name.clone()])).await?;
    let stat = format!("/a/tree/stat/{}", rest_path(&name));
    let closed = id_of(&admin.json(Method::GET, &stat, &Value::Null).await?["Node"])?;
    let row = json!({"RoleID": user, "Action": {"Name": "deny", "Value": "1"}, "NodeID": closed});
    admin.json(Method::PUT, "/a/acl", &row).await.map(drop)
}

/// Writes the files of one step. This can be repeated.
pub(super) async fn add_files(side: &Side, step: u64) -> Result<(), Fault> {
    let file = |number| (format!("{FOLDER}/{}", file_of(number)), "text".to_owned());
    let batch = (step * PER_FOLDER..(step + 1) * PER_FOLDER).map(file).collect();
    PatientCaller::new(side, step).perform(&Operation::Batch(batch)).await
}

pub(super) async fn costs(pair: &mut SitePair<'_>) -> Result<Vec<SizeCost>, Fault> {
    let options = pair.options;
    pair.start(&[]).await?;
    let mut costs = Vec::new();
    for (work, time, aim) in [
        ("page with a hidden member", PageTime::Present, PAGE_AIM),
        ("page of the unchanged past", PageTime::UnchangedPast, PAGE_AIM),
        ("page of the changed past", PageTime::ChangedPast, SCAN_AIM),
    ] {
        let measure = async |site: &mut KeptSite| round(site, time, options.seconds).await;
        let rounds = pair.alternate(options.rounds, measure).await?;
        costs.push(pair.cost(work, CostUnit::CpuSeconds, aim, rounds));
    }
    Ok(costs)
}

/// Asks for the first page for a while, and returns all nodes' processor seconds for one.
async fn round(site: &KeptSite, time: PageTime, seconds: f64) -> Result<f64, Fault> {
    let user = &signed_in(&site.cluster, LOGIN).await?;
    let members = format!("{}/*", rest_path(FOLDER));
    let mut request = json!({"NodePaths": [members], "Limit": PAGE_ENTRIES});
    if time != PageTime::Present {
        request["At"] = json!(instant_now().await);
    }
    if time == PageTime::ChangedPast {
        add_files(user, 0).await?;
    }
    let request = &request;
    let before = processes::counters(&user.pids);
    let begun = Instant::now();
    let clients = (0..CLIENTS).map(|client| async move {
        let mut caller = PatientCaller::new(user, client);
        let mut sent = 0_u64;
        while sent == 0 || begun.elapsed().as_secs_f64() < seconds {
            let page = caller.json(Method::POST, "/a/tree/stats", request).await?;
            let total = &page["Pagination"]["Total"];
            if *total != site.files {
                return Err(Fault::new(format!("a page's total is {total}, not {}", site.files)));
            }
            sent += 1;
        }
        Ok(sent)
    });
    let sent = try_join_all(clients).await?.into_iter().sum();
    Ok((processes::counters(&user.pids) - before).cpu_seconds / as_f64(sent))
}
