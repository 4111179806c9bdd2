//! Boxes a large future without copying it.

use std::pin::Pin;

/// Like `Box::pin(make())`, but allocates first, so that the compiler can build the future in its
/// box. `Box::pin` builds it on the stack and then copies all of it, even the unused state.
#[inline]
pub fn boxed<F: Future>(make: impl FnOnce() -> F) -> Pin<Box<F>> {
    Box::into_pin(Box::write(Box::new_uninit(), make()))
}
