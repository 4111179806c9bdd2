//! Interprets the commands of the golden scripts: positional arguments first, then `key=value`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Display};
use std::str::FromStr;

use skep_placement::choose::{
    DeviceFailure, Event, Placed, PlacementRequest, WriteDecision, WritePlan,
};
use skep_placement::cluster_view::{ClusterView, Device, DeviceState};
use skep_placement::ids::{BootNumber, DeviceId, InstanceId, NodeId, PgId, PoolId};
use skep_placement::invariants::check_placed;
use skep_placement::placement_map::{
    PlacementGroup, ideal_set, initial_map, next_set, preference_list,
};
use skep_placement::profile::{Code, Profile, SizeClass};
use skep_placement::repair_plan::{ChunkRecord, RepairPlan, plan_repair};
use skep_placement::testing::ClusterBuilder;

type Lines = Result<Vec<String>, String>;

/// The state that the commands of one script share.
#[derive(Debug)]
pub(crate) struct Interpreter {
    view: ClusterView,
    profile: Profile,
    group_id: PgId,
    group: PlacementGroup,
    map: Vec<PlacementGroup>,
    failures: BTreeMap<DeviceId, DeviceFailure>,
    length: u64,
    degraded: bool,
    plan: Option<WritePlan>,
    counter: u64,
}

impl Default for Interpreter {
    fn default() -> Self {
        Self {
            view: ClusterView::default(),
            profile: "2+1/node".parse().expect("a profile"),
            group_id: PgId { pool: PoolId(1), index: 0 },
            group: PlacementGroup::new(Vec::new()),
            map: Vec::new(),
            failures: BTreeMap::new(),
            length: 1 << 20,
            degraded: false,
            plan: None,
            counter: 0,
        }
    }
}

/// The words of one command.
#[derive(Debug)]
struct Words<'a> {
    positional: Vec<&'a str>,
    named: BTreeMap<&'a str, &'a str>,
}

impl<'a> Words<'a> {
    fn of(command: &'a str) -> Self {
        let mut words = Self { positional: Vec::new(), named: BTreeMap::new() };
        for word in command.split_whitespace() {
            match word.split_once('=') {
                Some((key, value)) => drop(words.named.insert(key, value)),
                None => words.positional.push(word),
            }
        }
        words
    }

    fn at<T: FromStr<Err: Display>>(&self, place: usize) -> Result<T, String> {
        let word = self.positional.get(place).ok_or("a word is missing")?;
        word.parse().map_err(|fault| format!("{word}: {fault}"))
    }

    fn named<T: FromStr<Err: Display>>(&self, key: &str, default: T) -> Result<T, String> {
        self.named
            .get(key)
            .map_or(Ok(default), |word| word.parse().map_err(|fault| format!("{word}: {fault}")))
    }

    fn list<T: FromStr<Err: Debug>>(&self, key: &str) -> Option<Vec<T>> {
        self.named.get(key).map(|words| numbers(words))
    }

    fn has(&self, word: &str) -> bool {
        self.positional.contains(&word)
    }
}

fn numbers<T: FromStr<Err: Debug>>(words: &str) -> Vec<T> {
    words
        .split(',')
        .filter(|word| !word.is_empty())
        .map(|word| word.parse().expect("a list of numbers"))
        .collect()
}

fn list(devices: &[DeviceId]) -> String {
    devices.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

fn failure(word: &str) -> Result<DeviceFailure, String> {
    match word {
        "down" => Ok(DeviceFailure::Down),
        "full" => Ok(DeviceFailure::Full),
        "slow" => Ok(DeviceFailure::Slow),
        _ => Err(format!("no failure {word}")),
    }
}

fn state(word: &str) -> Result<DeviceState, String> {
    let states = [
        DeviceState::Up,
        DeviceState::Down,
        DeviceState::Full,
        DeviceState::Draining,
        DeviceState::Out,
        DeviceState::Lost,
    ];
    states
        .into_iter()
        .find(|state| state.to_string() == word)
        .ok_or_else(|| format!("no state {word}"))
}

fn instance_id(counter: u64) -> InstanceId {
    InstanceId { node: NodeId(1), boot: BootNumber(1), counter }
}

impl Interpreter {
    /// Runs one command and returns the lines it prints.
    pub(crate) fn run(&mut self, command: &str) -> Lines {
        let words = Words::of(command);
        match *words.positional.first().ok_or("an empty command")? {
            "cluster" => self.cluster(&words),
            "device" => self.device(&words),
            "state" => {
                let device = words.at(1)?;
                self.view.set_state(device, state(&words.at::<String>(2)?)?);
                Ok(Vec::new())
            }
            "profile" => self.profile(&words),
            "auto" => Ok(vec![Profile::auto(words.at(1)?, words.named("devices", 1)?).to_string()]),
            "code" => self.code(&words),
            "group" => Ok(self.group(&words)),
            "preference" => Ok(vec![list(&self.preference())]),
            "move" => {
                self.group.acting =
                    next_set(&self.view, self.group_id, self.profile, &self.group.acting);
                Ok(self.show_group())
            }
            "map" => Ok(self.map()),
            "moved" => Ok(self.moved()),
            "believe" => {
                self.failures.insert(words.at(1)?, failure(&words.at::<String>(2)?)?);
                Ok(Vec::new())
            }
            "write" => self.write(&words),
            "durable" => self.durable(&words),
            "fail" => {
                let event = Event::Failed {
                    device: words.at(1)?,
                    failure: failure(&words.at::<String>(2)?)?,
                };
                self.event(event)
            }
            "placed" => Ok(vec![placed(&self.plan.as_ref().ok_or("no plan")?.placed())]),
            "repair" => self.repair(&words),
            other => Err(format!("no command {other}")),
        }
    }

    fn cluster(&mut self, words: &Words<'_>) -> Lines {
        let builder =
            ClusterBuilder::nodes(words.at(1)?).devices_per_node(words.named("devices", 1)?);
        self.view =
            builder.zones(words.named("zones", 1)?).weight(words.named("weight", 100)?).view();
        self.failures.clear();
        self.group = PlacementGroup::new(ideal_set(&self.view, self.group_id, self.profile));
        Ok(Vec::new())
    }

    fn device(&mut self, words: &Words<'_>) -> Lines {
        self.view.insert(Device {
            id: words.at(1)?,
            node: words.named("node", NodeId(1))?,
            zone: words.named("zone", "z1".to_owned())?,
            weight: words.named("weight", 100)?,
            state: state(&words.named("state", "up".to_owned())?)?,
        });
        Ok(Vec::new())
    }

    fn profile(&mut self, words: &Words<'_>) -> Lines {
        self.profile = if words.has("auto") { self.view.auto_profile() } else { words.at(1)? };
        self.group = PlacementGroup::new(ideal_set(&self.view, self.group_id, self.profile));
        let code = self.profile.code;
        Ok(vec![format!("{} w={}", self.profile, code.write_quorum())])
    }

    fn code(&self, words: &Words<'_>) -> Lines {
        let length = words.at(1)?;
        let code = Code::for_length(self.profile, length)
            .map_or_else(|| "none".to_owned(), |code| code.to_string());
        Ok(vec![format!(
            "{:?} {code}, as a chunk {}",
            SizeClass::of(length),
            Code::for_chunk(self.profile, length)
        )])
    }

    fn group(&mut self, words: &Words<'_>) -> Vec<String> {
        if let Ok(index) = words.at(1) {
            self.group_id.index = index;
            self.group = PlacementGroup::new(ideal_set(&self.view, self.group_id, self.profile));
        }
        if let Some(acting) = words.list("acting") {
            self.group = PlacementGroup::new(acting);
        }
        self.show_group()
    }

    fn show_group(&self) -> Vec<String> {
        vec![format!("acting {}", list(&self.group.acting))]
    }

    fn preference(&self) -> Vec<DeviceId> {
        preference_list(&self.view, self.group_id, self.profile.domain)
    }

    fn map(&mut self) -> Vec<String> {
        self.map = initial_map(&self.view, self.group_id.pool, self.profile);
        let mut counts: BTreeMap<DeviceId, u32> = BTreeMap::new();
        for device in self.map.iter().flat_map(|group| &group.acting) {
            *counts.entry(*device).or_default() += 1;
        }
        vec![
            counts
                .iter()
                .map(|(device, count)| format!("{device}:{count}"))
                .collect::<Vec<_>>()
                .join(" "),
        ]
    }

    /// Counts the positions in the saved map that would change under the current view.
    fn moved(&self) -> Vec<String> {
        let (mut places, mut moved) = (0, 0);
        let mut gains: BTreeMap<DeviceId, u32> = BTreeMap::new();
        for (index, group) in (0..).zip(&self.map) {
            let next =
                next_set(&self.view, PgId { index, ..self.group_id }, self.profile, &group.acting);
            places += next.len();
            let old: BTreeSet<&DeviceId> = group.acting.iter().collect();
            for device in next.iter().filter(|device| !old.contains(device)) {
                moved += 1;
                *gains.entry(*device).or_default() += 1;
            }
        }
        let gains: Vec<String> =
            gains.iter().map(|(device, count)| format!("{device}:{count}")).collect();
        vec![format!("{moved} of {places} places move: {}", gains.join(" "))]
    }

    fn with_request<T>(&self, work: impl FnOnce(&PlacementRequest<'_>) -> T) -> T {
        let preference = self.preference();
        work(&PlacementRequest {
            scheme: self.profile.into(),
            length: self.length,
            degraded_to_devices: self.degraded,
            group: &self.group,
            preference: &preference,
            view: &self.view,
            failures: &self.failures,
        })
    }

    fn write(&mut self, words: &Words<'_>) -> Lines {
        self.length = words.named("length", 1 << 20)?;
        self.degraded = words.has("degraded");
        self.counter = 1;
        let (plan, decisions) =
            self.with_request(|request| WritePlan::begin(request, instance_id(1)));
        self.plan = Some(plan);
        Ok(self.decisions(&decisions))
    }

    /// Marks shards as durable. `durable 0 2` uses their planned devices; `durable 0 device=5
    /// write=1` overrides the device and the instance.
    fn durable(&mut self, words: &Words<'_>) -> Lines {
        let mut lines = Vec::new();
        for place in 1..words.positional.len() {
            let index: u8 = words.at(place)?;
            let placed = self.plan.as_ref().ok_or("no plan")?.placed();
            let device = match words.named.get("device") {
                Some(_) => words.named("device", DeviceId(0))?,
                None => *placed.devices.get(usize::from(index)).ok_or("no such shard")?,
            };
            let instance = instance_id(words.named("write", placed.instance.counter)?);
            let event = Event::Durable { instance, index, device };
            lines.extend(self.event(event)?);
        }
        Ok(lines)
    }

    fn event(&mut self, event: Event) -> Lines {
        let mut counter = self.counter;
        let mut fresh = || {
            counter += 1;
            instance_id(counter)
        };
        let decisions = self.plan.as_mut().ok_or("no plan")?.handle(event, &mut fresh);
        self.counter = counter;
        Ok(self.decisions(&decisions))
    }

    fn decisions(&self, decisions: &[WriteDecision]) -> Vec<String> {
        if decisions.is_empty() {
            return vec!["wait".to_owned()];
        }
        decisions.iter().map(|decision| self.decision(decision)).collect()
    }

    fn decision(&self, decision: &WriteDecision) -> String {
        match decision {
            WriteDecision::Send { instance, index, device } => {
                format!("send w{} shard {index} to {device}", instance.counter)
            }
            WriteDecision::Acknowledge(named) => {
                let domain = self.plan.as_ref().map_or(self.profile.domain, WritePlan::domain);
                let checked = check_placed(&self.view, domain, named)
                    .map_or_else(|fault| format!(" BROKEN: {fault}"), |()| String::new());
                format!("acknowledge {}{checked}", placed(named))
            }
            WriteDecision::Late { instance, index } => {
                format!("late w{} shard {index}", instance.counter)
            }
            WriteDecision::Restart { abandoned, delete_from, instance, code } => {
                format!(
                    "restart as w{} with {code}, delete w{} from {}",
                    instance.counter,
                    abandoned.counter,
                    list(delete_from)
                )
            }
            WriteDecision::Discard { instance, device } => {
                format!("discard w{} on {device}", instance.counter)
            }
            WriteDecision::Unavailable(reason) => {
                let delete = reason.abandoned.as_ref().map(|(instance, from)| {
                    format!(", delete w{} from {}", instance.counter, list(from))
                });
                format!(
                    "unavailable: {reason}, out {}{}",
                    list(&reason.out),
                    delete.unwrap_or_default()
                )
            }
        }
    }

    fn repair(&self, words: &Words<'_>) -> Lines {
        let missing: Vec<u8> = words.list("missing").unwrap_or_default();
        let record = ChunkRecord {
            code: words.named("code", self.profile.code)?,
            length: self.length,
            devices: words.list("devices").unwrap_or_else(|| self.group.acting.clone()),
            missing: missing.iter().fold(0, |mask, shard| mask | (1 << shard)),
        };
        Ok(vec![repair(&self.with_request(|request| plan_repair(request, &record)))])
    }
}

fn placed(placed: &Placed) -> String {
    let Placed { instance, code, devices, missing } = placed;
    format!("w{} {code} on {} missing {missing:?}", instance.counter, list(devices))
}

fn repair(plan: &RepairPlan) -> String {
    let pairs = |shards: &[(u8, DeviceId)]| {
        shards
            .iter()
            .map(|(index, device)| format!("{index}@{device}"))
            .collect::<Vec<_>>()
            .join(" ")
    };
    match plan {
        RepairPlan::Nothing => "nothing".to_owned(),
        RepairPlan::Fill(shards) => format!("fill {}", pairs(shards)),
        RepairPlan::ReEncode { code, devices } => {
            format!("re-encode as {code} on {}", list(devices))
        }
        RepairPlan::Wait(reason) => format!("wait: {reason}"),
    }
}
