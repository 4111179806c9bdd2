//! Signs requests for S3 as Cells' clients do: a token is the access key, and the secret is fixed.

use reqwest::{Method, RequestBuilder};
use ring::{digest, hmac};
use time::OffsetDateTime;
use time::macros::format_description;

use super::Client;

const SECRET: &str = "gatewaysecret";
const PAYLOAD: &str = "UNSIGNED-PAYLOAD";
const SIGNED: &str = "host;x-amz-content-sha256;x-amz-date";

impl Client {
    /// Builds a request for `bucket/key`. The query must be sorted and escaped.
    pub fn s3(&self, token: &str, method: Method, path: &str, query: &str) -> RequestBuilder {
        self.s3_with_secret(token, SECRET, method, path, query)
    }

    /// Like [`Client::s3`], for an access key that has a secret of its own.
    pub fn s3_with_secret(
        &self,
        token: &str,
        secret: &str,
        method: Method,
        path: &str,
        query: &str,
    ) -> RequestBuilder {
        let format = format_description!("[year][month][day]T[hour][minute][second]Z");
        let now = OffsetDateTime::now_utc().format(format).expect("the format fits a time");
        let host = self.base().trim_start_matches("http://");
        let headers = format!("host:{host}\nx-amz-content-sha256:{PAYLOAD}\nx-amz-date:{now}\n");
        let canonical = format!("{method}\n/{path}\n{query}\n{headers}\n{SIGNED}\n{PAYLOAD}");
        let hashed = hex(digest::digest(&digest::SHA256, canonical.as_bytes()).as_ref());
        let scope = format!("{}/any/s3/aws4_request", &now[..8]);
        let text = format!("AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashed}");
        let mut signature = format!("AWS4{secret}").into_bytes();
        for part in scope.split('/').chain([text.as_str()]) {
            let key = hmac::Key::new(hmac::HMAC_SHA256, &signature);
            signature = hmac::sign(&key, part.as_bytes()).as_ref().to_vec();
        }
        let authorization = format!(
            "AWS4-HMAC-SHA256 Credential={token}/{scope}, SignedHeaders={SIGNED}, Signature={}",
            hex(&signature)
        );
        self.anonymous(method, format!("/{path}?{query}").trim_end_matches('?'))
            .header("x-amz-content-sha256", PAYLOAD)
            .header("x-amz-date", now)
            .header("authorization", authorization)
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
