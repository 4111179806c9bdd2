//! `webhook/id`: a stored follower of the change feed.

use skep_placement::ids::RecordId;

use crate::keys::state_key;
use crate::wire::meta::v1::WebhookRecord;

state_key!(
    /// The key of a webhook.
    WebhookKey {
        /// The id of the webhook.
        webhook: RecordId,
    } in Meta, Webhook holds WebhookRecord
);
