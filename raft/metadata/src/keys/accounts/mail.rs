//! `mail/due/id`: the queue of outgoing mail, with its settings and each user's hourly count.

use skep_placement::ids::{RecordId, Stamp};

use crate::keys::state_key;
use crate::wire::meta::v1::{MailCount, MailRecord, MailSettings};

state_key!(
    /// The key of a queued mail.
    MailKey {
        /// The stamp of the next attempt.
        due_at: Stamp,
        /// The id of the mail.
        mail: RecordId,
    } in Meta, Mail holds MailRecord
);

state_key!(
    /// The key of the SMTP settings.
    MailSettingsKey {} in Meta, MailSettings holds MailSettings
);

state_key!(
    /// The key of the number of mails that a user has caused recently.
    MailCountKey {
        /// The id of the user.
        user: RecordId,
    } in Meta, MailCount holds MailCount
);
