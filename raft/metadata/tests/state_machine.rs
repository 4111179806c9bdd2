//! Black-box tests of the state machine: they apply commands and check outcomes and query answers.
#![expect(clippy::unwrap_used, reason = "a panic fails the test")]
#![expect(clippy::missing_assert_message, reason = "the compared values explain a failure")]

#[path = "state_machine/files/allowances.rs"]
mod allowances;
#[path = "state_machine/audit.rs"]
mod audit;
#[path = "state_machine/audit_search.rs"]
mod audit_search;
#[path = "state_machine/machines/backups.rs"]
mod backups;
#[path = "state_machine/files/batches.rs"]
mod batches;
#[path = "state_machine/files/between.rs"]
mod between;
#[path = "state_machine/broken.rs"]
mod broken;
#[path = "state_machine/files/chat.rs"]
mod chat;
#[path = "state_machine/files/closed_names.rs"]
mod closed_names;
#[path = "state_machine/contents/collection.rs"]
mod collection;
#[path = "state_machine/accounts/desktops.rs"]
mod desktops;
#[path = "state_machine/files/entry_limit.rs"]
mod entry_limit;
#[path = "state_machine/buckets/expiry.rs"]
mod expiry;
#[path = "state_machine/fairness.rs"]
mod fairness;
#[path = "state_machine/past/feed.rs"]
mod feed;
#[path = "state_machine/fuzz.rs"]
mod fuzz;
#[path = "state_machine/access/gate.rs"]
mod gate;
#[path = "state_machine/group.rs"]
mod group;
#[path = "state_machine/past/hidden_versions.rs"]
mod hidden_versions;
#[path = "state_machine/buckets/holds.rs"]
mod holds;
#[path = "state_machine/accounts/identities.rs"]
mod identities;
#[path = "state_machine/files/identity.rs"]
mod identity;
#[path = "state_machine/access/indexes.rs"]
mod indexes;
#[path = "state_machine/contents/instances.rs"]
mod instances;
#[path = "state_machine/past/level1_planner.rs"]
mod level1_planner;
#[path = "state_machine/machines/levels.rs"]
mod levels;
#[path = "state_machine/access/lineages.rs"]
mod lineages;
#[path = "state_machine/access/listings.rs"]
mod listings;
#[path = "state_machine/lock_steps.rs"]
mod lock_steps;
#[path = "state_machine/files/locks.rs"]
mod locks;
#[path = "state_machine/past/many_versions.rs"]
mod many_versions;
#[path = "state_machine/files/metadata.rs"]
mod metadata;
#[path = "state_machine/model.rs"]
mod model;
#[path = "state_machine/contents/moves.rs"]
mod moves;
#[path = "state_machine/buckets/multipart.rs"]
mod multipart;
#[path = "state_machine/contents/never_visible.rs"]
mod never_visible;
#[path = "state_machine/buckets/object_keys.rs"]
mod object_keys;
#[path = "state_machine/past/old_moves.rs"]
mod old_moves;
#[path = "state_machine/machines/operator.rs"]
mod operator;
#[path = "state_machine/past/origin_files.rs"]
mod origin_files;
#[path = "state_machine/past/origins.rs"]
mod origins;
#[path = "state_machine/pair.rs"]
mod pair;
#[path = "state_machine/past/past_model.rs"]
mod past_model;
#[path = "state_machine/access/path_pins.rs"]
mod path_pins;
#[path = "state_machine/accounts/people.rs"]
mod people;
#[path = "state_machine/past/policies.rs"]
mod policies;
#[path = "state_machine/past/purge.rs"]
mod purge;
#[path = "state_machine/files/quota_charges.rs"]
mod quota_charges;
#[path = "state_machine/files/quota_model.rs"]
mod quota_model;
#[path = "state_machine/files/quotas.rs"]
mod quotas;
#[path = "state_machine/files/reading.rs"]
mod reading;
#[path = "state_machine/recorded_logs.rs"]
mod recorded_logs;
#[path = "state_machine/recorder.rs"]
mod recorder;
#[path = "state_machine/repeat.rs"]
mod repeat;
#[path = "state_machine/files/replaced.rs"]
mod replaced;
#[path = "state_machine/replayed.rs"]
mod replayed;
#[path = "state_machine/past/restore_model.rs"]
mod restore_model;
#[path = "state_machine/contents/restored.rs"]
mod restored;
#[path = "state_machine/past/retention.rs"]
mod retention;
#[path = "state_machine/access/rights/commands.rs"]
mod rights_commands;
#[path = "state_machine/access/rights/decisions.rs"]
mod rights_decisions;
#[path = "state_machine/access/rights/model.rs"]
mod rights_model;
#[path = "state_machine/access/rights/queries.rs"]
mod rights_queries;
#[path = "state_machine/access/rights/reference.rs"]
mod rights_reference;
#[path = "state_machine/access/rights/world.rs"]
mod rights_world;
#[path = "state_machine/access/roots.rs"]
mod roots;
#[path = "state_machine/row_counts.rs"]
mod row_counts;
#[path = "state_machine/script.rs"]
mod script;
#[path = "state_machine/script_past.rs"]
mod script_past;
#[path = "state_machine/sessions.rs"]
mod sessions;
#[path = "state_machine/access/shares.rs"]
mod shares;
#[path = "state_machine/sizes.rs"]
mod sizes;
#[path = "state_machine/steps.rs"]
mod steps;
#[path = "state_machine/store_checks.rs"]
mod store_checks;
#[path = "state_machine/stores.rs"]
mod stores;
#[path = "state_machine/machines/system.rs"]
mod system;
#[path = "state_machine/machines/system_script.rs"]
mod system_script;
#[path = "state_machine/files/tree_model.rs"]
mod tree_model;
#[path = "state_machine/past/undo_model.rs"]
mod undo_model;
#[path = "state_machine/past/upkeep.rs"]
mod upkeep;
#[path = "state_machine/contents/verdicts.rs"]
mod verdicts;
#[path = "state_machine/buckets/versioning.rs"]
mod versioning;
