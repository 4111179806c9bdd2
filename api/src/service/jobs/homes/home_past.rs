//! The operator's jobs on the past of a home: a restore in steps, and a copy to another home.
//!
//! They name users by id, so they need no account. A node of an earlier release ignores these ids,
//! finds no user for the job, and fails it without a change.

use serde::{Deserialize, Serialize};
use skep_metadata::system_view::SystemView;
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;

use crate::auth::rights::{Administer, Authorized, Cluster, ReadContent, WriteTree};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::history::restore::RestorePoint;
use crate::service::jobs::{JobKind, RestoreParameters, TransferParameters, job_id};
use crate::service::paths::instant;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

/// The users whose paths a copy names. This is a stored format, so fields may only be added.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HomeCopy {
    from: [u8; 16],
    to: [u8; 16],
    /// The part that held the source at its instant, or `None` for the one that holds it now.
    #[serde(default)]
    part: Option<u64>,
}

impl HomeCopy {
    pub(in crate::service::jobs) fn source(
        self,
        view: &SystemView,
        path: UserPath,
    ) -> Result<Authorized<ReadContent, Place>, Failure> {
        let place = Place::of_user(view, RecordId(self.from), path)?;
        let part = self.part.map_or_else(|| place.datasource(), DatasourceId);
        Authorized::for_hand_over(view, place.in_former_part(part))
    }

    pub(in crate::service::jobs) fn target(
        self,
        view: &SystemView,
        path: UserPath,
    ) -> Result<Authorized<WriteTree, Place>, Failure> {
        Authorized::for_hand_over(view, Place::of_user(view, RecordId(self.to), path)?)
    }
}

/// Queues the restore of a place in a home, which the job follows to its heir, or in a bucket.
pub(in crate::service) async fn queue_restore(
    service: &Service,
    proof: &Authorized<Administer, Cluster>,
    former: &Place,
    RestorePoint { at, into_shares }: RestorePoint,
    context: &RequestContext,
) -> Result<RecordId, Failure> {
    let parameters = RestoreParameters {
        node: former.path().to_string(),
        at,
        into_shares,
        home_of: former.home().map(|(user, _workspace)| user.0),
        by_operator: former.home().is_none(),
        ..RestoreParameters::default()
    };
    let json = parameters.to_json();
    let queued = service.create_job(proof, JobKind::Restore, label(former, at), json, context);
    Ok(job_id(&queued.await?.job))
}

/// Queues the copy of a past place in one home to a free name in another.
pub(in crate::service) async fn queue_copy(
    service: &Service,
    proof: &Authorized<Administer, Cluster>,
    source: &Place,
    target: &Place,
    context: &RequestContext,
) -> Result<RecordId, Failure> {
    let at = source.instant();
    let past = format!("{}@{}", source.workspace().slug, instant::show(at));
    let node = UserPath::default().child(&past)?.descendant(source.path().below())?;
    let parameters = TransferParameters {
        nodes: vec![node.to_string()],
        target: target.path().to_string(),
        home_copy: Some(HomeCopy {
            from: source.home_user().0,
            to: target.home_user().0,
            part: Some(source.datasource().0),
        }),
        ..TransferParameters::default()
    };
    let json = parameters.to_json();
    let queued = service.create_job(proof, JobKind::Copy, label(source, at), json, context);
    Ok(job_id(&queued.await?.job))
}

fn label(place: &Place, at: u64) -> String {
    format!("Restoring {} to {}", place.path(), instant::show(at))
}
