//! Every configuration key with its description. The example file is generated from this list, and
//! any other key is an error.

/// The key that environment and flags use to replace all devices.
pub(super) const DEVICES: &str = "device";

/// A section of the file.
pub(super) struct Section {
    /// The name in the section's header.
    pub(super) name: &'static str,
    /// True if the section can be repeated (`[[name]]`).
    pub(super) repeated: bool,
    /// The description in the example file.
    pub(super) comment: &'static str,
    /// The section's keys, in order.
    pub(super) keys: &'static [Key],
}

/// A key of a section.
pub(super) struct Key {
    /// Its name in the section.
    pub(super) name: &'static str,
    /// The description in the example file, including unit and range.
    pub(super) comment: &'static str,
    /// Its value in the example, as TOML.
    pub(super) example: &'static str,
    /// True if the key must be set. Other keys are commented out in the example.
    pub(super) required: bool,
}

const fn required(name: &'static str, example: &'static str, comment: &'static str) -> Key {
    Key { name, comment, example, required: true }
}

const fn optional(name: &'static str, example: &'static str, comment: &'static str) -> Key {
    Key { name, comment, example, required: false }
}

/// All sections, in the order of the example file.
pub(super) const SECTIONS: &[Section] = &[
    Section {
        name: "node",
        repeated: false,
        comment: "The identity of this node and the location of its files.",
        keys: &[
            required(
                "name",
                "\"n1\"",
                "Name of this node, unique in the cluster: up to 63 letters, digits, `-`, `_` \
                 and `.`.",
            ),
            optional(
                "zone",
                "\"default\"",
                "The failure zone of this node, such as a rack, a room or a site.\n\
                 Voting replicas of the metadata are spread over zones.",
            ),
            required(
                "data_dir",
                "\"/var/lib/skep/node\"",
                "Folder for the metadata, the Raft log and the node's certificate.\n\
                 Use a fast disk, because every write waits for a sync here.",
            ),
            required(
                "master_key_file",
                "\"/etc/skep/master.key\"",
                "File with the cluster's master key (mode 0600), written by `skep init` or `skep \
                 join`.\n\
                 It must be outside all data folders, so that a lost disk does not include the \
                 key to its data.",
            ),
        ],
    },
    Section {
        name: "api",
        repeated: false,
        comment: "The port for clients: REST, WebDAV, S3, the web page, health and metrics.",
        keys: &[
            required("listen", "\"127.0.0.1:7000\"", "Address and port to listen on."),
            optional(
                "advertise",
                "\"\"",
                "The host:port that clients connect to. If empty, `listen` is used.\n\
                 Required when listening on all addresses (0.0.0.0 or [::]).",
            ),
            optional(
                "tls_certificate_file",
                "\"\"",
                "PEM file with the certificate chain for HTTPS. If empty, the node serves plain \
                 HTTP.",
            ),
            optional("tls_key_file", "\"\"", "PEM file with the certificate's private key."),
            optional(
                "insecure_http",
                "false",
                "Allow plain HTTP on a non-loopback address. Passwords then cross the network \
                 unencrypted,\n\
                 unless a proxy in front of this node terminates TLS.",
            ),
            optional(
                "public_url",
                "\"\"",
                "Public URL of the cluster behind a proxy or load balancer, such as \
                 https://files.example.org.\n\
                 If empty, it is derived from each request.",
            ),
            optional(
                "trusted_proxies",
                "[]",
                "Proxies whose X-Forwarded-For header is trusted, such as \"10.0.0.5\" or \
                 \"10.0.0.0/8\".\n\
                 All clients behind a proxy that is not listed here count as one address.",
            ),
            optional(
                "cors_origins",
                "[]",
                "Origins of browser applications that may use WebDAV and REST, never with \
                 cookies,\n\
                 such as \"https://app.example.org\".",
            ),
            optional(
                "metrics_public",
                "false",
                "Serve /metrics on this port without authentication. If false, only \
                 administrators can\n\
                 read it here. Give Prometheus metrics.listen instead.",
            ),
        ],
    },
    Section {
        name: "rpc",
        repeated: false,
        comment: "The port for traffic between nodes, secured by mutual TLS with the cluster's \
             own certificates.",
        keys: &[
            required("listen", "\"127.0.0.1:7100\"", "Address and port to listen on."),
            optional(
                "advertise",
                "\"\"",
                "The host:port that other nodes connect to. If empty, `listen` is used.\n\
                 Required when listening on all addresses (0.0.0.0 or [::]).",
            ),
            optional(
                "peers",
                "[]",
                "RPC addresses of other nodes, as \"id@host:port\".\n\
                 Only needed if all addresses in this node's cluster map are out of date.",
            ),
            optional(
                "join_secret_file",
                "\"\"",
                "File with at least 32 random characters, for `skep join --seed`. Any machine \
                 that has them\n\
                 can join and gets the master key. If empty, each new node needs a token.",
            ),
        ],
    },
    Section {
        name: "device",
        repeated: true,
        comment: "A device: a data directory on a disk that can fail independently. Repeat this \
             section per disk.",
        keys: &[
            required(
                "path",
                "\"/var/lib/skep/devices/d1\"",
                "Folder of the device, ideally on its own file system.",
            ),
            optional(
                "weight",
                "0",
                "Relative share of the data that this device stores, in GiB. 0 uses the size of \
                 its file system.\n\
                 Only read when the device is first added.",
            ),
        ],
    },
    Section {
        name: "raft",
        repeated: false,
        comment: "Raft timing and log size. Use the same timing on all nodes.",
        keys: &[
            optional(
                "heartbeat_ms",
                "250",
                "Interval between a leader's heartbeats, in milliseconds (20 to 5000).",
            ),
            optional(
                "election_ms_min",
                "1000",
                "Minimum time without a leader before an election, in milliseconds (at least \
                 three heartbeats).",
            ),
            optional(
                "election_ms_max",
                "2000",
                "Maximum of that time, in milliseconds. The actual timeout is random within this \
                 range.",
            ),
            optional(
                "silent_voter_minutes",
                "15",
                "Time after which an unresponsive voter is replaced by another node, in minutes \
                 (1 to 1440).",
            ),
            optional(
                "prune_seconds",
                "10",
                "Interval between checks for expired versions, history and recycled files, in \
                 seconds (1 to 3600).",
            ),
            optional("segment_mib", "64", "Size of each log segment file, in MiB (1 to 1024)."),
            optional(
                "log_mib_max",
                "512",
                "Maximum size of the log for all groups on this node, in MiB (at least four \
                 segments).",
            ),
            optional(
                "snapshot_mib",
                "64",
                "Take a snapshot of a group after this much log, in MiB (1 to 1024).",
            ),
            optional(
                "snapshot_commands",
                "100000",
                "Also take a snapshot after this many commands (100 to 10000000).",
            ),
        ],
    },
    Section {
        name: "memory",
        repeated: false,
        comment: "Memory limits. Unset ones shrink in a machine or container with less than 2 \
                  GiB.",
        keys: &[
            optional(
                "budget_mib",
                "192",
                "Memory for uploads and downloads in progress, in MiB (32 to 65536).\n\
                 Requests wait when it is exhausted. Network buffers can take half as much again.",
            ),
            optional(
                "block_cache_mib",
                "128",
                "Cache for the metadata's blocks and rows, in MiB (8 to 1048576).\n\
                 If unset, it grows in proportion beyond 4 GiB of memory in the machine or \
                 container.",
            ),
            optional(
                "write_buffer_mib",
                "64",
                "Buffer for metadata that is logged but not yet flushed to its database, in MiB \
                 (8 to 65536).\n\
                 If unset, it grows in proportion beyond 4 GiB of memory, up to 512.",
            ),
            optional(
                "index_cache_mib",
                "64",
                "Cache that the indexes of the node's devices share, in MiB (8 to 1048576).\n\
                 If unset, it grows in proportion beyond 4 GiB of memory in the machine or \
                 container.",
            ),
        ],
    },
    Section {
        name: "healing",
        repeated: false,
        comment: "Rebuilding the data of silent devices. Use the same value on all nodes.",
        keys: &[optional(
            "grace_seconds",
            "900",
            "How long a device or node may be silent before its data is rebuilt on the others,\n\
             in seconds (1 to 31536000).",
        )],
    },
    Section {
        name: "scrub",
        repeated: false,
        comment: "The periodic check of all stored data. Use the same value on all nodes.",
        keys: &[optional(
            "period_seconds",
            "2592000",
            "The period in which every stored byte is read once, in seconds (2 to 31536000).",
        )],
    },
    Section {
        name: "collection",
        repeated: false,
        comment: "Garbage collection of data that is no longer needed. Use the same values on \
             all nodes.",
        keys: &[
            optional(
                "grace_seconds",
                "86400",
                "How long data is kept after its last version is deleted, so that downloads in \
                 progress can\n\
                 finish, in seconds (1 to 31536000).",
            ),
            optional(
                "orphan_seconds",
                "3600",
                "How long to keep data that never became part of a file, for example after a \
                 crash, in seconds\n\
                 (10 to 31536000). An upload is rejected if its parts take longer than this to \
                 store.",
            ),
        ],
    },
    Section {
        name: "metrics",
        repeated: false,
        comment: "A separate port for Prometheus.",
        keys: &[optional(
            "listen",
            "\"\"",
            "Address and port that serve only /metrics, such as \"10.0.0.1:7200\", over plain HTTP \
             and\n\
             without authentication. If empty, there is no such port.",
        )],
    },
    Section {
        name: "log",
        repeated: false,
        comment: "Logging to standard error.",
        keys: &[
            optional("format", "\"text\"", "Log format: \"text\" or \"json\"."),
            optional(
                "level",
                "\"info\"",
                "Log level: error, warn, info, debug or trace, or directives such as \
                 \"info,skep_raft=debug\".",
            ),
        ],
    },
    Section {
        name: "limits",
        repeated: false,
        comment: "Resource limits.",
        keys: &[
            optional(
                "connections_max",
                "4096",
                "Maximum number of concurrent client connections (16 to 1000000).",
            ),
            optional(
                "feeds_max",
                "1024",
                "Maximum number of WebSockets, change streams and long polls (16 to 1000000).",
            ),
            optional(
                "drain_seconds",
                "20",
                "How long requests in progress may take to finish at shutdown, in seconds (1 to \
                 3600).",
            ),
            optional(
                "drain_notice_ms",
                "500",
                "How long a stopping node still accepts connections while /readyz fails, in \
                 milliseconds\n\
                 (0 to 60000). Set it to the time that your load balancer needs to notice that.",
            ),
            optional(
                "device_reserve_mib",
                "16384",
                "A device accepts no new data once its free space falls below this many MiB, or \
                 below 5% of its\n\
                 size if that is less. A device on the same file system as node.data_dir keeps \
                 10% free, or 16 GiB\n\
                 if that is less, to leave room for the metadata.",
            ),
        ],
    },
];

/// Returns the dotted names of all keys outside repeated sections, plus `device`.
pub(super) fn all() -> impl Iterator<Item = &'static str> {
    static DOTTED: std::sync::OnceLock<Vec<String>> = std::sync::OnceLock::new();
    let dotted = DOTTED.get_or_init(|| {
        let once = SECTIONS.iter().filter(|section| !section.repeated);
        let keys = once.flat_map(|section| {
            section.keys.iter().map(|key| format!("{}.{}", section.name, key.name))
        });
        keys.chain([DEVICES.to_owned()]).collect()
    });
    dotted.iter().map(String::as_str)
}

/// The names of the sections.
pub(super) fn sections() -> Vec<&'static str> {
    SECTIONS.iter().map(|section| section.name).collect()
}

/// The environment variable of a dotted key.
pub(super) fn environment_name(key: &str) -> String {
    format!("SKEP_{}", key.replace('.', "_").to_uppercase())
}

/// Returns the known key that is most similar to a misspelled one, if any is close.
pub(super) fn nearest(wrong: &str) -> Option<&'static str> {
    let by_distance = all().map(|key| (strsim::levenshtein(wrong, key), key));
    by_distance.min().filter(|(distance, _key)| *distance <= 3).map(|(_distance, key)| key)
}
