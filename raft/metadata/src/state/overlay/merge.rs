//! Applies pending changes to the rows of a scan.

use std::cmp::Ordering;
use std::iter::Peekable;

use bytes::Bytes;

use crate::store::{Direction, Row, Rows, StateError};

/// Merges changes into a scan. `base` must be sorted in `direction`, and `changed` in ascending
/// order.
pub(super) fn merged<'a>(
    base: Rows<'a>,
    changed: impl DoubleEndedIterator<Item = ChangedRow> + 'a,
    direction: Direction,
) -> Rows<'a> {
    let base = base.peekable();
    match direction {
        Direction::Forward => Box::new(MergedRows { base, changed: changed.peekable(), direction }),
        Direction::Backward => {
            Box::new(MergedRows { base, changed: changed.rev().peekable(), direction })
        }
    }
}

/// A key and its new value, or `None` for a deletion.
type ChangedRow = (Bytes, Option<Bytes>);

/// An iterator over the base rows with the changes applied.
struct MergedRows<'a, C: Iterator<Item = ChangedRow>> {
    base: Peekable<Rows<'a>>,
    changed: Peekable<C>,
    direction: Direction,
}

impl<C: Iterator<Item = ChangedRow>> Iterator for MergedRows<'_, C> {
    type Item = Result<Row, StateError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let order = match (self.base.peek(), self.changed.peek()) {
                (None, None) => return None,
                (Some(Err(_)), _) | (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (Some(Ok((base, _))), Some((changed, _))) => match self.direction {
                    Direction::Forward => base.cmp(changed),
                    Direction::Backward => changed.cmp(base),
                },
            };
            if order == Ordering::Less {
                return self.base.next();
            }
            if order == Ordering::Equal {
                self.base.next();
            }
            if let Some((key, Some(value))) = self.changed.next() {
                return Some(Ok((key, value)));
            }
        }
    }
}
