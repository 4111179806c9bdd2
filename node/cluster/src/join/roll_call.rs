//! The roll call, by which the founder of a set of containers learns that no cluster exists.
//!
//! A node that waits for its cluster answers on its RPC port that it is empty. The question is a
//! greeting and a nonce. The answer is a proof under the join secret, a flag and the node's name.
//!
//! Invariant: **a founder goes on only if every peer has just proved that it is empty.** A silent
//! one may hold the cluster.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use skep_chunks::clock::System;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, lookup_host};
use tokio::time::{sleep, timeout};

use super::client::{JoinError, token_from};
use super::secret::JoinSecret;

const GREETING: &[u8; 16] = b"skep roll call 1";
const NONCE_BYTES: usize = 32;
const PROOF_BYTES: usize = 32;
const ANSWER_BYTES_MAX: u64 = 1_024;
const TIMEOUT: Duration = Duration::from_secs(3);

/// A node that belongs to no cluster.
#[derive(Clone, Debug)]
pub struct EmptyNode {
    /// The node's name.
    pub name: String,
    /// True if it would found the cluster.
    pub is_founder: bool,
}

/// The answer of one socket.
#[derive(Debug)]
enum Reply {
    Empty(EmptyNode),
    Member,
    /// It accepts connections, but proves nothing. It may be a member that hangs.
    Unproven,
    Silent,
}

/// The result of asking all nodes once.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    /// A node belongs to a cluster, so none may be founded.
    ClusterExists,
    /// No node belongs to a cluster.
    AllEmpty,
    /// The text says what this node waits for.
    Wait(String),
}

/// One node's part in the roll call.
#[derive(Clone)]
pub struct RollCall {
    /// Proves the questions and the answers.
    pub secret: JoinSecret,
    /// This node's own answer.
    pub own: EmptyNode,
    /// The RPC address that this node advertises.
    pub own_address: String,
    /// Each of these addresses stands for another node.
    pub peers: BTreeSet<String>,
    /// Further addresses, which may stand for any number of nodes.
    pub seeds: BTreeSet<String>,
}

impl RollCall {
    /// Tells everybody who asks that this node is empty.
    pub async fn answer(&self, listener: TcpListener) -> Infallible {
        loop {
            let Ok((stream, _from)) = listener.accept().await else {
                sleep(TIMEOUT).await;
                continue;
            };
            let call = self.clone();
            tokio::spawn(timeout(TIMEOUT, async move { call.answer_one(stream).await }));
        }
    }

    async fn answer_one(&self, mut stream: TcpStream) -> io::Result<()> {
        let mut question = [0; GREETING.len() + NONCE_BYTES];
        stream.read_exact(&mut question).await?;
        if !question.starts_with(GREETING) {
            return Ok(());
        }
        let claim = [&[u8::from(self.own.is_founder)][..], self.own.name.as_bytes()].concat();
        let proof = self.secret.prove_empty(&question, &claim);
        stream.write_all(&[proof.as_ref(), claim.as_slice()].concat()).await
    }

    /// Asks every address once.
    pub async fn ask_all(&self) -> Verdict {
        let addresses: Vec<&String> = self.peers.union(&self.seeds).collect();
        let replies = join_all(addresses.iter().map(|address| self.ask_address(address))).await;
        if replies.iter().flatten().any(|(_socket, reply)| matches!(reply, Reply::Member)) {
            return Verdict::ClusterExists;
        }
        if !self.own.is_founder {
            return Verdict::Wait("the founder to create the cluster".to_owned());
        }
        let mut counted = BTreeSet::new();
        let mut missing = Vec::new();
        for (address, replies) in addresses.into_iter().zip(&replies) {
            let nodes = empty_nodes(replies);
            if let Some(first) = nodes.iter().find(|it| it.is_founder && it.name < self.own.name) {
                return Verdict::Wait(format!("{}, which is a founder too", first.name));
            }
            // An outdated name can lead to another peer, which must not count twice.
            let has_answered = if self.peers.contains(address) {
                nodes.iter().any(|node| counted.insert(node.name.as_str()))
            } else {
                !nodes.is_empty()
            };
            if !has_answered {
                missing.push(address.as_str());
            }
        }
        if missing.is_empty() && counted.iter().all(|name| *name == self.own.name) {
            // The name of a whole set leads only to this node until the others are started.
            missing.extend(self.peers.iter().map(String::as_str).filter(|it| !self.is_own(it)));
        }
        if missing.is_empty() {
            return Verdict::AllEmpty;
        }
        Verdict::Wait(format!("{} to answer as empty, with this join secret", missing.join(", ")))
    }

    fn is_own(&self, address: &str) -> bool {
        address == self.own_address || address.split(['.', ':']).next() == Some(&*self.own.name)
    }

    /// Looks the name up again, because a container's former address may now be another's.
    async fn ask_address(&self, address: &str) -> Vec<(SocketAddr, Reply)> {
        if address == self.own_address {
            return vec![(SocketAddr::from(([0; 4], 0)), Reply::Empty(self.own.clone()))];
        }
        let sockets = lookup_host(address).await.into_iter().flatten();
        join_all(sockets.map(|socket| async move { (socket, self.ask(socket).await) })).await
    }

    async fn ask(&self, socket: SocketAddr) -> Reply {
        let Ok(Ok(stream)) = timeout(TIMEOUT, TcpStream::connect(socket)).await else {
            return Reply::Silent;
        };
        if let Ok(Some(node)) = timeout(TIMEOUT, self.hear(stream)).await {
            return Reply::Empty(node);
        }
        match token_from(&self.secret, &[socket.to_string()]).await {
            Ok(_) | Err(JoinError::Refused(_)) => Reply::Member,
            Err(_no_node) => Reply::Unproven,
        }
    }

    async fn hear(&self, mut stream: TcpStream) -> Option<EmptyNode> {
        let mut nonce = [0; NONCE_BYTES];
        System.fill(&mut nonce);
        let question = [&GREETING[..], &nonce[..]].concat();
        stream.write_all(&question).await.ok()?;
        let mut answer = Vec::new();
        stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await.ok()?;
        let (proof, claim) = answer.split_at_checked(PROOF_BYTES)?;
        let (flag, name) = claim.split_first()?;
        let name = String::from_utf8_lossy(name).into_owned();
        let is_proven = self.secret.proves_empty(&question, claim, proof);
        is_proven.then_some(EmptyNode { name, is_founder: *flag != 0 })
    }
}

/// Returns the nodes behind one name if all of them are empty. They may listen on only one of IPv4
/// and IPv6.
fn empty_nodes(replies: &[(SocketAddr, Reply)]) -> Vec<&EmptyNode> {
    let of_family = |is_ipv4: bool| {
        let family = replies.iter().filter(|(socket, _reply)| socket.is_ipv4() == is_ipv4);
        let nodes = family.map(|(_socket, reply)| match reply {
            Reply::Empty(node) => Some(node),
            Reply::Member | Reply::Unproven | Reply::Silent => None,
        });
        nodes.collect::<Option<Vec<_>>>().unwrap_or_default()
    };
    if replies.iter().any(|(_socket, reply)| matches!(reply, Reply::Unproven)) {
        return Vec::new();
    }
    [of_family(true), of_family(false)].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: &str = "own.invalid:7100";

    fn node(name: &str, is_founder: bool, secret: &str, peers: &[&str]) -> RollCall {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), secret.repeat(32)).unwrap();
        RollCall {
            secret: JoinSecret::load(Some(file.path())).unwrap().unwrap(),
            own: EmptyNode { name: name.to_owned(), is_founder },
            own_address: OWN.to_owned(),
            peers: peers.iter().map(ToString::to_string).collect(),
            seeds: BTreeSet::new(),
        }
    }

    async fn waiting(name: &str, is_founder: bool, secret: &str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let call = node(name, is_founder, secret, &[]);
        tokio::spawn(async move { call.answer(listener).await });
        address
    }

    async fn founds(peers: &[&str]) -> bool {
        node("n2", true, "a", peers).ask_all().await == Verdict::AllEmpty
    }

    #[tokio::test]
    async fn a_silent_peer_or_seed_prevents_a_cluster() {
        let empty = waiting("n3", false, "a").await;
        let closed = tokio::net::TcpSocket::new_v4().unwrap();
        closed.bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        let silent = closed.local_addr().unwrap().to_string();
        assert!(founds(&[OWN]).await && founds(&[OWN, &empty]).await);
        assert!(!founds(&[OWN, &empty, &silent]).await);
        let mut founder = node("n2", true, "a", &[OWN, &empty]);
        founder.seeds.insert(silent);
        assert_ne!(founder.ask_all().await, Verdict::AllEmpty);
    }

    #[tokio::test]
    async fn only_the_join_secret_proves_that_a_peer_is_empty() {
        assert!(!founds(&[OWN, &waiting("n3", false, "b").await]).await);
    }

    #[tokio::test]
    async fn no_node_answers_for_another() {
        let twice = [waiting("n3", false, "a").await, waiting("n3", false, "a").await];
        assert!(!founds(&[OWN, &twice[0], &twice[1]]).await);
        assert!(!founds(&[&waiting("n2", true, "a").await]).await, "it has heard only itself");
    }

    #[tokio::test]
    async fn only_the_first_of_several_founders_goes_on() {
        assert!(!founds(&[OWN, &waiting("n1", true, "a").await]).await);
        assert!(founds(&[OWN, &waiting("n3", true, "a").await]).await);
        assert_ne!(node("n1", false, "a", &[OWN]).ask_all().await, Verdict::AllEmpty);
    }
}
