//! Applies the freeze of a datasource to operators and administrators, whom rights do not bind.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Command, CopyFreeze, TreeCommand, command, tree_command};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::lookup::datasource_named;

impl Service {
    /// Tells a datasource's group whether it is frozen. Its leader would only notice that with its
    /// next sweep.
    pub(super) async fn copy_freeze(
        &self,
        name: &str,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let view = self.metadata().system(context.deadline()).await?;
        let record = datasource_named(&view, name)?;
        let copy = CopyFreeze { frozen: record.frozen, as_of: view.stamp()? };
        let tree = TreeCommand { what: Some(tree_command::What::CopyFreeze(copy)) };
        let command = Command { what: Some(command::What::Tree(tree)), ..Command::default() };
        for part in view.parts_of(record.whole())? {
            let group = DatasourceId(part.id).into();
            self.metadata().propose(group, command.clone(), context.continued().deadline()).await?;
        }
        Ok(())
    }
}

/// Refuses an operation on a frozen datasource before any of its steps is taken.
///
/// Public: it only reads the view that the caller already has.
///
/// # Errors
/// [`ErrorCode::Forbidden`], with the command that lifts the freeze.
pub fn refuse_frozen(view: &SystemView, datasource: DatasourceId) -> Result<(), Failure> {
    let Some(record) = view.whole_datasource(datasource)?.filter(|record| record.frozen) else {
        return Ok(());
    };
    let name = record.name;
    let why =
        format!("datasource {name} is frozen; first run `skep datasource freeze {name} --undo`");
    Err(Failure::new(ErrorCode::Forbidden, why))
}
