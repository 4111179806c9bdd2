//! Stores webhooks and their progress. Gateways check what the texts mean.
//!
//! Invariant: a report changes no feed, no audit log and no right. It needs no comparison, because
//! a late one can only set a position back, which repeats deliveries.

use crate::command::{AuditDescription, hex};
use crate::keys::WebhookKey;
use crate::state::read;
use crate::state::rejection::{Stop, id, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::store::{Direction, StateError};
use crate::system_view::SystemView;
use crate::wire::meta::v1::webhook_command::What;
use crate::wire::meta::v1::{Done, RejectionCode, WebhookCommand, WebhookProgress, WebhookRecord};
use skep_placement::ids::RecordId;

const WEBHOOKS_MAX: usize = 100;
const TEXT_BYTES_MAX: usize = 4_096;

pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &WebhookCommand,
) -> Result<Done, Stop> {
    let key = WebhookKey { webhook: id(&command.webhook, "webhook id")? };
    let stamp = transaction.stamp();
    let stored = transaction.get(&key)?;
    match (required(command.what.as_ref(), "operation")?, stored) {
        (What::Create(new), None) => {
            check_new(transaction, new)?;
            let id = command.webhook.clone();
            transaction.put(&key, &WebhookRecord { id, created_at: stamp, ..new.clone() });
        }
        (What::Create(_), Some(_)) => {
            return Err(refuse(RejectionCode::AlreadyExists, "this webhook already exists"));
        }
        (_, None) => return Err(refuse(RejectionCode::NotFound, "there is no such webhook")),
        (What::Delete(_), Some(_)) => transaction.delete(&key),
        (What::Report(progress), Some(stored)) => {
            check_progress(progress)?;
            transaction.put(&key, &WebhookRecord { progress: Some(progress.clone()), ..stored });
        }
        (What::Retry(_), Some(stored)) => {
            transaction.put(&key, &WebhookRecord { retry_at: stamp, ..stored });
        }
    }
    Ok(Done::default())
}

fn check_new(transaction: &Transaction<'_>, new: &WebhookRecord) -> Result<(), Stop> {
    text(&new.url, "address of a webhook", TEXT_BYTES_MAX)?;
    text(&new.folder, "folder of a webhook", TEXT_BYTES_MAX)?;
    id::<RecordId>(&new.user, "user id")?;
    check_progress(required(new.progress.as_ref(), "position")?)?;
    if read::rows::<WebhookKey>(transaction.state(), &[], Direction::Forward).count()
        >= WEBHOOKS_MAX
    {
        return Err(invalid(format!("a cluster can have at most {WEBHOOKS_MAX} webhooks")));
    }
    Ok(())
}

fn check_progress(progress: &WebhookProgress) -> Result<(), Stop> {
    [&progress.feed, &progress.position, &progress.last_error]
        .into_iter()
        .try_for_each(|field| text(field, "progress of a webhook", TEXT_BYTES_MAX))
}

/// Describes a command. It names only the receiver's host, because a path often holds a token.
pub(crate) fn about(command: &WebhookCommand) -> Option<AuditDescription<'static>> {
    let webhook = hex(&command.webhook);
    match command.what.as_ref()? {
        What::Create(new) => {
            let host = new.url.split('/').nth(2).unwrap_or_default();
            let subject = format!("{webhook}: {} as {} to {host}", new.folder, hex(&new.user));
            Some(AuditDescription::other("create-webhook", subject))
        }
        What::Delete(_) => Some(AuditDescription::other("delete-webhook", webhook)),
        What::Report(_) | What::Retry(_) => None,
    }
}

impl SystemView {
    /// Returns a webhook.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn webhook(&self, webhook: RecordId) -> Result<Option<WebhookRecord>, StateError> {
        self.one(&WebhookKey { webhook })
    }

    /// Returns all webhooks.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn webhooks(&self) -> Result<Vec<WebhookRecord>, StateError> {
        self.all::<WebhookKey>(&[])
    }
}
