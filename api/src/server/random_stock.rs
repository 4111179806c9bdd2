//! Draws the random bytes of request ids in bulk, because each draw is a system call.
//!
//! Invariant: no byte is handed out twice. The bytes wait in memory, so they are not for secrets.

use std::sync::{Mutex, PoisonError};

use skep_ports::Random;

use crate::app::App;

const STOCK_BYTES: usize = 512;

/// Random bytes that have not been used yet.
#[derive(Debug)]
pub(super) struct RandomStock {
    app: App,
    unused: Mutex<Vec<u8>>,
}

impl RandomStock {
    pub(super) fn new(app: App) -> Self {
        Self { app, unused: Mutex::default() }
    }
}

impl Random for RandomStock {
    fn fill(&self, buffer: &mut [u8]) {
        let mut unused = self.unused.lock().unwrap_or_else(PoisonError::into_inner);
        if unused.len() < buffer.len() {
            unused.resize(STOCK_BYTES.max(buffer.len()), 0);
            self.app.random().fill(&mut unused);
        }
        let kept = unused.len() - buffer.len();
        buffer.copy_from_slice(&unused[kept..]);
        unused.truncate(kept);
    }
}
