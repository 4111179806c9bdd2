//! Records Ctrl-C and SIGTERM. Waiting code polls [`Interrupt::requested`] and does the cleanup.

use crate::fault::Fault;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A flag that is set when the user asks to stop.
#[derive(Clone, Debug, Default)]
pub(crate) struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    /// Installs handlers for SIGINT, SIGTERM and SIGHUP for the life of the process.
    pub(crate) fn install() -> Result<Self, Fault> {
        let flag = Arc::new(AtomicBool::new(false));
        for signal in [SIGINT, SIGTERM, SIGHUP] {
            signal_hook::flag::register(signal, Arc::clone(&flag))
                .map_err(|cause| Fault::new(format!("cannot watch for Ctrl-C: {cause}")))?;
        }
        Ok(Interrupt(flag))
    }

    /// Returns whether a signal has been received.
    pub(crate) fn requested(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Returns an error if a signal has been received.
    pub(crate) fn check(&self) -> Result<(), Fault> {
        if self.requested() { Err(Fault::new("interrupted")) } else { Ok(()) }
    }
}
