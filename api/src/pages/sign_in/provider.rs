//! The pages that lead to an organisation's OpenID provider and back.
//!
//! Invariant: a link can start only the browser's own sign-in. The provider may answer without
//! asking anything, so a sign-in for a client must start with a form of this site.

use axum::extract::{Path, Query, Request, State};
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use http::HeaderMap;
use http::header::SET_COOKIE;

use super::pages::Door;
use super::{SignInAttempt, SignInForm, local_path};
use crate::app::App;
use crate::connectors::code_flow::{CodeFlow, ProviderAnswer};
use crate::error_code::Failure;
use crate::exchange::site::Site;
use crate::exchange::wire::Context;
use crate::limits;
use crate::pages::web::form;
use crate::service::sign_in::SignInFor;

pub(super) async fn begin(
    State(app): State<App>,
    Path(name): Path<String>,
    site: Site,
    context: Context,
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
            let cookie = [(SET_COOKIE, site.flow_cookie(&flow.to_cookie(&app)))];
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
            let cookie = [(SET_COOKIE, site.flow_cookie(&flow.to_cookie(&app)))];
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
    let cookie = site.flow(&headers);
    let resumed = CodeFlow::of_cookie(&app, cookie, &name, &answer).and_then(|flow| {
        let (next, login_challenge) = (flow.next.clone(), flow.challenge.clone());
        let sent = SignInForm { next, login_challenge, ..SignInForm::default() };
        Ok((flow, sent.party(&app, &site, &mut door)?))
    });
    let (flow, party) = match resumed {
        Ok(resumed) => resumed,
        Err(failure) => return door.dead_end(failure),
    };
    let spent = AppendHeaders([(SET_COOKIE, site.flow_cookie(""))]);
    let attempt = SignInAttempt { app, site, door, party, context: context.continued() };
    let page = Box::pin(attempt.with_answer(&flow, &answer)).await;
    (spent, page.unwrap_or_else(|failure| attempt.door.password("", Some(failure)))).into_response()
}

impl SignInAttempt {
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
