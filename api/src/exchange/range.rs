//! The `Range` header. Only a single byte range is supported. A request with several ranges or an
//! unknown unit gets the whole file.
//!
//! Source: RFC 9110, section 14.

use http::HeaderMap;
use http::header::RANGE;

/// A byte range as the client requested it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RangeRequest {
    /// From `first` to `last` inclusive, or to the end of the file.
    From { first: u64, last: Option<u64> },
    /// The given number of bytes at the end of the file.
    Last(u64),
}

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
pub(crate) fn parse_range(headers: &HeaderMap) -> Option<RangeRequest> {
    let mut values = headers.get_all(RANGE).iter();
    let (Some(value), None) = (values.next(), values.next()) else { return None };
    let (unit, set) = value.to_str().ok()?.split_once('=')?;
    if !unit.trim().eq_ignore_ascii_case("bytes") || set.contains(',') {
        return None;
    }
    let (first, last) = set.trim().split_once('-')?;
    let (first, last) = (first.trim(), last.trim());
    if first.is_empty() {
        return number(last).map(RangeRequest::Last);
    }
    let first = number(first)?;
    let last = if last.is_empty() { None } else { Some(number(last)?) };
    last.is_none_or(|last| last >= first).then_some(RangeRequest::From { first, last })
}

/// Parses a number that consists only of digits, without a sign or spaces.
fn number(text: &str) -> Option<u64> {
    text.bytes().all(|byte| byte.is_ascii_digit()).then(|| text.parse().ok())?
}

/// Resolves a range against a file of `size` bytes.
pub(crate) fn resolve_range(range: Option<RangeRequest>, size: u64) -> ResolvedRange {
    match range {
        None => ResolvedRange::Whole,
        Some(RangeRequest::From { first, .. }) if first >= size => ResolvedRange::Unsatisfiable,
        Some(RangeRequest::From { first, last }) => {
            let last = last.unwrap_or(u64::MAX).min(size - 1);
            ResolvedRange::Part { offset: first, length: last - first + 1 }
        }
        Some(RangeRequest::Last(0)) => ResolvedRange::Unsatisfiable,
        Some(RangeRequest::Last(_)) if size == 0 => ResolvedRange::Unsatisfiable,
        Some(RangeRequest::Last(bytes)) => {
            let length = bytes.min(size);
            ResolvedRange::Part { offset: size - length, length }
        }
    }
}

/// Returns the `(offset, length)` for which to fetch metadata before the file size is known. A
/// length of 0 means up to the end of the file.
pub(crate) fn prefetch_range(range: Option<RangeRequest>) -> (u64, u64) {
    match range {
        Some(RangeRequest::From { first, last }) => {
            (first, last.map_or(0, |last| (last - first).saturating_add(1)))
        }
        Some(RangeRequest::Last(_)) | None => (0, 0),
    }
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue, header};
    use proptest::prelude::{prop_assert, proptest};

    use super::{RangeRequest, ResolvedRange, parse_range, prefetch_range, resolve_range};

    fn of(value: &str) -> Option<RangeRequest> {
        let mut headers = HeaderMap::new();
        headers.insert(header::RANGE, HeaderValue::from_str(value).expect("a value"));
        parse_range(&headers)
    }

    #[test]
    fn only_single_byte_ranges_are_parsed() {
        assert_eq!(of("bytes=0-99"), Some(RangeRequest::From { first: 0, last: Some(99) }));
        assert_eq!(of("Bytes=5-"), Some(RangeRequest::From { first: 5, last: None }));
        assert_eq!(of("bytes=-7"), Some(RangeRequest::Last(7)));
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
        assert_eq!(resolve_range(Some(RangeRequest::Last(1)), 0), ResolvedRange::Unsatisfiable);
    }

    proptest! {
        #[test]
        fn resolved_range_is_within_the_file(
            first in 0_u64..2_000,
            last in proptest::option::of(0_u64..2_000),
            size in 0_u64..1_000,
        ) {
            let range = RangeRequest::From { first, last: last.map(|last| last.max(first)) };
            if let ResolvedRange::Part { offset, length } = resolve_range(Some(range), size) {
                prop_assert!(length > 0 && offset + length <= size);
                let (at, most) = prefetch_range(Some(range));
                prop_assert!(at == offset && (most == 0 || most >= length));
            }
        }
    }
}
