//! Searches the history of a name for a file's former versions.

use crate::keys::{HistoryKey, TerminatedName};
use crate::state::access::reach::Sight;
use crate::state::files::path::Located;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};

/// Returns true if the retained history shows that `version` was once current under the file's
/// present name. Searches a bounded number of rows, newest first.
pub(crate) fn had_version(
    sight: &Sight<'_>,
    located: &Located,
    version: &[u8],
) -> Result<bool, StateError> {
    let Some((parent, name)) = &located.place else { return Ok(false) };
    let name = TerminatedName(name.clone());
    for row in read::rows::<HistoryKey>(sight.state, &[parent, &name], Direction::Forward)
        .take(limits::HISTORY_ROWS_SEARCHED)
    {
        let (key, record) = row?;
        if key.until.0 <= sight.since() {
            break;
        }
        // A client may hold the version that was current when its cell ended, but no later one.
        let is_hidden = |it: u64| sight.was_closed(it) && sight.was_closed(key.until.0);
        if record.was.filter(|was| !is_hidden(was.changed_at)).is_some_and(|was| {
            was.version.as_ref() == version && was.entry.as_ref() == located.entry.0.as_slice()
        }) {
            return Ok(true);
        }
    }
    Ok(false)
}
