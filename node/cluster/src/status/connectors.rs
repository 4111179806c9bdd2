//! Warns about connectors whose accounts may not agree with their provider or directory.

use skep_metadata::system_view::SystemView;
use skep_ports::Warning;

/// Returns a warning for each connector that has a problem.
pub(super) fn warnings(system: &SystemView) -> Vec<Warning> {
    let connectors = system.connectors().unwrap_or_default().into_iter();
    let failing = connectors.filter(|connector| !connector.sync_problem.is_empty());
    failing.map(|it| Warning::connector_failing(it.name, it.sync_problem)).collect()
}
