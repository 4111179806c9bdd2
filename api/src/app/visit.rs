//! Lets a visitor in to a link, for the page, for WebDAV and for Cells' clients alike.
//!
//! Invariant: the answer is the same whether a link is unknown, not yet open, expired, out of
//! downloads, only for other recipients, or has lost its target. It is given before any password is
//! asked for.
//!
//! Invariant: a link's target is looked up at the expense of the link's account. Visitors without a
//! session first wait for their address, which has one lookup at a time. They do not count as the
//! account's requests in flight, or else the address of an ended link could close all the others.

use std::sync::Arc;

use ring::digest::{SHA256, digest};
use skep_admission::Limit;
use skep_admission::budget::network_of;
use skep_admission::fair_queue::Turn;
use skep_admission::fair_share::{self, Meter};
use skep_metadata::state::rights::{self, Facts, Identity};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{LinkRecord, WorkspaceRecord, WorkspaceRoot};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;
use tokio::time::timeout_at;

use crate::app::{App, Caller};
use crate::auth::authenticator::{LinkSession, SignInContext, SignedIn};
use crate::auth::{sign_in_queue, time_bounds};
use crate::limits;
use crate::request::account;
use crate::request::context::RequestContext;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;
use crate::service::sharing::visitors::LinkRequest;
use crate::service::sharing::{link_ended, recipients, roots};

/// The unverified parts of a request with which a visitor arrives.
#[derive(Clone, Copy, Default)]
pub(crate) struct Arrival<'a> {
    /// The hash of the link, followed by the id of a named recipient if the visitor is one.
    pub(crate) hash: &'a str,
    /// The token of an earlier visit. Empty if there is none.
    pub(crate) token: &'a str,
    pub(crate) password: Option<&'a Secret>,
    /// True if a file's content or page may be requested. Such a request may be repeating the
    /// link's last allowed download, so its handler must check the limit.
    pub(crate) wants_content: bool,
    /// True for a client that is not expected to keep cookies.
    pub(crate) is_webdav: bool,
    /// True if a page of another site has made a browser send the request in the background.
    pub(crate) is_embedded: bool,
}

/// A link that is open now.
pub(crate) struct OpenLink {
    pub(crate) share: WorkspaceRecord,
    pub(crate) settings: LinkRecord,
    pub(crate) root: WorkspaceRoot,
    pub(crate) label: String,
    /// The path segment after `/public/` through which the visitor came.
    pub(crate) address: String,
    recipient: Option<RecordId>,
    /// The rights that the link grants, limited to those that its owner still has.
    rights: u32,
}

impl OpenLink {
    pub(crate) fn allows(&self, right: u32) -> bool {
        self.rights & right != 0
    }

    pub(crate) fn is_limited(&self) -> bool {
        self.settings.downloads_max != 0
    }
}

/// A visitor who has been let in.
pub(crate) struct Visit {
    pub(crate) caller: Caller,
    pub(crate) link: OpenLink,
    pub(crate) session: LinkSession,
    /// True if the visitor came with a valid token.
    pub(crate) has_returned: bool,
}

impl Visit {
    /// Finds the link and checks its password. Fails with `Unauthorized` if the password is
    /// missing.
    pub(crate) async fn begin(
        app: &App,
        arrival: Arrival<'_>,
        context: &RequestContext,
    ) -> Result<Self, Failure> {
        let service = app.service();
        let turn = wait_if_new(app, arrival, context).await?;
        let context = &context.continued();
        let view = service.metadata().system(context.deadline()).await?;
        let known = session_of(app, &view, arrival)?;
        let (remote, is_embedded) = (context.remote, arrival.is_embedded);
        let request = LinkRequest { remote, link: arrival.hash, is_embedded };
        // The rate limit also applies to existing links, or else it would reveal which guesses are
        // wrong.
        if known.is_none() {
            service.visitors().misses.check(request)?;
        }
        let mut link = None;
        if let Some(share) = view.link_by_hash(recipients::hash_of(arrival.hash))? {
            let payer = view.account_of(&Identity::of_link(record_id(&share.id), 0))?;
            let may_resume = known.is_some() && arrival.wants_content;
            let opening = Box::pin(async {
                let link = open(app, &view, share, arrival.hash, context).await?;
                if let Some(open) = link.as_ref().filter(|link| link.is_limited() && !may_resume)
                    && service.downloads_of(&open.share, context).await?
                        >= open.settings.downloads_max
                {
                    return Ok(None);
                }
                Ok::<_, Failure>(link)
            });
            link = if known.is_some() {
                account::admit(payer).await?;
                opening.await?
            } else {
                Meter::of_account(service.metadata().shares(), payer).run(opening).await?
            };
        }
        drop(turn);
        let Some(link) = link else {
            service.visitors().misses.count(request);
            return Err(link_ended());
        };
        let session = match known {
            Some(session) => session,
            None => new_session(app, &view, &link, arrival, context).await?,
        };
        // All visitors of a link share one identity, so drop the idempotency key. Otherwise one
        // visitor's request could be mistaken for a retry of another's.
        let caller = app.caller_for(SignedIn::of_link(session), view, &context.aside()).await?;
        Ok(Self { caller, link, session, has_returned: known.is_some() })
    }

    /// Returns the path of an entry in the link's workspace.
    pub(crate) fn path(&self, below: &UserPath) -> Result<UserPath, Failure> {
        UserPath::default().child(&self.link.share.slug)?.descendant(below.names())
    }

    /// Like [`Visit::path`], but on a link to a file the empty path stands for that file.
    pub(crate) fn target(&self, below: &UserPath) -> Result<UserPath, Failure> {
        if self.link.root.is_file && below.names().is_empty() {
            return self.path(&below.child(&self.link.root.name)?);
        }
        self.path(below)
    }
}

/// Returns the session of a visitor who has a valid token for this address of the link.
fn session_of(
    app: &App,
    view: &SystemView,
    arrival: Arrival<'_>,
) -> Result<Option<LinkSession>, Failure> {
    let Some(session) = LinkSession::of_token(arrival.token, app.service(), view)? else {
        return Ok(None);
    };
    let found = view.link_by_hash(recipients::hash_of(arrival.hash))?;
    let is_for_it = found.is_some_and(|share| {
        record_id(&share.id) == session.link
            && recipient_at(&share, arrival.hash) == session.recipient
    });
    Ok(is_for_it.then_some(session))
}

/// Makes a visitor without a session wait for their address. This decides no rights, so a stale
/// view is enough.
async fn wait_if_new(
    app: &App,
    arrival: Arrival<'_>,
    context: &RequestContext,
) -> Result<Option<Turn>, Failure> {
    if let Ok(Some(_)) = session_of(app, &app.service().metadata().system_stale(), arrival) {
        return Ok(None);
    }
    fair_share::pause_as_stranger().await;
    let turn = sign_in_queue::turn(app.arrivals(), network_of(context.remote));
    let busy = |_elapsed| {
        let why = "too many visits from your address are in progress; try again";
        Failure::overloaded(Limit::LinkArrivals, why)
    };
    timeout_at(context.continued().deadline(), turn).await.map_err(busy)?.map(Some)
}

async fn open(
    app: &App,
    view: &SystemView,
    share: WorkspaceRecord,
    address: &str,
    context: &RequestContext,
) -> Result<Option<OpenLink>, Failure> {
    let Some((settings, root)) = share.link.clone().zip(share.roots.first().cloned()) else {
        return Ok(None);
    };
    let recipient = recipient_at(&share, address);
    if recipient.is_none() && (settings.only_recipients || address != settings.hash) {
        return Ok(None);
    }
    let Some(mut found) = roots::located(app.service(), &share, &root, context).await? else {
        return Ok(None);
    };
    let now_micros = app.authenticator().now_micros(view)?;
    let facts = Facts { request: Arc::clone(&context.facts), now_micros };
    let who = Identity::of_link(record_id(&share.id), settings.revision);
    let target = found.target(DatasourceId(root.datasource));
    let rights = rights::rights_on(view, &who, &facts, &share, &target)?;
    if rights == 0 || !time_bounds::is_in_period(app.service(), view, &share)? {
        return Ok(None);
    }
    let name = found.names.pop().filter(|_| settings.label_follows_name);
    let label = name.unwrap_or_else(|| share.label.clone());
    Ok(Some(OpenLink {
        share,
        settings,
        root,
        label,
        address: address.to_owned(),
        recipient,
        rights,
    }))
}

/// Returns the named recipient who has this address.
fn recipient_at(share: &WorkspaceRecord, address: &str) -> Option<RecordId> {
    let link = share.link.as_ref()?;
    let found = link.recipients.iter().find(|one| recipients::address_of(link, one) == address)?;
    Some(record_id(&found.id))
}

async fn new_session(
    app: &App,
    view: &SystemView,
    link: &OpenLink,
    arrival: Arrival<'_>,
    context: &RequestContext,
) -> Result<LinkSession, Failure> {
    let (id, settings) = (record_id(&link.share.id), &link.settings);
    if !settings.password_phc.is_empty() {
        let password = arrival.password.ok_or_else(password_needed)?;
        context.asked_as(&Identity::of_link(id, 0).login);
        let asking = SignInContext { view, remote: context.remote };
        app.authenticator().check_link_password(id, settings, password, asking).await?;
    }
    let mut visitor = app.service().draw_id();
    // A WebDAV client keeps no cookie and reads a file in many ranges. If the link has no download
    // limit, derive the visitor's id from the client's address and user agent, so that these ranges
    // count as one download.
    if arrival.is_webdav && !link.is_limited() {
        let client = format!("{} {} {}", link.address, context.remote, context.facts.user_agent);
        visitor.copy_from_slice(&digest(&SHA256, client.as_bytes()).as_ref()[..16]);
    }
    let lifetime = limits::LINK_SESSION_LIFETIME.as_secs() * 1_000_000;
    let expires_at = app.authenticator().now_micros(view)? + lifetime;
    Ok(LinkSession {
        link: id,
        visitor,
        revision: settings.revision,
        expires_at,
        recipient: link.recipient,
    })
}

pub(crate) fn password_needed() -> Failure {
    Failure::new(ErrorCode::Unauthorized, "This link needs a password.")
}
