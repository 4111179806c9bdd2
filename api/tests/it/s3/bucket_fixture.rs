//! The bucket `pics`, in which the administrator, Ana and Bob can write.

use std::net::Ipv4Addr;
use std::time::Duration;

use skep_api::auth::rights::Authorized;
use skep_api::request::context::RequestContext;
use skep_api::service::bucket_findings;
use skep_api::service::history::restore::RestorePoint;
use skep_api::service::history::restore::operator::{OperatorRestore, RestoreOutcome};
use skep_ports::ClusterStatus;
use skep_ports::error_code::Failure;

use super::key_setup::{set_up, start};
use super::{Office, request};
use crate::harness::TestResponse;
use crate::people_fixtures::Person;

pub(super) fn restore_of(path: &str, at: u64) -> OperatorRestore {
    OperatorRestore::new(path.parse().expect("a path"), "", RestorePoint { at, into_shares: false })
}

impl Office {
    /// Starts a node with the bucket. Each user's key for it is called `key-LOGIN`.
    pub(super) async fn with_bucket() -> Self {
        let office = start().await;
        for login in ["admin", "ana", "bob"] {
            set_up(&office, &format!("{login} key-{login} password pics")).await.expect("a key");
        }
        office
    }

    /// Sends `METHOD address` as an SDK.
    pub(super) async fn sdk(&self, who: &Person, call: &str, body: &str) -> TestResponse {
        let (method, address) = call.split_once(' ').expect("a method and an address");
        let mut sent = request(&who.token, method, address, body);
        sent.headers_mut().insert("amz-sdk-invocation-id", "1".parse().expect("a value"));
        self.node.send(sent).await
    }

    pub(super) async fn run_restore(
        &self,
        wanted: OperatorRestore,
    ) -> Result<RestoreOutcome, Failure> {
        let context = RequestContext::new("restore".into(), Ipv4Addr::LOCALHOST.into());
        let view = self.node.metadata.system_stale();
        let proof = Authorized::operator(&view).expect("a proof");
        self.node.app.service().restore_as_operator(proof, &view, wanted, &context).await
    }

    /// Returns the status's lines about buckets.
    pub(super) async fn bucket_status(&self) -> String {
        let metadata = &self.node.metadata;
        let mut status = ClusterStatus::default();
        let wait = Duration::from_secs(30);
        bucket_findings(metadata, &metadata.system_stale(), wait).await.add_to(&mut status);
        let warnings = status.warnings.into_iter().map(|warning| warning.text);
        warnings.chain(status.advice).collect::<Vec<_>>().join("\n")
    }

    pub(super) async fn enable_versioning(&self) {
        let body = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        assert_eq!(
            self.sdk(&self.admin, "PUT /pics?versioning", body).await.status,
            200,
            "versioning"
        );
    }

    pub(super) async fn deny_in_bucket(&self, whom: &Person, path: &str) {
        let row = crate::access::acl_row(&whom.id, "deny", "", &self.id(path).await);
        self.node.call_as(&self.admin, "PUT", "/a/acl", row).await;
    }
}
