//! Says which contents a person's purge or policy may have taken. All others must come back.
//!
//! What was moved to another workspace can be read in the past, but a restore leaves it there.

use std::collections::BTreeSet;

use super::places::Area;
use super::steps::Content;

#[derive(Default)]
pub(super) struct Retention {
    /// The versions of files that may be in a recycle bin.
    recycled: BTreeSet<Content>,
    /// The contents that were deleted permanently.
    destroyed: BTreeSet<Content>,
    purged: BTreeSet<Content>,
    /// The contents that have ceased to be current at some place.
    superseded: BTreeSet<Content>,
    /// Those that did so days ago.
    aged: BTreeSet<Content>,
    has_policy: bool,
    /// The contents of the files that were moved out of an area.
    departed: BTreeSet<(Area, Content)>,
    /// The areas out of which a folder was moved.
    without_folder: BTreeSet<Area>,
}

impl Retention {
    /// Notes a deletion, which is permanent in the bucket.
    pub(super) fn delete(&mut self, area: Area, contents: Vec<Content>) {
        match area {
            Area::Bucket => self.destroy(contents),
            Area::Common | Area::Home(_) => self.recycled.extend(contents),
        }
    }

    pub(super) fn destroy(&mut self, contents: Vec<Content>) {
        self.destroyed.extend(contents);
    }

    /// Notes a move to another area. Between datasources, that deletes the source permanently.
    pub(super) fn depart(&mut self, area: Area, contents: Vec<Content>, is_folder: bool) {
        self.departed.extend(contents.iter().map(|content| (area, *content)));
        self.without_folder.extend(is_folder.then_some(area));
        self.destroy(contents);
    }

    pub(super) fn has_departed(&self, area: Area, content: Content) -> bool {
        self.departed.contains(&(area, content))
    }

    pub(super) fn has_lost_folder(&self, area: Area) -> bool {
        self.without_folder.contains(&area)
    }

    pub(super) fn empty_bins(&mut self) {
        self.destroyed.append(&mut self.recycled);
    }

    pub(super) fn purge(&mut self) {
        self.purged.append(&mut self.destroyed);
    }

    pub(super) fn supersede(&mut self, content: Content) {
        self.superseded.insert(content);
    }

    pub(super) fn pass_days(&mut self) {
        self.aged.append(&mut self.superseded);
    }

    pub(super) fn set_policy(&mut self) {
        self.has_policy = true;
    }

    /// Returns true if the past of an area may lack a content. Nobody gives the bucket a policy.
    pub(super) fn may_lack(&self, area: Area, content: Content) -> bool {
        self.purged.contains(&content)
            || (self.has_policy && area != Area::Bucket && self.aged.contains(&content))
    }
}
