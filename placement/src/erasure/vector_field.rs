//! The codec's field on x86-64, which multiplies slices with the widest vectors that the processor
//! has. The crate's own vector code is fixed when it is compiled.
//!
//! A product is the sum of the products of a byte's two halves, and a shuffle looks up sixteen of
//! those at once.

#![expect(unsafe_code, reason = "vector instructions are chosen at run time")]

use std::arch::x86_64 as x86;

use reed_solomon_erasure::{Field, galois_8};

/// GF(2⁸), with the same results as [`galois_8::Field`].
#[derive(Debug)]
pub(super) struct VectorField;

impl Field for VectorField {
    const ORDER: usize = galois_8::Field::ORDER;
    type Elem = u8;

    fn add(left: u8, right: u8) -> u8 {
        galois_8::add(left, right)
    }

    fn mul(left: u8, right: u8) -> u8 {
        galois_8::mul(left, right)
    }

    fn div(dividend: u8, divisor: u8) -> u8 {
        galois_8::div(dividend, divisor)
    }

    fn exp(base: u8, exponent: usize) -> u8 {
        galois_8::exp(base, exponent)
    }

    fn zero() -> u8 {
        0
    }

    fn one() -> u8 {
        1
    }

    fn nth_internal(index: usize) -> u8 {
        galois_8::Field::nth_internal(index)
    }

    fn mul_slice(factor: u8, input: &[u8], output: &mut [u8]) {
        multiply::<false>(factor, input, output);
    }

    fn mul_slice_add(factor: u8, input: &[u8], output: &mut [u8]) {
        multiply::<true>(factor, input, output);
    }
}

/// Writes the products into `output`, or adds them to it. Each width takes what the wider one left.
fn multiply<const ADD: bool>(factor: u8, input: &[u8], output: &mut [u8]) {
    assert_eq!(input.len(), output.len(), "shards have equal lengths");
    let mut rest = Operands { input, output };
    if is_x86_feature_detected!("avx2") {
        // SAFETY: The processor has AVX2.
        rest = unsafe { multiply_avx2::<ADD>(factor, rest) };
    }
    if is_x86_feature_detected!("ssse3") {
        // SAFETY: The processor has SSSE3.
        rest = unsafe { multiply_ssse3::<ADD>(factor, rest) };
    }
    multiply_bytes::<ADD>(factor, rest.input, rest.output);
}

fn multiply_bytes<const ADD: bool>(factor: u8, input: &[u8], output: &mut [u8]) {
    for (byte, sum) in input.iter().zip(output) {
        *sum = galois_8::mul(factor, *byte) ^ if ADD { *sum } else { 0 };
    }
}

struct Operands<'a> {
    input: &'a [u8],
    output: &'a mut [u8],
}

/// Returns the products of all half bytes that are shifted by `shift`, once for each lane.
fn table<const WIDTH: usize>(factor: u8, shift: u32) -> [u8; WIDTH] {
    let mut products = [0; WIDTH];
    for (product, half) in products.iter_mut().zip((0..16_u8).cycle()) {
        *product = galois_8::mul(factor, half << shift);
    }
    products
}

/// Defines a function that multiplies up to the last aligned vector, and returns the rest.
///
/// For x86-64-v2, the compiler splits an unaligned access of 32 bytes in two. So the output is
/// aligned, and the input is read with `lddqu`, which stays whole.
macro_rules! kernel {
    (
        $name:ident, $feature:literal, $vector:ident,
        $and:ident, $xor:ident, $shift:ident, $shuffle:ident, $read:ident
    ) => {
        #[target_feature(enable = $feature)]
        fn $name<const ADD: bool>(factor: u8, operands: Operands<'_>) -> Operands<'_> {
            const WIDTH: usize = size_of::<x86::$vector>();
            // SAFETY: Both types have the same size, and every bit pattern is valid in both.
            let load = |bytes| unsafe { std::mem::transmute::<[u8; WIDTH], x86::$vector>(bytes) };
            let low_table = load(table(factor, 0));
            let high_table = load(table(factor, 4));
            let mask = load([0x0f; WIDTH]);
            // SAFETY: Every bit pattern is valid both as bytes and as a vector.
            let (head, sums, output) = unsafe { operands.output.align_to_mut::<x86::$vector>() };
            let (first, input) = operands.input.split_at(head.len());
            multiply_bytes::<ADD>(factor, first, head);
            let (vectors, input) = input.split_at(size_of_val(sums));
            for (bytes, sum) in vectors.as_chunks::<WIDTH>().0.iter().zip(sums) {
                // SAFETY: The array is as long as a vector, and `lddqu` needs no alignment.
                let vector = unsafe { x86::$read(bytes.as_ptr().cast()) };
                let low = x86::$shuffle(low_table, x86::$and(vector, mask));
                let high = x86::$shuffle(high_table, x86::$and(x86::$shift::<4>(vector), mask));
                let product = x86::$xor(low, high);
                *sum = if ADD { x86::$xor(product, *sum) } else { product };
            }
            Operands { input, output }
        }
    };
}

kernel!(
    multiply_avx2,
    "avx2",
    __m256i,
    _mm256_and_si256,
    _mm256_xor_si256,
    _mm256_srli_epi64,
    _mm256_shuffle_epi8,
    _mm256_lddqu_si256
);
kernel!(
    multiply_ssse3,
    "ssse3",
    __m128i,
    _mm_and_si128,
    _mm_xor_si128,
    _mm_srli_epi64,
    _mm_shuffle_epi8,
    _mm_lddqu_si128
);

#[cfg(test)]
mod tests {
    use super::*;

    /// The lengths reach each width alone and all of them together, at every alignment.
    #[test]
    fn every_product_equals_that_of_the_plain_field() {
        let bytes: Vec<u8> = (0..=255).chain(0..=255).collect();
        for factor in 0..=255 {
            for length in [1, 15, 16, 32, 49, 255] {
                for (turn, input) in bytes.windows(length).step_by(15).enumerate() {
                    let mut found = vec![0xa5; length + 64];
                    let mut expected = found.clone();
                    let part = turn..turn + length;
                    VectorField::mul_slice_add(factor, input, &mut found[part.clone()]);
                    galois_8::mul_slice_xor(factor, input, &mut expected[part.clone()]);
                    assert_eq!(found, expected);
                    VectorField::mul_slice(factor, input, &mut found[part.clone()]);
                    galois_8::mul_slice(factor, input, &mut expected[part]);
                    assert_eq!(found, expected);
                }
            }
        }
    }
}
