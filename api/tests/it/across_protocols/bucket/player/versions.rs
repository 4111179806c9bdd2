//! S3 lists exactly the versions and markers of the oracle, and serves each under a lasting id.

use super::BucketPlayer;
use crate::across_protocols::bucket::requests::Listed;
use crate::across_protocols::bucket::steps::{Key, Who};
use crate::across_protocols::checks::{Fault, Property};
use crate::across_protocols::protocols::Selector;

impl BucketPlayer<'_> {
    pub(super) async fn check_versions(&mut self) -> Result<(), Fault> {
        let admin = self.client(Who::Administrator);
        let mut listed = admin.list_versions().await;
        // The old versions of a plain bucket are those of its files, which the snapshots have.
        listed.retain(|it| it.is_latest || self.oracle.is_versioned);
        for key in Key::ALL {
            let rows = Vec::from_iter(listed.iter().filter(|it| it.key == key.text()));
            let is_same = self.learn_ids(key, &rows);
            let stack = &self.oracle.stacks[&key];
            Property::Versions.require(is_same, || format!("{rows:?} is not {stack:?}"))?;
            let mut reads = vec![(Selector::Current, self.oracle.current(key))];
            for (row, version) in rows.iter().zip(stack) {
                self.ids.extend(version.content.map(|it| ((key, row.id.clone()), it)));
                reads.push((Selector::Version(row.id.clone()), version.content));
            }
            for (selector, content) in reads {
                let got = admin.read(&key.path(), &selector).await;
                Property::Versions.require(got == content.as_slice(), || {
                    format!("{selector:?} of {key:?} is {content:?}, but yields {got:?}")
                })?;
            }
        }
        Ok(())
    }

    /// Gives new versions their listed ids. Returns false if the listing differs in anything else.
    fn learn_ids(&mut self, key: Key, rows: &[&Listed]) -> bool {
        let stack = self.oracle.stack(key);
        rows.len() == stack.len()
            && rows.iter().zip(stack).enumerate().all(|(index, (row, version))| {
                *version.id.get_or_insert_with(|| row.id.clone()) == row.id
                    && row.is_marker == version.content.is_none()
                    && row.is_latest == (index == 0)
            })
    }
}
