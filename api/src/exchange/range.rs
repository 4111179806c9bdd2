//! The `Range` header. Only a single byte range is supported. A request with several ranges or an
//! unknown unit gets the whole file.
//!
//! Source: RFC 9110, section 14.

use http::HeaderMap;
use http::header::RANGE;
use s3s::dto::Range;

/// The part of a file to serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResolvedRange {
    /// The whole file.
    Whole,
    /// A non-empty range within the file.
    Part { offset: u64, length: u64 },
    /// The range is not satisfiable.
    Unsatisfiable,
}

/// Parses the `Range` header. Returns `None` if it is absent, invalid or unsupported.
pub(crate) fn parse_range(headers: &HeaderMap) -> Option<Range> {
    let mut values = headers.get_all(RANGE).iter();
    let (Some(value), None) = (values.next(), values.next()) else { return None };
    // The library takes a missing number for 0, and the unit only in lower case.
    Range::parse(&value.to_str().ok()?.to_ascii_lowercase()).ok().filter(|_| value != "bytes=-")
}

/// Resolves a range against a file of `size` bytes.
pub(crate) fn resolve_range(range: Option<Range>, size: u64) -> ResolvedRange {
    match range.map(|range| range.check(size)) {
        None => ResolvedRange::Whole,
        // The library accepts a suffix of an empty file.
        Some(Ok(part)) if !part.is_empty() => {
            ResolvedRange::Part { offset: part.start, length: part.end - part.start }
        }
        Some(_) => ResolvedRange::Unsatisfiable,
    }
}

/// Returns the `(offset, length)` for which to fetch metadata before the file size is known. A
/// length of 0 means up to the end of the file.
pub(crate) fn prefetch_range(range: Option<Range>) -> (u64, u64) {
    match range {
        Some(Range::Int { first, last }) => {
            (first, last.map_or(0, |last| (last - first).saturating_add(1)))
        }
        Some(Range::Suffix { .. }) | None => (0, 0),
    }
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue, header};
    use proptest::prelude::{prop_assert, proptest};

    use super::{Range, ResolvedRange, parse_range, prefetch_range, resolve_range};

    fn of(value: &str) -> Option<Range> {
        let mut headers = HeaderMap::new();
        headers.insert(header::RANGE, HeaderValue::from_str(value).expect("a value"));
        parse_range(&headers)
    }

    #[test]
    fn only_single_byte_ranges_are_parsed() {
        assert_eq!(of("bytes=0-99"), Some(Range::Int { first: 0, last: Some(99) }));
        assert_eq!(of("Bytes=5-"), Some(Range::Int { first: 5, last: None }));
        assert_eq!(of("bytes=-7"), Some(Range::Suffix { length: 7 }));
        for other in [
            "bytes=0-1,3-4",
            "pages=1-2",
            "bytes=9-5",
            "bytes=a-b",
            "bytes=-",
            "bytes=+1-2",
            "0-1",
            "bytes=99999999999999999999-",
        ] {
            assert_eq!(of(other), None, "{other}");
        }
        assert_eq!(parse_range(&HeaderMap::new()), None);
    }

    #[test]
    fn ranges_are_cut_at_the_end_and_refused_beyond_it() {
        let of = |text| resolve_range(of(text), 10);
        assert_eq!(of("bytes=0-0"), ResolvedRange::Part { offset: 0, length: 1 });
        assert_eq!(of("bytes=8-99"), ResolvedRange::Part { offset: 8, length: 2 });
        assert_eq!(of("bytes=-3"), ResolvedRange::Part { offset: 7, length: 3 });
        assert_eq!(of("bytes=-99"), ResolvedRange::Part { offset: 0, length: 10 });
        assert_eq!(of("bytes=10-"), ResolvedRange::Unsatisfiable);
        assert_eq!(of("bytes=-0"), ResolvedRange::Unsatisfiable);
        assert_eq!(resolve_range(None, 0), ResolvedRange::Whole);
        assert_eq!(
            resolve_range(Some(Range::Suffix { length: 1 }), 0),
            ResolvedRange::Unsatisfiable
        );
    }

    proptest! {
        #[test]
        fn resolved_range_is_within_the_file(
            first in 0_u64..2_000,
            last in proptest::option::of(0_u64..2_000),
            size in 0_u64..1_000,
        ) {
            let range = Range::Int { first, last: last.map(|last| last.max(first)) };
            if let ResolvedRange::Part { offset, length } = resolve_range(Some(range), size) {
                prop_assert!(length > 0 && offset + length <= size);
                let (at, most) = prefetch_range(Some(range));
                prop_assert!(at == offset && (most == 0 || most >= length));
            }
        }
    }
}
