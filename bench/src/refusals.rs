//! The study that measures small GETs beside a thousand refused uploads that linger.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::cli::RunOptions;
use crate::fault::Fault;
use crate::measure::Round;
use crate::row::Row;
use crate::sockets::listeners::allow_many_sockets;
use crate::study::Study;
use crate::study::comparison::{Comparison, Contender, alternate};

pub(crate) const STUDY: Comparison = Comparison {
    name: "Refusals",
    title: "Beside 1,000 refused uploads ÷ alone",
    legend: "Rates are the median of the rounds, with half their range. Memory is the node's peak.",
    sides: ["alone", "crowded"],
    rows: &["1n/get/4k/c64"],
    own_row: None,
    rate_min: 0.9,
    memory_max: Some(1.25),
};
const UPLOADS: u32 = 1_000;
const HEAD: &[u8] =
    b"PUT /dav/common-files/refused HTTP/1.1\r\nhost: bench\r\ncontent-length: 1000000000\r\n\r\n";
/// Each upload sends this much after each pause.
static PIECE: [u8; 16 << 10] = [0; 16 << 10];
const PAUSE: Duration = Duration::from_secs(1);
/// The uploads start over the time for which one lingers, so that they do not end together.
const RAMP: Duration = Duration::from_secs(5);
const START_MAX: Duration = Duration::from_secs(60);

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, names: &[String]) -> Result<Study, Fault> {
    allow_many_sockets()?;
    let measure = async |row: Option<&Row>| {
        let row = row.expect("the study has no row of its own");
        let alone = Contender::start(options, "alone", 1, &[]).await?;
        let crowded = Contender::start(options, "crowded", 1, &[]).await?;
        let mut pair = [(alone, false), (crowded, true)];
        let measured = alternate(&mut pair, options.rounds, async |(one, is_crowded)| {
            if *is_crowded {
                crowded_round(one, row, options).await
            } else {
                one.round(row, options).await
            }
        });
        measured.await
    };
    Ok(STUDY.study(names, measure).await)
}

async fn crowded_round(
    one: &mut Contender,
    row: &Row,
    options: &RunOptions,
) -> Result<Round, Fault> {
    let address = one.side.addresses[0].socket;
    let refused = Arc::new(AtomicU32::new(0));
    let mut uploads = JoinSet::new();
    for number in 0..UPLOADS {
        uploads.spawn(upload(address, RAMP * number / UPLOADS, Arc::clone(&refused)));
    }
    let measured = async {
        let started = timeout(START_MAX, async {
            while refused.load(Ordering::Relaxed) < UPLOADS {
                sleep(Duration::from_millis(50)).await;
            }
        });
        started.await.map_err(|_late| Fault::new("the uploads were not refused in time"))?;
        one.round(row, options).await
    };
    tokio::select! {
        round = measured => round,
        ended = uploads.join_next() => Err(Fault::new(format!("an upload got no 401: {ended:?}"))),
    }
}

/// Sends on after its refusal, and begins again whenever the node ends the connection.
async fn upload(
    address: SocketAddr,
    delay: Duration,
    refused: Arc<AtomicU32>,
) -> std::io::Result<()> {
    sleep(delay).await;
    let mut uncounted = 1;
    loop {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(HEAD).await?;
        let mut status = [0; 12];
        stream.read_exact(&mut status).await?;
        if !status.ends_with(b"401") {
            return Err(std::io::Error::other(String::from_utf8_lossy(&status).into_owned()));
        }
        refused.fetch_add(std::mem::take(&mut uncounted), Ordering::Relaxed);
        while stream.write_all(&PIECE).await.is_ok() {
            sleep(PAUSE).await;
        }
    }
}
