//! Decides when the kernel may enlarge a socket's receive buffer.
//!
//! Linux enlarges the buffer for two reasons: during a read, so that a distant peer can send
//! faster, and whenever the overhead of small segments exceeds it. The second needs no read, so a
//! peer can use it to pin tens of megabytes unnoticed. While the buffer is locked, the kernel
//! merges or drops such segments instead.
//!
//! `SO_RCVBUF` also locks the buffer, but for good, and at no more than `net.core.rmem_max`.
//! `SO_BUF_LOCK` can be undone. It exists since Linux 5.14; elsewhere, this module has no effect.

use tokio::net::TcpStream;

/// The bit of `SO_BUF_LOCK` for the receive buffer. Source: `SOCK_RCVBUF_LOCK` in `linux/socket.h`.
const LOCKED: i32 = 2;

/// Keeps the receive buffer at its present size.
pub fn lock(stream: &TcpStream) {
    change_locks(stream, |locks| locks | LOCKED);
}

/// Lets the kernel enlarge the receive buffer.
pub fn unlock(stream: &TcpStream) {
    change_locks(stream, |locks| locks & !LOCKED);
}

#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "neither socket2 nor rustix offers SO_BUF_LOCK")]
fn change_locks(stream: &TcpStream, change: impl FnOnce(i32) -> i32) {
    use libc::{SO_BUF_LOCK, SOL_SOCKET, getsockopt, setsockopt};
    const LENGTH: libc::socklen_t = i32::BITS / 8;

    let socket = std::os::fd::AsRawFd::as_raw_fd(stream);
    let (mut locks, mut length) = (0_i32, LENGTH);
    // SAFETY: `stream` keeps the descriptor open, and `locks` has room for `length` bytes.
    let status = unsafe {
        getsockopt(socket, SOL_SOCKET, SO_BUF_LOCK, (&raw mut locks).cast(), &raw mut length)
    };
    // Either call fails only if the kernel lacks the option.
    if status == 0 {
        let locks = change(locks);
        // SAFETY: `stream` keeps the descriptor open, and `locks` has `LENGTH` bytes.
        unsafe { setsockopt(socket, SOL_SOCKET, SO_BUF_LOCK, (&raw const locks).cast(), LENGTH) };
    }
}

#[cfg(not(target_os = "linux"))]
fn change_locks(_stream: &TcpStream, _change: impl FnOnce(i32) -> i32) {}
