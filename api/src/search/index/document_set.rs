//! A set of the documents of one segment, with one bit for each.

use tantivy::DocId;
use tantivy::postings::BlockSegmentPostings;

/// A set of documents. Sets are combined only with others of the same segment.
#[derive(Clone, Debug)]
pub(super) struct DocumentSet(Vec<u32>);

impl DocumentSet {
    pub(super) fn empty(documents: u32) -> Self {
        Self(vec![0; documents.div_ceil(u32::BITS) as usize])
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.iter().all(|bits| *bits == 0)
    }

    pub(super) fn count(&self) -> u32 {
        self.0.iter().map(|bits| bits.count_ones()).sum()
    }

    pub(super) fn insert(&mut self, document: DocId) {
        self.0[(document / u32::BITS) as usize] |= 1 << (document % u32::BITS);
    }

    pub(super) fn insert_all(&mut self, mut postings: BlockSegmentPostings) {
        while !postings.docs().is_empty() {
            postings.docs().iter().for_each(|document| self.insert(*document));
            postings.advance();
        }
    }

    pub(super) fn remove(&mut self, document: DocId) {
        self.0[(document / u32::BITS) as usize] &= !(1 << (document % u32::BITS));
    }

    pub(super) fn ascending(&self) -> Vec<DocId> {
        let mut documents = Vec::new();
        self.for_each(|document| documents.push(document));
        documents.reverse();
        documents
    }

    pub(super) fn contains(&self, document: DocId) -> bool {
        self.0[(document / u32::BITS) as usize] & 1 << (document % u32::BITS) != 0
    }

    pub(super) fn unite(&mut self, other: &Self) {
        self.0.iter_mut().zip(&other.0).for_each(|(own, other)| *own |= other);
    }

    pub(super) fn intersect(&mut self, other: &Self) {
        self.0.iter_mut().zip(&other.0).for_each(|(own, other)| *own &= other);
    }

    pub(super) fn subtract(&mut self, other: &Self) {
        self.0.iter_mut().zip(&other.0).for_each(|(own, other)| *own &= !other);
    }

    /// Visits the documents from the last to the first.
    pub(super) fn for_each(&self, mut visit: impl FnMut(DocId)) {
        for (place, mut bits) in self.0.iter().copied().enumerate().rev() {
            let place = u32::try_from(place).expect("document ids have 32 bits");
            while let Some(highest) = bits.checked_ilog2() {
                visit(place * u32::BITS + highest);
                bits ^= 1 << highest;
            }
        }
    }
}
