//! Connects to whichever address of a name answers first, as in RFC 8305.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::sleep;

/// The time after which the next address is tried as well.
const HEAD_START: Duration = Duration::from_millis(250);

pub(super) async fn dial(host: String, port: u16) -> io::Result<TcpStream> {
    let addresses: Vec<SocketAddr> = lookup_host((host, port)).await?.collect();
    let attempts: Vec<_> = addresses.into_iter().map(TcpStream::connect).collect();
    first_success(attempts).await
}

async fn first_success<T>(attempts: Vec<impl Future<Output = io::Result<T>>>) -> io::Result<T> {
    let mut waiting = attempts.into_iter();
    let mut running = FuturesUnordered::new();
    let mut failure = io::Error::other("the name has no address");
    loop {
        running.extend(waiting.next());
        tokio::select! {
            ended = running.next() => match ended {
                Some(Ok(socket)) => return Ok(socket),
                Some(Err(error)) => failure = error,
                None => return Err(failure),
            },
            () = sleep(HEAD_START) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn silent_and_refusing_addresses_are_passed_over() {
        let refusing = || ready(Err::<u8, _>(io::Error::other("refused"))).boxed();
        let attempts = vec![pending().boxed(), refusing(), ready(Ok(3)).boxed()];
        assert_eq!(first_success(attempts).await.unwrap(), 3);
        assert_eq!(first_success(vec![refusing()]).await.unwrap_err().to_string(), "refused");
    }
}
