//! Maps operations to Skep requests. Contents, locks, renames and copies use WebDAV, and everything
//! else uses REST.
//!
//! A name of the form `@slug/folder/file` refers to another workspace.

use http::Method;
use serde_json::{Value, json};

use super::{CheckedRequest, ListingPage, Operation};
use crate::content::Content;
use crate::fault::Fault;

/// The default workspace, which the benchmark writes to.
const WORKSPACE: &str = "common-files";
/// The name of a workspace's recycle bin.
const BIN: &str = "recycle_bin";
/// The built-in namespace for tags.
const TAGS: &str = "usermeta-tags";
/// The body of a request for an exclusive lock. Source: RFC 4918, section 9.10.7.
const LOCK_BODY: &str = "<?xml version=\"1.0\" encoding=\"utf-8\"?><D:lockinfo xmlns:D=\"DAV:\">\
    <D:lockscope><D:exclusive/></D:lockscope><D:locktype><D:write/></D:locktype>\
    <D:owner>benchmark</D:owner></D:lockinfo>";

pub(super) fn call(operation: &Operation) -> Result<CheckedRequest, Fault> {
    let dav = |name: &str| format!("/dav/{}", rest_path(name));
    Ok(match operation {
        Operation::Put(name, content) => {
            CheckedRequest::new(Method::PUT, &dav(name))?.sending(*content).saving("etag")
        }
        Operation::PutIf(name, content) => put_if(&dav(name), *content)?,
        Operation::Lock(name) => lock(&dav(name))?,
        Operation::PutLocked(name, content) => put_locked(&dav(name), *content)?,
        Operation::Unlock(name) => unlock(&dav(name))?,
        Operation::Get(name, content, range) => {
            CheckedRequest::new(Method::GET, &dav(name))?.reading(*content, *range)
        }
        Operation::GetAt(name, content, at) => {
            CheckedRequest::new(Method::GET, &format!("{}?at={at}", dav(name)))?
                .reading(*content, None)
        }
        Operation::Rename(from, to) => {
            CheckedRequest::new(method("MOVE"), &dav(from))?.header("destination", &dav(to))
        }
        Operation::Copy(from, to) => {
            CheckedRequest::new(method("COPY"), &dav(from))?.header("destination", &dav(to))
        }
        Operation::CreateFiles(names) => created(names, "LEAF", false)?,
        Operation::CreateFolders(names) => created(names, "COLLECTION", true)?,
        Operation::Stat(name) => {
            CheckedRequest::new(Method::GET, &stat(name))?.expecting(r#""Uuid""#, 1)
        }
        Operation::StatAt(name, past) => {
            CheckedRequest::new(Method::GET, &format!("{}?at={}", stat(name), past.at))?
                .expecting(sized(past.length), 1)
        }
        Operation::List(folder, page) => listed(&page_of(folder, *page), r#""Uuid""#, *page)?,
        Operation::ListAt(folder, page, past) => {
            let mut request = page_of(folder, *page);
            request["At"] = json!(past.at);
            listed(&request, &sized(past.length), *page)?
        }
        Operation::Batch(files) => {
            let put = |(name, text): &(String, String)| {
                let path = rest_path(name);
                json!({"Type": "PUT_FILE", "Path": path, "Contents": text})
            };
            batch(files.iter().map(put).collect())?
                .expecting(r#""Uuid""#, u64::try_from(files.len()).unwrap_or(u64::MAX))
        }
        Operation::BatchDelete(names) => batch_delete(names)?,
        Operation::Versions(name, count) => {
            let call = CheckedRequest::new(Method::POST, "/a/tree/stats")?
                .json(&json!({"NodePaths": [rest_path(name)], "Versions": true}));
            call.expecting(r#""versionId""#, *count)
        }
        // Expect the size twice in the response: once for the version and once for the file.
        Operation::Revert { file, version, length } => CheckedRequest::new(
            Method::POST,
            &format!("/n/node/{file}/versions/{version}/promote"),
        )?
        .expecting(sized(*length), 2),
        Operation::Changes(position, limit) => CheckedRequest::new(
            Method::GET,
            &format!("{}&position={position}&limit={limit}", changes()),
        )?
        .expecting(r#""Uuid""#, *limit),
        Operation::SetTag(name, tag) => set_tag(name, tag)?,
        Operation::FindTag(tag, name) => find_tag(tag, name)?,
        Operation::Recycle(name) => deleted(name, false)?,
        Operation::Delete(name) => deleted(name, true)?,
        Operation::Unrecycle(name) => {
            let nodes = json!({"Nodes": [{"Path": rest_path(&format!("{BIN}/{name}"))}]});
            CheckedRequest::new(Method::POST, "/a/tree/restore")?.json(&nodes)
        }
    })
}

fn set_tag(name: &str, tag: &str) -> Result<CheckedRequest, Fault> {
    let values = json!({"Metadatas": [{"Namespace": TAGS, "JsonMeta": json_text(tag)}]});
    let call = CheckedRequest::new(Method::POST, &format!("/a/meta/set/{}", rest_path(name)))?
        .json(&values);
    Ok(call.expecting(format!("{}:{}", json_text(TAGS), json_text(&json_text(tag))), 1))
}

fn find_tag(tag: &str, name: &str) -> Result<CheckedRequest, Fault> {
    let asked = json!({"Namespace": TAGS, "JsonValue": json_text(tag)});
    let path = json_text(&rest_path(name));
    Ok(CheckedRequest::new(Method::POST, "/a/user-meta/search")?
        .json(&asked)
        .expecting(r#""ResolvedNode""#, 1)
        .between(path.clone(), path))
}

fn batch_delete(names: &[String]) -> Result<CheckedRequest, Fault> {
    let delete = |name: &String| {
        let path = rest_path(name);
        json!({"Type": "DELETE", "Path": path, "RemovePermanently": true})
    };
    batch(names.iter().map(delete).collect())
}

fn created(names: &[String], kind: &str, recursive: bool) -> Result<CheckedRequest, Fault> {
    let nodes: Vec<Value> =
        names.iter().map(|name| json!({"Path": rest_path(name), "Type": kind})).collect();
    let call = CheckedRequest::new(Method::POST, "/a/tree/create")?
        .json(&json!({"Nodes": nodes, "Recursive": recursive}));
    Ok(call.expecting(r#""Uuid""#, u64::try_from(names.len()).unwrap_or(u64::MAX)))
}

fn deleted(name: &str, permanently: bool) -> Result<CheckedRequest, Fault> {
    let nodes = json!({"Nodes": [{"Path": rest_path(name)}], "RemovePermanently": permanently});
    Ok(CheckedRequest::new(Method::POST, "/a/tree/delete")?.json(&nodes))
}

fn batch(operations: Vec<Value>) -> Result<CheckedRequest, Fault> {
    Ok(CheckedRequest::new(Method::POST, "/a/tree/batch")?.json(&json!({"Operations": operations})))
}

fn page_of(folder: &str, page: ListingPage) -> Value {
    let members = format!("{}/*", rest_path(folder));
    json!({"NodePaths": [members], "Limit": page.limit, "Offset": page.offset})
}

fn listed(request: &Value, marker: &str, page: ListingPage) -> Result<CheckedRequest, Fault> {
    let (first, last) = page.ends();
    let shown = |name: String| format!("/{name}\"");
    Ok(CheckedRequest::new(Method::POST, "/a/tree/stats")?
        .json(request)
        .expecting(marker, page.limit)
        .between(shown(first), shown(last)))
}

fn stat(name: &str) -> String {
    format!("/a/tree/stat/{}", rest_path(name))
}

fn sized(length: u64) -> String {
    format!("\"Size\":\"{length}\"")
}

fn json_text(text: &str) -> String {
    Value::from(text).to_string()
}

/// Builds a standard PUT that is conditional on the saved ETag.
pub(super) fn put_if(path: &str, content: Content) -> Result<CheckedRequest, Fault> {
    Ok(CheckedRequest::new(Method::PUT, path)?
        .sending(content)
        .saving("etag")
        .sending_saved("if-match", "", ""))
}

/// Builds an exclusive LOCK. The returned token already has the angle brackets needed to send it.
pub(super) fn lock(path: &str) -> Result<CheckedRequest, Fault> {
    let call = CheckedRequest::new(method("LOCK"), path)?
        .text(LOCK_BODY.to_owned())
        .header("content-type", "application/xml");
    Ok(call.header("depth", "0").header("timeout", "Second-60").saving("lock-token"))
}

/// Builds a PUT with the saved lock token.
pub(super) fn put_locked(path: &str, content: Content) -> Result<CheckedRequest, Fault> {
    Ok(CheckedRequest::new(Method::PUT, path)?.sending(content).sending_saved("if", "(", ")"))
}

/// Builds an UNLOCK with the saved lock token.
pub(super) fn unlock(path: &str) -> Result<CheckedRequest, Fault> {
    Ok(CheckedRequest::new(method("UNLOCK"), path)?.sending_saved("lock-token", "", ""))
}

/// Returns the change feed's URL path. Without a position, the feed returns its current position.
pub(crate) fn changes() -> String {
    format!("/a/changes?workspace={WORKSPACE}")
}

/// Returns the REST path of a name, including its workspace.
pub(crate) fn rest_path(name: &str) -> String {
    name.strip_prefix('@').map_or_else(|| format!("{WORKSPACE}/{name}"), str::to_owned)
}

/// Returns the WebDAV method with the given name.
pub(crate) fn method(name: &str) -> Method {
    Method::from_bytes(name.as_bytes()).expect("letters only")
}

#[cfg(test)]
mod tests {
    use super::{call, rest_path};
    use crate::protocol::Operation;

    #[test]
    fn names_use_the_default_workspace_unless_prefixed() {
        assert_eq!(
            (rest_path("a/b").as_str(), rest_path("@other/a").as_str()),
            ("common-files/a/b", "other/a")
        );
    }

    #[test]
    fn the_expected_tag_is_json_encoded_twice() {
        let call = call(&Operation::SetTag("a".into(), "blue".into())).unwrap();
        assert_eq!(call.expected.unwrap().marker, r#""usermeta-tags":"\"blue\"""#);
    }
}
