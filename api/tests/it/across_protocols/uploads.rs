//! The three kinds of upload in parts. Each gets its one part when it is opened.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::digest::{SHA256, digest};
use serde_json::json;

use super::protocols::{Client, Protocol, elements};
use super::steps::Content;

pub(super) enum Upload {
    Resumable { url: String },
    Chunks { folder: String, target: String },
    Multipart { address: String, etag: String },
}

impl Upload {
    pub(super) async fn open(client: &Client<'_>, path: &str, content: Content) -> Option<Self> {
        match client.via {
            Protocol::Rest => Self::resumable(client, path, &content.text()).await,
            Protocol::Sync | Protocol::Desktop => Self::chunks(client, path, content).await,
            Protocol::S3 | Protocol::Dav => Self::multipart(client, path, &content.text()).await,
        }
    }

    async fn resumable(client: &Client<'_>, path: &str, text: &str) -> Option<Self> {
        let wanted = json!({"Path": path, "Size": text.len(), "PartBytes": 65_536});
        let opened = client.rest("POST", "/a/skep/uploads", &wanted).await.json();
        let url = format!("/a/skep/uploads/{}/{path}", opened["Id"].as_str()?);
        let mut chain = vec![0_u8; 32];
        chain.extend_from_slice(digest(&SHA256, text.as_bytes()).as_ref());
        let part = client.request("PUT", &url).header("x-skep-part", "0");
        let part = part.header("x-skep-digest", STANDARD.encode(digest(&SHA256, &chain)));
        client.send(part, text).await.status.is_success().then_some(Self::Resumable { url })
    }

    async fn chunks(client: &Client<'_>, path: &str, content: Content) -> Option<Self> {
        let login = &client.account.person.login;
        let folder = format!("/remote.php/dav/uploads/{login}/{}", content.0);
        let target = client.dav_url(path);
        // The first version of the protocol names its target only at the end.
        let request = |method: &str, url: &str| match client.via {
            Protocol::Desktop => client.request(method, url),
            _ => client.request(method, url).header("destination", &target),
        };
        client.send(request("MKCOL", &folder), "").await;
        let sent = client.send(request("PUT", &format!("{folder}/1")), &content.text()).await;
        sent.status.is_success().then_some(Self::Chunks { folder, target })
    }

    async fn multipart(client: &Client<'_>, path: &str, text: &str) -> Option<Self> {
        let opened = client.s3("POST", &format!("{path}?uploads"), "").await;
        let id = elements(&opened, "UploadId").pop()?;
        let part = client.s3("PUT", &format!("{path}?partNumber=1&uploadId={id}"), text).await;
        let address = format!("{path}?uploadId={id}");
        let etag = part.header("etag").to_owned();
        part.status.is_success().then_some(Self::Multipart { address, etag })
    }

    /// Returns true if the completion was acknowledged.
    pub(super) async fn complete(&self, client: &Client<'_>) -> bool {
        let answer = match self {
            Self::Resumable { url } => client.send(client.request("POST", url), "").await,
            Self::Chunks { folder, target } => {
                let join = client.request("MOVE", &format!("{folder}/.file"));
                client.send(join.header("destination", target), "").await
            }
            Self::Multipart { address, etag } => {
                let list = format!(
                    "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>\
                     <ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
                );
                client.s3("POST", address, &list).await
            }
        };
        answer.status.is_success() && !answer.text().contains("<Error>")
    }
}
