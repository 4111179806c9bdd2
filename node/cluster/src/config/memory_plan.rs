//! Divides the memory of the machine or container between a node's buffers and its converters.

use std::path::Path;
use std::sync::LazyLock;

use super::source::Source;
use super::{MemoryConfig, machine_memory};

const MIB: u64 = 1 << 20;
/// Below this memory, unset sizes shrink in proportion.
const SHRINK_BELOW_MIB: u64 = 2048;
/// Above this memory, unset caches and write buffers grow in proportion.
const GROW_ABOVE_MIB: u64 = 4096;
/// The largest unset size of the write buffers. It gives sixteen busy groups 32 MiB each.
const WRITE_BUFFER_MIB_MAX: u64 = 512;
/// The memory below which a node is at risk, whatever its sizes are.
const NODE_MIB_MIN: u64 = 256;
/// The least memory that must be left beside the sizes of `[memory]`.
const UNSIZED_MIB_MIN: u64 = 128;
/// The converters' share. Of 512 MiB, it is enough for a progressive JPEG of 24 megapixels.
const CONVERTER_SIXTEENTHS: u64 = 9;
/// The memory that the converters leave to the node, unless they are at their minimum.
const KEPT_FROM_CONVERTERS_MIB: u64 = 192;
const CONVERTER_MIB_MIN: u64 = 64;
const CONVERTER_MIB_MAX: u64 = 512;
/// This is enough for two thumbnails and one text.
const CONVERTERS_MAX: u64 = 3;

/// The sizes that follow from an amount of memory.
#[derive(Clone, Copy, Debug)]
pub struct MemoryPlan {
    usable_mib: u64,
}

impl MemoryPlan {
    /// Returns the plan for the memory that this process had when it first asked.
    pub fn of_this_process() -> Self {
        static USABLE_BYTES: LazyLock<Option<u64>> =
            LazyLock::new(|| machine_memory::usable_bytes(Path::new("/")));
        Self { usable_mib: USABLE_BYTES.map_or(GROW_ABOVE_MIB, |bytes| bytes / MIB) }
    }

    /// Returns the number of converters that may run at once.
    pub fn converters(self) -> usize {
        let count = (self.converters_mib() / CONVERTER_MIB_MAX).clamp(1, CONVERTERS_MAX);
        usize::try_from(count).expect("the number is small")
    }

    /// Returns the limit on the heap of each converter.
    pub fn converter_bytes(self) -> u64 {
        MIB * self.converters_mib().clamp(CONVERTER_MIB_MIN, CONVERTER_MIB_MAX)
    }

    /// Returns true if more memory would make a converter larger.
    pub fn has_small_converters(self) -> bool {
        self.converters_mib() < CONVERTER_MIB_MAX
    }

    /// Returns a warning with the next step if the node does not fit into the memory.
    pub fn shortage(self, memory: &MemoryConfig) -> Option<String> {
        let with_network_buffers = memory.budget_bytes / 2 * 3;
        let caches = memory.block_cache_bytes + memory.index_cache_bytes;
        let sizes_mib = (with_network_buffers + caches + memory.write_buffer_bytes) / MIB;
        let usable_mib = self.usable_mib;
        let advice = if usable_mib < NODE_MIB_MIN {
            "give it at least 512 MiB".to_owned()
        } else if usable_mib < sizes_mib + UNSIZED_MIB_MIN {
            format!("remove the sizes in [memory], which take {sizes_mib} MiB, or add memory")
        } else {
            return None;
        };
        Some(format!(
            "this machine or container has only {usable_mib} MiB of memory, so the kernel may \
             kill the node; {advice}"
        ))
    }

    pub(super) fn read(self, source: &mut Source) -> MemoryConfig {
        let budget = source.number("memory.budget_mib", 32..=65_536, self.buffer_mib(192).max(32));
        let cache = source.number("memory.block_cache_mib", 8..=1_048_576, self.cache_mib(128));
        // Each group bounds its own buffers, so this is only filled if many are busy.
        let buffer_mib = self.cache_mib(64).min(WRITE_BUFFER_MIB_MAX);
        let buffer = source.number("memory.write_buffer_mib", 8..=65_536, buffer_mib);
        let index_cache =
            source.number("memory.index_cache_mib", 8..=1_048_576, self.cache_mib(64));
        MemoryConfig {
            budget_bytes: MIB * budget,
            block_cache_bytes: MIB * cache,
            write_buffer_bytes: MIB * buffer,
            index_cache_bytes: MIB * index_cache,
        }
    }

    fn buffer_mib(self, default_mib: u64) -> u64 {
        (default_mib * self.usable_mib / SHRINK_BELOW_MIB).clamp(8, default_mib)
    }

    fn cache_mib(self, default_mib: u64) -> u64 {
        self.buffer_mib(default_mib).max(default_mib * self.usable_mib / GROW_ABOVE_MIB)
    }

    fn converters_mib(self) -> u64 {
        let share = self.usable_mib * CONVERTER_SIXTEENTHS / 16;
        share.min(self.usable_mib.saturating_sub(KEPT_FROM_CONVERTERS_MIB))
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Overrides, example};
    use super::*;

    fn sizes(plan: MemoryPlan, text: &str) -> MemoryConfig {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        let mut source = Source::gather(file.path(), &Overrides::default());
        plan.read(&mut source)
    }

    #[test]
    fn unset_sizes_and_the_converters_follow_the_memory() {
        for (usable_mib, expected_mib, converters) in [
            (256, [32, 16, 8, 8, 64], 1),
            (512, [48, 32, 16, 16, 288], 1),
            (1024, [96, 64, 32, 32, 512], 1),
            (2048, [192, 128, 64, 64, 512], 2),
            (4096, [192, 128, 64, 64, 512], 3),
            (16_384, [192, 512, 256, 256, 512], 3),
            (65_536, [192, 2048, 512, 1024, 512], 3),
        ] {
            let plan = MemoryPlan { usable_mib };
            let memory = sizes(plan, &example());
            let found = [
                memory.budget_bytes,
                memory.block_cache_bytes,
                memory.write_buffer_bytes,
                memory.index_cache_bytes,
                plan.converter_bytes(),
            ];
            assert_eq!(found.map(|bytes| bytes / MIB), expected_mib);
            assert_eq!(plan.converters(), converters);
            assert_eq!(plan.has_small_converters(), usable_mib < 1024);
            assert_eq!(plan.shortage(&memory), None);
        }
    }

    #[test]
    fn set_sizes_win_and_a_shortage_names_the_next_step() {
        let all_set = ["budget_mib", "block_cache_mib", "write_buffer_mib", "index_cache_mib"]
            .iter()
            .fold(example(), |text, key| text.replace(&format!("#{key}"), key));
        for (usable_mib, advice) in [(100, "at least 512 MiB"), (512, "which take 544 MiB")] {
            let plan = MemoryPlan { usable_mib };
            let memory = sizes(plan, &all_set);
            assert_eq!(memory, sizes(MemoryPlan { usable_mib: 4096 }, &example()));
            assert!(plan.shortage(&memory).unwrap().contains(advice));
        }
    }
}
