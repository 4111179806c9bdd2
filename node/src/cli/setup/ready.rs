//! `skep node ready`: asks the configured node's `/readyz`, as the health check of a container.

use crate::cli::client::local;
use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, block_on, output};
use crate::readyz::{self, Readiness};

pub(crate) fn run(source: &ConfigSource) -> Result<(), CliError> {
    let api = source.load()?.api;
    let asked = readyz::ask(local(api.listen), api.tls.is_some());
    if let Readiness::NotReady(why) =
        block_on(async { asked.await.map_err(CliError::unreachable) })?
    {
        return Err(CliError::failed(format!("the node is not ready: {why}")));
    }
    output::line("the node is ready");
    Ok(())
}
