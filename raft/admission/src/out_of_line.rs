//! Compiles the body of a future once, instead of once for each caller.
//!
//! An optimising build copies an `async` body, with all that it awaits, into each crate and codegen
//! unit that polls it. Neither `#[inline(never)]` on the `async fn` nor `Box::pin` prevents that.
//! But an instance of a generic `#[inline(never)]` function is shared, even among crates.
//!
//! The first crate that polls the future compiles it. To keep it in its own crate, call [`boxed`]
//! from a function that is neither `async` nor generic.
//!
//! The shared functions are trait methods, because the compiler puts those into the codegen unit of
//! their `Self` type. Free functions would collect all bodies in one unit.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;

/// Runs a pinned future without an allocation. Use it on the paths of requests.
#[inline]
pub fn pinned<F: Future>(mut work: Pin<&mut F>) -> impl Future<Output = F::Output> {
    poll_fn(move |context| work.as_mut().poll_out_of_line(context))
}

/// Boxes a future and erases its type, which also keeps the caller's future small.
#[inline]
pub fn boxed<'a, F: Future + Send + 'a>(make: impl FnOnce() -> F) -> BoxFuture<'a, F::Output> {
    make.box_out_of_line()
}

trait PollOutOfLine: Future {
    #[inline(never)]
    fn poll_out_of_line(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Future::poll(self, context)
    }
}

impl<F: Future> PollOutOfLine for F {}

trait BoxOutOfLine<F: Future>: FnOnce() -> F + Sized {
    #[inline(never)]
    fn box_out_of_line<'a>(self) -> BoxFuture<'a, F::Output>
    where
        F: Send + 'a,
    {
        skep_heap::boxed(self)
    }
}

impl<F: Future, M: FnOnce() -> F> BoxOutOfLine<F> for M {}
