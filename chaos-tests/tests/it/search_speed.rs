//! Among 1,000,000 files, a search answers within 100 ms, both for an administrator and for a user
//! who may see only the oldest hundredth of them.
//!
//! With an unoptimised binary the test uses fewer files and checks only the results.

use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::{Value, json};
use skep_chaos_tests::client::Client;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions, PASSWORD};
use skep_chaos_tests::processes::skep;
use skep_chaos_tests::skipped::{is_short_run, skip};
use skep_chaos_tests::wait::wait_for;

use crate::resumable::accepted;

const TEST: &str = "a_million_files_are_searched_within_100_ms";
const BUDGET: Duration = Duration::from_millis(100);
const FILES_PER_FOLDER: usize = 250;
const RUNS: usize = 21;
const TOPICS: [&str; 7] = ["budget", "invoice", "minutes", "photo", "contract", "plan", "survey"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_million_files_are_searched_within_100_ms() {
    if is_short_run(TEST) {
        return;
    }
    let is_optimised = skep(&["version"]).into_stdout().unwrap().contains("build: release");
    let files = if is_optimised { 1_000_000 } else { 25_000 };
    let cluster = Cluster::start(ClusterOptions::nodes(1)).await;
    let admin = cluster.client(0);
    create(&admin, files).await;
    let restricted = restricted_user(&admin).await;
    let started = Instant::now();
    wait_for("the index", Duration::from_secs(3_600), async || {
        let found = search(&admin, &json!({"Content": "absent"})).await;
        if found["Incomplete"] == false { Ok(()) } else { Err(found.to_string()) }
    })
    .await;
    println!("{files} files were indexed in {:.0?}", started.elapsed());

    let mut slowest = Duration::ZERO;
    for (query, counts) in queries(files) {
        let callers = [
            ("administrator", &admin, "common-files/"),
            ("restricted", &restricted, "common-files/0/"),
        ];
        for ((who, client, folder), count) in callers.into_iter().zip(counts) {
            let mut times = Vec::new();
            for _ in 0..RUNS {
                times.push(timed_search(client, &query, folder, count).await);
            }
            times.sort();
            let (median, most) = (times[RUNS / 2], times[RUNS - 1]);
            println!("{who:13} median {median:>7.1?}, at most {most:>7.1?}: {query}");
            slowest = slowest.max(median);
        }
    }
    let mut times = Vec::new();
    for count in 1..=RUNS {
        accepted(admin.request(Method::PUT, &format!("/dav/common-files/0/new-{count}")).body("x"))
            .await;
        times.push(timed_search(&restricted, &json!({"FileName": "new"}), "", count).await);
    }
    times.sort();
    println!("right after a write: median {:.1?}", times[RUNS / 2]);
    if is_optimised {
        assert!(slowest.max(times[RUNS / 2]) < BUDGET);
    } else {
        skip(TEST, "times are checked only if SKEP_BIN names a release build");
    }
}

/// Returns searches with their numbers of results for the administrator and the restricted user.
fn queries(files: usize) -> [(Value, [usize; 2]); 15] {
    let has_zeros = |number: &usize| format!("{number:07}").contains("00000");
    let budgets = |end: usize| (0..end).step_by(TOPICS.len()).filter(has_zeros).count();
    [
        (json!({"FreeString": format!("{:07}", files - 1)}), [1, 0]),
        (json!({"FreeString": "report"}), [50, 50]),
        (json!({"FreeString": "0"}), [50, 50]),
        (json!({"FreeString": "annual rep 0"}), [50, 50]),
        (json!({"FreeString": "budget 00000"}), [budgets(files), budgets(files / 100)]),
        (json!({"FreeString": "nnual epor"}), [50, 50]),
        (json!({"FreeString": "\"annual report\""}), [0, 0]),
        (json!({"FreeString": "reprot"}), [50, 50]),
        (json!({"FreeString": "harve"}), [50, 50]),
        (json!({"FreeString": "蜂蜜の収穫"}), [50, 50]),
        (json!({"FreeString": "\"honey harvest\""}), [50, 50]),
        // Every text has these words, so all of their positions must be read.
        (json!({"FreeString": "\"harvest honey\""}), [0, 0]),
        (json!({"Content": "honey harvest"}), [50, 50]),
        (json!({"Extension": "txt,jpg", "MinSize": 1, "MinDate": 1}), [50, 50]),
        (json!({"FreeString": "absent"}), [0, 0]),
    ]
}

/// Spreads the files over 100 top folders. Every fifth one has a text.
async fn create(client: &Client, files: usize) {
    let file = |number: usize| {
        let (top, folder) = (number * 100 / files, number / FILES_PER_FOLDER);
        let name = format!("Annual {} report {number:07}", TOPICS[number % TOPICS.len()]);
        let (extension, text) = match number % 5 {
            0 => ("txt", format!("The honey harvest of hive h{number} was good. 今年の蜂蜜の収穫")),
            _ => ("jpg", String::new()),
        };
        let path = format!("common-files/{top}/f{folder}/{name}.{extension}");
        json!({"Type": "PUT_FILE", "Path": path, "Contents": text, "Recursive": true})
    };
    for first in (0..files).step_by(FILES_PER_FOLDER) {
        let batch: Vec<Value> = (first..first + FILES_PER_FOLDER).map(file).collect();
        accepted(client.request(Method::POST, "/a/tree/batch").json(&json!({"Operations": batch})))
            .await;
    }
}

/// Creates a user to whom all top folders but the first are denied.
async fn restricted_user(admin: &Client) -> Client {
    let user =
        accepted(admin.request(Method::PUT, "/a/user/ana").json(&json!({"Password": PASSWORD})))
            .await;
    for top in 1..100 {
        let stat =
            accepted(admin.request(Method::GET, &format!("/a/tree/stat/common-files/{top}"))).await;
        let action = json!({"Name": "deny", "Value": "1"});
        let row = json!({"Action": action, "NodeID": stat["Node"]["Uuid"], "RoleID": user["Uuid"]});
        accepted(admin.request(Method::PUT, "/a/acl").json(&row)).await;
    }
    let client = admin.signed_in_as("ana", PASSWORD);
    // The first request pays for hashing the password.
    accepted(client.request(Method::GET, "/a/tree/stat/common-files")).await;
    client
}

async fn search(client: &Client, query: &Value) -> Value {
    let request = json!({"Query": query, "WithPassages": true});
    accepted(client.request(Method::POST, "/a/search/nodes").json(&request)).await
}

/// Returns the time until a search has a complete answer, and checks its results.
async fn timed_search(client: &Client, query: &Value, folder: &str, count: usize) -> Duration {
    let started = Instant::now();
    let found = wait_for("a complete answer", Duration::from_secs(60), async || {
        let found = search(client, query).await;
        if found["Incomplete"] == false { Ok(found) } else { Err(found.to_string()) }
    })
    .await;
    let (took, results) = (started.elapsed(), found["Results"].as_array().unwrap());
    assert_eq!(results.len(), count, "{query}");
    // An exact name comes first, so the search for "0" also finds the folder itself.
    for path in results.iter().map(|node| node["Path"].as_str().unwrap()) {
        assert!(format!("{path}/").starts_with(folder), "{query}: {path}");
    }
    took
}
