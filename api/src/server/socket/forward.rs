//! The methods of `AsyncWrite` that a wrapper passes on to the stream in one of its fields.

/// Writes these methods in an `impl AsyncWrite`. `writes` can run a statement before each write.
macro_rules! forward {
    (writes to $stream:ident $(after |$this:ident| $before:expr)?) => {
        fn poll_write(
            mut self: Pin<&mut Self>,
            context: &mut Context<'_>,
            bytes: &[u8],
        ) -> Poll<io::Result<usize>> {
            $(let $this = &mut *self; $before;)?
            Pin::new(&mut self.$stream).poll_write(context, bytes)
        }

        fn poll_write_vectored(
            mut self: Pin<&mut Self>,
            context: &mut Context<'_>,
            pieces: &[io::IoSlice<'_>],
        ) -> Poll<io::Result<usize>> {
            $(let $this = &mut *self; $before;)?
            Pin::new(&mut self.$stream).poll_write_vectored(context, pieces)
        }

        fn is_write_vectored(&self) -> bool {
            self.$stream.is_write_vectored()
        }
    };
    ($($method:ident),+ to $stream:ident) => {$(
        fn $method(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
            Pin::new(&mut self.$stream).$method(context)
        }
    )+};
}

pub(in crate::server) use forward;
