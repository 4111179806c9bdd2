//! Maps operations to standard WebDAV requests under an existing folder.

use http::Method;

use super::skep::{lock, method, put_if, put_locked, unlock};
use super::{CheckedRequest, Operation};
use crate::fault::Fault;

/// Builds a request. Returns `None` if WebDAV has no equivalent, as for batches, pages, history,
/// notes and the recycle bin.
pub(super) fn call(root: &str, operation: &Operation) -> Result<Option<CheckedRequest>, Fault> {
    let url = |name: &str| format!("{root}/{name}");
    let call = match operation {
        Operation::Put(name, content) => {
            CheckedRequest::new(Method::PUT, &url(name))?.sending(*content).saving("etag")
        }
        Operation::PutIf(name, content) => put_if(&url(name), *content)?,
        Operation::Lock(name) => lock(&url(name))?,
        Operation::PutLocked(name, content) => put_locked(&url(name), *content)?,
        Operation::Unlock(name) => unlock(&url(name))?,
        Operation::Get(name, content, range) => {
            CheckedRequest::new(Method::GET, &url(name))?.reading(*content, *range)
        }
        Operation::CreateFiles(names) => match names.as_slice() {
            [name] => CheckedRequest::new(Method::PUT, &url(name))?,
            _many => return Ok(None),
        },
        Operation::CreateFolders(names) => match names.as_slice() {
            [name] => CheckedRequest::new(method("MKCOL"), &url(name))?,
            _many => return Ok(None),
        },
        Operation::Stat(name) => {
            CheckedRequest::new(method("PROPFIND"), &url(name))?.header("depth", "0")
        }
        Operation::List(..)
        | Operation::ListAt(..)
        | Operation::StatAt(..)
        | Operation::GetAt(..)
        | Operation::Revert { .. }
        | Operation::SetTag(..)
        | Operation::FindTag(..)
        | Operation::Recycle(_)
        | Operation::Unrecycle(_)
        | Operation::Batch(_)
        | Operation::BatchDelete(_)
        | Operation::Versions(..)
        | Operation::Changes(..) => return Ok(None),
        Operation::Rename(from, to) => {
            CheckedRequest::new(method("MOVE"), &url(from))?.header("destination", &url(to))
        }
        Operation::Copy(from, to) => {
            CheckedRequest::new(method("COPY"), &url(from))?.header("destination", &url(to))
        }
        Operation::Delete(name) => CheckedRequest::new(Method::DELETE, &url(name))?,
    };
    Ok(Some(call))
}
