//! The pages that lead to an organisation's OpenID provider and back.
//!
//! Invariant: a link can start only the browser's own sign-in. The provider may answer without
//! asking anything, so a sign-in for a client must start with a form of this site.

use axum::extract::{Path, Query, Request, State};
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use http::header::SET_COOKIE;
use http::{HeaderMap, HeaderName};
use skep_ports::error_code::{ErrorCode, Failure};

use super::pages::Door;
use super::{SignInAttempt, SignInForm, local_path};
use crate::app::App;
use crate::connectors::code_flow::{CodeFlow, ProviderAnswer};
use crate::exchange::site::{FlowCookie, Site};
use crate::exchange::wire::Context;
use crate::limits;
use crate::pages::web::form;
use crate::service::sign_in::SignInFor;

pub(super) async fn begin(
    State(app): State<App>,
    Path(name): Path<String>,
    site: Site,
    context: Context,
    headers: HeaderMap,
    Query(sent): Query<SignInForm>,
) -> Response {
    let (mut flow, mut door) = (CodeFlow::new(&app, name), Door::at(&site));
    // A browser drops a cookie that is too long.
    if sent.next.len() <= limits::AUTHORIZATION_BYTES {
        flow.next.clone_from(&sent.next);
    }
    door.next = sent.next;
    match Box::pin(flow.begin(&app, &site.url, &context)).await {
        Ok(url) => {
            let cookie = cookies_for(&app, &site, &flow, site.flows(&headers));
            (cookie, Redirect::to(&url)).into_response()
        }
        Err(failure) => door.password("", Some(failure)),
    }
}

pub(super) async fn begin_for_client(
    State(app): State<App>,
    Path(name): Path<String>,
    site: Site,
    context: Context,
    headers: HeaderMap,
    request: Request,
) -> Response {
    let (mut flow, mut door) = (CodeFlow::new(&app, name), Door::at(&site));
    let sent = form::<SignInForm>(request).await;
    if let Err(failure) = sent.and_then(|sent| sent.party(&app, &site, &mut door)) {
        return door.dead_end(failure);
    }
    flow.challenge.clone_from(&door.challenge);
    let context = context.continued();
    match Box::pin(flow.begin(&app, &site.url, &context)).await {
        // The content security policy lets no form be redirected to another site.
        Ok(url) => {
            let cookie = cookies_for(&app, &site, &flow, site.flows(&headers));
            (cookie, door.forward(&url)).into_response()
        }
        Err(failure) => door.password("", Some(failure)),
    }
}

pub(super) async fn callback(
    State(app): State<App>,
    Path(name): Path<String>,
    site: Site,
    context: Context,
    headers: HeaderMap,
    Query(answer): Query<ProviderAnswer>,
) -> Response {
    let mut door = Door::at(&site);
    let mut others = site.flows(&headers);
    let found = others.iter().enumerate().find_map(|(position, cookie)| {
        Some((position, CodeFlow::of_cookie(&app, &cookie.value, &name, &answer)?))
    });
    let Some((position, flow)) = found else {
        let why = "this sign-in has expired, or began in another window; sign in again";
        return door.dead_end(Failure::new(ErrorCode::Unauthorized, why));
    };
    let sent = SignInForm {
        next: flow.next.clone(),
        login_challenge: flow.challenge.clone(),
        ..SignInForm::default()
    };
    let party = match sent.party(&app, &site, &mut door) {
        Ok(party) => party,
        Err(failure) => return door.dead_end(failure),
    };
    let spent =
        AppendHeaders([(SET_COOKIE, site.flow_cookie(&others.remove(position).suffix, ""))]);
    let attempt = SignInAttempt { app, site, door, party, context: context.continued() };
    let page = match Box::pin(attempt.second_try(&flow, &answer)).await {
        // The new cookie comes last, because it may have the name of the spent one.
        Ok(Some((flow, url))) => {
            let cookies = cookies_for(&attempt.app, &attempt.site, &flow, others);
            return (spent, cookies, Redirect::to(&url)).into_response();
        }
        Ok(None) => Box::pin(attempt.with_answer(&flow, &answer)).await,
        Err(failure) => Err(failure),
    };
    (spent, page.unwrap_or_else(|failure| attempt.door.password("", Some(failure)))).into_response()
}

/// Stores a sign-in in the browser, and drops the oldest others if there is no room for them.
fn cookies_for(
    app: &App,
    site: &Site,
    flow: &CodeFlow,
    others: Vec<FlowCookie>,
) -> AppendHeaders<Vec<(HeaderName, String)>> {
    let value = flow.to_cookie(app);
    let mut bytes = value.len();
    let mut lines = Vec::new();
    for other in others.into_iter().rev() {
        bytes += other.value.len();
        if bytes > limits::PROVIDER_COOKIES_BYTES {
            lines.push((SET_COOKIE, site.flow_cookie(&other.suffix, "")));
        }
    }
    lines.push((SET_COOKIE, site.flow_cookie(&flow.cookie_suffix(), &value)));
    AppendHeaders(lines)
}

impl SignInAttempt {
    /// Returns the flow that repeats a refused one, if any, and its address at the provider.
    async fn second_try(
        &self,
        flow: &CodeFlow,
        answer: &ProviderAnswer,
    ) -> Result<Option<(CodeFlow, String)>, Failure> {
        let again = flow.second_try(&self.app, answer, &self.context).await?;
        let Some(again) = again else { return Ok(None) };
        let url = again.begin(&self.app, &self.site.url, &self.context.continued()).await?;
        Ok(Some((again, url)))
    }

    async fn with_answer(
        &self,
        flow: &CodeFlow,
        answer: &ProviderAnswer,
    ) -> Result<Response, Failure> {
        let caller = flow.finish(&self.app, &self.site.url, answer, &self.context).await?;
        let progress =
            caller.service().begin_sign_in(caller.own()?, &self.party, caller.context()).await?;
        if progress.step.is_some() || !matches!(self.party, SignInFor::Browser) {
            return Ok(self.proceed(caller.login(), &progress));
        }
        // A browser withholds the session's cookie in a chain of redirects from another site.
        let cookie = [(SET_COOKIE, self.site.cookie(Some(&progress.token.secret)))];
        Ok((cookie, self.door.forward(local_path(&self.door.next))).into_response())
    }
}
