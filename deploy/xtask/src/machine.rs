//! Checks this machine's free disk space, memory and ports.

use crate::duration_text::bytes;
use crate::fault::Fault;
use crate::output;
use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

/// The minimum available memory to run three nodes under load.
const MEMORY_BYTES_MIN: u64 = 1500 << 20;

/// A disk space requirement.
#[derive(Clone, Debug)]
pub(crate) struct SpaceRequirement {
    /// A description of the data, for messages.
    pub(crate) purpose: &'static str,
    /// The destination folder, which need not exist yet.
    pub(crate) path: PathBuf,
    /// The required space, in bytes.
    pub(crate) bytes: u64,
}

/// Checks that each file system has room for the sum of its requirements.
pub(crate) fn check_disk(wanted: &[SpaceRequirement]) -> Result<(), Fault> {
    let mut by_device: Vec<(u64, u64, Vec<&SpaceRequirement>)> = Vec::new();
    for want in wanted {
        let existing = nearest_existing(&want.path);
        let device = rustix::fs::stat(&existing)
            .map_err(|cause| Fault::at("inspect", &existing, cause))?
            .st_dev;
        let free = free_bytes(&existing)?;
        match by_device.iter_mut().find(|(known, _, _)| *known == device) {
            Some((_, _, wants)) => wants.push(want),
            None => by_device.push((device, free, vec![want])),
        }
    }
    for (_device, free, wants) in by_device {
        let sum: u64 = wants.iter().map(|want| want.bytes).sum();
        let reasons: Vec<String> = wants
            .iter()
            .map(|want| {
                format!("{} for {} in {}", bytes(want.bytes), want.purpose, want.path.display())
            })
            .collect();
        if sum > free {
            return Err(Fault::new(format!(
                "not enough disk space: {} free, {} needed ({}). Free up space, or choose other \
                 folders with CARGO_TARGET_DIR and --dir",
                bytes(free),
                bytes(sum),
                reasons.join(", ")
            )));
        }
        output::good(&format!(
            "disk: {} free, up to {} needed ({})",
            bytes(free),
            bytes(sum),
            reasons.join(", ")
        ));
    }
    Ok(())
}

/// Checks that there is enough memory for the nodes.
pub(crate) fn check_memory() -> Result<(), Fault> {
    let meminfo = fs::read_to_string("/proc/meminfo")
        .map_err(|cause| Fault::at("read", Path::new("/proc/meminfo"), cause))?;
    let Some(available) = available_bytes(&meminfo) else {
        output::warning("memory: /proc/meminfo does not say how much is available");
        return Ok(());
    };
    if available < MEMORY_BYTES_MIN {
        return Err(Fault::new(format!(
            "not enough memory: {} available, {} needed",
            bytes(available),
            bytes(MEMORY_BYTES_MIN)
        )));
    }
    output::good(&format!("memory: {} available", bytes(available)));
    Ok(())
}

/// Checks that the nodes' API ports are free.
pub(crate) fn check_ports(first: u16, count: u16) -> Result<(), Fault> {
    let last = first.checked_add(count - 1).filter(|_| first > 0);
    let last = last.ok_or_else(|| {
        Fault::new(format!("--port {first}: the ports of {count} nodes must be in 1..65535"))
    })?;
    for port in first..=last {
        TcpListener::bind(("127.0.0.1", port)).map_err(|cause| {
            Fault::new(format!(
                "port {port} on 127.0.0.1 is not free ({cause}): choose {count} consecutive free \
                 ports with --port"
            ))
        })?;
    }
    output::good(&format!("ports {first} to {last} are free"));
    Ok(())
}

fn free_bytes(path: &Path) -> Result<u64, Fault> {
    let stat = rustix::fs::statvfs(path)
        .map_err(|cause| Fault::at("query the free space of", path, cause))?;
    Ok(stat.f_bavail.saturating_mul(stat.f_frsize))
}

fn nearest_existing(path: &Path) -> PathBuf {
    let absolute =
        std::path::absolute(path).unwrap_or_else(|_no_working_directory| path.to_path_buf());
    absolute
        .ancestors()
        .find(|ancestor| ancestor.is_dir())
        .map_or_else(|| PathBuf::from("/"), Path::to_path_buf)
}

pub(crate) fn available_bytes(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemAvailable:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    kib.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn available_memory_is_read() {
        let meminfo = "MemTotal:       24000000 kB\nMemFree: 1 kB\nMemAvailable:   21000000 kB\n";
        assert_eq!(available_bytes(meminfo), Some(21_000_000 * 1024));
        assert_eq!(available_bytes("MemTotal: 1 kB\n"), None);
    }

    #[test]
    fn the_error_names_a_port_that_is_in_use() {
        let taken = TcpListener::bind("127.0.0.1:0").expect("loopback has free ports");
        let port = taken.local_addr().expect("a bound socket has an address").port();
        let fault = check_ports(port, 1).expect_err("the port is taken").to_string();
        assert!(fault.contains(&port.to_string()), "{fault}");
    }

    #[test]
    fn ports_past_the_end_are_refused() {
        assert!(check_ports(65_534, 3).is_err());
        assert!(check_ports(0, 3).is_err());
    }

    #[test]
    fn the_disk_space_error_lists_all_purposes() {
        let want = |purpose, bytes| SpaceRequirement {
            purpose,
            path: PathBuf::from("/tmp/not/there/yet"),
            bytes,
        };
        assert!(check_disk(&[want("nothing", 1)]).is_ok());
        let fault = check_disk(&[want("the one", 1 << 60), want("the other", 1 << 60)])
            .expect_err("no disk is that large")
            .to_string();
        assert!(fault.contains("the one") && fault.contains("the other"), "{fault}");
    }
}
