//! Reads a user's multipart uploads and their parts. The limits on their numbers bound an answer.

use skep_placement::ids::{ContentId, RecordId};

use crate::keys::{ContentPartsKey, MultipartKey};
use crate::state::buckets::multipart;
use crate::state::read;
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::multipart_query::What;
use crate::wire::meta::v1::{MultipartAnswer, MultipartQuery};

pub(super) fn answer(
    state: &dyn ReadState,
    query: &MultipartQuery,
) -> Result<MultipartAnswer, StateError> {
    let id = |bytes: &[u8]| RecordId::try_from(bytes).unwrap_or_default();
    let (owner, mut answer) = (id(&query.owner), MultipartAnswer::default());
    match &query.what {
        Some(What::Upload(upload)) => {
            answer.uploads.extend(read::get(state, &MultipartKey { owner, upload: id(upload) })?);
        }
        Some(What::Workspace(workspace)) => {
            for row in read::rows::<MultipartKey>(state, &[&owner], Direction::Forward) {
                let (_, mut upload) = row?;
                if upload.workspace == *workspace {
                    // A listing does not show the properties, which may be large.
                    if let Some(options) = &mut upload.options {
                        options.properties = None;
                    }
                    answer.uploads.push(upload);
                }
            }
        }
        Some(What::PartsOf(upload)) => {
            answer.parts = multipart::parts(state, &MultipartKey { owner, upload: id(upload) })?;
        }
        Some(What::LayoutOf(content)) => {
            let key = ContentPartsKey { content: ContentId(*content) };
            answer.parts = read::get(state, &key)?.unwrap_or_default().parts;
        }
        None => {}
    }
    Ok(answer)
}
