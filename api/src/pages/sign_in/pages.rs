//! The HTML of the sign-in pages. It contains no script, and all input is escaped.

use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY, REFRESH, RETRY_AFTER,
};
use maud::{DOCTYPE, Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use crate::app::refusals::Refused;
use crate::auth::steps::SignInStep;
use crate::auth::totp::Seed;
use crate::connectors::{Connector, OUTAGE};
use crate::exchange::site::Site;
use crate::limits;
use crate::pages::language::{self, text, text_with};
use crate::pages::organisation;

/// Browsers apply `form-action` to the redirect after a form, so the policy must also allow the
/// addresses of the OAuth clients.
const POLICY: &str = "default-src 'none'; img-src 'self' data:; \
                      form-action 'self' http://localhost:* http://127.0.0.1:* cellsauth:; \
                      base-uri 'none'; frame-ancestors 'none'";

/// The frame around all sign-in pages, and the values that their forms pass on.
#[derive(Default)]
pub(super) struct Door {
    host: String,
    /// The page to open afterwards.
    pub(super) next: String,
    /// The request of the OAuth client, if the user signs in for one.
    pub(super) challenge: String,
    pub(super) client: Option<&'static str>,
    /// The description of the sync client, if the user signs in for one.
    pub(super) device: Option<String>,
    /// True if the user has just chosen a password.
    pub(super) has_new_password: bool,
}

/// The contents of the form for one step.
pub(super) struct StepForm<'a> {
    pub(super) login: &'a str,
    pub(super) ticket: &'a Secret,
    pub(super) recovery_codes: &'a [String],
}

impl Door {
    pub(super) fn at(site: &Site) -> Self {
        let host = site.url.split_once("://").unwrap_or_default().1.to_owned();
        Self { host, ..Self::default() }
    }

    pub(super) fn password(&self, login: &str, failure: Option<Failure>) -> Response {
        let card = html! {
            @if self.has_new_password {
                p.note role="status" {
                    (text("Your password is set. You can sign in with it now."))
                }
            }
            @if let Some(client) = self.client {
                p.note { (text_with("Sign in to give {0} access to your files.", client)) }
            }
            @if let Some(device) = &self.device {
                p.note.warn {
                    (text_with("Sign in to give {0} access to your files.", device)) " "
                    (text("Stop if somebody sent you this link."))
                }
            }
            (self.providers())
            form method="post" action="/login" aria-label=(text("Sign in")) {
                (self.destination())
                (username(login))
                .field {
                    label for="password" { (text("Password")) }
                    input #password name="password" type="password" required
                        autocomplete="current-password" autofocus[!login.is_empty()];
                    a.beside href="/login/forgot" { (text("Forgot password?")) }
                }
                button { (text("Sign in")) }
            }
        };
        self.page(text("Sign in"), &card, failure)
    }

    pub(super) fn step(
        &self,
        step: SignInStep,
        form: &StepForm<'_>,
        failure: Option<Failure>,
    ) -> Response {
        let (title, fields) = match step {
            SignInStep::Code => (
                text("Enter your code"),
                html! {
                    p { (text("Use your authenticator app, or one of your recovery codes.")) }
                    (code_field())
                },
            ),
            SignInStep::NewPassword => (text("Choose your own password"), new_password(form.login)),
            SignInStep::Enrol => (text("Set up a second factor"), enrolment(form)),
            SignInStep::RecoveryCodes => (
                text("Save your recovery codes"),
                html! {
                    p {
                        (text("If you lose your app, each code works once.")) " "
                        (text("You won’t see them again."))
                    }
                    ul.secret { @for code in form.recovery_codes { li { (code) } } }
                },
            ),
        };
        let card = html! {
            h2 { (title) }
            form method="post" action="/login/step" aria-label=(title) {
                (self.destination())
                input type="hidden" name="ticket" value=(form.ticket.expose());
                (fields)
                button { (text("Continue")) }
            }
        };
        self.page(title, &card, failure)
    }

    pub(super) fn forgot(&self, failure: Option<Failure>) -> Response {
        let card = html! {
            h2 { (text("Forgot your password?")) }
            p { (text("We’ll mail you a link for choosing a new one.")) }
            @if !organisation::connectors().is_empty() {
                p { (text("If you use your organisation’s account, reset its password there.")) }
            }
            form method="post" {
                (login_field(text("Username or email address"), ""))
                button { (text("Send link")) }
            }
            (back())
        };
        self.page(text("Forgot password"), &card, failure)
    }

    pub(super) fn reset(&self, login: &str, failure: Option<Failure>) -> Response {
        let card = html! {
            h2 { (text("Choose your password")) }
            form method="post" { (new_password(login)) button { (text("Set password")) } }
        };
        self.page(text("Choose your password"), &card, failure)
    }

    pub(super) fn code(&self, login: &str, code: &Secret) -> Response {
        let card = html! {
            h2 { (text("Paste this code into your app")) }
            p.secret { (code.expose()) }
            p {
                (text_with("It works for one minute and signs in as {0}.", login))
                " " (text("Never give it to anyone."))
            }
        };
        self.page(text("Your code"), &card, None)
    }

    pub(super) fn continue_as(&self, login: &str, code: &Secret) -> Response {
        let card = html! {
            h2 { (text_with("Continue as {0}?", login)) }
            form method="post" action="/auth/callback" {
                input type="hidden" name="code" value=(code.expose());
                button { (text("Continue")) }
            }
            (back())
        };
        self.page(text("Continue"), &card, None)
    }

    pub(super) fn sign_out(&self) -> Response {
        let card = html! {
            h2 { (text("Sign out of this browser?")) }
            form method="post" { button { (text("Sign out")) } }
        };
        self.page(text("Sign out"), &card, None)
    }

    pub(super) fn notice(&self, title: &str, body: &str) -> Response {
        self.page(title, &html! { h2 { (title) } p { (body) } (back()) }, None)
    }

    /// Renders a failure that submitting the same form again would not fix.
    pub(super) fn dead_end(&self, failure: Failure) -> Response {
        self.page(text("Sign in"), &back(), Some(failure))
    }

    /// Renders a page that leads on at once, where a redirect would not work.
    pub(super) fn forward(&self, url: &str) -> Response {
        let card = html! { a.provider href=(url) { (text("Continue")) } };
        let page = self.page(text("Continue"), &card, None);
        ([(REFRESH, format!("0; url={url}"))], page).into_response()
    }

    fn providers(&self) -> Html {
        let mut providers = organisation::connectors();
        providers.retain(Connector::has_button);
        let next = utf8_percent_encode(&self.next, NON_ALPHANUMERIC).to_string();
        html! {
            @for provider in &providers {
                @let path = format!("/login/with/{}", provider.record.name);
                @let label = text_with("Continue with {0}", provider.label());
                @if self.challenge.is_empty() {
                    a.provider href={ (path) "?next=" (next) } { (label) }
                } @else {
                    form method="post" action=(path) {
                        (self.destination())
                        button.provider { (label) }
                    }
                }
            }
            @if !providers.is_empty() { p.divider { (text("or")) } }
        }
    }

    fn destination(&self) -> Html {
        html! {
            input type="hidden" name="next" value=(self.next);
            input type="hidden" name="login_challenge" value=(self.challenge);
        }
    }

    fn page(&self, title: &str, card: &Html, failure: Option<Failure>) -> Response {
        let organisation = organisation::current();
        let name = if organisation.name.is_empty() { "Skep" } else { &organisation.name };
        let accent = organisation::style(&organisation);
        let policy = format!("{POLICY}; style-src 'self' {}", organisation::hash_source(&accent));
        let page = html! {
            (DOCTYPE)
            html lang=(language::current().tag()) {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="robots" content="noindex";
                    title { (title) " · " (name) }
                    link rel="icon" href="data:,";
                    link rel="stylesheet" href="/login/style.css";
                    style { (Html::from_already_escaped(accent)) }
                }
                body { main {
                    header {
                        @if organisation.logo.is_empty() {
                            (Html::from_already_escaped_const(include_str!("logo.svg")))
                        }
                        @else { img.logo src=(organisation.logo) alt=""; }
                        h1 { (name) }
                        p { (self.host) }
                    }
                    .card {
                        @if let Some(failure) = &failure { (alert(failure)) }
                        (card)
                    }
                    (organisation::links(&organisation))
                } }
            }
        };
        let headers = [
            (CONTENT_TYPE, "text/html; charset=utf-8"),
            (CACHE_CONTROL, "no-store"),
            (CONTENT_SECURITY_POLICY, policy.as_str()),
            // Paths contain secrets, so the referrer must not include them. `no-referrer` is not an
            // option, because browsers would then leave out the origin of forms, which the
            // cross-site check needs.
            (REFERRER_POLICY, "strict-origin"),
        ];
        let mut response = (headers, page.into_string()).into_response();
        if let Some(failure) = failure {
            crate::exchange::wire::log(&failure);
            *response.status_mut() = failure.code.rest_status();
            if let Some(seconds) = failure.retry_after_seconds() {
                response.headers_mut().insert(RETRY_AFTER, seconds.into());
            }
            response.extensions_mut().insert(Refused(failure));
        }
        response
    }
}

fn alert(failure: &Failure) -> Html {
    let mut sentence = language::message(failure).trim_end_matches('.').to_owned();
    if let Some(first) = sentence.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    if !sentence.ends_with('。') {
        sentence.push('.');
    }
    let minutes = failure.retry_after_seconds().unwrap_or(0).div_ceil(60);
    html! {
        @if failure.detail == OUTAGE {
            p.note.warn role="alert" { (sentence) }
        } @else if matches!(failure.code, ErrorCode::Unavailable | ErrorCode::Unknown) {
            p.note.warn role="alert" {
                (text("You can’t sign in right now: too many servers are offline.")) " "
                (text("Your password isn’t the problem."))
            }
        } @else if failure.code == ErrorCode::TooManyAttempts {
            p.note.bad role="alert" {
                (text("Too many attempts.")) " "
                @if minutes > 1 { (text_with("Try again in {0} minutes.", minutes)) }
                @else { (text("Try again in a minute.")) }
            }
        } @else {
            p.note.bad role="alert" { (sentence) }
        }
    }
}

fn username(login: &str) -> Html {
    login_field(text("Username"), login)
}

fn login_field(label: &str, login: &str) -> Html {
    html! {
        .field {
            label for="login" { (label) }
            input #login name="login" value=(login) required autocomplete="username"
                autocapitalize="none" spellcheck="false" autofocus[login.is_empty()];
        }
    }
}

fn new_password(login: &str) -> Html {
    html! {
        .field {
            label for="login" { (text("Username")) }
            input #login name="login" value=(login) readonly autocomplete="username";
        }
        .field {
            label for="password" { (text("New password")) }
            input #password name="password" type="password" required autofocus
                autocomplete="new-password" minlength=(limits::PASSWORD_CHARACTERS_MIN)
                aria-describedby="rule";
            p #rule { (text_with("At least {0} characters.", limits::PASSWORD_CHARACTERS_MIN)) }
        }
    }
}

fn enrolment(form: &StepForm<'_>) -> Html {
    let seed = Seed::derive(form.ticket);
    html! {
        p {
            (text("Your account needs one.")) " "
            (text("Scan this with an authenticator app, or type in the key."))
        }
        @if let Ok(svg) = crate::qr::svg(&seed.uri(form.login)) {
            img alt=(text("QR image of the key")) width="200" height="200"
                src={ "data:image/svg+xml;base64," (STANDARD.encode(svg)) };
        }
        p.secret { (seed.base32()) }
        (code_field())
    }
}

fn code_field() -> Html {
    html! {
        .field {
            label for="code" { (text("Code")) }
            input #code name="code" required autofocus autocomplete="one-time-code"
                autocapitalize="none" spellcheck="false";
        }
    }
}

fn back() -> Html {
    html! { p { a href="/login" { (text("Go to sign-in")) } } }
}
