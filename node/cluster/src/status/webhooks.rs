//! Warns about webhooks that fail or fall behind.

use skep_metadata::system_view::SystemView;
use skep_placement::ids::RecordId;
use skep_ports::Warning;

/// The lag from which a hook gets a warning although its receiver answers.
const LAG_MINUTES_MAX: u64 = 10;

/// Returns a warning for each such hook. It has only the id, because an address can hold a token.
pub(super) fn warnings(system: &SystemView) -> Vec<Warning> {
    let now_micros = system.stamp().unwrap_or(0);
    let hooks = system.webhooks().unwrap_or_default().into_iter();
    hooks
        .filter_map(|hook| {
            let id = RecordId::try_from(hook.id.as_ref()).ok()?;
            let progress = hook.progress?;
            if progress.is_failing {
                return Some(Warning::webhook_failing(id, progress.last_error));
            }
            let minutes = now_micros.saturating_sub(progress.waiting_since) / 60_000_000;
            (progress.waiting_since != 0 && minutes >= LAG_MINUTES_MAX)
                .then(|| Warning::webhook_behind(id, minutes))
        })
        .collect()
}
