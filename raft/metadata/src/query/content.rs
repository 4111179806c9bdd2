//! Resolves a byte range of a file to its inline bytes, or to the records of the chunks that cover
//! it.

use skep_placement::ids::{ContentId, VersionId};

use super::{Found, absence, absent, look_up_at, object, past};
use crate::keys::{self, ChunkKey, ContentKey, Descending, VersionByIdKey, VersionKey};
use crate::state::access::reach::Sight;
use crate::state::buckets::expiry;
use crate::state::buckets::object::ObjectName;
use crate::state::contents::{chunk, content, manifest};
use crate::state::files::entry;
use crate::state::files::path::Located;
use crate::state::past::{history, version_number};
use crate::state::{limits, object_id, read};
use crate::store::{Family, ReadState, StateError};
use crate::wire::meta::v1::{
    Absence, ContentAnswer, ContentQuery, ContentRecord, CurrentRecord, PlacedChunk, VersionRecord,
};

pub(super) fn content(sight: &Sight<'_>, query: &ContentQuery) -> Result<Found, StateError> {
    let state = sight.state;
    let mut answer = ContentAnswer::default();
    let content = if query.content == 0 {
        answer = match open(sight, query)? {
            Ok(opened) => opened,
            Err(absence) => return Ok(Found::Absence(absence)),
        };
        ContentId(answer.version.as_ref().map_or(0, |version| version.content))
    } else {
        ContentId(query.content)
    };
    answer.content = content.0;
    if query.content == 0 && query.offset == u64::MAX {
        return Ok(Found::Content(answer));
    }
    // An upload is not readable before its commit. A condemned content stays readable until it is
    // collected.
    let mut record = match read::get(state, &ContentKey { content })? {
        Some(record) if content::is_readable(&record) => record,
        Some(record) if query.is_upload && record.upload.is_some() => record,
        Some(_) | None if query.content != 0 => return Ok(absent(0)),
        Some(_) | None => {
            return Err(StateError::corrupt(format!(
                "a version refers to the missing content {content}"
            )));
        }
    };
    answer.verdict = record.verdict.take();
    if record.inlined {
        let bytes = state.get(Family::Inline, &keys::inline(content))?;
        answer.inlined = bytes.ok_or_else(|| {
            StateError::corrupt(format!("the bytes of inline content {content} are missing"))
        })?;
        answer.is_inlined = true;
        answer.key_version = record.key_version;
        return Ok(Found::Content(answer));
    }
    cover(state, content, &record, query, &mut answer)?;
    Ok(Found::Content(answer))
}

/// Begins the answer with the entry and the version that the query names.
fn open(
    sight: &Sight<'_>,
    query: &ContentQuery,
) -> Result<Result<ContentAnswer, Absence>, StateError> {
    let name = ObjectName::of(sight, query.path.as_ref().filter(|_| query.at == 0), false)?;
    let Some(name) = name else { return open_in_tree(sight, query) };
    if let Some(id) = object_id::of_version(&query.version) {
        return object::open(sight, &name, id);
    }
    let mut opened = open_in_tree(sight, query)?;
    match &mut opened {
        Ok(answer) => {
            answer.entry.get_or_insert_default().object_id.get_or_insert(object_id::NULL);
        }
        Err(absence) if query.version.is_empty() => object::add_marker(sight, &name, absence)?,
        Err(_) => {}
    }
    Ok(opened)
}

fn open_in_tree(
    sight: &Sight<'_>,
    query: &ContentQuery,
) -> Result<Result<ContentAnswer, Absence>, StateError> {
    let state = sight.state;
    let mut answer = ContentAnswer::default();
    let (located, trail) = match look_up_at(sight, query.path.as_ref(), query.at)? {
        Ok(found) => found,
        Err(absence) => return Ok(Err(absence)),
    };
    let depth = query.path.as_ref().map_or(0, |path| path.names.len());
    if located.is_folder() {
        return Ok(Err(absence(depth)));
    }
    if !trail.allows(sight.content_needs()) {
        return Ok(Err(Absence { forbidden: true, ..absence(depth) }));
    }
    // Where keys have no versions of their own, the current one is called `null`.
    let is_current = object_id::of_version(&query.version)
        .is_some_and(|id| id == object_id::NULL || id == located.current.object_id);
    let wanted =
        if query.at == 0 && !is_current { &query.version } else { &located.current.version };
    let is_past = query.at != 0 || query.was_listed;
    let with_hidden = query.with_hidden && query.at != 0;
    let found = version(sight, &located, wanted, is_past)?;
    let Some(version) = found.filter(|it| with_hidden || !it.is_hidden()) else {
        let pruned = query.at != 0 || history::had_version(sight, &located, wanted)?;
        return Ok(Err(Absence { unavailable_version: true, pruned, ..absence(depth) }));
    };
    // Security rules can test a file's size or time. Check them against the requested version
    // too, which may differ from the current one.
    if let Some((_, name)) = &located.place
        && version.version != located.current.version
    {
        let (size, mtime) = (version.size, version.mtime);
        let sent = CurrentRecord { size, mtime, ..located.current.clone() };
        if !sight.with_record(trail, name, &sent)?.allows(sight.content_needs()) {
            return Ok(Err(Absence { forbidden: true, ..absence(depth) }));
        }
    }
    answer.entry = Some(if query.at == 0 {
        let mut shown = entry::show(state, &located, false)?;
        if query.version.is_empty() {
            shown.expiry = expiry::notice(state, query.path.as_ref(), &located)?;
        }
        shown
    } else {
        let place = located.place.as_ref().map(|(parent, name)| (*parent, name.as_str()));
        past::show(place, &located.current)?
    });
    answer.version = Some(version);
    Ok(Ok(answer))
}

fn version(
    sight: &Sight<'_>,
    located: &Located,
    wanted: &[u8],
    is_past: bool,
) -> Result<Option<VersionRecord>, StateError> {
    let state = sight.state;
    if !is_past && (wanted.is_empty() || wanted == located.current.version.as_ref()) {
        let number = Descending(located.current.version_number);
        return read::expect(state, &VersionKey { entry: located.entry, number }).map(Some);
    }
    let Ok(version) = VersionId::try_from(wanted) else { return Ok(None) };
    let by_id = VersionByIdKey { entry: located.entry, version };
    let Some(number) = version_number::find(state, &by_id)? else { return Ok(None) };
    let key = VersionKey { entry: located.entry, number: Descending(number) };
    let version = read::expect(state, &key)?;
    Ok((is_past || sight.shows_version(located.entry, &version)?).then_some(version))
}

/// Fills in the chunks that cover the range.
fn cover(
    state: &dyn ReadState,
    content: ContentId,
    record: &ContentRecord,
    query: &ContentQuery,
    answer: &mut ContentAnswer,
) -> Result<(), StateError> {
    let end = match query.length {
        0 => record.size,
        length => query.offset.saturating_add(length).min(record.size),
    };
    if query.offset >= end {
        answer.first_offset = record.size;
        return Ok(());
    }
    let limit = match usize::try_from(query.chunks_max) {
        Ok(limit @ 1..=limits::CHUNKS_ANSWERED_MAX) => limit,
        Ok(_) | Err(_) => limits::CHUNKS_ANSWERED_MAX,
    };
    let first = manifest::part_of(state, content, record, query.offset)?;
    for number in first..manifest::parts(record) {
        let part = manifest::part(state, content, record, number)?;
        let mut offset = part.offset;
        for place in part.chunks {
            let next = offset + u64::from(place.length);
            if offset >= end {
                return Ok(());
            }
            if next > query.offset {
                if answer.chunks.len() == limit {
                    answer.more = true;
                    return Ok(());
                }
                if answer.chunks.is_empty() {
                    answer.first_offset = offset;
                }
                let chunk = chunk::stored_chunk(place.chunk)?;
                let record = read::expect(state, &ChunkKey { chunk })?;
                answer.chunks.push(PlacedChunk { chunk: place.chunk, record: Some(record) });
            }
            offset = next;
        }
    }
    Ok(())
}
