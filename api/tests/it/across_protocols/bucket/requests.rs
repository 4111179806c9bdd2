//! The requests of S3 for forms, versions and the settings of the bucket.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::Request;
use serde_json::json;
use skep_api::service::paths::instant;

use super::steps::{Flaw, Key, Mode, Period, Policy, Rule, Way};
use crate::across_protocols::places::Area;
use crate::across_protocols::protocols::Client;
use crate::across_protocols::steps::Content;
use crate::across_protocols::uploads::Upload;
use crate::harness::now_micros;

const HOUR_MICROS: u64 = 3_600_000_000;

#[derive(Debug)]
pub(super) struct Listed {
    pub(super) key: String,
    pub(super) id: String,
    pub(super) is_marker: bool,
    pub(super) is_latest: bool,
}

fn element(name: &str, inner: impl std::fmt::Display) -> String {
    format!("<{name}>{inner}</{name}>")
}

fn mode_element(mode: Mode) -> String {
    element("Mode", format!("{mode:?}").to_uppercase())
}

fn bypass(is_wanted: bool) -> Option<(&'static str, &'static str)> {
    is_wanted.then_some(("x-amz-bypass-governance-retention", "true"))
}

impl Client<'_> {
    pub(super) async fn upload(&self, key: Key, content: Content, way: Way) -> bool {
        match way {
            Way::Put => self.put(&key.path(), &content.text()).await,
            Way::Joint => self.put(&format!("io/{}", key.path()), &content.text()).await,
            Way::Parts => match Upload::open(self, &key.path(), content).await {
                Some(upload) => upload.complete(self).await,
                None => false,
            },
            Way::Form => self.post_form(key, &content.text(), None).await,
            Way::BadForm(flaw) => self.post_form(key, &content.text(), Some(flaw)).await,
        }
    }

    async fn post_form(&self, key: Key, text: &str, flaw: Option<Flaw>) -> bool {
        let bucket = Area::Bucket.slug();
        let end = match flaw {
            Some(Flaw::Expired) => now_micros() - HOUR_MICROS,
            _ => self.world.node.clock.micros() + HOUR_MICROS,
        };
        let signed_key = if flaw == Some(Flaw::OtherKey) { key.twin() } else { key };
        let most = text.len() - usize::from(flaw == Some(Flaw::TooLarge));
        let length = json!(["content-length-range", 1, most]);
        let conditions = json!([{"bucket": bucket}, {"key": signed_key.text()}, length]);
        let policy = json!({"expiration": instant::show(end), "conditions": conditions});
        let policy = STANDARD.encode(policy.to_string());
        let signature = self.signature(&policy);
        let mut fields = vec![
            ("key", key.text()),
            ("AWSAccessKeyId", self.account.access_key.as_str()),
            ("policy", policy.as_str()),
            ("signature", signature.as_str()),
        ];
        fields.extend((flaw == Some(Flaw::UncoveredField)).then_some(("x-amz-meta-more", "1")));
        fields.push(("file", text));
        let parts = fields.iter().map(|(name, value)| {
            format!("--cut\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
        });
        let body = String::from_iter(parts) + "--cut--\r\n";
        let request = Request::post(format!("/{bucket}"))
            .header("content-type", "multipart/form-data; boundary=cut");
        self.send(request, &body).await.status.is_success()
    }

    pub(super) async fn list_versions(&self) -> Vec<Listed> {
        let answer = self.s3("GET", &format!("{}/?versions", Area::Bucket.slug()), "").await;
        let text = answer.text();
        assert_eq!(answer.status, 200, "{text}");
        let document = roxmltree::Document::parse(&text).expect(&text);
        let rows = document.root_element().children().filter_map(|row| {
            let field = |name: &str| row.children().find(|it| it.tag_name().name() == name)?.text();
            Some(Listed {
                key: field("Key")?.to_owned(),
                id: field("VersionId")?.to_owned(),
                is_marker: row.tag_name().name() == "DeleteMarker",
                is_latest: field("IsLatest")? == "true",
            })
        });
        rows.collect()
    }

    pub(super) async fn delete_by_id(&self, key: Key, id: &str, bypasses: bool) -> bool {
        let address = format!("{}?versionId={id}", key.path());
        self.send(self.presigned("DELETE", &address, bypass(bypasses)), "")
            .await
            .status
            .is_success()
    }

    pub(super) async fn retain(&self, key: Key, id: &str, period: Period, bypasses: bool) -> bool {
        let until = instant::show(self.world.node.clock.micros() + period.days * 24 * HOUR_MICROS);
        let body =
            element("Retention", mode_element(period.mode) + &element("RetainUntilDate", until));
        let address = format!("{}?retention&versionId={id}", key.path());
        self.send(self.presigned("PUT", &address, bypass(bypasses)), &body)
            .await
            .status
            .is_success()
    }

    pub(super) async fn set_legal_hold(&self, key: Key, id: &str, is_on: bool) -> bool {
        let body = element("LegalHold", element("Status", if is_on { "ON" } else { "OFF" }));
        let address = format!("{}?legal-hold&versionId={id}", key.path());
        self.s3("PUT", &address, &body).await.status.is_success()
    }

    pub(super) async fn publish(&self, policy: Option<Policy>) -> bool {
        let body = policy.map(|Policy { prefix, lists }| {
            let bucket = format!("arn:aws:s3:::{}", Area::Bucket.slug());
            let pattern = format!("{}*", prefix.text());
            let mut statements = vec![json!({
                "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                "Resource": format!("{bucket}/{pattern}"),
            })];
            if lists {
                statements.push(json!({
                    "Effect": "Allow", "Principal": "*", "Action": "s3:ListBucket",
                    "Resource": bucket, "Condition": {"StringLike": {"s3:prefix": pattern}},
                }));
            }
            json!({"Version": "2012-10-17", "Statement": statements}).to_string()
        });
        self.configure("policy", body).await
    }

    pub(super) async fn set_rule(&self, rule: Option<Rule>) -> bool {
        let body = rule.map(|Rule { prefix, days, noncurrent_days }| {
            let mut inner = element("Filter", element("Prefix", prefix.text()));
            inner += &element("Status", "Enabled");
            inner.extend(days.map(|days| element("Expiration", element("Days", days))));
            let old = noncurrent_days.map(|days| element("NoncurrentDays", days));
            inner.extend(old.map(|days| element("NoncurrentVersionExpiration", days)));
            element("LifecycleConfiguration", element("Rule", inner))
        });
        self.configure("lifecycle", body).await
    }

    pub(super) async fn set_versioning(&self, status: &str) -> bool {
        let body = element("VersioningConfiguration", element("Status", status));
        self.configure("versioning", Some(body)).await
    }

    pub(super) async fn enable_lock(&self, default: Option<Period>) -> bool {
        let mut inner = element("ObjectLockEnabled", "Enabled");
        let period = default.map(|it| mode_element(it.mode) + &element("Days", it.days));
        inner.extend(period.map(|period| element("Rule", element("DefaultRetention", period))));
        self.configure("object-lock", Some(element("ObjectLockConfiguration", inner))).await
    }

    /// Puts a setting, or deletes it.
    async fn configure(&self, setting: &str, body: Option<String>) -> bool {
        let method = if body.is_some() { "PUT" } else { "DELETE" };
        let address = format!("{}/?{setting}", Area::Bucket.slug());
        self.s3(method, &address, &body.unwrap_or_default()).await.status.is_success()
    }
}
