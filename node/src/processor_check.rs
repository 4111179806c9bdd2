//! Ends the process with an explanation if the processor lacks instructions that the binary uses.
//!
//! The erasure codec is always compiled for Haswell, and so is all other code of a build in the
//! checkout. A check in `main` would come after RocksDB's static initialisers, so the loader runs
//! this one from `.preinit_array`. It is in assembly, because the compiler may use the missing
//! instructions in any function, and reduces `is_x86_feature_detected!` to `true` for them.

#![expect(unsafe_code, reason = "the check must run before any compiled code")]

const TEXT: &[u8] = b"error: Skep cannot run on this processor, which lacks AVX2 or another \
    instruction set of Intel Haswell (2013), such as BMI2, FMA or PCLMULQDQ.\n\
    In a virtual machine, choose the processor type \"host\" (QEMU: -cpu host).\n";
static MESSAGE: [u8; TEXT.len()] = *TEXT.first_chunk().expect("the lengths are equal");

/// The bits of PCLMULQDQ, FMA, SSE4.2, MOVBE, POPCNT, OSXSAVE and AVX in ECX of CPUID leaf 1.
const LEAF_1: u32 = 1 << 1 | 1 << 12 | 1 << 20 | 1 << 22 | 1 << 23 | 1 << 27 | 1 << 28;
/// The bits of BMI1, AVX2 and BMI2 in EBX of leaf 7.
const LEAF_7: u32 = 1 << 3 | 1 << 5 | 1 << 8;
/// The bit of LZCNT in ECX of leaf 0x8000_0001. Without it, the instruction gives wrong results.
const EXTENDED_LEAF_1: u32 = 1 << 5;
/// The bits of XCR0 which say that the kernel saves the XMM and YMM registers.
const SAVED_REGISTERS: u32 = 1 << 1 | 1 << 2;

// SAFETY: The section holds pointers to C functions, which the loader calls after relocation.
#[used]
#[unsafe(link_section = ".preinit_array")]
static CHECK: extern "C" fn() = check;

// SAFETY: The function restores RBX, the only callee-saved register that it changes, and reads no
// memory but the message. OSXSAVE is tested first, and implies that XGETBV and leaf 7 exist.
#[unsafe(naked)]
extern "C" fn check() {
    std::arch::naked_asm!(
        "push rbx",
        "mov eax, 1; cpuid",
        "not ecx; test ecx, {leaf_1}; jnz 2f",
        "mov eax, 7; xor ecx, ecx; cpuid",
        "not ebx; test ebx, {leaf_7}; jnz 2f",
        "mov eax, 0x80000001; cpuid",
        "not ecx; test ecx, {extended_leaf_1}; jnz 2f",
        "xor ecx, ecx; xgetbv",
        "not eax; test eax, {saved_registers}; jnz 2f",
        "pop rbx; ret",
        // The system calls are write(2, MESSAGE, length) and exit_group(1).
        "2: mov eax, 1; mov edi, 2; lea rsi, [rip + {message}]; mov edx, {length}; syscall",
        "mov eax, 231; mov edi, 1; syscall",
        "ud2",
        leaf_1 = const LEAF_1,
        leaf_7 = const LEAF_7,
        extended_leaf_1 = const EXTENDED_LEAF_1,
        saved_registers = const SAVED_REGISTERS,
        message = sym MESSAGE,
        length = const TEXT.len(),
    );
}
