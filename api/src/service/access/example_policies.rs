//! Keeps the made-up values of the example policy groups away from new grants.
//!
//! The examples cannot be removed, because stored grants and old logs name them.

use skep_metadata::system_view::SystemView;
use skep_ports::error_code::{ErrorCode, Failure};

/// The examples, each with its made-up values in words.
const EXAMPLES: [(&str, &str); 4] = [
    ("limited-period-access-acl-policy2", "the year 2030"),
    ("no-access-after-acl-policy", "1 January 2031"),
    ("office-hours-access-acl-policy", "Monday to Friday, 09:00 to 18:30 UTC"),
    ("sample-acl-policy", "the file names target and *.png"),
];

/// Describes the made-up values of a default group, or returns `None` if it has none.
///
/// Public: it is a pure function.
pub(crate) fn made_up_values(uuid: &str) -> Option<&'static str> {
    EXAMPLES.into_iter().find(|(example, _)| *example == uuid).map(|(_, values)| values)
}

/// Refuses to give a grant an example whose values no administrator has stored.
pub(super) fn check_new(view: &SystemView, uuid: &str) -> Result<(), Failure> {
    let Some(values) = made_up_values(uuid) else { return Ok(()) };
    if view.policy_group(uuid)?.is_some_and(|group| group.changed_at != 0) {
        return Ok(());
    }
    let why = format!(
        "Action.Value: {uuid} is only an example, and means {values}; copy it with `skep policy \
         show --json`, enter your own values and Uuid, store it with `skep policy put`, and name \
         the copy"
    );
    Err(Failure::new(ErrorCode::BadRequest, why))
}
