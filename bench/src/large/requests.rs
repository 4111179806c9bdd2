//! Measures an ordinary user's requests, and the memory of the nodes that serve them.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use http::{Method, Request};
use serde_json::{Value, json};

use super::caller::{PatientCaller, signed_in};
use super::findings::{CostUnit, SizeCost};
use super::site::{KeptSite, SitePair, Stock};
use super::{CONSTANT_AIM, UNRELATED_USER_AIM, files, people, progress};
use crate::fault::Fault;
use crate::processes;
use crate::protocol::skep::method;
use crate::protocol::{ListingPage, Operation};
use crate::side::Side;
use crate::workload::as_f64;

/// The user whose requests are measured.
pub(super) const LOGIN: &str = "bystander";
pub(super) const CLIENTS: u64 = 12;
/// Unlike the other requests, a search for a person compares everybody's name.
const PICKER_AIM: f64 = 2.0;
const RIGHTS_CHANGES_PER_ROUND: u32 = 10;
/// A node does not report how full its caches are, so they are shrunk instead of subtracted.
pub(super) const SMALLEST_CACHES: [&str; 3] =
    ["memory.block_cache_mib=8", "memory.write_buffer_mib=8", "memory.index_cache_mib=8"];
const POLL_BODY: &str = r#"<d:propfind xmlns:d="DAV:"><d:prop><d:getetag/></d:prop></d:propfind>"#;

#[derive(Clone, Copy, Debug)]
enum UserRequest {
    Stat,
    Get,
    List,
    Search,
    Poll,
    Start,
    Jobs,
    Picker,
    Put,
}

impl UserRequest {
    /// Returns the requests to measure. The writes come last, because they leave work behind.
    fn all(stock: Stock) -> Vec<Self> {
        let mut all = vec![Self::Stat, Self::List, Self::Poll];
        if stock == Stock::People {
            all.extend([Self::Search, Self::Start, Self::Jobs, Self::Picker]);
        }
        all.extend([Self::Get, Self::Put]);
        all
    }

    fn label(self) -> &'static str {
        match self {
            Self::Stat => "stat",
            Self::Get => "GET",
            Self::List => "listing of 100",
            Self::Search => "search for a rare word",
            Self::Poll => "sync poll",
            Self::Start => "start of the web page",
            Self::Jobs => "list of jobs",
            Self::Picker => "search for a person",
            Self::Put => "PUT",
        }
    }

    async fn prepare(self, site: &KeptSite) -> Result<(), Fault> {
        if matches!(self, Self::Search) { build_index(site).await } else { Ok(()) }
    }

    async fn send(self, caller: &mut PatientCaller, file: u64) -> Result<(), Fault> {
        let folder = file / files::PER_FOLDER;
        match self {
            Self::Stat => caller.perform(&Operation::Stat(files::path(file))).await,
            Self::Get => caller.perform(&files::download(file)).await,
            Self::Put => caller.perform(&files::overwrite(file)).await,
            Self::List => {
                let page = ListingPage { offset: 0, limit: files::PER_FOLDER, step: 1 };
                caller.perform(&Operation::List(files::folder_path(folder), page)).await
            }
            Self::Search => {
                let answer = search(caller, folder).await?;
                expect(&answer.to_string(), &files::folder_path(folder))
            }
            Self::Poll => {
                let path = format!("/remote.php/dav/files/{LOGIN}/");
                let head = || {
                    Request::builder().method(method("PROPFIND")).uri(&path).header("depth", "0")
                };
                expect(&caller.text(head, POLL_BODY).await?, "</d:getetag>")
            }
            Self::Start => expect(&caller.text(|| Request::get("/a/skep/start"), "").await?, LOGIN),
            Self::Jobs => caller.json(Method::POST, "/a/jobs/user", &json!({})).await.map(drop),
            Self::Picker => {
                let head = || Request::get("/a/skep/contacts?search=person-0-4");
                expect(&caller.text(head, "").await?, "person-0-4")
            }
        }
    }

    /// Sends requests for a while, and returns all nodes' processor seconds for one.
    async fn round(self, user: &Side, files: u64, seconds: f64) -> Result<f64, Fault> {
        let before = processes::counters(&user.pids);
        let begun = Instant::now();
        let clients = (0..CLIENTS).map(|client| async move {
            let mut caller = PatientCaller::new(user, client);
            let mut sent = 0_u64;
            while sent == 0 || begun.elapsed().as_secs_f64() < seconds {
                self.send(&mut caller, rand::random::<u64>() % files).await?;
                sent += 1;
            }
            Ok::<_, Fault>(sent)
        });
        let sent = try_join_all(clients).await?.into_iter().sum();
        Ok((processes::counters(&user.pids) - before).cpu_seconds / as_f64(sent))
    }
}

pub(super) async fn costs(pair: &mut SitePair<'_>) -> Result<Vec<SizeCost>, Fault> {
    let options = pair.options;
    let aim = if pair.stock == Stock::People { UNRELATED_USER_AIM } else { CONSTANT_AIM };
    pair.start(&[]).await?;
    let mut costs = Vec::new();
    for request in UserRequest::all(pair.stock) {
        let aim = if matches!(request, UserRequest::Picker) { PICKER_AIM } else { aim };
        costs.push(cost_of(request, pair, aim).await?);
    }
    if pair.stock == Stock::People {
        let rounds = pair.alternate(options.rounds, async |site| first_puts(site).await).await?;
        let times = rounds.map(|rounds| rounds.concat());
        costs.push(pair.cost("PUT after a revocation", CostUnit::Seconds, aim, times));
    }
    Ok(costs)
}

pub(super) async fn search_cost(pair: &mut SitePair<'_>) -> Result<SizeCost, Fault> {
    pair.start(&[]).await?;
    cost_of(UserRequest::Search, pair, CONSTANT_AIM).await
}

async fn cost_of(
    request: UserRequest,
    pair: &mut SitePair<'_>,
    aim: f64,
) -> Result<SizeCost, Fault> {
    let options = pair.options;
    pair.alternate(1, async |site| request.prepare(site).await).await?;
    let round = async |site: &mut KeptSite| {
        let user = signed_in(&site.cluster, LOGIN).await?;
        // This warms the caches, which the sign-in may also have emptied.
        request.round(&user, site.files, options.seconds / 2.0).await?;
        request.round(&user, site.files, options.seconds).await
    };
    let rounds = pair.alternate(options.rounds, round).await?;
    Ok(pair.cost(request.label(), CostUnit::CpuSeconds, aim, rounds))
}

pub(super) async fn memory(pair: &mut SitePair<'_>) -> Result<SizeCost, Fault> {
    let seconds = pair.options.seconds * f64::from(pair.options.rounds);
    let requests = UserRequest::all(pair.stock);
    pair.start(&SMALLEST_CACHES.map(str::to_owned)).await?;
    let round = async |site: &mut KeptSite| {
        let user = signed_in(&site.cluster, LOGIN).await?;
        let mut most = 0;
        for request in &requests {
            request.prepare(site).await?;
            request.round(&user, site.files, seconds).await?;
            most = most.max(processes::anonymous_bytes(&user.pids));
        }
        Ok(as_f64(most))
    };
    let bytes = pair.alternate(1, round).await?;
    Ok(pair.cost("a node's memory", CostUnit::Bytes, CONSTANT_AIM, bytes))
}

/// Returns the elapsed times of uploads that each follow a change of rights. The kernel counts
/// processor time too coarsely for a single request.
async fn first_puts(site: &KeptSite) -> Result<Vec<f64>, Fault> {
    let mut admin = PatientCaller::new(&signed_in(&site.cluster, "admin").await?, 0);
    let user = signed_in(&site.cluster, LOGIN).await?;
    let mut times = Vec::new();
    for number in 0..RIGHTS_CHANGES_PER_ROUND {
        people::change_rights(&mut admin).await?;
        let begun = Instant::now();
        UserRequest::Put.send(&mut PatientCaller::new(&user, number.into()), 0).await?;
        times.push(begun.elapsed().as_secs_f64());
    }
    Ok(times)
}

/// Searches through every node until the answers are complete. The first search builds the index.
pub(super) async fn build_index(site: &KeptSite) -> Result<(), Fault> {
    loop {
        let user = signed_in(&site.cluster, LOGIN).await?;
        let mut is_complete = true;
        for node in (0..).take(user.addresses.len()) {
            let answer = search(&mut PatientCaller::new(&user, node), 0).await?;
            is_complete &= answer["Incomplete"] != true;
        }
        progress::wait_while(&site.cluster, progress::busy).await?;
        if is_complete {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
}

async fn search(caller: &mut PatientCaller, folder: u64) -> Result<Value, Fault> {
    let query = json!({"Query": {"FreeString": files::rare_word(folder)}});
    caller.json(Method::POST, "/a/search/nodes", &query).await
}

fn expect(answer: &str, part: &str) -> Result<(), Fault> {
    if answer.contains(part) {
        Ok(())
    } else {
        Err(Fault::new(format!("an answer lacks {part}: {answer:.300}")))
    }
}
