//! The `PutFile` that an editor sends after everybody has left, when nobody sees its answer.
//!
//! Invariants:
//! - If it is refused, its author gets a notice, and its text is kept where `office::unsaved`
//!   allows that. The editor still gets the refusal, because the document has not changed.
//! - A copy replaces nothing. A repeated save adds neither a copy nor a notice.

mod held_body;

use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use http::HeaderMap;
use skep_metadata::state::limits::EDITOR_OVERDRAFT_BYTES;
use skep_metadata::wire::meta::v1::{Precondition, TokenRecord};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use self::held_body::HeldBody;
use super::put_file;
use crate::app::{App, Caller};
use crate::auth::token;
use crate::exchange::put_headers::DescribedUpload;
use crate::office::document::Document;
use crate::office::unsaved::{self, UnsavedCopy};
use crate::service::activity::refused_save;
use crate::service::paths::place::Place;

/// A last save with a token that was issued for editing its file. The token may have ended.
pub(super) struct LastSave<'a> {
    app: &'a App,
    id: EntryId,
    token: Arc<TokenRecord>,
}

impl<'a> LastSave<'a> {
    /// Returns `None` if nobody can have edited the file with this token.
    pub(super) fn of(app: &'a App, id: EntryId, secret: &Secret) -> Result<Option<Self>, Failure> {
        let view = app.service().metadata().system_stale();
        let token = view.shared_token(token::editor_hash(secret))?;
        let token = token.filter(|token| token.scopes.contains(&format!("node:{id}:rw")));
        Ok(token.map(|token| Self { app, id, token }))
    }

    /// Answers the save. `editor` is the outcome of its authentication.
    pub(super) async fn answer(
        &self,
        editor: Result<Caller, Failure>,
        headers: &HeaderMap,
        body: Body,
    ) -> Result<Response, Failure> {
        let editor = match editor {
            Ok(editor) => editor,
            Err(failure) => {
                self.report(None).await;
                return Err(failure);
            }
        };
        let mut body = HeldBody::read(body, editor.service().collected_size()).await?;
        let answer = Box::pin(self.save(&editor, headers, &mut body)).await;
        if !answer.as_ref().is_ok_and(|response| response.status().is_success()) {
            let copy =
                Box::pin(self.keep(&editor, headers, body)).await.unwrap_or_else(|failure| {
                    tracing::info!(%failure, "the text of a refused save is not kept");
                    None
                });
            self.report(copy).await;
        }
        answer
    }

    async fn save(
        &self,
        editor: &Caller,
        headers: &HeaderMap,
        body: &mut HeldBody,
    ) -> Result<Response, Failure> {
        let editor = editor.refreshed(&editor.context().continued()).await?;
        let document = Document::find(editor, self.id).await?;
        // A body that can be sent only once must not be spent on a hopeless attempt.
        if !body.is_whole() && document.obstacle().await?.is_some() {
            return Err(Failure::new(ErrorCode::Forbidden, "the file is locked or read-only"));
        }
        put_file::answer(&document, headers, body.send()?).await
    }

    async fn keep(
        &self,
        editor: &Caller,
        headers: &HeaderMap,
        mut body: HeldBody,
    ) -> Result<Option<Place>, Failure> {
        let mark = body.mark(&self.token.id);
        let found = unsaved::place_for_copy(editor, self.id, &mark).await?;
        let Some(UnsavedCopy { author, place }) = found else { return Ok(None) };
        let mut upload = DescribedUpload::of(headers)?;
        upload.request.condition =
            Some(Precondition { must_not_exist: true, ..Precondition::default() });
        upload.overdraft_bytes = EDITOR_OVERDRAFT_BYTES;
        match upload.store(&author, place.path(), body.send()?).await {
            // If the name is taken, an earlier attempt has stored these bytes.
            Err(failure) if failure.code != ErrorCode::PreconditionFailed => Err(failure),
            _ => Ok(Some(place)),
        }
    }

    async fn report(&self, copy: Option<Place>) {
        let told = Box::pin(refused_save::tell_author(self.app, &self.token, copy.as_ref())).await;
        if let Err(failure) = told {
            tracing::warn!(%failure, "the author of a refused save was not told");
        }
    }
}
