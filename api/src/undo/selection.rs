//! Decides which changes a request means, and whether the caller may choose them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Credential, CredentialKind, StatQuery, UndoPass, UndoQuery, answer, query,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{UndoRequest, limits};
use crate::app::Caller;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Authorized, WriteTree};
use crate::service::id_bytes;
use crate::service::paths::instant;
use crate::service::paths::place::Place;
use crate::service::people::identity::record_id;
use crate::service::people::outsiders::Outsiders;

/// The changes to undo. This is a stored format, so fields may only be added.
#[derive(Serialize, Deserialize)]
pub(super) struct UndoSelection {
    /// The user or link, or `None` for any.
    pub(super) author: Option<[u8; 16]>,
    credential: String,
    pub(super) since: u64,
    pub(super) until: u64,
    /// The workspace or folder, or an empty string.
    pub(super) path: String,
    /// The id of that folder, unless it is a root.
    within: Option<[u8; 16]>,
    pub(super) by_operator: bool,
}

impl UndoSelection {
    pub(super) async fn of_request(
        caller: &Caller,
        request: &UndoRequest,
    ) -> Result<Self, Failure> {
        let since = instant::parse(&request.since).map_err(|failure| failure.at("Since"))?;
        let until = match request.until.as_str() {
            "" => u64::MAX,
            text => instant::parse(text).map_err(|failure| failure.at("Until"))?,
        };
        if let Some(why) =
            fault_of(request).or_else(|| (until < since).then_some("Until: it is before Since"))
        {
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let mut selection = Self {
            author: None,
            credential: request.credential.clone(),
            since,
            until,
            path: request.path.clone(),
            within: None,
            by_operator: caller.who().is_operator() && caller.is_admin(),
        };
        selection.author = if selection.is_of_undo() {
            (!is_administrator(caller.who())).then(|| caller.user().0)
        } else {
            Some(author_of(caller, request)?.0)
        };
        selection.within = selection.folder(caller).await?;
        Ok(selection)
    }

    pub(super) fn is_of_undo(&self) -> bool {
        Credential::parse(&self.credential).is_some_and(|it| it.kind() == CredentialKind::Undo)
    }

    /// Resolves the path. For the operator, personal files are the author's.
    pub(super) fn place(&self, view: &SystemView, who: &SignedIn) -> Result<Place, Failure> {
        let path = self.path.parse()?;
        match self.author.filter(|_| self.by_operator) {
            Some(author) => Place::of_user(view, RecordId(author), path),
            None => Place::find(view, who, path),
        }
    }

    async fn folder(&self, caller: &Caller) -> Result<Option<[u8; 16]>, Failure> {
        if self.path.is_empty() {
            return Ok(None);
        }
        let place = self.place(caller.view(), caller.who())?;
        if place.is_workspace_root() {
            return Ok(None);
        }
        let stat =
            query::What::Stat(StatQuery { path: Some(place.entry()), ..StatQuery::default() });
        let mut proof: Authorized<WriteTree, Place> = if self.by_operator {
            Authorized::for_hand_over(caller.view(), place)?
        } else {
            Authorized::decide(caller.view(), Arc::clone(caller.who()), place)?
        };
        match caller.service().ask(&mut proof, stat, caller.context()).await? {
            answer::What::Entry(entry) => Ok(Some(record_id(&entry.entry).0)),
            _ => Err(Failure::not_found(&self.path)),
        }
    }

    /// Returns a query without scopes, which covers no changes yet.
    pub(super) fn query(&self, pass: UndoPass) -> UndoQuery {
        UndoQuery {
            pass: pass.into(),
            user: self.author.map(id_bytes).unwrap_or_default(),
            credential: Credential::parse(&self.credential),
            since: self.since,
            until: self.until,
            within: self.within.map(id_bytes).unwrap_or_default(),
            ..UndoQuery::default()
        }
    }
}

pub(super) fn is_administrator(who: &SignedIn) -> bool {
    who.identity().admin && who.identity().scopes.is_empty()
}

fn fault_of(request: &UndoRequest) -> Option<&'static str> {
    let credential =
        Credential::parse(&request.credential).filter(|it| it.kind() != CredentialKind::Editor);
    if credential.is_none() && !request.credential.is_empty() {
        Some("Credential: send password, token:ID, session:ID or undo:ID")
    } else if !request.link.is_empty() && (credential.is_some() || !request.by.is_empty()) {
        Some("Link: send it without By and Credential")
    } else {
        (request.path.len() > limits::PATH_BYTES)
            .then_some("Path: it is too long; choose a folder further up")
    }
}

fn author_of(caller: &Caller, request: &UndoRequest) -> Result<RecordId, Failure> {
    let view = caller.view();
    let outsiders = Outsiders::of(view, caller.who())?;
    if !request.link.is_empty() {
        // The link may have been deleted, to stop the damage.
        return match request.link.parse::<RecordId>() {
            // Like an unknown id, this one selects no change.
            Ok(id) if outsiders.include(id)? => Ok(RecordId(caller.service().draw_id())),
            Ok(link) if view.user(link)?.is_none() => Ok(link),
            _ => Err(Failure::new(ErrorCode::NotFound, "Link: this is not the id of a link")),
        };
    } else if request.by.is_empty() {
        return Ok(caller.user());
    }
    let user = view.user_by_login(&request.by)?.map(|user| record_id(&user.id));
    let needs_administrator = request.path.is_empty() || !request.credential.is_empty();
    if user != Some(caller.user()) && needs_administrator && !is_administrator(caller.who()) {
        let why =
            "you can undo another person's changes only in a folder; send Path, and no Credential";
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    let by_id = match request.by.parse() {
        Ok(id) if view.user(id)?.is_some() || view.is_retired(id)? => Some(id),
        Ok(_) | Err(_) => None,
    };
    match user.or(by_id) {
        Some(id) if !outsiders.include(id)? => Ok(id),
        Some(_) | None => {
            Err(Failure::new(ErrorCode::NotFound, format!("there is no user named {}", request.by)))
        }
    }
}
