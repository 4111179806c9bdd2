//! The working memory of one password hash, mapped from the kernel and returned to it afterwards.
//!
//! On the heap, an idle node would keep these 19 MiB, and anonymous clients could fragment it.

use std::io;

use argon2::Block;
use memmap2::MmapMut;

/// Calls `work` with `count` zeroed blocks.
#[expect(unsafe_code, reason = "argon2 takes blocks, but the kernel maps bytes")]
pub(super) fn with_blocks<T>(count: usize, work: impl FnOnce(&mut [Block]) -> T) -> io::Result<T> {
    let mut memory = MmapMut::map_anon(count.saturating_mul(Block::SIZE))?;
    #[cfg(target_os = "linux")]
    if let Err(error) = memory.advise(memmap2::Advice::HugePage) {
        tracing::trace!(%error, "hashing a password in small pages, which is slower");
    }
    // SAFETY: a block is an array of integers without padding, so any bytes are a valid block.
    let (_, blocks, _) = unsafe { memory.align_to_mut::<Block>() };
    assert_eq!(blocks.len(), count, "a mapping is aligned to a page");
    Ok(work(blocks))
}
