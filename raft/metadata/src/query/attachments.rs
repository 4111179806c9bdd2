//! Reads the comments, private notes, watches and version labels of entries, for a move to another
//! datasource. The answers ignore all rights, and never reach a user.

use prost::Message;
use skep_placement::ids::EntryId;

use crate::keys::{
    ByIdKey, ClosedNameKey, MessageKey, NoteUserKey, Room, StampKey, TerminatedName, UserNoteKey,
    VersionKey, WatchKey,
};
use crate::state::access::reach::former_places;
use crate::state::files::{closed_name, path};
use crate::state::past::stays::Itinerary;
use crate::state::people::record_bytes;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::attachment::What;
use crate::wire::meta::v1::{
    Attachment, Attachments, AttachmentsPage, AttachmentsQuery, VersionLabel,
};

type Row = Result<Attachment, StateError>;

pub(super) fn page(
    state: &dyn ReadState,
    query: &AttachmentsQuery,
) -> Result<AttachmentsPage, StateError> {
    let stamp = read::get(state, &StampKey {})?.unwrap_or(0);
    let (mut page, mut bytes) = (AttachmentsPage { skip: query.skip, ..Default::default() }, 0);
    for id in query.entries.iter().take(limits::PAGE_MAX) {
        let entry = EntryId::try_from(id.as_ref()).unwrap_or_default();
        let mut found = Attachments { entry: id.clone(), ..Attachments::default() };
        let mut left = rows(state, entry).skip(page.skip as usize);
        while !query.places_only
            && bytes < limits::ATTACHMENTS_PAGE_BYTES
            && let Some(row) = left.next().transpose()?
        {
            bytes += row.encoded_len() + size_of::<Attachment>();
            page.skip = page.skip.saturating_add(1);
            found.rows.push(row);
        }
        if (query.places_only || !found.rows.is_empty())
            && let Some(located) = path::locate(state, entry)?
        {
            found.places = former_places::for_successor(state, &located, stamp)?;
            found.stays = Itinerary::of(state, entry)?.leaving_at(stamp);
            bytes += found.places.iter().map(Message::encoded_len).sum::<usize>();
            bytes += found.stays.iter().map(Message::encoded_len).sum::<usize>();
            let record = read::get(state, &ByIdKey { entry })?.unwrap_or_default();
            found.shares_ended_at = record.shares_ended_at;
            found.places_elsewhere = u32::try_from(record.places().earlier().len()).unwrap_or(0);
            page.found.push(found);
        }
        if bytes >= limits::ATTACHMENTS_PAGE_BYTES {
            break;
        }
        (page.entries_done, page.skip) = (page.entries_done + 1, 0);
    }
    Ok(page)
}

/// Iterates over an entry's attachments. Versions come last, because pruning can shift their
/// positions between two pages.
fn rows(state: &dyn ReadState, entry: EntryId) -> impl Iterator<Item = Row> {
    let attachment = |what| Attachment { what: Some(what), ..Attachment::default() };
    let comments = read::rows::<MessageKey>(state, &[&Room::Entry(entry)], Direction::Backward)
        .map(move |row| -> Row { Ok(attachment(What::Comment(row?.1))) });
    let watches =
        read::rows::<WatchKey>(state, &[&entry], Direction::Forward).map(move |row| -> Row {
            let (key, watch) = row?;
            Ok(Attachment { user: record_bytes(key.user), ..attachment(What::Watch(watch)) })
        });
    let notes =
        read::rows::<NoteUserKey>(state, &[&entry], Direction::Forward).map(move |row| -> Row {
            let NoteUserKey { user, namespace, .. } = row?.0;
            let key = UserNoteKey { user, namespace: TerminatedName(namespace.0.clone()), entry };
            let what = Some(What::PrivateNote(read::expect(state, &key)?));
            Ok(Attachment { user: record_bytes(user), namespace: namespace.0, what })
        });
    let mut previous = 0;
    let versions =
        read::rows::<VersionKey>(state, &[&entry], Direction::Backward).filter_map(move |row| {
            let labelled = row.map(|(_, version)| {
                // A hidden version stays with the source, whose past is the only one that shows it.
                if version.is_hidden() {
                    return None;
                }
                let (number, description) = (version.number, version.description);
                let label = VersionLabel { number, description, previous };
                previous = number;
                // Most files have one version without a description, and need no row.
                (number > 1 || !label.description.is_empty())
                    .then(|| attachment(What::Version(label)))
            });
            labelled.transpose()
        });
    let origin = crate::command::origin_of(state, entry).transpose();
    let origin = origin.map(|found| found.map(|origin| attachment(What::Origin(origin))));
    let closed = read::rows::<ClosedNameKey>(state, &[&entry], Direction::Forward)
        .map(move |row| -> Row { Ok(attachment(What::ClosedName(closed_name::message(row?)))) });
    comments.chain(closed).chain(watches).chain(notes).chain(origin).chain(versions)
}
