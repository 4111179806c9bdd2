//! Creates a cluster, and waits for the groups of new datasources.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, Command, CreateFolder, EntryPath, InitCluster, RootOf, TreeCommand,
    cluster_command, command, tree_command,
};
use skep_placement::ids::{DatasourceId, EntryId, GroupId};
use tokio::time::Instant;

use super::{FIRST_DATASOURCE, Metadata, Proposed};
use crate::consensus::limits;
use crate::consensus::parts::growth;
use crate::consensus::placement::first_voters;
use crate::errors::ProposeError;
use crate::types::MemberNode;

/// The name of the common files folder in that datasource.
const COMMON_FOLDER: &str = "common-files";
/// The datasource that `InitCluster` creates for the homes.
const PERSONAL_DATASOURCE: DatasourceId = DatasourceId(2);

impl Metadata {
    /// Initialises a cluster: makes this node the only member of the system group and applies
    /// `command` as its first command.
    ///
    /// # Errors
    /// See [`Metadata::propose`]. An initialised cluster rejects the command. After any error,
    /// start over with an empty folder.
    pub async fn init_cluster(&self, command: InitCluster) -> Result<Proposed, ProposeError> {
        let replica = self
            .context
            .replica(GroupId::SYSTEM)
            .ok_or_else(|| ProposeError::unavailable("this node is closed"))?;
        let node = MemberNode::from(self.context.options.node);
        self.context.clocks.begin_cluster();
        replica
            .initialize(node)
            .await
            .map_err(|fatal| ProposeError::unavailable(fatal.to_string()))?;
        let (workspace, folder) = (command.common_workspace.clone(), command.common_folder.clone());
        let cluster = ClusterCommand { what: Some(cluster_command::What::Init(command)) };
        let command = Command { what: Some(command::What::Cluster(cluster)), ..Command::default() };
        let begun = self
            .propose(GroupId::SYSTEM, command, Instant::now() + limits::CHANGE_DEADLINE)
            .await?;
        self.make_common_folder(workspace, folder).await?;
        Ok(begun)
    }

    /// Creates the root folder of the common files workspace. Its datasource has only just been
    /// created, so this retries until the group is available.
    async fn make_common_folder(&self, workspace: Bytes, entry: Bytes) -> Result<(), ProposeError> {
        let path = EntryPath::new(
            Bytes::copy_from_slice(&EntryId::ROOT.0),
            vec![COMMON_FOLDER.to_owned()],
        );
        let root_of = Some(RootOf { workspace, slug: COMMON_FOLDER.to_owned() });
        let folder = CreateFolder {
            path: Some(path),
            entry,
            existing_ok: true,
            root_of,
            ..CreateFolder::default()
        };
        let tree = TreeCommand { what: Some(tree_command::What::CreateFolder(folder)) };
        let command = Command { what: Some(command::What::Tree(tree)), ..Command::default() };
        let deadline = Instant::now() + limits::FIRST_DATASOURCE_WAIT;
        loop {
            let made = self.propose(FIRST_DATASOURCE.into(), command.clone(), deadline).await;
            match made {
                // Retrying is safe: creating the folder with the same id is idempotent.
                Err(
                    ProposeError::NoSuchGroup(_)
                    | ProposeError::Unavailable { .. }
                    | ProposeError::Unknown { .. },
                ) if Instant::now() < deadline
                    && self
                        .context
                        .sleep_until(Instant::now() + limits::FIRST_DATASOURCE_LOOK)
                        .await => {}
                made => return made.map(|_done| ()),
            }
        }
    }

    /// Waits for a limited time until a datasource that this node has created is replicated.
    pub async fn wait_for_first_voters(&self, datasource: DatasourceId) {
        first_voters::wait(&self.context, datasource.into()).await;
    }

    /// Spreads the personal files of a new cluster, and waits for their parts.
    ///
    /// # Errors
    /// See [`Metadata::propose`]. The call can be repeated.
    pub async fn spread_homes(&self) -> Result<(), ProposeError> {
        let deadline = Instant::now() + limits::FIRST_DATASOURCE_WAIT;
        growth::spread(&self.context, PERSONAL_DATASOURCE, deadline).await?;
        let are_open = growth::wait(&self.context, deadline).await;
        are_open.then_some(()).ok_or_else(|| ProposeError::unavailable("the parts did not start"))
    }

    /// Waits for a limited time until all datasources have their parts. Returns true if they do.
    pub async fn wait_for_parts(&self) -> bool {
        growth::wait(&self.context, Instant::now() + limits::FIRST_VOTERS_WAIT).await
    }
}
