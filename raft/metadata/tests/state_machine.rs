//! Black-box tests of the state machine: they apply commands and check outcomes and query answers.
#![expect(clippy::unwrap_used, reason = "a panic fails the test")]
#![expect(clippy::missing_assert_message, reason = "the compared values explain a failure")]

#[path = "state_machine/allowances.rs"]
mod allowances;
#[path = "state_machine/audit.rs"]
mod audit;
#[path = "state_machine/audit_search.rs"]
mod audit_search;
#[path = "state_machine/backups.rs"]
mod backups;
#[path = "state_machine/batches.rs"]
mod batches;
#[path = "state_machine/between.rs"]
mod between;
#[path = "state_machine/broken.rs"]
mod broken;
#[path = "state_machine/chat.rs"]
mod chat;
#[path = "state_machine/collection.rs"]
mod collection;
#[path = "state_machine/desktops.rs"]
mod desktops;
#[path = "state_machine/entry_limit.rs"]
mod entry_limit;
#[path = "state_machine/expiry.rs"]
mod expiry;
#[path = "state_machine/fairness.rs"]
mod fairness;
#[path = "state_machine/feed.rs"]
mod feed;
#[path = "state_machine/fuzz.rs"]
mod fuzz;
#[path = "state_machine/gate.rs"]
mod gate;
#[path = "state_machine/group.rs"]
mod group;
#[path = "state_machine/hidden_versions.rs"]
mod hidden_versions;
#[path = "state_machine/holds.rs"]
mod holds;
#[path = "state_machine/identities.rs"]
mod identities;
#[path = "state_machine/identity.rs"]
mod identity;
#[path = "state_machine/instances.rs"]
mod instances;
#[path = "state_machine/levels.rs"]
mod levels;
#[path = "state_machine/lock_steps.rs"]
mod lock_steps;
#[path = "state_machine/locks.rs"]
mod locks;
#[path = "state_machine/many_versions.rs"]
mod many_versions;
#[path = "state_machine/metadata.rs"]
mod metadata;
#[path = "state_machine/model.rs"]
mod model;
#[path = "state_machine/moves.rs"]
mod moves;
#[path = "state_machine/multipart.rs"]
mod multipart;
#[path = "state_machine/never_visible.rs"]
mod never_visible;
#[path = "state_machine/object_keys.rs"]
mod object_keys;
#[path = "state_machine/operator.rs"]
mod operator;
#[path = "state_machine/origins.rs"]
mod origins;
#[path = "state_machine/pair.rs"]
mod pair;
#[path = "state_machine/past_model.rs"]
mod past_model;
#[path = "state_machine/path_pins.rs"]
mod path_pins;
#[path = "state_machine/people.rs"]
mod people;
#[path = "state_machine/policies.rs"]
mod policies;
#[path = "state_machine/purge.rs"]
mod purge;
#[path = "state_machine/quota_charges.rs"]
mod quota_charges;
#[path = "state_machine/quota_model.rs"]
mod quota_model;
#[path = "state_machine/quotas.rs"]
mod quotas;
#[path = "state_machine/reading.rs"]
mod reading;
#[path = "state_machine/recorded_logs.rs"]
mod recorded_logs;
#[path = "state_machine/recorder.rs"]
mod recorder;
#[path = "state_machine/repeat.rs"]
mod repeat;
#[path = "state_machine/replaced.rs"]
mod replaced;
#[path = "state_machine/replayed.rs"]
mod replayed;
#[path = "state_machine/restore_model.rs"]
mod restore_model;
#[path = "state_machine/restored.rs"]
mod restored;
#[path = "state_machine/retention.rs"]
mod retention;
#[path = "state_machine/rights/commands.rs"]
mod rights_commands;
#[path = "state_machine/rights/decisions.rs"]
mod rights_decisions;
#[path = "state_machine/rights/model.rs"]
mod rights_model;
#[path = "state_machine/rights/queries.rs"]
mod rights_queries;
#[path = "state_machine/rights/reference.rs"]
mod rights_reference;
#[path = "state_machine/rights/world.rs"]
mod rights_world;
#[path = "state_machine/roots.rs"]
mod roots;
#[path = "state_machine/row_counts.rs"]
mod row_counts;
#[path = "state_machine/script.rs"]
mod script;
#[path = "state_machine/script_past.rs"]
mod script_past;
#[path = "state_machine/sessions.rs"]
mod sessions;
#[path = "state_machine/shares.rs"]
mod shares;
#[path = "state_machine/sizes.rs"]
mod sizes;
#[path = "state_machine/steps.rs"]
mod steps;
#[path = "state_machine/store_checks.rs"]
mod store_checks;
#[path = "state_machine/stores.rs"]
mod stores;
#[path = "state_machine/system.rs"]
mod system;
#[path = "state_machine/system_script.rs"]
mod system_script;
#[path = "state_machine/tree_model.rs"]
mod tree_model;
#[path = "state_machine/upkeep.rs"]
mod upkeep;
#[path = "state_machine/versioning.rs"]
mod versioning;
