//! Finds out what a hand-over does to each share. Previews use the same judgement.
//!
//! Invariant: it can be asked before or after the home has moved, because a hand-over that was
//! interrupted is repeated.

use bytes::Bytes;
use skep_metadata::keys::OwnedKind;
use skep_metadata::state::lineage;
use skep_metadata::state::rights::{self, Obstacle, Succession, Surroundings};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    AttachmentsQuery, ContainedQuery, LocateAnswer, LocateQuery, NoticeKind, UserRecord,
    WorkspaceRecord, WorkspaceRoot, answer, query,
};
use skep_placement::ids::{DatasourceId, EntryId, RecordId};
use skep_ports::error_code::Failure;

use super::{ask, home_of, in_part, public_buckets};
use crate::service::Service;
use crate::service::people::identity::record_id;
use crate::service::sharing::roots::entry_of;

/// The reason why a share does not work after a hand-over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = skepShareEnding)]
pub(crate) enum Ending {
    NoHeir,
    Link,
    Expired,
    ExternalOwner,
    OwnerNoAccess,
    HeirNoAccess,
    Restricted,
    Policy,
    Strayed,
    HeirStrayed,
}

impl std::fmt::Display for Ending {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            Self::NoHeir => "there is no heir",
            Self::Link => "links end unless you choose to keep them",
            Self::Expired => "it had already ended",
            Self::ExternalOwner => "its owner is an external user",
            Self::OwnerNoAccess => "its owner could no longer open one of its items",
            Self::HeirNoAccess => "the heir cannot open one of its items",
            Self::Restricted => "a denial or a grant restricts its owner there, but not the heir",
            Self::Policy => "a security policy might allow more afterwards",
            Self::Strayed => "one of its items is, or has been, outside its owner's files",
            Self::HeirStrayed => "it is the heir's, and one of its items is in the inherited files",
        })
    }
}

impl From<Obstacle> for Ending {
    fn from(obstacle: Obstacle) -> Self {
        match obstacle {
            Obstacle::ExternalOwner => Self::ExternalOwner,
            Obstacle::OwnerLacksAccess => Self::OwnerNoAccess,
            Obstacle::HeirLacksAccess => Self::HeirNoAccess,
            Obstacle::Policy => Self::Policy,
            _ => Self::Restricted,
        }
    }
}

/// The effect of a hand-over on a share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Kept,
    /// It keeps its dates, but one of its items is out of reach for now.
    Suspended(Ending),
    Closed(Ending),
}

impl Fate {
    /// Returns the reason why the share does not work afterwards.
    pub(crate) fn ending(self) -> Option<Ending> {
        match self {
            Self::Kept => None,
            Self::Suspended(ending) | Self::Closed(ending) => Some(ending),
        }
    }
}

/// A share as it was before the hand-over, and its fate.
pub(crate) struct Judged {
    pub(crate) share: WorkspaceRecord,
    /// The login of its owner.
    pub(crate) owner: String,
    pub(crate) fate: Fate,
}

impl Judged {
    /// Adopts the result of a job, or of another request, that has handed the share over.
    pub(super) fn correct_by(&mut self, given: &WorkspaceRecord) {
        let was_closed = given.access_end != self.share.access_end;
        self.fate = match self.fate {
            Fate::Closed(Ending::Link | Ending::Expired) if given.access_end != 0 => self.fate,
            Fate::Closed(_) if !was_closed => Fate::Kept,
            Fate::Kept if was_closed => Fate::Closed(Ending::Restricted),
            Fate::Kept | Fate::Suspended(_) | Fate::Closed(_) => self.fate,
        };
    }
}

/// Returns the ids of the shares that keep their dates.
pub(super) fn left_open(shares: &[Judged]) -> Vec<Bytes> {
    let open = shares.iter().filter(|it| !matches!(it.fate, Fate::Closed(_)));
    open.map(|it| it.share.id.clone()).collect()
}

/// The parties to a hand-over, in one view.
#[derive(Clone, Copy)]
pub(super) struct Parties<'a> {
    pub(super) service: &'a Service,
    pub(super) view: &'a SystemView,
    pub(super) user: &'a UserRecord,
    pub(super) heir: &'a UserRecord,
    pub(super) keeps_links: bool,
}

impl Parties<'_> {
    /// Judges the shares that the user still owns.
    pub(super) async fn judge(self) -> Result<Vec<Judged>, Failure> {
        let mut judged = Vec::new();
        for share in shares_of(self.view, &self.user.id)? {
            let fate = self.fate_of(&share).await?;
            judged.push(Judged { share, owner: self.user.login.clone(), fate });
        }
        Ok(judged)
    }

    /// Tells the heir about the shares that were closed although nobody asked for that. The sweep
    /// of shares reports the suspended ones.
    pub(super) async fn tell_heir(self, shares: &[Judged]) {
        let heir = [record_id(&self.heir.id)];
        for Judged { share, fate, .. } in shares {
            if matches!(fate, Fate::Closed(why) if ![Ending::Link, Ending::Expired].contains(why)) {
                let share = WorkspaceRecord { owner: self.heir.id.clone(), ..share.clone() };
                let nobody = RecordId::default();
                self.service.notify(nobody, NoticeKind::ShareEnded, &share, &heir).await;
            }
        }
    }

    async fn fate_of(self, share: &WorkspaceRecord) -> Result<Fate, Failure> {
        if share.link.is_some() && !self.keeps_links {
            return Ok(Fate::Closed(Ending::Link));
        }
        if (1..=self.service.now_micros()).contains(&share.access_end) {
            return Ok(Fate::Closed(Ending::Expired));
        }
        let mut fate = Fate::Kept;
        for root in &share.roots {
            match self.fate_of_root(share, root).await? {
                Fate::Kept => {}
                suspended @ Fate::Suspended(_) => fate = suspended,
                closed @ Fate::Closed(_) => return Ok(closed),
            }
        }
        Ok(fate)
    }

    async fn fate_of_root(
        self,
        share: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<Fate, Failure> {
        let Some(mut around) = self.surroundings(share, root).await? else {
            return Ok(Fate::Closed(Ending::Strayed));
        };
        let succession = Succession::new(self.view, self.user, self.heir);
        let mut prospect = succession.prospect(share, root, &around)?;
        // Search the folder only if it matters whether the rules in question are about it.
        if prospect.must_close && !around.chain.is_empty() {
            around.contained = self.contained(root).await?;
            prospect = succession.prospect(share, root, &around)?;
        }
        Ok(match prospect.obstacle.map(Ending::from) {
            Some(ending) if prospect.must_close => Fate::Closed(ending),
            Some(ending) => Fate::Suspended(ending),
            None => Fate::Kept,
        })
    }

    /// Returns true if the heir's grants or denials may take a right from a share's members.
    pub(super) async fn may_narrow(self, share: &WorkspaceRecord) -> Result<bool, Failure> {
        let succession = Succession::new(self.view, self.user, self.heir);
        for root in &share.roots {
            if let Some(mut around) = self.surroundings(share, root).await?
                && succession.may_narrow(share, root, &around)?
            {
                around.contained = self.contained(root).await?;
                if succession.may_narrow(share, root, &around)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Locates a root. Returns `None` if it has left the user's home, or has spent a time in the
    /// heir's. The hand-over could make the share show it, or that time, again.
    async fn surroundings(
        self,
        share: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<Option<Surroundings>, Failure> {
        let mut around = Surroundings::default();
        let Some(located) = locate(self.service, root).await? else { return Ok(Some(around)) };
        // In a bin, the folders that it was deleted from restrict it too.
        if !located.is_of_bin() {
            let chain = located.ancestors.iter().chain([&root.entry]);
            around.chain = chain.map(|id| entry_of(id)).collect();
        }
        if share.link.is_none() {
            around.former_chains = self.former_chains(root).await?;
        }
        let parent = self.view.workspace(record_id(&root.from_workspace))?.unwrap_or_default();
        let nearby = [root.datasource, self.view.whole_of(DatasourceId(root.datasource))?.0];
        for homes in &parent.roots {
            if homes.folder_per_user && is_outside(root, &located.ancestors) {
                return Ok(None);
            }
            if homes.folder_per_user
                && nearby.contains(&homes.datasource)
                && located.ancestors.contains(&homes.entry)
            {
                let homes = in_part(self.view, homes, self.heir)?;
                let home = home_of(self.service, &homes, &self.heir.id).await?;
                around.heir_home = home.map(|id| entry_of(&id));
            }
        }
        let was_with_heir = around.former_chains.iter().any(|chain| {
            around.heir_home.is_some_and(|home| chain.contains(&home))
                && !chain.iter().any(|it| lineage::are_related(&it.0, &root.from_root))
        });
        Ok((!was_with_heir).then_some(around))
    }

    /// Returns the chains of the places that a root has left since it was shared.
    async fn former_chains(self, root: &WorkspaceRoot) -> Result<Vec<Vec<EntryId>>, Failure> {
        let entries = vec![root.entry.clone()];
        let wanted = AttachmentsQuery { entries, skip: 0, places_only: true };
        let Some(answer::What::Attachments(mut page)) =
            ask(self.service, root, query::What::Attachments(wanted)).await?
        else {
            return Ok(Vec::new());
        };
        let mut places = page.found.pop().unwrap_or_default().places;
        let _present = places.pop();
        let shown = places.iter().filter(|place| place.left_at > root.first_shared_at());
        let chains = shown.map(|place| {
            let above = place.ancestors.as_chunks().0.iter().copied().map(EntryId);
            above.chain([entry_of(&root.entry)]).collect()
        });
        Ok(chains.collect())
    }

    /// Returns those entries with rules that have been below a root.
    async fn contained(self, root: &WorkspaceRoot) -> Result<Option<Vec<Bytes>>, Failure> {
        let mut entries = rights::restrictions(self.view)?.entries;
        for person in [self.user, self.heir] {
            entries.extend(rights::granted_entries(self.view, record_id(&person.id))?);
        }
        // A rule for another root of the workspace counts as one on that root's folder.
        let parent = self.view.workspace(record_id(&root.from_workspace))?.unwrap_or_default();
        entries.extend(parent.roots.into_iter().map(|other| other.entry));
        let wanted = query::What::Contained(ContainedQuery { folder: root.entry.clone(), entries });
        let Some(answer::What::Contained(found)) = ask(self.service, root, wanted).await? else {
            return Ok(None);
        };
        Ok(Some(found.entries))
    }
}

/// Returns the heir's own shares of entries that have since been moved into the user's home folder
/// below `homes`. They would work again as soon as that folder is inside the heir's.
pub(super) async fn strayed_of_heir(
    service: &Service,
    view: &SystemView,
    homes: &WorkspaceRoot,
    [user, heir]: [&Bytes; 2],
) -> Result<Vec<Judged>, Failure> {
    let mut strayed = Vec::new();
    let Some(home) = home_of(service, homes, user).await? else { return Ok(strayed) };
    let owner = view.user(record_id(heir))?.unwrap_or_default().login;
    for share in shares_of(view, heir)? {
        let mut has_strayed = false;
        for root in &share.roots {
            if root.datasource == homes.datasource {
                let above = locate(service, root).await?.unwrap_or_default().ancestors;
                has_strayed |= above.contains(&home) && is_outside(root, &above);
            }
        }
        if has_strayed {
            let fate = Fate::Closed(Ending::HeirStrayed);
            strayed.push(Judged { share, owner: owner.clone(), fate });
        }
    }
    Ok(strayed)
}

/// Returns a user's cells, links and public buckets.
pub(super) fn shares_of(view: &SystemView, user: &[u8]) -> Result<Vec<WorkspaceRecord>, Failure> {
    let mut shares = public_buckets::as_links(view, user)?;
    for kind in [OwnedKind::Cell, OwnedKind::Link] {
        for id in view.owned(record_id(user), kind)? {
            shares.extend(view.workspace(id)?);
        }
    }
    Ok(shares)
}

/// Returns true if the root of a share is outside the folder from which it was shared.
fn is_outside(root: &WorkspaceRoot, ancestors: &[Bytes]) -> bool {
    // A home that has moved to another part has a new id.
    root.entry != root.from_root
        && !ancestors.iter().any(|it| lineage::are_related(it, &root.from_root))
}

/// Returns the place of a root, or `None` if it no longer exists.
async fn locate(service: &Service, root: &WorkspaceRoot) -> Result<Option<LocateAnswer>, Failure> {
    let locate = query::What::Locate(LocateQuery { entry: root.entry.clone() });
    let Some(answer::What::Locate(located)) = ask(service, root, locate).await? else {
        return Ok(None);
    };
    Ok(Some(located))
}
