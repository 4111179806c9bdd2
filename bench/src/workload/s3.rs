//! The rows that measure Skep's S3 front end against the same cluster's other figures.

use std::sync::Arc;

use http::{Method, Request};
use serde_json::json;

use super::data::fresh_seed;
use super::{PreparedData, as_f64, prepare, round};
use crate::cli::RunOptions;
use crate::content::Content;
use crate::fault::Fault;
use crate::http_client::{BodyHandling, BufferedResponse, SendBody};
use crate::measure::Summary;
use crate::processes;
use crate::protocol::{Protocol, ProtocolClient, S3};
use crate::results::{BASE, RowResult, SKEP, SideResult};
use crate::row::{Row, S3Work, Workload};
use crate::side::Side;

const PAGE: u64 = 1_000;
/// The entries of the folder that a listing is compared with.
const BASE_ENTRIES: u64 = 10_000;
/// The sizes of the two uploads whose memory is compared.
const UPLOADS: [u64; 2] = [500 << 20, 5 << 30];
const PART_BYTES: u64 = 20 << 20;

/// Measures a row of S3 on Skep's side, and fills in its result.
pub(crate) async fn measure(
    skep: &Side,
    (row, work): (&Row, S3Work),
    data: &mut PreparedData,
    options: &RunOptions,
    result: &mut RowResult,
) -> Result<(), Fault> {
    let (s3, bucket) = side_of(skep).await?;
    let s3 = &s3;
    let pair = match work {
        S3Work::Put(size) => [s3, skep].map(|side| (side, Workload::Put(size))),
        S3Work::Get(size) => [s3, skep].map(|side| (side, Workload::Get { size, cold: false })),
        S3Work::List(entries) => {
            [entries, BASE_ENTRIES].map(|entries| (s3, Workload::List { entries, page: PAGE }))
        }
        S3Work::UploadMemory { in_parts } => {
            result.value = Some(as_f64(Uploader { side: s3, bucket }.growth(in_parts).await?));
            return Ok(());
        }
    };
    let mut rounds = [Vec::new(), Vec::new()];
    for _round in 0..options.rounds {
        for ((side, work), rounds) in pair.into_iter().zip(&mut rounds) {
            let row = Row { work, ..row.clone() };
            prepare(skep, &row, data).await?;
            rounds.push(round(side, &row, data, options.seconds).await?);
        }
    }
    for (name, rounds) in [SKEP, BASE].into_iter().zip(&rounds) {
        let side = Summary::of(rounds).map(|summary| SideResult { name: name.to_owned(), summary });
        result.sides.extend(side);
    }
    Ok(())
}

/// Returns the side that reaches the same cluster and workspace through S3, and its bucket.
pub(crate) async fn side_of(skep: &Side) -> Result<(Side, S3), Fault> {
    let key = skep.send(Method::POST, "/a/auth/token/s3", &json!({"Label": "benchmark"})).await?;
    let [access_key, secret_key] =
        ["AccessKey", "SecretKey"].map(|name| key[name].as_str().unwrap_or_default().to_owned());
    let bucket = S3 { bucket: "common-files".into(), region: "any".into(), access_key, secret_key };
    let client = Arc::new(ProtocolClient::new(Protocol::S3(bucket.clone())));
    Ok((Side { client, ..skep.clone() }, bucket))
}

/// Sends signed requests to a bucket.
pub(crate) struct Uploader<'a> {
    pub(crate) side: &'a Side,
    pub(crate) bucket: S3,
}

impl Uploader<'_> {
    /// Returns the bytes by which the larger upload's peak of memory exceeds the smaller one's.
    async fn growth(&self, in_parts: bool) -> Result<u64, Fault> {
        let mut peaks = [0; 2];
        for (length, peak) in UPLOADS.into_iter().zip(&mut peaks) {
            processes::reset_peaks(&self.side.pids);
            let name = format!("upload-{}", fresh_seed());
            if in_parts {
                self.upload_parts(&name, length / PART_BYTES).await?;
            } else {
                self.put(&name, length).await?;
            }
            *peak = processes::peak_resident_bytes(&self.side.pids);
        }
        Ok(peaks[1].saturating_sub(peaks[0]))
    }

    async fn upload_parts(&self, name: &str, count: u64) -> Result<(), Fault> {
        let opened = self.send(Method::POST, &format!("{name}?uploads="), SendBody::Empty).await?;
        let (id, mut parts) = (element(&opened, "UploadId")?, String::new());
        for number in 1..=count {
            let part = format!("{name}?partNumber={number}&uploadId={id}");
            let stored = self.put(&part, PART_BYTES).await?;
            let etag = stored.headers.get("etag").and_then(|it| it.to_str().ok()).unwrap_or("");
            parts += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
        }
        let list = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
        let (target, body) = (format!("{name}?uploadId={id}"), SendBody::Full(list.into()));
        element(&self.send(Method::POST, &target, body).await?, "ETag").map(drop)
    }

    async fn put(&self, target: &str, length: u64) -> Result<BufferedResponse, Fault> {
        let content = Content { seed: fresh_seed(), length };
        self.send(Method::PUT, target, SendBody::Content(content.body())).await
    }

    pub(crate) async fn send(
        &self,
        method: Method,
        target: &str,
        body: SendBody,
    ) -> Result<BufferedResponse, Fault> {
        let uri = format!("/{}/{target}", self.bucket.bucket);
        let request = Request::builder().method(method).uri(uri).body(body);
        let mut request = request.map_err(|error| Fault::new(error.to_string()))?;
        let mut connection = self.side.connection(0);
        self.bucket.sign(&mut request, &connection.address().host)?;
        let answer = connection.request(request, BodyHandling::Keep).await?;
        if answer.status.is_success() { Ok(answer) } else { Err(Fault::new(answer.shown())) }
    }
}

/// Returns the text of an answer's first XML element with this name.
fn element(answer: &BufferedResponse, name: &str) -> Result<String, Fault> {
    let text = String::from_utf8_lossy(&answer.body);
    let found = text.split_once(&format!("<{name}>")).and_then(|(_, rest)| rest.split('<').next());
    found.map(str::to_owned).ok_or_else(|| Fault::new(format!("no {name} in {text}")))
}
