//! The connections of an ordinary user, which send the same requests in every run.

use std::sync::Arc;

use futures_util::future::try_join_all;
use http::Method;
use serde_json::json;

use crate::cluster::{BenchCluster, PASSWORD};
use crate::content::Content;
use crate::fault::Fault;
use crate::http_client::Connection;
use crate::protocol::{Operation, Protocol, ProtocolClient, file_of};
use crate::side::Side;
use crate::workload::{fresh_seed, write_set};

/// The requests of one round.
pub(super) const REQUESTS: u64 = 320;
const FILE_BYTES: u64 = 4 << 10;
const FOLDER: &str = "counted";
const LOGIN: &str = "user";

#[derive(Clone, Copy, Debug)]
pub(super) enum CountedRequest {
    Get,
    Stat,
    Put,
}

#[derive(Debug)]
pub(super) struct CountedClients {
    side: Side,
    connections: Vec<Connection>,
    /// One file for each request of a round.
    files: Vec<(String, Content)>,
    written: u64,
}

impl CountedClients {
    /// Creates the user and the files.
    pub(super) async fn prepare(cluster: &BenchCluster) -> Result<Self, Fault> {
        let mut side = cluster.side();
        side.send(Method::PUT, &format!("/a/user/{LOGIN}"), &json!({"Password": PASSWORD})).await?;
        side.client = Arc::new(ProtocolClient::new(Protocol::Skep));
        side.client.authorize(&format!("Bearer {}", cluster.token_of(LOGIN).await?));
        let files = write_set(&side, FOLDER, REQUESTS, FILE_BYTES).await?;
        Ok(Self { connections: vec![side.connection(0)], side, files, written: REQUESTS })
    }

    pub(super) fn use_connections(&mut self, count: usize) {
        self.connections = (0..count).map(|client| self.side.connection(client)).collect();
    }

    /// Sends a round's requests in waves of one for each connection, and checks the answers.
    pub(super) async fn round(&mut self, request: CountedRequest) -> Result<(), Fault> {
        let operations = self.files.iter().map(|(name, content)| match request {
            CountedRequest::Get => Operation::Get(name.clone(), *content, None),
            CountedRequest::Stat => Operation::Stat(name.clone()),
            CountedRequest::Put => {
                self.written += 1;
                let content = Content { seed: fresh_seed(), length: FILE_BYTES };
                Operation::Put(format!("{FOLDER}/{}", file_of(self.written)), content)
            }
        });
        let operations: Vec<Operation> = operations.collect();
        let client = &self.side.client;
        for wave in operations.chunks(self.connections.len()) {
            let pairs = self.connections.iter_mut().zip(wave);
            try_join_all(
                pairs.map(|(connection, operation)| client.perform(connection, operation)),
            )
            .await?;
        }
        Ok(())
    }
}
