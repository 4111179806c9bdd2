//! A TCP proxy on loopback that adds a round-trip time, but not to the TCP handshake.
//!
//! It uses threads, because the runtime's timers would add up to a millisecond in each direction.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

const PACKET_BYTES: usize = 256 << 10;
/// The packets under way in one direction, before the sender has to wait.
const PACKETS_MAX: usize = 256;

/// A running proxy. Dropping it closes its port; open connections last until their ends close.
#[derive(Debug)]
pub(crate) struct DelayProxy {
    pub(crate) address: SocketAddr,
    listener: TcpListener,
    round_trip: Arc<Mutex<Duration>>,
}

struct DelayedPacket {
    due: Instant,
    bytes: Vec<u8>,
}

impl DelayProxy {
    /// Listens on a free port, and passes each connection on to `target`.
    pub(crate) fn start(target: SocketAddr, round_trip: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let round_trip = Arc::new(Mutex::new(round_trip));
        let proxy = Self {
            address: listener.local_addr()?,
            listener: listener.try_clone()?,
            round_trip: Arc::clone(&round_trip),
        };
        thread::Builder::new().spawn(move || {
            while let Ok((client, _address)) = listener.accept() {
                // After a failure, the client sees its connection close.
                let _failed = TcpStream::connect(target).and_then(|server| {
                    relay(client.try_clone()?, server.try_clone()?, Arc::clone(&round_trip))?;
                    relay(server, client, Arc::clone(&round_trip))
                });
            }
        })?;
        Ok(proxy)
    }

    /// Changes the round-trip time, also of the open connections.
    pub(crate) fn set_round_trip(&self, round_trip: Duration) {
        *self.round_trip.lock().unwrap_or_else(PoisonError::into_inner) = round_trip;
    }
}

impl Drop for DelayProxy {
    fn drop(&mut self) {
        // This fails the `accept` that the thread waits in.
        let _already_closed = rustix::net::shutdown(&self.listener, rustix::net::Shutdown::Both);
    }
}

/// Copies one direction. One thread reads while the other waits, so that delays do not add up.
fn relay(
    mut from: TcpStream,
    mut to: TcpStream,
    round_trip: Arc<Mutex<Duration>>,
) -> io::Result<()> {
    to.set_nodelay(true)?;
    let (sender, packets) = mpsc::sync_channel(PACKETS_MAX);
    thread::Builder::new().spawn(move || {
        let mut buffer = vec![0; PACKET_BYTES];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            let one_way = *round_trip.lock().unwrap_or_else(PoisonError::into_inner) / 2;
            let due = Instant::now() + one_way;
            if sender.send(DelayedPacket { due, bytes: buffer[..length].to_vec() }).is_err() {
                break;
            }
        }
    })?;
    thread::Builder::new().spawn(move || {
        for DelayedPacket { due, bytes } in packets {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            if to.write_all(&bytes).is_err() {
                break;
            }
        }
        let _already_closed = to.shutdown(Shutdown::Write);
    })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_and_their_end_arrive_in_both_directions() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let target = listener.local_addr().unwrap();
        let proxy = DelayProxy::start(target, Duration::from_millis(2)).unwrap();
        let client = TcpStream::connect(proxy.address).unwrap();
        let server = listener.accept().unwrap().0;
        let text: String = (0..100_000).map(|number| number.to_string()).collect();
        for (mut from, to) in [(&client, &server), (&server, &client)] {
            from.write_all(text.as_bytes()).unwrap();
            from.shutdown(Shutdown::Write).unwrap();
            assert!(io::read_to_string(to).unwrap() == text);
        }
    }
}
