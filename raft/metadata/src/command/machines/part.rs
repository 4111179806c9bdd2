//! Spreads datasources, adds their parts, and chooses the part of each new space.
//!
//! Invariants:
//! - A space gets its part before anybody can name it, and keeps it unless a job closes it.
//! - A forming part gets no space, so it can be discarded.
//! - All parts of a datasource have the same settings.

use skep_placement::ids::{DatasourceId, GroupId, NodeId, RecordId};

use super::operator::find_datasource;
use super::{closed_home, datasource, node};
use crate::command::AuditDescription;
use crate::command::access::rights_revision;
use crate::keys::{DatasourceByNameKey, DatasourceKey, GroupKey, SpaceKey, TrailingName};
use crate::level::Level;
use crate::state::limits;
use crate::state::machines::{cluster, parts};
use crate::state::rejection::{Stop, invalid, required, text};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::part_command::What;
use crate::wire::meta::v1::{
    AddParts, DatasourceRecord, Done, PartCommand, SpaceName, SpreadDatasource, cluster_command,
};

impl From<What> for cluster_command::What {
    fn from(what: What) -> Self {
        Self::Part(PartCommand { what: Some(what) })
    }
}

/// Runs a command. Each can be repeated without further effect.
pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &PartCommand,
) -> Result<Done, Stop> {
    match required(command.what.as_ref(), "operation")? {
        What::Spread(command) => spread(transaction, command),
        What::Add(command) => add(transaction, command),
        What::Open(part) => change(transaction, *part, |part| {
            part.is_forming = false;
            part.awaits_voters = false;
        }),
        What::Discard(part) => discard(transaction, *part),
        What::Mark(mark) => change(transaction, mark.part, |part| part.is_full = mark.is_full),
        What::Place(space) => {
            return Ok(Done { number: place(transaction, space)?, ..Done::default() });
        }
        What::Forget(space) => forget(transaction, space),
        What::CloseHome(step) => closed_home::close(transaction, step),
        What::SwitchHome(step) => closed_home::switch(transaction, step),
        What::ReopenHome(step) => closed_home::reopen(transaction, step),
    }?;
    Ok(Done::default())
}

/// Describes a command for the audit log, unless it is the cluster's own upkeep.
pub(crate) fn about(command: &PartCommand) -> Option<AuditDescription<'static>> {
    if let Some(What::SwitchHome(step)) = &command.what {
        let user = RecordId::try_from(step.home.as_ref()?.user.as_ref()).ok()?;
        return Some(AuditDescription::other("move-home", user.to_string()));
    }
    let Some(What::Spread(spread)) = &command.what else { return None };
    Some(AuditDescription::other("spread-datasource", spread.datasource.to_string()))
}

/// Stores the record of a datasource, and gives its settings to its other parts.
pub(crate) fn put_settings(
    transaction: &mut Transaction<'_>,
    whole: &DatasourceRecord,
) -> Result<(), Stop> {
    if whole.parent != 0 {
        let name = &whole.name;
        return Err(invalid(format!("{name} is a part, and has the settings of its datasource")));
    }
    put(transaction, whole);
    if whole.is_spread {
        for part in parts::matching(transaction.state(), |part| part.parent == whole.id)? {
            put(transaction, &with_settings(part, whole));
        }
    }
    Ok(())
}

/// Chooses the parts for the homes of a new user.
pub(crate) fn place_homes(transaction: &mut Transaction<'_>, user: RecordId) -> Result<(), Stop> {
    if transaction.level() < Level::TWO {
        return Ok(());
    }
    for record in parts::matching(transaction.state(), |it| it.is_spread && it.parent == 0)? {
        if parts::has_homes(transaction.state(), record.whole())? {
            place(transaction, &SpaceName { datasource: record.id, name: user.to_string() })?;
        }
    }
    Ok(())
}

fn spread(transaction: &mut Transaction<'_>, command: &SpreadDatasource) -> Result<(), Stop> {
    let (_, mut record) = find_datasource(transaction, command.datasource)?;
    if !record.is_spread {
        (record.is_spread, record.spaces) = (true, command.spaces);
    }
    put_settings(transaction, &record)
}

fn add(transaction: &mut Transaction<'_>, command: &AddParts) -> Result<(), Stop> {
    let (key, whole) = find_datasource(transaction, command.datasource)?;
    let bootstrap = NodeId(command.bootstrap_node);
    node::existing(transaction, bootstrap)?;
    // The name of a datasource cannot contain a dot, so only parts have these names.
    let name_of = |number: u64| format!("{}.{number}", whole.name);
    let mut number = 2;
    for _ in 0..parts::missing(transaction.state(), transaction.level(), key.datasource)? {
        while transaction.get(&by_name(name_of(number)))?.is_some() {
            number += 1;
        }
        let id = cluster::next(transaction, |cluster| &mut cluster.next_datasource)?;
        datasource::create_group(transaction, GroupId(id), bootstrap)?;
        let part = DatasourceRecord {
            id,
            name: name_of(number),
            is_forming: true,
            ..DatasourceRecord::default()
        };
        put(transaction, &with_settings(part, &whole));
        transaction.put(&by_name(name_of(number)), &id);
    }
    // Gateways cache the list of frozen groups for each revision of rights.
    if whole.frozen {
        rights_revision::raise(transaction);
    }
    Ok(())
}

fn discard(transaction: &mut Transaction<'_>, part: u64) -> Result<(), Stop> {
    let key = DatasourceKey { datasource: DatasourceId(part) };
    if let Some(record) = transaction.get(&key)?.filter(|record| record.is_forming) {
        transaction.delete(&key);
        transaction.delete(&by_name(record.name));
        transaction.delete(&GroupKey { group: GroupId(part) });
    }
    Ok(())
}

/// Returns the part of a space. A new space goes to the part that has the fewest.
fn place(transaction: &mut Transaction<'_>, space: &SpaceName) -> Result<u64, Stop> {
    text(&space.name, "name of the space", limits::NAME_BYTES_MAX)?;
    let key = key_of(space);
    if let Some(part) = transaction.get(&key)? {
        return Ok(part);
    }
    let open = parts::matching(transaction.state(), |part| {
        part.is_spread && !part.is_forming && part.whole() == key.datasource
    })?;
    let best = open.iter().min_by_key(|part| (part.is_full, part.spaces));
    let best = best.ok_or_else(|| invalid("the datasource is not spread"))?.id;
    change(transaction, best, |part| part.spaces = part.spaces.saturating_add(1))?;
    transaction.put(&key, &best);
    Ok(best)
}

fn forget(transaction: &mut Transaction<'_>, space: &SpaceName) -> Result<(), Stop> {
    let key = key_of(space);
    let Some(part) = transaction.get(&key)? else { return Ok(()) };
    transaction.delete(&key);
    change(transaction, part, |part| part.spaces = part.spaces.saturating_sub(1))
}

fn with_settings(part: DatasourceRecord, whole: &DatasourceRecord) -> DatasourceRecord {
    let DatasourceRecord { id, name, is_forming, is_full, spaces, closed_homes, .. } = part;
    DatasourceRecord {
        id,
        name,
        is_forming,
        is_full,
        spaces,
        closed_homes,
        parent: whole.id,
        awaits_voters: false,
        ..whole.clone()
    }
}

pub(super) fn change(
    transaction: &mut Transaction<'_>,
    part: u64,
    edit: impl FnOnce(&mut DatasourceRecord),
) -> Result<(), Stop> {
    let (key, mut record) = find_datasource(transaction, part)?;
    edit(&mut record);
    transaction.put(&key, &record);
    Ok(())
}

fn put(transaction: &mut Transaction<'_>, record: &DatasourceRecord) {
    transaction.put(&DatasourceKey { datasource: DatasourceId(record.id) }, record);
}

fn by_name(name: String) -> DatasourceByNameKey {
    DatasourceByNameKey { name: TrailingName(name) }
}

fn key_of(space: &SpaceName) -> SpaceKey {
    SpaceKey { datasource: DatasourceId(space.datasource), name: TrailingName(space.name.clone()) }
}
