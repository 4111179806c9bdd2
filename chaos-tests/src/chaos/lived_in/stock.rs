//! The old files of a lived-in cluster. Small ones make its state large, and large ones fill its
//! disks. No run changes them.

use std::time::Instant;

use bytes::Bytes;
use futures_util::future::{try_join, try_join_all};
use reqwest::Method;

use super::{FULL_PERCENT, fullest_percent};
use crate::chaos::testbed::Testbed;
use crate::chaos::workload::call;
use crate::chaos::workload::import::{BATCH_ROUTE, batch_of, noise};
use crate::chaos::{eventually, require, say, text, verdict};
use crate::client::Client;

/// Enough files that a walk at one step a second outlasts the log's room during a surge.
const SMALL_FILES: usize = 16_000;
const SMALL_BYTES: usize = 1_800;
const BATCH_FILES: usize = 250;
const LARGE_FOLDER: &str = "common-files/old-large";
const LARGE_BYTES: usize = 1 << 20;

/// The files that were stored before the first run.
pub(crate) struct Stock {
    large_files: usize,
}

impl Stock {
    pub(crate) async fn store(testbed: &Testbed) -> Result<Self, String> {
        say(&format!("storing {SMALL_FILES} small files, and filling the disks"));
        let began = Instant::now();
        let small = store_small(&testbed.hosts[0].client);
        let ((), large_files) = try_join(small, store_large(testbed)).await?;
        testbed.wait_until_settled().await?;
        say(&format!("the disks hold {large_files} large files ({:.1?})", began.elapsed()));
        Ok(Self { large_files })
    }

    /// Reads every large file and one small file of each batch. Then deletes those with shards.
    pub(crate) async fn check_and_delete(&self, client: &Client) -> Result<(), String> {
        let small = (0..SMALL_FILES).step_by(BATCH_FILES).map(small_file);
        for (path, content) in small.chain((0..self.large_files).map(large_file)) {
            let read = eventually(&path, async || client.get(&format!("/{path}")).await).await?;
            require(read == Some(Bytes::from(content)), format!("{path} is lost or changed"))?;
        }
        verdict::delete_folder(client, LARGE_FOLDER).await
    }
}

async fn store_small(client: &Client) -> Result<(), String> {
    for first in (0..SMALL_FILES).step_by(BATCH_FILES) {
        let batch = batch_of((first..first + BATCH_FILES).map(small_file));
        call(client, Method::POST, BATCH_ROUTE, &batch).await?;
    }
    Ok(())
}

/// Uploads through all nodes until a disk is full enough. Returns the number of files.
async fn store_large(testbed: &Testbed) -> Result<usize, String> {
    let mut count = 0;
    while fullest_percent(testbed)? < FULL_PERCENT {
        let uploads = testbed.hosts.iter().zip(count..).map(|(host, number)| {
            eventually("an old file to be stored", async move || {
                let (path, content) = large_file(number);
                let request = host.client.request(Method::PUT, &format!("/a/skep/files/{path}"));
                let answer = request.body(content).send().await;
                answer.and_then(reqwest::Response::error_for_status).map_err(text)
            })
        });
        count += try_join_all(uploads).await?.len();
    }
    Ok(count)
}

fn small_file(number: usize) -> (String, String) {
    let path = format!("common-files/old-small/{}/{number}", number / BATCH_FILES);
    (path, noise(number, SMALL_BYTES).to_owned())
}

fn large_file(number: usize) -> (String, String) {
    (format!("{LARGE_FOLDER}/{number}"), noise(number, LARGE_BYTES).to_owned())
}
