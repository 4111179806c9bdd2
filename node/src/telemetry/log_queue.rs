//! The queue between a node and its standard error, which may be a pipe that nobody reads.
//!
//! Invariant: once the queue has started, only its own thread writes to standard error. Other
//! threads drop the lines that do not fit, and wait only in [`flush`], which has a deadline.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::panic::{self, PanicHookInfo};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

const LINES_MAX: usize = 8_192;
const BYTES_MAX: usize = 4 << 20;
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
const FLUSH_PAUSE: Duration = Duration::from_millis(1);

static QUEUE: OnceLock<LogQueue> = OnceLock::new();

/// Sends all further lines and the reports of panics through the queue. Its thread is never
/// joined, because it may hang.
pub(crate) fn start() -> io::Result<()> {
    if QUEUE.set(LogQueue::start(io::stderr())?).is_ok() {
        panic::set_hook(Box::new(report_panic));
    }
    Ok(())
}

/// Writes a line that ends in a newline. Short commands have no queue, and write it at once.
pub(crate) fn write(line: &[u8]) {
    if let Some(queue) = QUEUE.get() {
        queue.push(line);
    } else {
        let _closed = io::stderr().write_all(line);
    }
}

/// Waits briefly until the queued lines are written.
pub(crate) fn flush() {
    if let Some(queue) = QUEUE.get() {
        queue.flush(FLUSH_TIMEOUT);
    }
}

/// Makes room for a line that may be the process's last, lets `log` write it, and waits for it.
pub(crate) fn flush_around(log: impl FnOnce()) {
    flush();
    log();
    flush();
}

/// Returns the number of lines that did not fit into the queue.
pub(super) fn dropped_lines() -> u64 {
    QUEUE.get().map_or(0, |queue| queue.counts.dropped_lines.load(Ordering::SeqCst))
}

fn report_panic(info: &PanicHookInfo<'_>) {
    let current = thread::current();
    let mut report = format!("thread '{}' {info}\n", current.name().unwrap_or("<unnamed>"));
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        report.push_str(&backtrace.to_string());
    }
    flush_around(|| write(report.as_bytes()));
}

struct LogQueue {
    lines: SyncSender<Vec<u8>>,
    counts: Arc<LogCounts>,
}

#[derive(Default)]
struct LogCounts {
    /// The size of the queued lines, and of the one that is being written.
    unwritten_bytes: AtomicUsize,
    dropped_lines: AtomicU64,
}

impl LogQueue {
    fn start(output: impl Write + Send + 'static) -> io::Result<Self> {
        let (lines, queued) = sync_channel(LINES_MAX);
        let counts = Arc::new(LogCounts::default());
        let shared = Arc::clone(&counts);
        let writer = thread::Builder::new().name("skep-stderr".to_owned());
        writer.spawn(move || write_queued(&queued, &shared, output))?;
        Ok(Self { lines, counts })
    }

    fn push(&self, line: &[u8]) {
        let before = self.counts.unwritten_bytes.fetch_add(line.len(), Ordering::SeqCst);
        if before >= BYTES_MAX || self.lines.try_send(line.to_vec()).is_err() {
            self.counts.dropped_lines.fetch_add(1, Ordering::SeqCst);
            self.counts.unwritten_bytes.fetch_sub(line.len(), Ordering::SeqCst);
        }
    }

    fn flush(&self, timeout: Duration) {
        let deadline = Instant::now() + timeout;
        while self.counts.unwritten_bytes.load(Ordering::SeqCst) > 0 && Instant::now() < deadline {
            thread::sleep(FLUSH_PAUSE);
        }
    }
}

fn write_queued(queued: &Receiver<Vec<u8>>, counts: &LogCounts, mut output: impl Write) {
    let mut reported = 0;
    for line in queued {
        let _closed = output.write_all(&line);
        let before = counts.unwritten_bytes.fetch_sub(line.len(), Ordering::SeqCst);
        let dropped = counts.dropped_lines.load(Ordering::SeqCst);
        // The warning passes through the queue too, so it waits until that is empty.
        if before == line.len() && dropped > reported {
            let lines = dropped - reported;
            tracing::warn!(lines, "dropped log lines, because standard error was read too slowly");
            reported = dropped;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATIENCE: Duration = Duration::from_secs(60);

    #[test]
    fn an_unread_pipe_keeps_a_bounded_number_of_lines_and_the_rest_is_counted() {
        // Short lines reach the limit of lines first, and long ones that of bytes.
        for length in [128_usize, 16 << 10] {
            let (reader, writer) = io::pipe().unwrap();
            let queue = LogQueue::start(writer).unwrap();
            let line = "x".repeat(length - 1) + "\n";
            let sent = 3 * LINES_MAX;
            for _line in 0..sent {
                queue.push(line.as_bytes());
            }
            queue.flush(FLUSH_PAUSE);
            let held = queue.counts.unwritten_bytes.load(Ordering::SeqCst);
            assert!(held <= BYTES_MAX.min((LINES_MAX + 1) * length), "{held}");
            let dropped = queue.counts.dropped_lines.load(Ordering::SeqCst);

            let reading = thread::spawn(move || io::read_to_string(reader).unwrap());
            queue.flush(PATIENCE);
            queue.push(b"last\n");
            drop(queue);
            let text = reading.join().unwrap();
            let kept = sent - usize::try_from(dropped).unwrap();
            assert_eq!(text.strip_suffix("last\n").map(str::len), Some(kept * length));
        }
    }

    #[test]
    fn a_flush_waits_for_all_lines_in_their_order() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let queue = LogQueue::start(file.reopen().unwrap()).unwrap();
        let lines: Vec<String> = (0..1_000).map(|number| format!("{number}\n")).collect();
        for line in &lines {
            queue.push(line.as_bytes());
        }
        queue.flush(PATIENCE);
        assert_eq!(std::fs::read_to_string(file.path()).unwrap(), lines.concat());
    }
}
