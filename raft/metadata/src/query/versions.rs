//! Lists the versions of a file, newest first.

use super::{Found, absent, look_up, page};
use crate::keys::{Descending, VersionByIdKey, VersionKey};
use crate::state::access::reach::Sight;
use crate::state::files::entry;
use crate::state::past::version_number;
use crate::state::read;
use crate::store::StateError;
use crate::wire::meta::v1::{VersionPage, VersionRecord, VersionsQuery};

pub(super) fn versions(sight: &Sight<'_>, query: &VersionsQuery) -> Result<Found, StateError> {
    let state = sight.state;
    let located = match look_up(sight, query.path.as_ref())? {
        Ok(located) => located,
        Err(absence) => return Ok(Found::Absence(absence)),
    };
    if located.is_folder() {
        return Ok(absent(query.path.as_ref().map_or(0, |path| path.names.len())));
    }
    let limit = page(query.limit);
    let named = match query.before_version.as_ref().try_into() {
        Ok(version) => {
            version_number::find(state, &VersionByIdKey { entry: located.entry, version })?
        }
        Err(_no_id) => None,
    };
    let newest = named.unwrap_or(query.before).checked_sub(1).unwrap_or(u64::MAX);
    let from = VersionKey { entry: located.entry, number: Descending(newest) };
    let rows = read::rows_from(state, &[&located.entry], &from).map(
        |row: Result<(VersionKey, VersionRecord), StateError>| row.map(|(_, version)| version),
    );
    let rows = rows.filter(|row| {
        !row.as_ref().is_ok_and(|version| version.is_placeholder || version.is_hidden())
    });
    let mut versions = Vec::new();
    let moved = sight.moved_past(located.entry)?;
    for version in rows {
        let version = version?;
        match &moved {
            _ if sight.hides_as_closed(located.entry, &version)? => continue,
            _ if version.ended_in.is_some() && !sight.shows_version(located.entry, &version)? => {
                continue;
            }
            _ if version.ended_in.is_some() => {}
            // An older one may have ended in another place.
            Some(past) if !past.shows_version(&version)? => continue,
            None if sight.hides_draft(&version) => continue,
            None if !sight.was_current_since(located.entry, &version)? => break,
            Some(_) | None => {}
        }
        if !sight.hides_by_rule(&located, &version)? {
            versions.push(version);
        }
        if versions.len() > limit {
            break;
        }
    }
    let more = versions.len() > limit;
    versions.truncate(limit);
    Ok(Found::Versions(VersionPage {
        entry: Some(entry::show(state, &located, false)?),
        versions,
        more,
    }))
}
