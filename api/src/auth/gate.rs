//! The gate, which checks each request against the security policies.
//!
//! Invariant: for every protocol, each caller is created by `App::caller_for`, which runs this
//! check. The check is repeated whenever a sign-in is validated again, so a new policy also ends
//! streams and sockets that are already open.

use std::sync::Arc;

use skep_metadata::lock_out;
use skep_metadata::state::rights::gate::{self, Closed, Person, Rules};
use skep_metadata::state::rights::{self, Facts, Resource};
use skep_metadata::system_view::{SystemView, WorkspaceClass};
use skep_metadata::wire::meta::v1::{Command, UserRecord};
use skep_ports::error_code::{ErrorCode, Failure};

use super::authenticator::SignedIn;
use crate::app::App;
use crate::request::context::RequestContext;
use crate::service::sync_folder::is_home;

/// Lets a user or a link visitor in, and returns the name of the caller's profile. No rule applies
/// to an operator.
pub(crate) fn admit(view: &SystemView, who: &SignedIn) -> Result<&'static str, Failure> {
    if who.is_operator() {
        return Ok("admin");
    }
    let (rules, identity) = (Rules::of(view)?, who.identity());
    let person = if identity.link {
        Arc::new(Person::of_link(identity.user))
    } else {
        let gone = || Failure::new(ErrorCode::Unauthorized, "there is no such user any more");
        Person::at_gate(view, identity.user)?.ok_or_else(gone)?
    };
    if let Err(closed) = rules.admit(&person, who.facts())
        && !super::duties::admit(view, who, &closed)?
    {
        return Err(refusal(closed, &rules, &person, who.facts()));
    }
    if identity.link && !who.facts().request.path.starts_with("/public/") {
        // If a rule blocks the pages of public links, it must also block the REST calls of their
        // visitors. So check the visitor as if they had requested a link's page.
        let mut page = who.facts().clone();
        let request = Arc::make_mut(&mut page.request);
        (request.method, request.path) = ("GET".to_owned(), "/public/*".to_owned());
        pass(&rules, &person, &page)?;
    }
    Ok(person.profile())
}

/// Applies the rules that forbid uploads on a link's page to a visitor's uploads through other
/// routes too.
pub(crate) fn admit_upload(view: &SystemView, who: &SignedIn) -> Result<(), Failure> {
    if who.facts().request.path.starts_with("/public/") {
        return Ok(());
    }
    let (rules, person) = (Rules::of(view)?, Person::of_link(who.identity().user));
    for (method, path) in [("POST", "/public/*/upload"), ("PUT", "/public/*/dav/*")] {
        let mut upload = who.facts().clone();
        let request = Arc::make_mut(&mut upload.request);
        (request.method, request.path) = (method.to_owned(), path.to_owned());
        pass(&rules, &person, &upload)?;
    }
    Ok(())
}

/// Checks the policies for a path that needs no sign-in. Other paths pass, because their handlers
/// ask for credentials.
///
/// The node's own replica is enough here, so these pages work without a quorum. A caller who then
/// signs in or opens a link is checked again, against a fresh view.
pub(crate) fn admit_stranger(app: &App, context: &RequestContext) -> Result<(), Failure> {
    if !gate::is_open_to_strangers(&context.facts.path) {
        return Ok(());
    }
    let view = app.service().metadata().system_stale();
    let now_micros = app.authenticator().now_micros(&view)?;
    let facts = Facts { request: Arc::clone(&context.facts), now_micros };
    pass(&*Rules::of(&view)?, &Person::anonymous(), &facts)
}

/// Applies the policies before a password is checked, so that a refusal does not show whether the
/// password was right.
///
/// On every protocol, sending a password counts as a sign-in by an anonymous client. An unknown
/// login is judged as a standard user, so that a refusal does not show which logins exist.
pub(crate) fn admit_password(
    app: &App,
    view: &SystemView,
    login: &str,
    context: &RequestContext,
) -> Result<(), Failure> {
    let (rules, now_micros) = (Rules::of(view)?, app.authenticator().now_micros(view)?);
    let facts = Facts { request: Arc::clone(&context.facts), now_micros };
    let mut sign_in = facts.clone();
    if !gate::is_sign_in_path(&facts.request.path) {
        let request = Arc::make_mut(&mut sign_in.request);
        (request.method, request.path) = ("POST".to_owned(), "/a/frontend/session".to_owned());
    }
    pass(&rules, &Person::anonymous(), &sign_in)?;
    let nobody = || UserRecord { id: vec![0xff; 16].into(), ..UserRecord::default() };
    let user = view.user_by_login(login)?.unwrap_or_else(nobody);
    let person = rules.person(view, &user)?;
    let verdict = rules.admit(&person, &facts);
    // A path in a sync folder may be in a home. A stranger must not learn whether it is.
    if verdict.is_err()
        && let Some(path) = context.sync.as_ref().and_then(|sync| sync.subject.as_ref())
    {
        for home in view.workspaces_in(WorkspaceClass::Homes)?.iter().filter(|it| is_home(it)) {
            let request = path.facts(&context.facts, &format!("{}/{}", home.slug, path.first));
            if rules.admit(&person, &Facts { request, now_micros }).is_ok() {
                return Ok(());
            }
        }
    }
    match verdict {
        Err(closed) if closed.is_sign_in || closed.rule.is_some() => {
            Err(refusal(closed, &rules, &person, &facts))
        }
        // A call that is refused only because no rule allows it passes here, and is refused after
        // the password check. Otherwise a stranger could try an administrator's call with any
        // login, and learn from the error who is an administrator.
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Refuses a command that would lock out the administrator who sent it, so that they could no
/// longer change the rules.
pub(crate) fn refuse_lock_out(
    view: &SystemView,
    who: &SignedIn,
    command: &Command,
) -> Result<(), Failure> {
    if !lock_out::is_risky(command) || !who.identity().admin || who.is_operator() {
        return Ok(());
    }
    let Some(lost) = lock_out::lost_ability(view, command, who.identity().user, who.facts())?
    else {
        return Ok(());
    };
    let why = format!(
        "With this change you could not {lost} from {} any more. Add an exception for yourself \
         first.",
        who.facts().addresses().collect::<Vec<_>>().join(" for ")
    );
    Err(Failure::new(ErrorCode::Forbidden, why))
}

/// Names the setting for proxies in a refusal, if the request's further addresses have narrowed the
/// caller's rights on the resource.
pub(crate) fn blame_proxy(
    view: &SystemView,
    who: &SignedIn,
    action: rights::Action,
    resource: &Resource,
    failure: Failure,
) -> Failure {
    let decide = |facts: &Facts| rights::decide(view, who.identity(), facts, action, resource).ok();
    let is_narrowed = |direct: Facts| decide(&direct) != decide(who.facts());
    if without_proxy(who.facts()).is_some_and(is_narrowed) { name_proxy(failure) } else { failure }
}

/// Returns the facts without their further addresses, or `None` if they have none.
fn without_proxy(facts: &Facts) -> Option<Facts> {
    let mut direct = (!facts.request.forwarded_for.is_empty()).then(|| facts.clone())?;
    Arc::make_mut(&mut direct.request).forwarded_for.clear();
    Some(direct)
}

fn name_proxy(mut failure: Failure) -> Failure {
    failure.detail.push_str(
        " (policies also test the addresses that an unlisted proxy reports; an operator lists \
         proxies in api.trusted_proxies)",
    );
    failure
}

fn pass(rules: &Rules, person: &Person, facts: &Facts) -> Result<(), Failure> {
    rules.admit(person, facts).map_err(|closed| refusal(closed, rules, person, facts))
}

/// Converts a policy's refusal into a failure. Only the audit log names the rule, because its name
/// could tell the caller how to get around it.
fn refusal(closed: Closed, rules: &Rules, person: &Person, facts: &Facts) -> Failure {
    let why = match (closed.is_sign_in, &closed.rule) {
        (true, _) => "a security policy does not let you sign in from here or at this time",
        (false, Some(_)) => "a security policy refuses this request",
        (false, None) => "no security policy allows you this request; it may need an administrator",
    };
    let is_for_proxy = without_proxy(facts)
        .is_some_and(|direct| rules.admit(person, &direct).err().as_ref() != Some(&closed));
    let failure =
        Failure { closed: Some(Box::new(closed)), ..Failure::new(ErrorCode::Forbidden, why) };
    if is_for_proxy { name_proxy(failure) } else { failure }
}
