//! A hostile client that aborts transfers at any byte, resends identical or nearly identical
//! contents, and renames, copies and deletes in between.
//!
//! Each client has its own folder, so it knows exactly which files must exist. Contents come from a
//! small shared set, so clients constantly store the same bytes and a wrong deletion shows up in
//! another client's file. The seed determines everything except how clients interleave.

mod content;
mod restore;
pub mod upload;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use reqwest::{Method, StatusCode};

use crate::client::{Client, Outcome};
use crate::oracle::READABLE_WITHIN;
use crate::wait::INTERVAL;
use content::StockContent;

/// The number of file names per folder. It is small, so that most uploads overwrite a file.
const NAMES: u32 = 5;
/// Folders that a client changes at a time.
const FOLDERS_MAX: usize = 4;
/// A folder with more files than this is not changed any further.
const FILES_MAX: usize = 12;
/// The number of finished folders that a client keeps, so that a run of hours fits on a disk.
const SETTLED_MAX: usize = 8;

/// The contents that a file may have, where `None` means absent. A single element means that the
/// state is known.
type PossibleContents = Vec<Option<StockContent>>;

/// A folder and its possible paths. It has several after a rename with an unknown outcome.
#[derive(Clone, Debug, Default)]
struct TrackedFolder {
    places: Vec<String>,
    files: BTreeMap<String, PossibleContents>,
    /// For each file number, how many of its names have been retired. If a request gets no answer,
    /// the client never modifies that name again and switches to a new one, because the request
    /// could still take effect at any time.
    left_alone: BTreeMap<u32, u32>,
}

/// Counters of a client's operations.
#[derive(Clone, Copy, Debug, Default)]
pub struct HostileStats {
    /// The number of successful uploads.
    pub acknowledged: u64,
    /// The number of aborted uploads.
    pub broken_off: u64,
    /// Folders renamed or copied.
    pub folders: u64,
    /// Folders restored to an earlier instant.
    pub restored: u64,
}

/// A hostile client and the state it expects its files to have.
#[derive(Debug)]
pub struct HostileClient {
    clients: Vec<Client>,
    random: StdRng,
    root: String,
    next_folder: usize,
    folders: Vec<TrackedFolder>,
    /// Copies and folders with an uncertain path. They are not touched until the final check.
    settled: Vec<TrackedFolder>,
    /// The operations performed so far.
    pub tally: HostileStats,
}

impl HostileClient {
    /// Creates a client that uses all nodes, and its folder under `/common-files`.
    pub async fn new(clients: Vec<Client>, seed: u64, number: usize) -> Self {
        let root = format!("/common-files/hostile-{number}");
        let random = StdRng::seed_from_u64(
            seed.wrapping_mul(1_000).wrapping_add(u64::try_from(number).expect("few clients")),
        );
        let made = clients[0].make_folder(&root).await;
        assert_eq!(made, Outcome::Acknowledged, "{root}");
        Self {
            clients,
            random,
            root,
            next_folder: 0,
            folders: Vec::new(),
            settled: Vec::new(),
            tally: HostileStats::default(),
        }
    }

    /// Performs random operations until the deadline.
    pub async fn run(&mut self, until: Instant, pause: Duration) {
        while Instant::now() < until {
            tokio::time::sleep(pause).await;
            if self.settled.len() > SETTLED_MAX {
                self.verify_and_delete_folder().await;
            }
            if self.folders.len() < FOLDERS_MAX {
                self.make_folder().await;
                continue;
            }
            let place = self.random.random_range(0..self.folders.len());
            match self.random.random_range(0..100) {
                _ if self.folders[place].files.len() > FILES_MAX => {
                    self.settled.push(self.folders.remove(place));
                }
                0..36 => self.put(place).await,
                36..40 => self.change_and_restore(place).await,
                40..65 => self.put_broken_off(place).await,
                65..80 => self.read(place).await,
                80..84 => self.read_broken_off(place).await,
                84..90 => self.rename(place).await,
                90..95 => self.copy(place).await,
                _ => self.delete_file(place).await,
            }
        }
    }

    /// Reads back one of the older finished folders and deletes it. It may share contents with
    /// folders that remain.
    async fn verify_and_delete_folder(&mut self) {
        let folder = self.settled.remove(self.random.random_range(0..SETTLED_MAX / 2));
        let client = self.client();
        let wrong = folder.check(&client).await;
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
        for place in &folder.places {
            let _any_outcome = client.delete(place).await;
        }
    }

    fn client(&mut self) -> Client {
        let place = self.random.random_range(0..self.clients.len());
        self.clients[place].clone()
    }

    fn new_place(&mut self) -> String {
        self.next_folder += 1;
        format!("{}/folder-{}", self.root, self.next_folder)
    }

    async fn make_folder(&mut self) {
        let (client, place) = (self.client(), self.new_place());
        if client.make_folder(&place).await == Outcome::Acknowledged {
            self.folders.push(TrackedFolder { places: vec![place], ..TrackedFolder::default() });
        }
    }

    fn draw_file(&mut self, folder: usize) -> (String, String) {
        let number = self.random.random_range(0..NAMES);
        let folder = &self.folders[folder];
        let name =
            format!("file-{number}-{}.bin", folder.left_alone.get(&number).copied().unwrap_or(0));
        (format!("{}/{name}", folder.places[0]), name)
    }

    async fn put(&mut self, folder: usize) {
        let (client, (path, name), content) =
            (self.client(), self.draw_file(folder), StockContent::draw(&mut self.random));
        let outcome = client.put(&path, content.bytes()).await;
        self.tally.acknowledged += u64::from(outcome == Outcome::Acknowledged);
        self.folders[folder].note(&name, Some(content), &outcome);
    }

    /// Closes the connection midway, or right after the last byte while the server is still busy.
    async fn put_broken_off(&mut self, folder: usize) {
        let (client, (path, name), content) =
            (self.client(), self.draw_file(folder), StockContent::draw(&mut self.random));
        let length = content.length();
        let sent_max = if self.random.random_bool(0.5) {
            length
        } else {
            self.random.random_range(0..=length)
        };
        let leave_after = Duration::from_micros(self.random.random_range(0..10_000));
        let was_answered =
            upload::broken_off(&client, &path, content.bytes(), sent_max, leave_after).await;
        self.tally.broken_off += 1;
        match was_answered {
            Some(outcome) => self.folders[folder].note(&name, Some(content), &outcome),
            // A complete body may have been committed. A partial body must have no effect.
            None if sent_max == length => {
                self.folders[folder].note(
                    &name,
                    Some(content),
                    &Outcome::Unknown("aborted".into()),
                );
            }
            None => {}
        }
    }

    /// Reads a file, which may be refused while nodes are down but must never be wrong.
    async fn read(&mut self, folder: usize) {
        let (client, (path, name)) = (self.client(), self.draw_file(folder));
        if let Ok(found) = client.get(&path).await
            && let Err(why) = self.folders[folder].judge(&name, found.as_deref())
        {
            panic!("{path} through {}: {why}", client.base());
        }
    }

    async fn read_broken_off(&mut self, folder: usize) {
        let (client, (path, _)) = (self.client(), self.draw_file(folder));
        if let Ok(mut answer) = client.request(Method::GET, &format!("/dav{path}")).send().await {
            // Dropping the response discards the rest of the body.
            for _ in 0..self.random.random_range(0..4) {
                let _piece = answer.chunk().await;
            }
        }
    }

    async fn rename(&mut self, folder: usize) {
        let (client, to) = (self.client(), self.new_place());
        self.tally.folders += 1;
        match transfer(&client, "MOVE", &self.folders[folder].places[0], &to).await {
            Outcome::Acknowledged => self.folders[folder].places = vec![to],
            Outcome::Unknown(_) => {
                let mut folder = self.folders.remove(folder);
                folder.places.push(to);
                self.settled.push(folder);
            }
            Outcome::Refused(..) => {}
        }
    }

    async fn copy(&mut self, folder: usize) {
        let (client, mut to) = (self.client(), self.new_place());
        if self.random.random_bool(0.3) {
            // This is another datasource, so a job stores the contents again.
            to = format!("/personal-files/copy{}", to.replace('/', "-"));
        }
        // If a file's content is uncertain in the source, it is uncertain in the copy too.
        let files = self.folders[folder].files.clone();
        self.tally.folders += 1;
        if transfer(&client, "COPY", &self.folders[folder].places[0], &to).await
            == Outcome::Acknowledged
        {
            self.settled.push(TrackedFolder {
                places: vec![to],
                files,
                ..TrackedFolder::default()
            });
        }
    }

    async fn delete_file(&mut self, folder: usize) {
        let (client, (path, name)) = (self.client(), self.draw_file(folder));
        let outcome = client.delete(&path).await;
        self.folders[folder].note(&name, None, &outcome);
    }

    /// Returns how many files this client knows of.
    pub fn files(&self) -> usize {
        self.folders.iter().chain(&self.settled).map(|folder| folder.files.len()).sum()
    }

    /// Reads and verifies every file through one node.
    ///
    /// # Errors
    /// Returns one message per incorrect file.
    pub async fn check(&self, client: &Client) -> Result<(), Vec<String>> {
        let mut wrong = Vec::new();
        for folder in self.folders.iter().chain(&self.settled) {
            wrong.extend(folder.check(client).await);
        }
        if wrong.is_empty() { Ok(()) } else { Err(wrong) }
    }
}

impl TrackedFolder {
    /// Reads every file and returns a sentence for each one that is wrong.
    async fn check(&self, client: &Client) -> Vec<String> {
        let place = self.find(client).await;
        let mut wrong = Vec::new();
        for name in self.files.keys() {
            let path = format!("{place}/{name}");
            let found = read_with_retries(client, &path).await;
            if let Err(why) = found.and_then(|found| self.judge(name, found.as_deref())) {
                wrong.push(format!("{path} through {}: {why}", client.base()));
            }
        }
        wrong
    }

    /// Records the possible states of a file after a request.
    fn note(&mut self, name: &str, made: Option<StockContent>, outcome: &Outcome) {
        let possible = self.files.entry(name.to_owned()).or_insert_with(|| vec![None]);
        match outcome {
            Outcome::Acknowledged => *possible = vec![made],
            Outcome::Refused(..) => {}
            Outcome::Unknown(_) => {
                possible.push(made);
                let number = name
                    .split('-')
                    .nth(1)
                    .and_then(|number| number.parse().ok())
                    .expect("names contain their number");
                *self.left_alone.entry(number).or_default() += 1;
            }
        }
    }

    fn judge(&self, name: &str, found: Option<&[u8]>) -> Result<(), String> {
        let absent = vec![None];
        let possible = self.files.get(name).unwrap_or(&absent);
        let matches = |content: &Option<StockContent>| match (content, found) {
            (None, None) => true,
            (Some(content), Some(found)) => {
                content.length() == found.len() && content.bytes() == found
            }
            _ => false,
        };
        if possible.iter().any(matches) {
            return Ok(());
        }
        Err(format!("found {:?} bytes, expected one of {possible:?}", found.map(<[u8]>::len)))
    }

    /// Returns the folder's actual path.
    async fn find(&self, client: &Client) -> String {
        for place in self.places.iter().rev() {
            let started = Instant::now();
            while started.elapsed() < READABLE_WITHIN {
                let asked = client.request(
                    Method::from_bytes(b"PROPFIND").expect("a method"),
                    &format!("/dav{place}"),
                );
                match asked.header("Depth", "0").send().await.map(|answer| answer.status()) {
                    Ok(StatusCode::NOT_FOUND) => break,
                    Ok(status) if status.is_success() => return place.clone(),
                    _refused => tokio::time::sleep(INTERVAL).await,
                }
            }
        }
        self.places[0].clone()
    }
}

async fn transfer(client: &Client, method: &str, from: &str, to: &str) -> Outcome {
    let method = Method::from_bytes(method.as_bytes()).expect("a method");
    let request = client
        .request(method, &format!("/dav{from}"))
        .header("Destination", format!("{}/dav{to}", client.base()));
    crate::client::outcome(request.header("Overwrite", "F").send().await).await
}

/// Reads a file with retries, since reads may fail for a while after a fault.
async fn read_with_retries(client: &Client, path: &str) -> Result<Option<bytes::Bytes>, String> {
    let started = Instant::now();
    loop {
        match client.get(path).await {
            Err(_not_yet) if started.elapsed() < READABLE_WITHIN => {
                tokio::time::sleep(INTERVAL).await;
            }
            other => return other,
        }
    }
}
