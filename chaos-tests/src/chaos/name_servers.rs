//! Two name servers on the bridge, which the system's resolver asks inside the sandbox.
//!
//! They know only the nodes' names. The format of the messages is in RFC 1035, section 4.1.

use std::fs;
use std::net::UdpSocket;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use super::network::{FIRST_NAME_SERVER, RUNNER_ADDRESS, node_address};
use super::text;
use crate::processes::run_tool;
use crate::wait::INTERVAL;

/// The domain of the nodes. Source: RFC 2606 reserves `test`.
pub(super) const DOMAIN: &str = "skep.test";
const HEADER_BYTES: usize = 12;
/// The type A and the class IN.
const IPV4: [u8; 4] = [0, 1, 0, 1];

/// The running servers. Dropping them restores the resolver's configuration.
#[derive(Debug, Default)]
pub(super) struct NameServers {
    is_ending: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
    mounts: Vec<String>,
}

impl NameServers {
    /// Starts the servers. The bridge must exist.
    pub(super) fn start(folder: &Path) -> Result<Self, String> {
        let mut servers = Self::default();
        let mut list = String::new();
        for address in [FIRST_NAME_SERVER, RUNNER_ADDRESS] {
            let socket = UdpSocket::bind((address, 53)).map_err(text)?;
            socket.set_read_timeout(Some(INTERVAL)).map_err(text)?;
            let is_ending = Arc::clone(&servers.is_ending);
            servers.threads.push(std::thread::spawn(move || serve(&socket, &is_ending)));
            list += &format!("nameserver {address}\n");
        }
        for (name, content) in
            [("resolv.conf", list.as_str()), ("nsswitch.conf", "hosts: files dns\n")]
        {
            let target = format!("/etc/{name}");
            fs::write(folder.join(name), content).map_err(text)?;
            run_tool(Command::new("mount").arg("--bind").arg(folder.join(name)).arg(&target))?;
            servers.mounts.push(target);
        }
        Ok(servers)
    }
}

impl Drop for NameServers {
    fn drop(&mut self) {
        self.is_ending.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            let _panic_was_printed = thread.join();
        }
        let _ends_with_the_sandbox = run_tool(Command::new("umount").args(&self.mounts));
    }
}

fn serve(socket: &UdpSocket, is_ending: &AtomicBool) {
    let mut query = [0; 512];
    while !is_ending.load(Ordering::Relaxed) {
        if let Ok((length, sender)) = socket.recv_from(&mut query)
            && let Some(reply) = reply_to(&query[..length])
        {
            let _asks_again = socket.send_to(&reply, sender);
        }
    }
}

/// Answers a query for the IPv4 address of `nN`. Any other question gets an empty answer.
fn reply_to(query: &[u8]) -> Option<Vec<u8>> {
    let body = query.get(HEADER_BYTES..)?;
    let name_bytes = body.iter().position(|byte| *byte == 0)? + 1;
    let question = body.get(..name_bytes + IPV4.len())?;
    let label = str::from_utf8(question.get(1..=usize::from(question[0]))?).ok()?;
    let number = label.strip_prefix('n').and_then(|digits| digits.parse::<usize>().ok());
    let address = number.filter(|_number| question.ends_with(&IPV4)).and_then(node_address);
    // The query's id, the flags of a successful reply, and the sizes of the four sections.
    let mut reply = vec![query[0], query[1], 0x85, 0x80];
    reply.extend([0, 1, 0, u8::from(address.is_some()), 0, 0, 0, 0]);
    reply.extend(question);
    if let Some(address) = address {
        // The record repeats the question, may not be cached, and has four bytes.
        reply.extend(question);
        reply.extend([0_u8, 0, 0, 0, 0, 4]);
        reply.extend(address.octets());
    }
    Some(reply)
}
