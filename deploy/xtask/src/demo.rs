//! `cargo xtask demo`: builds Skep, starts three nodes and loads real files into them.
//!
//! Invariant: unless `--detach` is given, every exit path stops all processes that were started.

mod client;
mod cluster;
mod content;
mod folder;
mod guide;
mod load;
mod manifest;
mod parallel;
mod people;
mod plan;
mod processes;
mod tree;
mod verify;

#[cfg(test)]
mod test_server;

use crate::cli::DemoOptions;
use crate::fault::Fault;
use crate::interrupt::Interrupt;
use crate::machine::{self, SpaceRequirement};
use crate::profile::Profile;
use crate::{build, heartbeat, output, packages, target, web};
use cluster::DemoCluster;
use folder::DemoFolder;
use std::process::ExitCode;

/// The number of nodes in the demo.
pub(crate) const NODES: u16 = 3;

/// Leaves out of the profile `dev` what only the tests and later edits need. No library depends on
/// these crates, so the tests can reuse all libraries.
const LESS_WORK: &[&str] = &[
    "profile.dev.package.skep-metadata.opt-level=0",
    "profile.dev.package.skep-metadata.incremental=false",
    "profile.dev.package.skep-raft.incremental=false",
    "profile.dev.package.skep-api.incremental=false",
    "profile.dev.package.skep-devices.incremental=false",
    "profile.dev.package.skep-chunks.incremental=false",
    "profile.dev.package.skep-cluster.incremental=false",
    "profile.dev.package.skep.incremental=false",
];

/// Runs the command.
pub(crate) fn run(options: &DemoOptions) -> Result<ExitCode, Fault> {
    let path = match &options.dir {
        Some(dir) => std::path::absolute(dir).map_err(|cause| Fault::at("use", dir, cause))?,
        None => target::cache_dir()?.join("demo"),
    };
    let folder = DemoFolder::at(path);
    if let Some(node) = &options.verify {
        return verify::run(&folder, node, &Interrupt::install()?);
    }
    if options.stop {
        return stop(&folder);
    }
    let interrupt = Interrupt::install()?;
    start(options, &folder, &interrupt)
}

fn stop(folder: &DemoFolder) -> Result<ExitCode, Fault> {
    folder.require_marker()?;
    let stopped = cluster::stop_all(folder)?;
    if stopped == 0 {
        output::line(&format!("no demo is running in {}", folder.path().display()));
    } else {
        output::good(&format!(
            "stopped {stopped} processes; the data remains in {}",
            folder.path().display()
        ));
    }
    Ok(ExitCode::SUCCESS)
}

fn start(
    options: &DemoOptions,
    folder: &DemoFolder,
    interrupt: &Interrupt,
) -> Result<ExitCode, Fault> {
    output::heading("Checking the machine");
    packages::ensure(&packages::TO_BUILD)?;
    if options.fresh {
        folder.require_marker_or_empty()?;
        cluster::stop_all(folder)?;
        folder.wipe()?;
    }
    folder.create()?;
    let loads = plan::decide(options, folder)?;
    check_machine(options, folder, &loads)?;

    output::heading("Building");
    if let Err(fault) = web::build() {
        interrupt.check()?;
        output::warning(&format!("continuing without building the web page: {fault}"));
    }
    // Once the tests have built their programs, sharing their build is less work.
    let has_tests = target::target_dir()?.join("debug/skep-chaos").is_file();
    let settings = if options.release || has_tests { &[] } else { LESS_WORK };
    let skep = build::skep_with(profile(options), settings)
        .map_err(|fault| if interrupt.requested() { Fault::new("interrupted") } else { fault })?;
    interrupt.check()?;

    output::heading("Starting three nodes");
    let cluster = cluster::start(folder, &skep, options.port, interrupt)?;
    match fill_and_show(options, folder, &cluster, &loads, interrupt) {
        Ok(()) if options.detach => {
            cluster.leave_running();
            Ok(ExitCode::SUCCESS)
        }
        Ok(()) => {
            output::line("");
            output::line("Press Ctrl-C to stop the cluster.");
            heartbeat::end_step();
            cluster.run_until(interrupt)?;
            Ok(ExitCode::SUCCESS)
        }
        Err(fault) => {
            cluster.stop()?;
            Err(fault)
        }
    }
}

fn profile(options: &DemoOptions) -> Profile {
    if options.release { Profile::Release } else { Profile::Dev }
}

fn check_machine(
    options: &DemoOptions,
    folder: &DemoFolder,
    loads: &plan::Loads,
) -> Result<(), Fault> {
    let target = target::target_dir()?;
    let is_built = target.join(profile(options).folder()).join("skep").is_file();
    let build_bytes = if is_built { 1 << 30 } else { 4 << 30 };
    machine::check_disk(&[
        SpaceRequirement { purpose: "the build", path: target, bytes: build_bytes },
        SpaceRequirement {
            purpose: "the nodes",
            path: folder.path().to_path_buf(),
            bytes: loads.room_bytes(),
        },
    ])?;
    machine::check_memory()?;
    if cluster::running(folder).is_none() {
        cluster::stop_all(folder)?;
        machine::check_ports(options.port, NODES)?;
    }
    Ok(())
}

fn fill_and_show(
    options: &DemoOptions,
    folder: &DemoFolder,
    cluster: &DemoCluster,
    loads: &plan::Loads,
    interrupt: &Interrupt,
) -> Result<(), Fault> {
    guide::show_address(cluster.file());
    output::heading("Loading files");
    load::run(folder, cluster.file(), loads, interrupt)?;
    output::heading("Adding people, a cell and a link");
    people::run(cluster.file())?;
    guide::show(folder, cluster.file(), cluster.binary(), options)
}
