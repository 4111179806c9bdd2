//! Checks the MD5 code that `md5-many` chooses for this processor, which no test may have run.
//!
//! A wrong hash would be stored permanently as a file's ETag, so the node does not start then.

use std::array;

use md5::{Digest, Md5};
use md5_many::{Md5Many, Md5State};

use crate::chunk_io::limits::MD5_LANES;

/// The length of each lane's input: many blocks, and a part of one.
const SAMPLE_BYTES: usize = 4_099;

/// A difference between the two implementations.
#[derive(Debug, thiserror::Error)]
#[error(
    "MD5 gives wrong results on this processor, so files would get wrong checksums; run the node \
     on another processor, and report this one's model as a bug"
)]
pub struct WrongMd5;

/// Compares the hashes of a full vector of streams with those of `md-5`.
pub fn run() -> Result<(), WrongMd5> {
    compare(|states, inputs| Md5Many::new().update_many(states, inputs))
}

fn compare(update: impl Fn(&mut [Md5State], &[&[u8]])) -> Result<(), WrongMd5> {
    let sample: Vec<u8> = (0..251).cycle().take(SAMPLE_BYTES + MD5_LANES).collect();
    let inputs: [&[u8]; MD5_LANES] = array::from_fn(|lane| &sample[lane..lane + SAMPLE_BYTES]);
    let mut states = [Md5State::new(); MD5_LANES];
    // The first round begins at a block's start, the second within one, and the third is alone.
    update(&mut states, &inputs);
    update(&mut states, &inputs);
    for (mut state, input) in states.into_iter().zip(inputs) {
        state.update(input);
        if state.finalize() != Md5::digest(input.repeat(3)).0 {
            return Err(WrongMd5);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_in_any_lane_is_noticed() {
        run().unwrap();
        for lane in 0..MD5_LANES {
            let compared = compare(|states, inputs| {
                Md5Many::new().update_many(states, inputs);
                states[lane] = states[(lane + 1) % MD5_LANES];
            });
            assert!(compared.is_err(), "lane {lane}");
        }
    }
}
