//! The requests of a visit through S3.

use reqwest::{Method, RequestBuilder};

use super::visit::Visit;

impl Visit<'_> {
    /// Builds a request for `bucket/key`. The query must be sorted and escaped.
    pub(super) fn s3(&self, method: Method, path: &str, query: &str) -> RequestBuilder {
        self.client.s3(&self.site().owner.token, method, path, query)
    }

    /// Builds a request for the keys below this key's folder.
    pub(super) fn s3_listing(&self) -> RequestBuilder {
        let path = self.path();
        let (bucket, folder) = path.split_once('/').expect("a key lies in a workspace");
        self.s3(
            Method::GET,
            bucket,
            &format!("list-type=2&prefix={}%2F", folder.replace('/', "%2F")),
        )
    }
}
