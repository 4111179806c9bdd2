//! Ends the process with an explanation if the processor lacks instructions that the binary uses.
//!
//! A build in the checkout is compiled for x86-64-v2. A check in `main` would come after RocksDB's
//! static initialisers, so the loader runs this one from `.preinit_array`. It is in assembly,
//! because the compiler may use the missing instructions in any function, and reduces
//! `is_x86_feature_detected!` to `true` for them.

#![expect(unsafe_code, reason = "the check must run before any compiled code")]

const TEXT: &[u8] = b"error: Skep cannot run on this processor, which lacks SSE4.2 or another \
    instruction set of x86-64-v2 (2009).\n\
    In a virtual machine, choose the processor type \"x86-64-v2-AES\" or \"host\".\n";
static MESSAGE: [u8; TEXT.len()] = *TEXT.first_chunk().expect("the lengths are equal");

/// The bits of SSE3, SSSE3, CMPXCHG16B, SSE4.1, SSE4.2 and POPCNT in ECX of CPUID leaf 1.
const LEAF_1: u32 = 1 | 1 << 9 | 1 << 13 | 1 << 19 | 1 << 20 | 1 << 23;
/// The bit of LAHF and SAHF in ECX of leaf 0x8000_0001.
const EXTENDED_LEAF_1: u32 = 1;

// SAFETY: The section holds pointers to C functions, which the loader calls after relocation.
#[used]
#[unsafe(link_section = ".preinit_array")]
static CHECK: extern "C" fn() = check;

// SAFETY: The function restores RBX, the only callee-saved register that it changes, and reads no
// memory but the message.
#[unsafe(naked)]
extern "C" fn check() {
    std::arch::naked_asm!(
        "push rbx",
        "mov eax, 1; cpuid",
        "not ecx; test ecx, {leaf_1}; jnz 2f",
        "mov eax, 0x80000001; cpuid",
        "not ecx; test ecx, {extended_leaf_1}; jnz 2f",
        "pop rbx; ret",
        // The system calls are write(2, MESSAGE, length) and exit_group(1).
        "2: mov eax, 1; mov edi, 2; lea rsi, [rip + {message}]; mov edx, {length}; syscall",
        "mov eax, 231; mov edi, 1; syscall",
        "ud2",
        leaf_1 = const LEAF_1,
        extended_leaf_1 = const EXTENDED_LEAF_1,
        message = sym MESSAGE,
        length = const TEXT.len(),
    );
}
