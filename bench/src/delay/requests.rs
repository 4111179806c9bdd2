//! The kinds of requests whose round trips are counted, and the client that times them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use http::{Request, StatusCode};

use crate::cluster::BenchCluster;
use crate::content::Content;
use crate::fault::Fault;
use crate::http_client::{BodyHandling, Connection, SendBody};
use crate::protocol::{ListingPage, Operation, file_of};
use crate::scale::people::BenchUser;
use crate::side::Side;
use crate::workload::{fresh_seed, s3, write_set};

const SMALL: u64 = 2 << 10;
const MEDIUM: u64 = 100 << 10;
const LISTED: ListingPage = ListingPage { offset: 0, limit: 10, step: 1 };
/// The folder that is listed, and the one for all other files.
const LISTED_FOLDER: &str = "listed";
const FOLDER: &str = "user0";

#[derive(Clone, Copy, Debug)]
enum TimedAction {
    Stat,
    Head,
    HeadMissing,
    PropfindFile,
    PropfindFolder,
    List,
    Get(u64),
    Put(u64),
    Mkcol,
    Move,
    Delete,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct TimedKind {
    pub(super) name: &'static str,
    action: TimedAction,
    through_s3: bool,
    /// The most round trips for each of [`super::ROLES`].
    pub(super) aims: Option<[u8; 3]>,
}

const fn kind(name: &'static str, action: TimedAction, aims: Option<[u8; 3]>) -> TimedKind {
    TimedKind { name, action, through_s3: false, aims }
}

const LOOKUP: Option<[u8; 3]> = Some([1, 1, 2]);
const LISTING: Option<[u8; 3]> = Some([1, 1, 3]);
const CHANGE: Option<[u8; 3]> = Some([2, 3, 3]);
const UPLOAD: Option<[u8; 3]> = Some([3, 4, 4]);

pub(super) const KINDS: [TimedKind; 16] = [
    kind("rest/stat", TimedAction::Stat, LOOKUP),
    kind("rest/list", TimedAction::List, LISTING),
    kind("dav/head", TimedAction::Head, LOOKUP),
    kind("dav/head-missing", TimedAction::HeadMissing, LOOKUP),
    kind("dav/propfind-file", TimedAction::PropfindFile, LOOKUP),
    kind("dav/list", TimedAction::PropfindFolder, LISTING),
    kind("dav/get/2k", TimedAction::Get(SMALL), LOOKUP),
    kind("dav/get/100k", TimedAction::Get(MEDIUM), Some([2, 2, 3])),
    kind("dav/put/2k", TimedAction::Put(SMALL), CHANGE),
    kind("dav/put/100k", TimedAction::Put(MEDIUM), UPLOAD),
    kind("dav/mkcol", TimedAction::Mkcol, CHANGE),
    kind("dav/move", TimedAction::Move, None),
    kind("dav/delete", TimedAction::Delete, None),
    TimedKind { through_s3: true, ..kind("s3/list", TimedAction::List, LISTING) },
    TimedKind { through_s3: true, ..kind("s3/get/2k", TimedAction::Get(SMALL), LOOKUP) },
    TimedKind { through_s3: true, ..kind("s3/put/100k", TimedAction::Put(MEDIUM), UPLOAD) },
];

/// An ordinary user with files in the common workspace.
#[derive(Debug)]
pub(super) struct TimedUser {
    side: Side,
    s3: Side,
}

fn known_file(length: u64) -> (String, Content) {
    (format!("{FOLDER}/known-{length}"), Content { seed: length, length })
}

impl TimedUser {
    pub(super) async fn create(cluster: &BenchCluster) -> Result<Self, Fault> {
        let user = BenchUser::create(cluster, 0).await?;
        let side = Side { client: Arc::clone(&user.client), ..cluster.side() };
        write_set(&side, LISTED_FOLDER, LISTED.limit, SMALL).await?;
        for (name, content) in [SMALL, MEDIUM].map(known_file) {
            side.client.perform(&mut side.connection(0), &Operation::Put(name, content)).await?;
        }
        Ok(Self { s3: s3::side_of(&side).await?.0, side })
    }

    /// Sends `count` requests to a node after an unmeasured one, and returns the seconds of each.
    /// A random pause of up to `pause_max` before each keeps several clients out of step.
    pub(super) async fn time(
        &self,
        kind: &TimedKind,
        node: usize,
        count: u32,
        pause_max: Duration,
    ) -> Result<Vec<f64>, Fault> {
        let mut connection = self.side.connection(node);
        let names: Vec<_> = (0..=count).map(|_| format!("{FOLDER}/{}", fresh_seed())).collect();
        if matches!(kind.action, TimedAction::Move | TimedAction::Delete) {
            let create = Operation::CreateFiles(names.clone());
            self.side.client.perform(&mut connection, &create).await?;
        }
        let mut times = Vec::new();
        for name in names {
            tokio::time::sleep(pause_max.mul_f64(rand::random())).await;
            let begun = Instant::now();
            self.send(kind, &mut connection, name).await?;
            times.push(begun.elapsed().as_secs_f64());
        }
        Ok(times.split_off(1))
    }

    /// Sends one request. No other request has used the name `fresh`.
    async fn send(
        &self,
        kind: &TimedKind,
        connection: &mut Connection,
        fresh: String,
    ) -> Result<(), Fault> {
        let file = format!("{LISTED_FOLDER}/{}", file_of(0));
        let mut dav = async |method: &str, name: &str, status: StatusCode| {
            let path = format!("/dav/common-files/{name}");
            let mut request = Request::builder().method(method).uri(&path);
            if method == "PROPFIND" {
                request = request.header("depth", u16::from(name == LISTED_FOLDER));
            }
            let request = request.body(SendBody::Empty);
            let mut request = request.map_err(|error| Fault::io("ask for", &path, error))?;
            self.side.client.add_authorization(request.headers_mut());
            let answer = connection.request(request, BodyHandling::Keep).await?;
            if answer.status == status {
                return Ok(());
            }
            Err(Fault::new(format!("{method} {path} answered {}", answer.status)))
        };
        let found = StatusCode::MULTI_STATUS;
        let operation = match kind.action {
            TimedAction::Head => return dav("HEAD", &file, StatusCode::OK).await,
            TimedAction::HeadMissing => return dav("HEAD", &fresh, StatusCode::NOT_FOUND).await,
            TimedAction::PropfindFile => return dav("PROPFIND", &file, found).await,
            TimedAction::PropfindFolder => return dav("PROPFIND", LISTED_FOLDER, found).await,
            TimedAction::Mkcol => return dav("MKCOL", &fresh, StatusCode::CREATED).await,
            TimedAction::Delete => return dav("DELETE", &fresh, StatusCode::NO_CONTENT).await,
            TimedAction::Stat => Operation::Stat(file),
            TimedAction::List => Operation::List(LISTED_FOLDER.to_owned(), LISTED),
            TimedAction::Get(length) => {
                let (name, content) = known_file(length);
                Operation::Get(name, content, None)
            }
            TimedAction::Put(length) => {
                Operation::Put(fresh, Content { seed: fresh_seed(), length })
            }
            TimedAction::Move => Operation::Rename(fresh.clone(), fresh + "-moved"),
        };
        let side = if kind.through_s3 { &self.s3 } else { &self.side };
        side.client.perform(connection, &operation).await.map(drop)
    }
}
