//! The public buckets, which are listed with the links.

use serde::Serialize;
use skep_metadata::wire::meta::v1::KeyPattern;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use crate::app::Caller;
use crate::service::objects::public;
use crate::service::people::identity::record_id;

/// An S3 bucket whose policy lets everybody read.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct PublicBucket {
    /// The id of its workspace. Deleting the link with this id deletes the policy.
    pub uuid: String,
    /// The name of the bucket.
    pub slug: String,
    /// The login of the policy's author, or nothing if that account is gone.
    pub author: String,
    /// The keys that can be read, such as `pictures/*`.
    pub readable: Vec<String>,
    /// The prefixes that can be listed.
    pub listable: Vec<String>,
    /// True while the author has no access, or links are turned off.
    pub ended: bool,
}

pub(super) fn list(
    caller: &Caller,
    author: Option<RecordId>,
) -> Result<Vec<PublicBucket>, Failure> {
    let mut listed = Vec::new();
    for bucket in public::list(caller, author)? {
        let ended = !public::is_open(caller, &bucket)?;
        let policy = bucket.public_reading.unwrap_or_default();
        listed.push(PublicBucket {
            uuid: record_id(&bucket.id).to_string(),
            slug: bucket.slug,
            author: caller.view().user(record_id(&policy.author))?.unwrap_or_default().login,
            readable: policy.objects.iter().map(KeyPattern::shown).collect(),
            listable: policy.listings.iter().map(KeyPattern::shown).collect(),
            ended,
        });
    }
    Ok(listed)
}
