//! Tells apps which entries of a listing can get a public link, and which have one. These are only
//! hints for menus and icons.

use skep_admission::fair_share::is_short_of_reads;
use skep_metadata::state::people::is_internal;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::Entry;
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::auth::rights::{ChangeAccount, ReadContent};
use crate::service::Service;
use crate::service::files::tree::entry_id;
use crate::service::paths::place::has_named_roots;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;

/// The facts about a folder in which the caller can share.
pub(super) struct LinkMarks {
    service: Service,
    user: RecordId,
    datasource: DatasourceId,
    /// The length of the path of a root, which cannot be shared.
    root_length: usize,
}

impl LinkMarks {
    /// Returns `None` if the caller can share nothing at or below a path.
    pub(super) fn of(caller: &Caller, path: &UserPath) -> Result<Option<Self>, Failure> {
        let place = caller.place(path.clone())?;
        let can_share = !place.is_share()
            && place.instant() == 0
            && caller.may::<ReadContent>(&place)
            && caller.own::<ChangeAccount>().is_ok()
            && caller.view().shared_user(caller.user())?.is_some_and(|user| is_internal(&user));
        Ok(can_share.then(|| Self {
            service: caller.service().clone(),
            user: caller.user(),
            datasource: place.datasource(),
            root_length: 1 + usize::from(has_named_roots(place.workspace())),
        }))
    }

    pub(super) fn covers(&self, path: &UserPath, entry: &Entry) -> bool {
        path.names().len() > self.root_length
            && entry.rights.is_none_or(|rights| rights & bits::READING == bits::READING)
    }

    /// Returns the content of `oc:share-types`, which names only links of the caller's.
    pub(super) fn share_types(&self, entry: &Entry) -> Option<&'static str> {
        // A listing streams for as long as its client likes, so it must not keep a snapshot.
        let view = (!is_short_of_reads()).then(|| self.service.metadata().system_stale())?;
        let shares = view.workspaces_at(self.datasource, entry_id(entry)).ok()?;
        let affordable = shares.into_iter().take_while(|_| !is_short_of_reads());
        let mut records = affordable.filter_map(|id| view.workspace(id).ok().flatten());
        let has_link =
            records.any(|share| share.link.is_some() && record_id(&share.owner) == self.user);
        Some(if has_link { "<oc:share-type>3</oc:share-type>" } else { "" })
    }
}
