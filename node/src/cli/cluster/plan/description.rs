//! Reads the TOML file that describes a cluster for `skep plan`.

use std::io::Read;
use std::path::Path;

use serde::Deserialize;
use skep_placement::ids::PoolId;
use skep_placement::pool_layout::{Contents, PoolState, Usage, choose};
use skep_placement::profile::Profile;
use toml::{Spanned, Value};

use super::disk_list;
use super::model::{ClusterModel, NewNodes, PoolModel};
use crate::cli::amount;
use crate::cli::errors::CliError;
use crate::cli::setup::init;
use crate::cli::setup::init::ProfileChoice;

const FILE_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Description {
    profile: Option<String>,
    stored: Option<Value>,
    #[serde(default)]
    node: Vec<Spanned<NodeSection>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeSection {
    name: Option<String>,
    zone: Option<String>,
    count: Option<Value>,
    disks: Value,
}

pub(super) fn read(path: &Path) -> Result<ClusterModel, CliError> {
    let refusal = |why: String| CliError::usage(format!("{}: {why}", path.display()));
    let mut text = String::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text))
        .map_err(|error| refusal(error.to_string()))?;
    if text.len() as u64 > FILE_BYTES_MAX {
        return Err(refusal("the file is too large for the description of a cluster".to_owned()));
    }
    parse(&text).map_err(refusal)
}

/// Returns the cluster whose nodes have joined section by section, before its files were stored.
pub(super) fn parse(text: &str) -> Result<ClusterModel, String> {
    let text = text.trim_start_matches('\u{feff}');
    let description: Description =
        toml::from_str(text).map_err(|error| error.to_string().trim_end().to_owned())?;
    if description.node.is_empty() {
        return Err("there is no [[node]]; `skep plan --help` shows an example".to_owned());
    }
    let choice = init::profile(description.profile.as_deref().map_or("auto", str::trim));
    let choice = choice.map_err(|why| format!("profile: {why}"))?;
    let stored = description.stored.map_or(Ok(0), |size| amount::size_with_unit(&text_of(&size)));
    let coded_bytes = stored.map_err(|why| format!("stored: {why}"))?;
    let first = match choice {
        ProfileChoice::Auto => Profile::auto(1, 1),
        ProfileChoice::Fixed(profile) => profile,
    };
    let automatic = choice == ProfileChoice::Auto;
    let mut state = PoolState { scheme: first.into(), automatic, balanced: true };
    let mut model = ClusterModel::default();
    for section in &description.node {
        section.get_ref().nodes().and_then(|nodes| model.add_nodes(&nodes)).map_err(|why| {
            let line = text.bytes().take(section.span().start).filter(|it| *it == b'\n').count();
            format!("the node in line {}: {why}", line + 1)
        })?;
        // Room vetoes a step up, but takes none back, so the order of the joins matters.
        let empty = Usage { contents: Some(Contents::default()), disks: model.disks.clone() };
        state.scheme = choose(&model.view, state, &empty).scheme;
    }
    let id = PoolId(1);
    let contents = Contents { coded_bytes, ..Contents::default() };
    model.pools.push(PoolModel { id, state, datasources: Vec::new(), contents });
    model.known_pools.insert(id, state);
    model.check_profiles()?;
    Ok(model)
}

impl NodeSection {
    fn nodes(&self) -> Result<NewNodes, String> {
        let disks = match &self.disks {
            Value::Array(items) => items.iter().map(text_of).collect::<Vec<_>>().join(","),
            single => text_of(single),
        };
        Ok(NewNodes {
            count: self.count.as_ref().map_or(Ok(1), |count| disk_list::count(&text_of(count)))?,
            name: self.name.clone(),
            zone: self.zone.clone(),
            disks: if disks.is_empty() { Vec::new() } else { disk_list::parse(&disks)? },
        })
    }
}

/// Returns a value as text, so that a bare number is refused for its missing unit.
fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
