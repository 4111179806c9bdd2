//! The caller's own public links, as shares of the OCS API.

mod card;
mod form;

use axum::body::Body;
use http::request::Parts;
use serde_json::{Value, json};
use skep_admission::fair_share::pause;
use skep_metadata::keys::OwnedKind;
use skep_metadata::wire::meta::v1::Entry;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use self::card::{Cards, number_of};
use self::form::LinkForm;
use crate::app::{App, Caller};
use crate::exchange::site::Site;
use crate::limits;
use crate::request::app_call::LinkCall;
use crate::request::body::read_whole;
use crate::request::context::RequestContext;
use crate::service::files::listing::ListRequest;
use crate::service::files::tree::{StatRequest, entry_id, is_folder};
use crate::service::paths::user_path::UserPath;
use crate::service::sharing::roots::Selected;
use crate::service::sharing::{Share, links, no_share, reread, viewer};
use crate::service::sync_folder::SyncFolder;

/// The `shareType` of a public link.
const PUBLIC_LINK: u32 = 3;

/// The bits of a share's `permissions` that a link can have.
const MAY_READ: u32 = 1;
const MAY_CREATE: u32 = 4;

/// The text that stands for a link's password. Apps send it back when they change something else.
const SAME_PASSWORD: &str = "(a password is set)";

pub(super) async fn serve(
    app: &App,
    call: LinkCall<'_>,
    parts: &Parts,
    body: Body,
    context: &RequestContext,
) -> Result<Value, Failure> {
    let caller = app.caller(&parts.headers, context).await?;
    let _has_account = viewer(&caller)?;
    let body = read_whole(body, limits::XML_BODY_BYTES).await?;
    // The client decides how long its body takes, and may have lost its rights meanwhile.
    let caller = caller.refreshed(&caller.context().continued()).await?.with_body(&body);
    let form = LinkForm::parse(parts.uri.query().unwrap_or_default(), &body)?;
    // A revocation must work while the personal files do not, so it does not wait for this.
    let cards = async {
        let folder = SyncFolder::of(&caller).await?;
        Ok::<_, Failure>(Cards { folder, site: Site::of(parts, app).url })
    };
    match call {
        LinkCall::List => list(&caller, &cards.await?, &form).await,
        LinkCall::Create => save(&caller, &cards.await?, None, &form).await,
        LinkCall::Change(number) => {
            let link = numbered(&caller, number)?;
            save(&caller, &cards.await?, Some(&link), &form).await
        }
        LinkCall::Read(number) => {
            let link = numbered(&caller, number)?;
            let caller = caller.admitted_as("GET", &format!("/a/share/link/{}", link.id()))?;
            let card = cards.await?.of(&caller, &link).await?.ok_or_else(no_share)?;
            Ok(json!([card]))
        }
        LinkCall::Delete(number) => {
            let link = numbered(&caller, number)?;
            let caller = caller.admitted_as("DELETE", &format!("/a/share/link/{}", link.id()))?;
            link.delete(&caller).await?;
            Ok(json!([]))
        }
    }
}

fn numbered(caller: &Caller, number: &str) -> Result<Share, Failure> {
    let number: u32 = number.parse().ok().ok_or_else(no_share)?;
    let mut ids = caller.view().owned(caller.user(), OwnedKind::Link)?;
    ids.retain(|id| number_of(*id) == number);
    match ids[..] {
        [] => Err(no_share()),
        [id] => own_link(caller, id)?.ok_or_else(no_share),
        _ => Err(Failure::new(ErrorCode::Conflict, "two links have this number; use the web page")),
    }
}

/// Reads a share if it is a link of the caller's. Nobody else may learn its address.
fn own_link(caller: &Caller, id: RecordId) -> Result<Option<Share>, Failure> {
    let found = Share::read_for(caller.view(), id, &viewer(caller)?.subjects)?;
    Ok(found.filter(|share| share.is_link() && share.owner() == caller.user()))
}

async fn save(
    caller: &Caller,
    cards: &Cards,
    was: Option<&Share>,
    form: &LinkForm,
) -> Result<Value, Failure> {
    let now = caller.facts().now_micros;
    let request = if let Some(was) = was {
        // Without a card, a change that took effect would seem to have failed.
        cards.of(caller, was).await?.ok_or_else(no_share)?;
        form.applied_to(&was.record, was.record.roots.iter().all(|root| !root.is_file), now)?
    } else {
        form.check_type()?;
        let path = cards.folder.resolve(&form.text("path").unwrap_or_default().parse()?)?;
        let entry = stat(caller, &path).await?;
        let request = form.applied_to(&Default::default(), is_folder(&entry), now)?;
        links::LinkRequest { roots: vec![Selected { uuid: String::new(), path }], ..request }
    };
    let id = Box::pin(links::put(caller, was, request, "")).await?;
    let (caller, link) = reread(caller, id).await?;
    cards.of(&caller, &link).await?.ok_or_else(no_share)
}

async fn list(caller: &Caller, cards: &Cards, form: &LinkForm) -> Result<Value, Failure> {
    let ids = match form.text("path").filter(|path| !path.is_empty()) {
        _ if form.flag("shared_with_me")? == Some(true) => Vec::new(),
        None => caller.view().owned(caller.user(), OwnedKind::Link)?,
        Some(shown) => {
            let path = cards.folder.resolve(&shown.parse()?)?;
            if path.slug().is_none() {
                Vec::new()
            } else if form.flag("subfiles")? == Some(true) {
                shares_in(caller, &path).await?
            } else {
                shares_of(caller, &path, &stat(caller, &path).await?)?
            }
        }
    };
    let mut size = caller.service().collected_size();
    let mut found = Vec::new();
    for id in ids {
        pause().await;
        if let Some(link) = own_link(caller, id)?
            && let Some(card) = cards.of(caller, &link).await?
        {
            size.add(limits::CARD_ROW_BYTES + card.to_string().len())?;
            found.push(card);
        }
    }
    Ok(found.into())
}

/// Returns the shares of a folder's members.
async fn shares_in(caller: &Caller, path: &UserPath) -> Result<Vec<RecordId>, Failure> {
    let proof = caller.at(path)?;
    let mut folder =
        caller.service().open_folder(proof, ListRequest::default(), caller.context()).await?;
    let mut ids = Vec::new();
    while let Some(page) = folder.next_page().await? {
        for entry in page {
            ids.extend(shares_of(caller, &path.child(&entry.name)?, &entry)?);
        }
    }
    Ok(ids)
}

fn shares_of(caller: &Caller, path: &UserPath, entry: &Entry) -> Result<Vec<RecordId>, Failure> {
    Ok(caller.view().workspaces_at(caller.place(path.clone())?.datasource(), entry_id(entry))?)
}

async fn stat(caller: &Caller, path: &UserPath) -> Result<Entry, Failure> {
    caller.service().stat(caller.at(path)?, StatRequest::default(), caller.context()).await
}
