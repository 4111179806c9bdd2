//! The older versions of a file, as the folder `versions/<file id>`.

use axum::response::{IntoResponse, Response};
use http::StatusCode;
use skep_metadata::state::rights::bits;
use skep_placement::ids::{EntryId, VersionId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::HistoryRequest;
use crate::app::Caller;
use crate::dav::propfind::history::{HistoryItem, HistoryListing};
use crate::exchange::conditions::{for_change, version_id};
use crate::exchange::wire::seconds;
use crate::limits;
use crate::request::app_call::HistoryCall;
use crate::service::files::tree::entry_id;
use crate::service::paths::by_id::preference::Preference;
use crate::service::paths::user_path::UserPath;
use crate::service::required;
use crate::sync::by_id;

struct OldVersion {
    id: VersionId,
    size: u64,
    /// The time at which it was stored, in Unix seconds.
    time: u64,
}

/// A file with its latest versions, without the current one.
struct History {
    file: EntryId,
    newest_first: Vec<OldVersion>,
}

pub(super) async fn serve(
    request: &HistoryRequest<'_>,
    call: HistoryCall,
) -> Result<Response, Failure> {
    let (file, name) = match (request.address.slug(), request.address.below()) {
        (Some("versions"), [file]) => (file, None),
        (Some("versions"), [file, name]) => (file, Some(name.as_str())),
        _ => return Err(request.missing()),
    };
    let right = match call {
        HistoryCall::List => bits::READ,
        HistoryCall::Download => bits::DOWNLOAD,
        HistoryCall::Restore | HistoryCall::Delete => bits::CHANGE,
    };
    let path = &by_id::find(&request.caller, file, Preference::History { right }).await?;
    let method = if call == HistoryCall::Restore { "PUT" } else { request.parts.method.as_str() };
    let caller = request.caller_at(method, path)?;
    let history = History::read(&caller, path).await?;
    let twin = format!("/n/node/{}/versions", history.file);
    let named = name.map(|name| history.named(name)).transpose()?;
    match (call, named) {
        (HistoryCall::List, _) => {
            let caller = caller.admitted_as("POST", &twin)?;
            let listing = history.listing(request, path, named)?;
            listing.respond(&caller, request.parts, request.xml.clone()).await
        }
        (_, None) => Err(Failure::new(ErrorCode::MethodNotAllowed, "name a version of the file")),
        (HistoryCall::Download, Some(version)) => request.download(path, Some(version.id)).await,
        (HistoryCall::Restore, Some(version)) => {
            let caller = caller.admitted_as("POST", &format!("{twin}/{}/promote", version.id))?;
            let condition = for_change(&request.parts.headers)?;
            let context = caller.context().in_one_step();
            caller.service().revert(caller.at(path)?, version.id, condition, &context).await?;
            Ok(StatusCode::CREATED.into_response())
        }
        (HistoryCall::Delete, Some(version)) => {
            let caller = caller.admitted_as("DELETE", &format!("{twin}/{}", version.id))?;
            caller.service().delete_version(caller.at(path)?, version.id, caller.context()).await?;
            Ok(StatusCode::NO_CONTENT.into_response())
        }
    }
}

impl History {
    async fn read(caller: &Caller, path: &UserPath) -> Result<Self, Failure> {
        let mut newest_first = Vec::new();
        let mut before = 0;
        loop {
            let context = caller.context().continued();
            let page = caller.service().versions(caller.at(path)?, before, &context).await?;
            let entry = required(page.entry, "entry")?;
            before = page.versions.last().map_or(0, |version| version.number);
            for version in page.versions.iter().filter(|it| it.version != entry.version) {
                newest_first.push(OldVersion {
                    id: VersionId::try_from(version.version.as_ref()).unwrap_or_default(),
                    size: version.size,
                    time: seconds(version.created_at),
                });
            }
            if !page.more || before == 0 || newest_first.len() >= limits::SORTED_ENTRIES {
                return Ok(Self { file: entry_id(&entry), newest_first });
            }
        }
    }

    /// Finds a version by its id, or by its time, which Android uses in place of the address.
    fn named(&self, name: &str) -> Result<&OldVersion, Failure> {
        let id = version_id(name).ok();
        let time = name.parse::<u64>().ok();
        let mut found =
            self.newest_first.iter().filter(|it| Some(it.id) == id || Some(it.time) == time);
        let first = found.next().ok_or_else(|| Failure::not_found(name))?;
        if found.next().is_some() {
            let why = "several versions are from this second; choose one in the web page";
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
        Ok(first)
    }

    /// Lists the named version, or else all of them with the oldest first.
    fn listing(
        &self,
        request: &HistoryRequest<'_>,
        path: &UserPath,
        named: Option<&OldVersion>,
    ) -> Result<HistoryListing, Failure> {
        let HistoryRequest { caller, address, .. } = request;
        let describe = |address: UserPath, version: &OldVersion| HistoryItem {
            address,
            name: path.last().unwrap_or_default().to_owned(),
            size: version.size,
            etag: version.id.to_string(),
            time: version.time,
            ..HistoryItem::default()
        };
        if let Some(version) = named {
            return Ok(HistoryListing::new(caller, describe(address.clone(), version)));
        }
        let mut listing = HistoryListing::new(caller, HistoryItem::list_at(address.clone()));
        for version in self.newest_first.iter().rev() {
            listing.add(describe(address.child(&version.id.to_string())?, version))?;
        }
        Ok(listing)
    }
}
