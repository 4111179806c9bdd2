//! The JSON that receivers get. Fields may only be added.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::{WebhookKind, WebhookRecord};
use utoipa::ToSchema;

/// A kind of change, as seen from a webhook's folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum WebhookChangeKind {
    Create,
    Update,
    Move,
    Delete,
    Metadata,
}

impl WebhookChangeKind {
    pub(super) const ALL: [Self; 5] =
        [Self::Create, Self::Update, Self::Move, Self::Delete, Self::Metadata];

    /// Returns the kinds that a hook sends.
    pub(super) fn of(record: &WebhookRecord) -> Vec<Self> {
        let is_sent = |kind: &Self| record.kinds.contains(&i32::from(WebhookKind::from(*kind)));
        Self::ALL.into_iter().filter(is_sent).collect()
    }
}

impl From<WebhookChangeKind> for WebhookKind {
    fn from(kind: WebhookChangeKind) -> Self {
        match kind {
            WebhookChangeKind::Create => Self::Create,
            WebhookChangeKind::Update => Self::Update,
            WebhookChangeKind::Move => Self::Move,
            WebhookChangeKind::Delete => Self::Delete,
            WebhookChangeKind::Metadata => Self::Metadata,
        }
    }
}

/// The part of a body's `data` that depends on its `type`.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(super) enum WebhookMessage {
    Changes {
        changes: Vec<WebhookChange>,
    },
    /// The receiver must list the folder again.
    Resync {
        id: String,
    },
    Test {
        id: String,
    },
}

impl WebhookMessage {
    pub(super) fn type_name(&self) -> &'static str {
        match self {
            Self::Changes { .. } => "changes",
            Self::Resync { .. } => "resync",
            Self::Test { .. } => "test",
        }
    }

    pub(super) fn changes(&self) -> &[WebhookChange] {
        match self {
            Self::Changes { changes } => changes,
            Self::Resync { .. } | Self::Test { .. } => &[],
        }
    }
}

/// One change.
#[derive(Debug, Serialize)]
pub(super) struct WebhookChange {
    /// The change's position in the feed.
    pub(super) id: String,
    pub(super) kind: WebhookChangeKind,
    /// The path after the change, or before a deletion.
    pub(super) path: String,
    /// The path before a move.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) from: Option<String>,
    pub(super) entry: String,
    pub(super) is_folder: bool,
    /// True for a folder that arrives with members, which get no changes of their own.
    pub(super) needs_listing: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) size: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) version: Option<String>,
    pub(super) by: String,
    pub(super) time: String,
    #[serde(skip)]
    pub(super) stamp: u64,
}
