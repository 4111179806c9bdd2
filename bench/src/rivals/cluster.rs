//! The processes of another store, on loopback.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::sync::Arc;
use std::time::{Duration, Instant};

use http::Method;
use tempfile::TempDir;

use super::LoopbackCertificate;
use super::stores::Rival;
use crate::child;
use crate::cluster::free_ports;
use crate::fault::Fault;
use crate::http_client::{Address, SendBody};
use crate::preload::Preload;
use crate::protocol::{Protocol, ProtocolClient, S3};
use crate::side::Side;
use crate::work_folder::cluster_folder;
use crate::workload::s3::Uploader;

pub(super) const NODES_MAX: u16 = 12;
const PORTS: u16 = 3 * NODES_MAX;
const START_MAX: Duration = Duration::from_secs(120);

/// How a rival is to run.
#[derive(Debug)]
pub(crate) struct RivalSetup {
    pub(crate) nodes: u16,
    pub(crate) preload: Option<Arc<Preload>>,
    /// The certificate with which every hop is encrypted.
    pub(crate) tls: Option<Arc<LoopbackCertificate>>,
}

/// A running cluster with a bucket. Dropping it kills all its processes.
#[derive(Debug)]
pub(crate) struct RivalCluster {
    rival: Rival,
    program: PathBuf,
    folder: TempDir,
    children: Vec<Child>,
    /// The process ids of the children that are proxies.
    pub(super) proxies: Vec<u32>,
    pub(super) nodes: u16,
    pub(super) preload: Option<Arc<Preload>>,
    pub(super) tls: Option<Arc<LoopbackCertificate>>,
    /// The first of its ports, which begin with one for S3 on each node.
    pub(super) port: u16,
    pub(super) bucket: S3,
}

impl RivalCluster {
    /// Starts the store under the folder `below`, and waits until each node writes and reads.
    pub(crate) async fn start(
        rival: Rival,
        programs: &Path,
        below: &Path,
        RivalSetup { nodes, preload, tls }: RivalSetup,
    ) -> Result<Self, Fault> {
        let random = rand::random::<u128>;
        let bucket = S3 {
            bucket: "bench".to_owned(),
            region: "us-east-1".to_owned(),
            // Garage accepts only keys of this form.
            access_key: format!("GK{:024x}", random() >> 32),
            secret_key: format!("{:032x}{:032x}", random(), random()),
        };
        let (folder, port) = (cluster_folder(below)?, free_ports(PORTS)?);
        let program = programs.join(rival.program());
        let mut cluster = Self {
            rival,
            program,
            folder,
            children: Vec::new(),
            proxies: Vec::new(),
            nodes,
            preload,
            tls,
            port,
            bucket,
        };
        if let Err(fault) = cluster.serve().await {
            let log = fs::read_to_string(cluster.path("log")).unwrap_or_default();
            let last = log.lines().next_back().unwrap_or_default();
            return Err(fault.at(rival.name()).advise(format!("Its last output: {last}")));
        }
        Ok(cluster)
    }

    async fn serve(&mut self) -> Result<(), Fault> {
        let rival = self.rival;
        rival.launch(self).await?;
        let side = &self.side()?;
        let uploader = Uploader { side, bucket: self.bucket.clone() };
        // An attempt that has failed may still have created the bucket.
        let create = async || match uploader.send(Method::PUT, "", SendBody::Empty).await {
            Err(fault) if fault.to_string().contains("BucketAlreadyOwnedByYou") => Ok(()),
            created => created.map(drop),
        };
        patiently(create).await?;
        if self.preload.is_some() {
            side.pids.iter().copied().try_for_each(Preload::check_loaded)?;
        }
        side.wait_serving(1, START_MAX).await.map(drop)
    }

    /// Creates a further bucket, and returns a client of it.
    pub(crate) async fn add_bucket(&self, name: &str) -> Result<ProtocolClient, Fault> {
        let bucket = S3 { bucket: name.to_owned(), ..self.bucket.clone() };
        let uploader = Uploader { side: &self.side()?, bucket };
        uploader.send(Method::PUT, "", SendBody::Empty).await?;
        Ok(ProtocolClient::new(Protocol::S3(uploader.bucket)))
    }

    pub(crate) fn side(&self) -> Result<Side, Fault> {
        let name = self.rival.name();
        let tls = self.tls.as_ref();
        let addresses = (0..self.nodes).map(|node| {
            let plain = Address::on_loopback(name, self.port + node)?;
            Ok::<_, Fault>(tls.map(|tls| tls.secured(&plain)).unwrap_or(plain))
        });
        Ok(Side {
            name: name.to_owned(),
            client: Arc::new(ProtocolClient::new(Protocol::S3(self.bucket.clone()))),
            addresses: addresses.collect::<Result<_, _>>()?,
            pids: self.children.iter().map(Child::id).collect(),
        })
    }

    /// Returns the path of a file or folder of this cluster.
    pub(super) fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    /// Creates a folder and returns its path.
    pub(super) fn create_folder(&self, name: &str) -> Result<String, Fault> {
        fs::create_dir(self.path(name)).map_err(|error| Fault::io("create", name, error))?;
        Ok(self.path(name))
    }

    /// Writes a file and returns its path.
    pub(super) fn write(&self, name: &str, text: &str) -> Result<String, Fault> {
        fs::write(self.path(name), text).map_err(|error| Fault::io("write", name, error))?;
        Ok(self.path(name))
    }

    /// Starts a server. Its arguments are the words of `line`, and then `paths`.
    pub(super) fn spawn(
        &mut self,
        line: &str,
        paths: &[String],
        environment: &[(&str, &str)],
    ) -> Result<(), Fault> {
        let words: Vec<String> = line.split(' ').map(str::to_owned).chain(paths.to_vec()).collect();
        let log = self.folder.path().join("log");
        let preloaded = self.preload.as_deref().map(Preload::environment).unwrap_or_default();
        let environment = [environment, &preloaded].concat();
        self.children.push(child::start_with(&self.program, &words, &environment, &log)?);
        Ok(())
    }

    /// Starts nginx as Garage's manual describes it, to serve TLS on a node's port for S3. Returns
    /// the port behind it, on which the node must listen. Without TLS, there is no proxy.
    pub(super) fn spawn_proxy(&mut self, node: u16) -> Result<u16, Fault> {
        let port = self.port + node;
        let Some(tls) = &self.tls else { return Ok(port) };
        let behind = port + 2 * NODES_MAX;
        let text = include_str!("nginx.conf")
            .replace("@FOLDER@", &self.create_folder(&format!("nginx-{node}"))?)
            .replace("@PORT@", &port.to_string())
            .replace("@GARAGE_PORT@", &behind.to_string())
            .replace("@CERTIFICATE@", &tls.certificate_file())
            .replace("@KEY@", &tls.key_file());
        let config = self.write(&format!("nginx-{node}.conf"), &text)?;
        let words = ["-e", "stderr", "-c", config.as_str()].map(str::to_owned);
        let log = self.folder.path().join("log");
        let proxy = child::start(&self.program.with_file_name("nginx"), &words, &log)?;
        self.proxies.push(proxy.id());
        self.children.push(proxy);
        Ok(behind)
    }

    /// Runs a command with a configuration file until it succeeds, and returns its output.
    pub(super) async fn command(&self, config: &str, line: &str) -> Result<String, Fault> {
        let words: Vec<&str> = ["-c", config].into_iter().chain(line.split(' ')).collect();
        patiently(async || child::output_of(&self.program, &words).await).await
    }
}

/// Repeats a step that fails while the servers are starting.
async fn patiently<T>(step: impl AsyncFn() -> Result<T, Fault>) -> Result<T, Fault> {
    let begun = Instant::now();
    loop {
        let outcome = step().await;
        if outcome.is_ok() || begun.elapsed() > START_MAX {
            return outcome;
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

impl Drop for RivalCluster {
    fn drop(&mut self) {
        for child in &mut self.children {
            let _already_dead = child.kill();
        }
        for child in &mut self.children {
            let _status = child.wait();
        }
    }
}
