//! How each of the other stores is set up, and what it then promises.

use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::LoopbackCertificate;
use super::cluster::{NODES_MAX, RivalCluster};
use crate::child;
use crate::fault::Fault;
use crate::protocol::S3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Rival {
    Minio,
    Seaweedfs,
    Garage,
}

impl Rival {
    pub(super) const ALL: [Self; 3] = [Self::Minio, Self::Seaweedfs, Self::Garage];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Minio => "MinIO",
            Self::Seaweedfs => "SeaweedFS",
            Self::Garage => "Garage",
        }
    }

    pub(super) fn program(self) -> &'static str {
        match self {
            Self::Minio => "minio",
            Self::Seaweedfs => "weed",
            Self::Garage => "garage",
        }
    }

    /// Returns the redundancy, and whether it syncs and encrypts, as it is set up here.
    pub(super) fn promises(self) -> [&'static str; 3] {
        match self {
            Self::Minio => ["2+1", "yes", "no"],
            Self::Seaweedfs => ["2 copies; 1 of names", "no", "no"],
            Self::Garage => ["3 copies", "no", "yes"],
        }
    }

    /// Returns the version as the program states it.
    pub(super) async fn version(self, programs: &Path) -> Result<String, Fault> {
        let (question, word) = match self {
            Self::Minio => ("--version", 2),
            Self::Seaweedfs => ("version", 2),
            Self::Garage => ("--version", 1),
        };
        let answer = child::output_of(&programs.join(self.program()), &[question]).await?;
        Ok(answer.split_whitespace().nth(word).unwrap_or("unknown").to_owned())
    }

    pub(super) async fn launch(self, cluster: &mut RivalCluster) -> Result<(), Fault> {
        match self {
            Self::Minio => launch_minio(cluster),
            Self::Seaweedfs => launch_seaweedfs(cluster),
            Self::Garage => launch_garage(cluster).await,
        }
    }
}

fn launch_minio(cluster: &mut RivalCluster) -> Result<(), Fault> {
    let (S3 { access_key, secret_key, .. }, port) = (cluster.bucket.clone(), cluster.port);
    let address = |node: u16| format!("127.0.0.1:{}", port + node);
    let scheme = if cluster.tls.is_some() { "https" } else { "http" };
    let certificates = cluster.tls.iter().map(|tls| format!("--certs-dir={}", tls.folder()));
    let drives = (0..cluster.nodes)
        .map(|node| format!("{scheme}://{}{}", address(node), cluster.path(&node.to_string())));
    let paths: Vec<_> = certificates.chain(drives).collect();
    for address in (0..cluster.nodes).map(address) {
        let environment = [
            ("MINIO_ROOT_USER", access_key.as_str()),
            ("MINIO_ROOT_PASSWORD", &secret_key),
            ("MINIO_UPDATE", "off"),
            ("MINIO_BROWSER", "off"),
            // These allow several nodes on one machine and its system disk.
            ("MINIO_CI_CD", "1"),
            ("MINIO_ROOTDRIVE_THRESHOLD_SIZE", "1MiB"),
            ("_MINIO_SERVER_LOCAL", &address),
        ];
        cluster.spawn(&format!("server --address {address}"), &paths, &environment)?;
    }
    Ok(())
}

fn launch_seaweedfs(cluster: &mut RivalCluster) -> Result<(), Fault> {
    // Each server has a second port, for gRPC.
    let first = cluster.port;
    // It looks for its `security.toml` below the home folder.
    let home = cluster.path("");
    let environment = [("HOME", home.as_str())];
    let mut for_clients = Vec::new();
    if let Some(tls) = &cluster.tls {
        cluster.create_folder(".seaweedfs")?;
        cluster.write(".seaweedfs/security.toml", &seaweedfs_security(tls))?;
        for_clients.push(format!("-cert.file={}", tls.certificate_file()));
        for_clients.push(format!("-key.file={}", tls.key_file()));
    }
    let listen = |place: u16| {
        format!("-ip.bind=127.0.0.1 -port={} -port.grpc={}", first + place, first + place + 10)
    };
    let [master, filer] =
        [6, 7].map(|place| format!("127.0.0.1:{}.{}", first + place, first + place + 10));
    let line = format!(
        "master -ip=127.0.0.1 {} -peers=none -defaultReplication=001 -telemetry=false \
         -volumeSizeLimitMB=2000 -mdir",
        listen(6)
    );
    cluster.spawn(&line, &[cluster.create_folder("master")?], &environment)?;
    let line = format!("filer -ip=127.0.0.1 {} -master={master} -defaultStoreDir", listen(7));
    cluster.spawn(&line, &[cluster.create_folder("filer")?], &environment)?;
    let S3 { access_key, secret_key, .. } = &cluster.bucket;
    let key = json!({"accessKey": access_key, "secretKey": secret_key});
    let identity = json!({"name": "bench", "credentials": [key], "actions": ["Admin"]});
    let config = cluster.write("s3.json", &json!({"identities": [identity]}).to_string())?;
    let config = [vec![config], for_clients].concat();
    for node in 0..cluster.nodes {
        let volume = listen(3 + node);
        let line = format!("volume -ip=127.0.0.1 {volume} -master={master} -max=40 -dir");
        cluster.spawn(&line, &[cluster.create_folder(&node.to_string())?], &environment)?;
        let line = format!("s3 {} -port.iceberg=0 -filer={filer} -config", listen(node));
        cluster.spawn(&line, &config, &environment)?;
    }
    Ok(())
}

/// Returns the settings with which SeaweedFS encrypts its gRPC, and the HTTP that carries contents.
fn seaweedfs_security(tls: &LoopbackCertificate) -> String {
    let authority = format!("ca = '{}'\n", tls.authority_file());
    let pair = format!("cert = '{}'\nkey = '{}'\n", tls.certificate_file(), tls.key_file());
    let grpc =
        ["master", "volume", "filer", "s3", "client"].map(|it| format!("[grpc.{it}]\n{pair}"));
    let https = ["master", "volume", "filer"].map(|it| format!("[https.{it}]\n{pair}"));
    let client = format!("[https.client]\nenabled = true\n{pair}{authority}");
    format!("[grpc]\n{authority}{}{}{client}", grpc.concat(), https.concat())
}

async fn launch_garage(cluster: &mut RivalCluster) -> Result<(), Fault> {
    let S3 { access_key, secret_key, region, .. } = cluster.bucket.clone();
    let first = cluster.path("0.toml");
    for node in 0..cluster.nodes {
        let folder = cluster.path(&node.to_string());
        let api = cluster.spawn_proxy(node)?;
        let rpc_port = cluster.port + node + NODES_MAX;
        let rpc = format!("127.0.0.1:{rpc_port}");
        if let Some(preload) = &cluster.preload {
            preload.add_peer(rpc_port)?;
        }
        let text = format!(
            "metadata_dir = '{folder}/meta'\ndata_dir = '{folder}/data'\nreplication_factor = 3\n\
             rpc_bind_addr = '{rpc}'\nrpc_public_addr = '{rpc}'\nrpc_secret = '{secret_key}'\n\
             [s3_api]\ns3_region = '{region}'\napi_bind_addr = '127.0.0.1:{api}'\n"
        );
        let config = cluster.write(&format!("{node}.toml"), &text)?;
        cluster.spawn("server", &[], &[("GARAGE_CONFIG_FILE", &config), ("RUST_LOG", "warn")])?;
        cluster.command(&config, "status").await?;
        let address = cluster.command(&config, "node id -q").await?;
        if config != first {
            cluster.command(&first, &format!("node connect {}", address.trim())).await?;
        }
        let id = address.split('@').next().unwrap_or_default();
        cluster.command(&first, &format!("layout assign -z z{node} -c 50G {id}")).await?;
    }
    cluster.command(&first, "layout apply --version 1").await?;
    cluster.command(&first, &format!("key import --yes {access_key} {secret_key}")).await?;
    cluster.command(&first, &format!("key allow --create-bucket {access_key}")).await.map(drop)
}
