//! Tests `AES256` on an encrypted cluster. The refusals of a plain one are in `left_out`.

use skep_cipher::DiskKey;

use super::{request, texts_of};
use crate::harness::{FakePort, Node};

const HEADER: &str = "x-amz-server-side-encryption";
const AES256: (&str, &str) = (HEADER, "AES256");
const SOURCE: (&str, &str) = ("x-amz-copy-source", "common-files/a");
const OWN_KEY: (&str, &str) = ("x-amz-server-side-encryption-customer-algorithm", "AES256");

fn configuration(algorithm: &str, key: &str) -> String {
    format!(
        "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>\
         <SSEAlgorithm>{algorithm}</SSEAlgorithm><KMSMasterKeyID>{key}</KMSMasterKeyID>\
         </ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_encrypted_cluster_accepts_and_reports_only_aes256() {
    let port = FakePort { disk_key: Some(DiskKey::derive(&[1; 32])), ..FakePort::default() };
    let node = Node::start_behind(port.into()).await;
    let token = node.token().await;
    let send = async |method: &str, key: &str, headers: &[(&'static str, &str)], body: &str| {
        let mut sent = request(&token, method, &format!("/io/{key}"), body);
        for (name, value) in headers {
            sent.headers_mut().insert(*name, value.parse().expect("a value"));
        }
        node.send(sent).await
    };
    let key = "common-files/a";
    let opened = send("POST", &format!("{key}?uploads"), &[AES256], "").await;
    let upload = format!("{key}?uploadId={}", texts_of(&opened, "UploadId")[0]);
    let part = send("PUT", &format!("{upload}&partNumber=1"), &[], "text").await;
    let etag = part.header("etag");
    let list = format!("<L><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></L>");
    for answer in [
        opened,
        part,
        send("PUT", key, &[AES256], "text").await,
        send("PUT", key, &[AES256, SOURCE], "").await,
        send("PUT", &format!("{upload}&partNumber=2"), &[SOURCE], "").await,
        send("POST", &upload, &[], &list).await,
        send("GET", key, &[], "").await,
        send("HEAD", key, &[], "").await,
    ] {
        assert_eq!(answer.header(HEADER), "AES256", "{answer:?}");
    }
    let configure = async |body: String| send("PUT", "?encryption", &[], &body).await;
    for (answer, code) in [
        (send("PUT", key, &[(HEADER, "aws:kms")], "other").await, "NotImplemented"),
        (send("PUT", key, &[OWN_KEY], "other").await, "NotImplemented"),
        (send("PUT", key, &[(HEADER, "aes256")], "other").await, "InvalidArgument"),
        (send("PUT", key, &[AES256, OWN_KEY], "other").await, "InvalidArgument"),
        (send("GET", key, &[AES256], "").await, "InvalidArgument"),
        (configure(configuration("aws:kms", "key")).await, "NotImplemented"),
        (configure(configuration("AES256", "key")).await, "InvalidArgument"),
        (configure(configuration("DES", "")).await, "MalformedXML"),
    ] {
        assert_eq!(texts_of(&answer, "Code"), [code], "{answer:?}");
    }
    assert_eq!(send("GET", key, &[], "").await.text(), "text");
    assert_eq!(configure(configuration("AES256", "")).await.status, 200);
    assert_eq!(send("DELETE", "?encryption", &[], "").await.status, 204);
    assert_eq!(texts_of(&send("GET", "?encryption", &[], "").await, "SSEAlgorithm"), ["AES256"]);
    node.stop().await;
}
