//! `skep datasource`: manages datasources and lists versioning policies.

use clap::{Args, Subcommand, ValueEnum};
use skep_cluster::admin_wire::{
    ChangeDatasourceRequest, CreateDatasourceRequest, Datasource, ListDatasourcesRequest,
    ListPoliciesRequest, Policy,
};
use skep_metadata::state::limits::HISTORY_SECONDS;
use skep_metadata::state::policy;
use skep_ports::ClusterAction;

use crate::cli::action::MovingArguments;
use crate::cli::client::TargetNode;
use crate::cli::cluster::spread_homes;
use crate::cli::cluster::spread_homes::SpreadHomesArguments;
use crate::cli::consent::Consent;
use crate::cli::errors::CliError;
use crate::cli::rest::RestTarget;
use crate::cli::table::Listing;
use crate::cli::{amount, output};

const AFTER_HELP: &str = "\
`set` needs --yes to lower --history, --recycle-after or --recycle-bytes, and to change --policy to
anything but keep-all.

Examples:
  skep datasource list --config skep.toml
  skep datasource create archive --config skep.toml --profile 4+2/zone
  skep datasource create inbox --config skep.toml --degraded-writes device
  skep datasource set-profile inbox 2+1 --config skep.toml
  skep datasource spread personal --yes --config skep.toml
  skep datasource policies --config skep.toml
  skep datasource set archive --policy regular-pruning --quota 2TiB --yes --config skep.toml
  skep datasource set archive --history 30d --config skep.toml
  skep datasource set archive --recycle-after 60d --recycle-bytes 100GiB --yes --config skep.toml
  skep datasource set archive --policy none --yes --config skep.toml    keep only current versions";

/// Manages datasources: named storage roots, each with its own profile and versioning policy.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DatasourceArguments {
    #[command(subcommand)]
    command: DatasourceCommand,
}

#[derive(Debug, Subcommand)]
enum DatasourceCommand {
    /// Lists all datasources.
    List(Listing),
    /// Creates a datasource with its own Raft group.
    Create {
        #[command(flatten)]
        target: TargetNode,
        /// Name of the new datasource; may contain a-z, 0-9, - and _.
        name: String,
        /// Redundancy profile: auto, K+M or K+M/DOMAIN (K data and M parity shards, spread by
        /// device, node or zone). Datasources with the same profile share a pool.
        #[arg(long, default_value = "auto", value_name = "PROFILE", value_parser = profile_text)]
        profile: String,
        /// Maximum size of the stored data, such as 2TiB, or `none` for no limit.
        #[arg(long, default_value = "none", value_name = "SIZE", value_parser = amount::size)]
        quota: u64,
        /// How to handle writes while too few failure domains are up to survive the loss of one.
        #[arg(long, value_enum, default_value_t = DegradedWrites::Refuse, value_name = "HOW")]
        degraded_writes: DegradedWrites,
    },
    /// Changes a datasource; omitted settings keep their values.
    Set(DatasourceSetArguments),
    /// Changes the profile of a datasource, and re-encodes its files while clients keep working.
    SetProfile {
        /// Name of the datasource.
        name: String,
        /// The new profile: auto, K+M or K+M/DOMAIN.
        #[arg(value_parser = profile_text)]
        profile: String,
        #[command(flatten)]
        how: MovingArguments,
    },
    /// Keeps the homes of future users in several Raft groups, so that more nodes serve more
    /// people. A batch can then change only one home. This cannot be undone.
    Spread {
        #[command(flatten)]
        target: TargetNode,
        /// Name of the datasource.
        name: String,
        #[command(flatten)]
        consent: Consent,
    },
    /// Moves existing homes to the other parts of a spread datasource, until all hold as many.
    SpreadHomes(SpreadHomesArguments),
    /// Makes a datasource read-only for everybody.
    Freeze {
        #[command(flatten)]
        target: TargetNode,
        /// Name of the datasource.
        name: String,
        /// Makes it writable again.
        #[arg(long)]
        undo: bool,
    },
    /// Lists the versioning policies with their age and size limits. Administrators can create
    /// custom policies through the API.
    Policies(Listing),
}

/// The arguments of `skep datasource set`.
#[derive(Debug, Args)]
struct DatasourceSetArguments {
    #[command(flatten)]
    target: TargetNode,
    /// Name of the datasource.
    name: String,
    /// UUID of the versioning policy, or `none` to keep only the current version of each file.
    #[arg(long, value_name = "UUID")]
    policy: Option<String>,
    /// Maximum size of the stored data, such as 2TiB, or `none` for no limit.
    #[arg(long, value_name = "SIZE", value_parser = amount::size)]
    quota: Option<u64>,
    /// Maximum number of files and folders, or `none` for no limit.
    #[arg(long, value_name = "COUNT", value_parser = amount::count)]
    quota_entries: Option<u64>,
    /// How far back folders can be browsed and restored, such as 30d; initially one week.
    #[arg(long, value_name = "TIME", value_parser = amount::age)]
    history: Option<u64>,
    /// Permanently deletes items after this long in a recycle bin; `none` keeps them indefinitely.
    #[arg(long, value_name = "TIME", value_parser = amount::age)]
    recycle_after: Option<u64>,
    /// Maximum size of each recycle bin, or `none` for no limit; the oldest items are deleted
    /// first.
    #[arg(long, value_name = "SIZE", value_parser = amount::size)]
    recycle_bytes: Option<u64>,
    /// How to handle writes while too few failure domains are up to survive the loss of one.
    #[arg(long, value_enum, value_name = "HOW")]
    degraded_writes: Option<DegradedWrites>,
    #[command(flatten)]
    consent: Consent,
}

/// The handling of writes while too few failure domains are up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum DegradedWrites {
    /// Rejects the write with status 503 and reports which domains are missing.
    Refuse,
    /// Writes to several devices in one domain. The data survives the loss of a device but not of
    /// that domain, and is repaired when more domains are up.
    Device,
}

/// Validates the profile locally, so that a typo is reported without contacting a node.
fn profile_text(text: &str) -> Result<String, String> {
    crate::cli::setup::init::profile(text).map(|_choice| text.to_owned())
}

pub(crate) fn run(arguments: &DatasourceArguments) -> Result<(), CliError> {
    match &arguments.command {
        DatasourceCommand::List(listing) => {
            let header = [
                "id",
                "name",
                "pool",
                "profile",
                "quota",
                "entries",
                "versions",
                "history",
                "recycle bins",
                "degraded writes",
            ];
            listing.print(datasources(&listing.target)?, |all| {
                output::table(&header, all.into_iter().map(row).collect(), "no datasource");
            });
        }
        DatasourceCommand::Create { target, name, profile, quota, degraded_writes } => {
            let request = CreateDatasourceRequest {
                name: name.clone(),
                profile: profile.clone(),
                quota_bytes: *quota,
                degraded_writes_device: *degraded_writes == DegradedWrites::Device,
            };
            let reply = target.with_admin(async |admin| {
                admin.ask(async |calls| calls.create_datasource(request).await).await
            })?;
            output::line(format!(
                "created datasource {name} with id {}; to use it, add a workspace with `skep \
                 workspace create`",
                reply.id
            ));
        }
        DatasourceCommand::Set(set) => confirm_and_change(set)?,
        DatasourceCommand::SetProfile { name, profile, how } => {
            let (datasource, profile) = (name.clone(), profile.clone());
            how.run(&ClusterAction::SetProfile { datasource, profile })?;
        }
        DatasourceCommand::Freeze { target, name, undo } => {
            let set = ClusterAction::SetFrozen { datasource: name.clone(), frozen: !undo };
            crate::cli::action::apply(target, &set)?;
        }
        DatasourceCommand::Spread { target, name, consent } => {
            let spread = ClusterAction::Spread { datasource: name.clone() };
            let loss = || {
                named(target, name)?;
                Ok(format!("spreading {name} would end batches that change several of its homes"))
            };
            let report = RestTarget::of(target.clone());
            consent.ask(&report, loss, || crate::cli::action::apply(target, &spread))?;
        }
        DatasourceCommand::SpreadHomes(spread) => spread_homes::run(spread)?,
        DatasourceCommand::Policies(listing) => {
            listing.print(policies(&listing.target)?, list_policies);
        }
    }
    Ok(())
}

fn datasources(target: &TargetNode) -> Result<Vec<Datasource>, CliError> {
    let reply = target.with_admin(async |admin| {
        admin.ask(async |calls| calls.list_datasources(ListDatasourcesRequest {}).await).await
    })?;
    Ok(reply.datasources)
}

fn named(target: &TargetNode, name: &str) -> Result<Datasource, CliError> {
    let found = datasources(target)?.into_iter().find(|datasource| datasource.name == name);
    found.ok_or_else(|| CliError::not_found(format!("there is no datasource {name}")))
}

fn policies(target: &TargetNode) -> Result<Vec<Policy>, CliError> {
    let reply = target.with_admin(async |admin| {
        admin.ask(async |calls| calls.list_policies(ListPoliciesRequest {}).await).await
    })?;
    Ok(reply.policies)
}

fn list_policies(policies: Vec<Policy>) {
    let rows = policies.into_iter().map(|policy| {
        let kind = if policy.built_in { "built in" } else { "custom" };
        let limits = limits_text(&policy);
        vec![
            policy.uuid,
            policy.name,
            kind.to_owned(),
            policy.periods,
            limits,
            policy.deleted,
            policy.datasources.join(", "),
        ]
    });
    let heads = [
        "uuid",
        "name",
        "",
        "versions kept by age",
        "size limits per file",
        "deleted files",
        "datasources",
    ];
    output::table(&heads, rows.collect(), "no policy");
}

/// Formats the size limits of a policy.
fn limits_text(policy: &Policy) -> String {
    let limits = [
        ("all versions", policy.max_total_size),
        ("old versions", policy.max_size_per_file),
        ("each old version", policy.ignore_files_greater_than),
    ];
    let text = limits
        .into_iter()
        .filter_map(|(what, most)| most.map(|most| format!("{what} {}", output::bytes(most))));
    text.collect::<Vec<_>>().join(", ")
}

fn confirm_and_change(set: &DatasourceSetArguments) -> Result<(), CliError> {
    let mut losses = if set.consent.yes { Vec::new() } else { losses(set)? };
    if losses.is_empty() {
        if !set.consent.dry_run {
            return change(set);
        }
        losses.push("this change would destroy nothing".to_owned());
    }
    set.consent.ask(&RestTarget::of(set.target.clone()), || Ok(losses.join("\n")), || change(set))
}

/// Describes each setting with which the datasource would keep less than it does now.
fn losses(set: &DatasourceSetArguments) -> Result<Vec<String>, CliError> {
    let now = named(&set.target, &set.name)?;
    // A limit of 0 is no limit.
    let lowered =
        |new: Option<u64>, old: u64| new.filter(|&new| new > 0 && (old == 0 || new < old));
    let history = if now.history_seconds == 0 { HISTORY_SECONDS } else { now.history_seconds };
    let mut losses = Vec::new();
    if let Some(age) = lowered(set.history, history).map(amount::age_text) {
        let old = amount::age_text(history);
        losses.push(format!("its history beyond {age}, which now reaches back {old}"));
    }
    if let Some(age) = lowered(set.recycle_after, now.recycle_seconds).map(amount::age_text) {
        losses.push(format!("whatever has been in a recycle bin for {age}"));
    }
    if let Some(size) = lowered(set.recycle_bytes, now.recycle_bytes).map(output::bytes) {
        losses.push(format!("the oldest items of each recycle bin that exceeds {size}"));
    }
    if let Some(uuid) = set.policy.as_deref().filter(|uuid| *uuid != "keep-all")
        && !has_policy(&set.target, &now, uuid)?
    {
        losses.push(format!("the versions and deleted files that the policy {uuid} does not keep"));
    }
    Ok(losses.iter().map(|loss| format!("datasource {} would lose {loss}", set.name)).collect())
}

/// Returns true if the policy is in force already. A name that two policies share proves nothing.
fn has_policy(target: &TargetNode, now: &Datasource, uuid: &str) -> Result<bool, CliError> {
    let mut all = policies(target)?;
    let name = policy::current_only().name;
    all.push(Policy { uuid: "none".to_owned(), name, ..Policy::default() });
    if !all.iter().any(|policy| policy.uuid == uuid) {
        return Err(CliError::not_found(format!("there is no versioning policy {uuid}")));
    }
    all.retain(|policy| policy.name == now.policy);
    Ok(matches!(&all[..], [only] if only.uuid == uuid))
}

fn change(set: &DatasourceSetArguments) -> Result<(), CliError> {
    let request = ChangeDatasourceRequest {
        name: set.name.clone(),
        policy: set.policy.clone().map(|uuid| if uuid == "none" { String::new() } else { uuid }),
        quota_bytes: set.quota,
        quota_entries: set.quota_entries,
        history_seconds: set.history,
        recycle_seconds: set.recycle_after,
        recycle_bytes: set.recycle_bytes,
        degraded_writes_device: set.degraded_writes.map(|how| how == DegradedWrites::Device),
    };
    set.target.with_admin(async |admin| {
        admin.ask(async |calls| calls.change_datasource(request).await).await
    })?;
    output::line(format!("updated datasource {}", set.name));
    if set.policy.is_some() {
        output::line(
            "the policy is being applied to existing files; `skep status` shows the space it frees",
        );
    }
    Ok(())
}

fn row(datasource: Datasource) -> Vec<String> {
    let limit = |number: u64, shown: String| if number == 0 { "none".to_owned() } else { shown };
    let profile = if datasource.automatic {
        format!("{} (auto)", datasource.profile)
    } else {
        datasource.profile
    };
    let history = if datasource.history_seconds == 0 {
        "7d".to_owned()
    } else {
        amount::age_text(datasource.history_seconds)
    };
    let bins = match (datasource.recycle_seconds, datasource.recycle_bytes) {
        (0, 0) => "no limit".to_owned(),
        (0, bytes) => output::bytes(bytes),
        (seconds, 0) => amount::age_text(seconds),
        (seconds, bytes) => format!("{}, {}", amount::age_text(seconds), output::bytes(bytes)),
    };
    vec![
        datasource.id.to_string(),
        datasource.name,
        datasource.pool.to_string(),
        profile,
        limit(datasource.quota_bytes, output::bytes(datasource.quota_bytes)),
        limit(datasource.quota_entries, datasource.quota_entries.to_string()),
        datasource.policy,
        history,
        bins,
        (if datasource.degraded_writes_device { "device" } else { "refuse" }).to_owned(),
    ]
}
