//! Lists a link's folders in the order of the web page, and finds the files next to an open one.

use skep_metadata::wire::meta::v1::Entry;
use skep_ports::error_code::Failure;

use crate::app::visit::Visit;
use crate::limits::{LINK_PAGE_ENTRIES, SORTED_ENTRIES};
use crate::service::files::listing::{FolderReader, ListRequest};
use crate::service::files::tree::is_folder;
use crate::service::paths::natural_order::sort_key;
use crate::service::paths::user_path::UserPath;

const NAMESAKES_MAX: usize = 32;

/// The files before and after one file of a folder.
#[derive(Default)]
pub(super) struct Neighbours {
    pub(super) previous: Option<UserPath>,
    pub(super) next: Option<UserPath>,
    /// The names with the same stem, among which a video finds its subtitles.
    pub(super) namesakes: Vec<String>,
}

/// Returns one page of a folder's members, and their total. A folder that is too large to sort is
/// listed in byte order.
pub(super) async fn page(
    visit: &Visit,
    folder: &UserPath,
    skip: u32,
) -> Result<(Vec<Entry>, u64), Failure> {
    if let Some(all) = sorted(visit, folder).await? {
        let total = all.len() as u64;
        let page = all.into_iter().skip(skip as usize).take(LINK_PAGE_ENTRIES as usize);
        return Ok((page.collect(), total));
    }
    let wanted = ListRequest { skip, limit: Some(LINK_PAGE_ENTRIES), ..ListRequest::default() };
    let mut reader = open(visit, folder, wanted).await?;
    Ok((reader.next_page().await?.unwrap_or_default(), reader.total))
}

pub(super) async fn neighbours(visit: &Visit, file: &UserPath) -> Result<Neighbours, Failure> {
    let Some(folder) = file.parent().filter(|_| !visit.link.root.is_file) else {
        return Ok(Neighbours::default());
    };
    let mut files = sorted(visit, &folder).await?.unwrap_or_default();
    files.retain(|member| !is_folder(member));
    let here = files.iter().position(|member| Some(member.name.as_str()) == file.last());
    let at = |step| folder.child(&files.get(here?.checked_add_signed(step)?)?.name).ok();
    let stem = file.last().and_then(|name| name.get(..=name.rfind('.')?));
    let alike = files.iter().filter(|it| stem.is_some_and(|stem| it.name.starts_with(stem)));
    let namesakes = alike.take(NAMESAKES_MAX).map(|it| it.name.clone()).collect();
    Ok(Neighbours { previous: at(-1), next: at(1), namesakes })
}

async fn sorted(visit: &Visit, folder: &UserPath) -> Result<Option<Vec<Entry>>, Failure> {
    let mut reader = open(visit, folder, ListRequest::default()).await?;
    if reader.total > SORTED_ENTRIES as u64 {
        return Ok(None);
    }
    let mut size = visit.caller.service().collected_size().for_listing();
    // The folder may grow while it is read.
    let mut all = reader.rest(2 * SORTED_ENTRIES, &mut size).await?;
    all.sort_by_cached_key(|member| (!is_folder(member), sort_key(&member.name)));
    Ok(Some(all))
}

async fn open(
    visit: &Visit,
    folder: &UserPath,
    wanted: ListRequest,
) -> Result<FolderReader, Failure> {
    let (caller, wanted) = (&visit.caller, ListRequest { count_total: true, ..wanted });
    caller.service().open_folder(caller.at(&visit.path(folder)?)?, wanted, caller.context()).await
}
