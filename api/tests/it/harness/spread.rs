//! Spreads the homes of a test node. With `SKEP_SPREAD=1`, all tests run on such nodes.

use axum::body::Body;
use http::Request;
use skep_metadata::wire::meta::v1::{ClusterCommand, SpaceName, command, part_command};
use skep_placement::ids::{DatasourceId, GroupId, RecordId};

use super::Node;

const PERSONAL: DatasourceId = DatasourceId(2);

pub(super) fn is_second_pass() -> bool {
    std::env::var_os("SKEP_SPREAD").is_some()
}

/// Returns true if a request may need a job only because homes are spread, so that its test has not
/// started a worker.
pub(super) fn may_need_job(request: &Request<Body>) -> bool {
    let named = format!("{} {:?}", request.uri(), request.headers().get("destination"));
    let is_transfer =
        matches!(request.method().as_str(), "MOVE" | "COPY") && !named.contains("common-files");
    is_second_pass() && (is_transfer || named.contains("hand-over") || named.contains("heir="))
}

impl Node {
    /// Gives the administrator and the next six users a further part each.
    pub(crate) async fn spread(&self) {
        self.metadata.spread_homes().await.expect("the parts start");
        let home = SpaceName { datasource: PERSONAL.0, name: RecordId([1; 16]).to_string() };
        let what = Some(part_command::What::Place(home).into());
        self.propose_command(GroupId::SYSTEM, command::What::Cluster(ClusterCommand { what }))
            .await;
    }

    /// Returns the group that holds the personal files of the user with this id.
    pub(crate) fn home_group(&self, user: &str) -> GroupId {
        self.metadata.system_stale().part_of_space(PERSONAL, user).expect("it can be read").into()
    }
}
