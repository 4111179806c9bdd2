//! The mails with which users announce their cells and public links.
//!
//! Invariant: the server writes the subject and the link. A sender adds only a short note, which is
//! marked as a quotation.

use skep_metadata::state::rights::member_rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::sign_in_command::What;
use skep_metadata::wire::meta::v1::{QueueMails, UserRecord, WorkspaceRecord, WorkspaceScope};
use skep_ports::error_code::{ErrorCode, Failure};

use super::{Mail, bad_request, language_for, may_mail, sender_name, settings_of};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::people::Viewer;
use crate::service::sharing::recipients;
use crate::service::sign_in::AccountProof;

/// A request to announce a share.
pub(crate) struct ShareMail {
    /// The id of the share, or the hash of a link.
    pub(crate) share: String,
    pub(crate) recipients: Vec<Recipient>,
    pub(crate) note: String,
}

/// A person to whom a share is announced.
pub(crate) enum Recipient {
    /// A user, by id or login.
    User(String),
    /// Anyone with an email address. This is only for links.
    Address(String),
}

impl Service {
    /// Queues one mail per recipient. The proof is for the sender's own account.
    pub(crate) async fn mail_share(
        &self,
        proof: AccountProof,
        view: &SystemView,
        request: ShareMail,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        if !(1..=limits::MAIL_RECIPIENTS).contains(&request.recipients.len()) {
            return Err(bad_request(format!("To: name 1 to {} people", limits::MAIL_RECIPIENTS)));
        }
        if request.note.len() > limits::MAIL_NOTE_BYTES {
            let most = limits::MAIL_NOTE_BYTES;
            return Err(bad_request(format!("Message: it may have at most {most} bytes")));
        }
        let sender = Viewer::asking(view, proof.who())?;
        let share = managed_share(&sender, &request.share)?;
        let settings = settings_of(view)?;
        let name = sender_name(&sender.user);
        let quoted: String = request.note.lines().flat_map(|line| ["\n> ", line]).collect();
        let mut queue = QueueMails { sender: sender.user.id.clone(), ..QueueMails::default() };
        for recipient in request.recipients {
            let (to, user) = address_of(&sender, &share, recipient)?;
            let language = language_for(self, user.iter().chain([&sender.user]));
            let subject = language.fill("{0} shared \"{1}\" with you", &[&name, &share.label]);
            let text = format!("{}\n{quoted}", language.fill("{0}.", &[&subject]));
            let mail = Mail { path: path_for(&share, &to)?, to, subject, text };
            queue.mails.extend(self.compose(&settings, &mail));
        }
        self.propose_sign_in(&proof, What::QueueMails(queue), context).await.map(drop)
    }
}

/// Returns the path that opens a share. A named recipient of a link gets their own.
fn path_for(share: &WorkspaceRecord, email: &str) -> Result<String, Failure> {
    let Some(link) = &share.link else { return Ok(format!("/f/{}", share.slug)) };
    match link.recipients.iter().find(|recipient| recipient.name.eq_ignore_ascii_case(email)) {
        Some(recipient) => Ok(format!("/public/{}", recipients::address_of(link, recipient))),
        None if link.only_recipients => {
            Err(bad_request("To: this link opens only for its recipients; add the address first"))
        }
        None => Ok(format!("/public/{}", link.hash)),
    }
}

/// Finds a share, provided that the sender owns it or is an administrator.
fn managed_share(sender: &Viewer, name: &str) -> Result<WorkspaceRecord, Failure> {
    let share = match name.parse() {
        Ok(id) => sender.view.workspace(id)?,
        Err(_not_an_id) => sender.view.link_by_hash(name)?,
    };
    share
        .filter(|share| matches!(share.scope(), WorkspaceScope::Room | WorkspaceScope::Link))
        .filter(|share| share.owner == sender.user.id || sender.subjects.is_admin())
        .ok_or_else(|| Failure::not_found("the share"))
}

/// Returns a recipient's address, and their account if they were named by it.
fn address_of(
    sender: &Viewer,
    share: &WorkspaceRecord,
    recipient: Recipient,
) -> Result<(String, Option<UserRecord>), Failure> {
    let (name, address, is_member, user) = match recipient {
        Recipient::Address(address) => (address.clone(), address, false, None),
        Recipient::User(name) => {
            let user = sender.user_named(&name)?;
            if !may_mail(&sender.user, &user) {
                return Err(bad_request(format!("To: {name} has no confirmed email address")));
            }
            let is_member = share.link.is_none() && member_rights(&sender.view, &user, share)? != 0;
            (name, user.email.clone(), is_member, Some(user))
        }
    };
    if share.link.is_none() && !is_member {
        let why = format!("To: {name} is not a member of this cell");
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    match super::address::recipient(&address) {
        Ok(_) => Ok((address, user)),
        Err(_invalid) => Err(bad_request(format!("To: {name} has no valid email address"))),
    }
}
