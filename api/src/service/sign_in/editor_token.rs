//! Issues the token with which an office editor acts for a person.

use std::time::Duration;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{TokenKind, TokenRecord};
use skep_ports::error_code::Failure;

use super::sessions::NewToken;
use crate::app::Caller;
use crate::auth::steps;
use crate::request::facts::for_the_record;

/// Issues a token with one scope. It is not part of the caller's session, because an editor saves
/// after the last tab has closed. It does end with a personal token that has asked for it. Its
/// label is the file's name, by which a notice can call a file that the person no longer sees.
pub(crate) async fn issue(
    caller: &Caller,
    scope: String,
    file_name: &str,
    lifetime: Duration,
) -> Result<NewToken, Failure> {
    let proof = caller.own()?;
    let user = steps::account(caller.view(), caller.user())?;
    let used = caller.who().token(caller.view())?;
    if let Some(used) = &used {
        steps::check_renewable(caller.view(), used)?;
    }
    let used = used.unwrap_or_default();
    let recorded = for_the_record(&caller.facts().request, caller.service().metadata().level());
    let parent = TokenRecord {
        issuer_hash: if used.kind() == TokenKind::Personal { used.hash } else { Bytes::new() },
        impersonator: used.impersonator,
        impersonator_revision: used.impersonator_revision,
        user: user.id,
        user_revision: user.revision,
        label: file_name.to_owned(),
        scopes: vec![scope],
        forwarded_for: recorded.forwarded_for,
        ..TokenRecord::default()
    };
    let context = caller.context().continued();
    let token = caller.service().draw_in(&parent, TokenKind::Editor, lifetime, &context);
    caller.service().store_token(&proof, token, &context).await
}
