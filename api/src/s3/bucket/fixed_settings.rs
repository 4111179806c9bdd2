//! The settings of a bucket that cannot change. A request for what is already so succeeds, because
//! programs that set up a bucket often clear what they do not use.

use axum::response::IntoResponse;
use http::StatusCode;
use roxmltree::Node;

use crate::s3::body::RequestBody;
use crate::s3::call::Call;
use crate::s3::failure::S3Result;
use crate::s3::left_out;
use crate::s3::xml::request::{self, RequestXml};

/// The settings that no bucket has, and that can be deleted.
const ABSENT: [&str; 5] =
    ["cors", "ownershipControls", "publicAccessBlock", "replication", "website"];

pub(in crate::s3) async fn answer(call: &Call, body: &mut RequestBody) -> S3Result {
    match (call.method.as_str(), call.selector()) {
        ("GET", _) => left_out::setting(call),
        ("DELETE", name) if ABSENT.contains(&name) => Ok(StatusCode::NO_CONTENT.into_response()),
        ("PUT", name) => match request::parse(body.read(call).await?).await {
            Ok(SentDefault(Some(setting))) if setting == name => Ok(StatusCode::OK.into_response()),
            _ => left_out::operation(call),
        },
        _ => left_out::operation(call),
    }
}

/// The name of the setting that a body leaves at its default, or `None` if it asks for more.
struct SentDefault(Option<&'static str>);

impl RequestXml for SentDefault {
    const ITEM: &'static str = "Tag";

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        let (setting, default) = match root.tag_name().name() {
            "AccelerateConfiguration" => ("accelerate", Some("Suspended")),
            "BucketLoggingStatus" => ("logging", None),
            "NotificationConfiguration" => ("notification", None),
            "PublicAccessBlockConfiguration" => ("publicAccessBlock", Some("false")),
            "RequestPaymentConfiguration" => ("requestPayment", Some("BucketOwner")),
            _ => return Ok(Self(None)),
        };
        let is_default = root.children().filter(Node::is_element).all(|field| {
            field.children().all(|node| node.is_text())
                && Some(field.text().unwrap_or_default().trim_ascii()) == default
        });
        Ok(Self(is_default.then_some(setting)))
    }
}
