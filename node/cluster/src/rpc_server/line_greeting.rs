//! The start of a `skep-line/1` connection: the caller sends its version text after a byte with its
//! length, and gets one byte that says whether it is admitted.
//!
//! A caller that is not admitted turns to gRPC, whose guards tell it why.

use std::io;

use skep_raft::options::LineConnection;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Greets the called node, and returns true if it admits this one.
pub(crate) async fn send(connection: &mut impl LineConnection, version: &str) -> io::Result<bool> {
    connection.write_u8(u8::try_from(version.len()).map_err(io::Error::other)?).await?;
    connection.write_all(version.as_bytes()).await?;
    connection.flush().await?;
    Ok(connection.read_u8().await? == u8::from(true))
}

/// Answers a greeting, and returns true if the caller is admitted.
pub(super) async fn answer(
    connection: &mut impl LineConnection,
    admits: impl FnOnce(&str) -> bool,
) -> io::Result<bool> {
    let length = connection.read_u8().await?;
    let mut version = vec![0; usize::from(length)];
    connection.read_exact(&mut version).await?;
    let is_admitted = str::from_utf8(&version).is_ok_and(admits);
    connection.write_u8(u8::from(is_admitted)).await?;
    connection.flush().await?;
    Ok(is_admitted)
}

#[cfg(test)]
mod tests {
    use super::{answer, send};

    #[tokio::test]
    async fn both_ends_learn_whether_the_version_is_admitted() {
        for (version, expected) in [("new", true), ("old", false), ("", false)] {
            let (mut near, mut far) = tokio::io::duplex(1);
            let (sent, answered) =
                tokio::join!(send(&mut near, version), answer(&mut far, |text| text == "new"));
            assert_eq!((sent.unwrap(), answered.unwrap()), (expected, expected));
        }
    }
}
