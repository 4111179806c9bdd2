//! `skep debug`: shows where data is stored, for troubleshooting.

use clap::{Args, Subcommand};
use skep_cluster::admin_wire::{
    Chunk, DebugCheckRequest, DebugChunkRequest, DebugLogReply, DebugLogRequest, DebugSegmentReply,
    DebugSegmentRequest,
};

use crate::cli::client::TargetNode;
use crate::cli::errors::CliError;
use crate::cli::output;

const AFTER_HELP: &str = "\
These commands are read-only. They query the devices directly, and report any node or device
that does not respond.

Examples:
  skep debug chunk --path holidays/beach.jpg
  skep debug chunk --path 0b9f7a52-…/cv.pdf --datasource personal
  skep debug chunk --chunk 1.4.72
  skep debug segment
  skep debug segment --name large-0000000000000001.seg
  skep debug log";

/// Inspects chunks, segments and the Raft log.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DebugArguments {
    #[command(subcommand)]
    command: DebugCommand,
}

#[derive(Debug, Subcommand)]
enum DebugCommand {
    /// Shows which devices and nodes hold the shards of a chunk or a file.
    Chunk {
        #[command(flatten)]
        target: TargetNode,
        /// Name of the datasource.
        #[arg(long, default_value = "pydiods1", value_name = "NAME")]
        datasource: String,
        /// Path of a file, relative to the root of the datasource.
        #[arg(
            long,
            value_name = "PATH",
            conflicts_with = "chunk",
            required_unless_present = "chunk"
        )]
        path: Option<String>,
        /// Id of a chunk, as NODE.BOOT.COUNTER.
        #[arg(long, value_name = "ID")]
        chunk: Option<String>,
        /// Maximum number of chunks to show.
        #[arg(long, default_value_t = 16, value_name = "COUNT")]
        limit: u32,
    },
    /// Lists the segments on the node's devices, or the records in one segment.
    Segment {
        #[command(flatten)]
        target: TargetNode,
        /// Shows only the segments of this device.
        #[arg(long, default_value_t = 0, hide_default_value = true, value_name = "ID")]
        device: u64,
        /// File name of a segment; lists and verifies its records.
        #[arg(long, value_name = "FILE")]
        name: Option<String>,
        /// Maximum number of records to show.
        #[arg(long, default_value_t = 1000, value_name = "COUNT")]
        limit: u32,
    },
    /// Shows the node's replicas and the files of its log.
    Log {
        #[command(flatten)]
        target: TargetNode,
    },
    /// Recounts the references and indexes of the node's replicas, for tests: it loads whole trees.
    #[command(hide = true)]
    Check {
        #[command(flatten)]
        target: TargetNode,
    },
    /// Lists the failpoints of a test build, one per line; release builds have none.
    #[command(hide = true)]
    Failpoints,
}

pub(crate) fn run(arguments: &DebugArguments) -> Result<(), CliError> {
    match &arguments.command {
        DebugCommand::Chunk { target, datasource, path, chunk, limit } => {
            let request = DebugChunkRequest {
                datasource: datasource.clone(),
                chunk: chunk.clone().unwrap_or_default(),
                path: path.clone().unwrap_or_default(),
                limit: *limit,
            };
            let reply = target.with_admin(async |admin| {
                admin.ask(async |calls| calls.debug_chunk(request).await).await
            })?;
            output::line(&reply.subject);
            reply.chunks.iter().for_each(show_chunk);
            if reply.more {
                output::note("the file has more chunks; raise --limit to see them");
            }
        }
        DebugCommand::Segment { target, device, name, limit } => {
            let request = DebugSegmentRequest {
                device: *device,
                segment: name.clone().unwrap_or_default(),
                limit: *limit,
            };
            show_segments(target.with_admin(async |admin| {
                admin.ask(async |calls| calls.debug_segment(request).await).await
            })?);
        }
        DebugCommand::Check { target } => {
            let reply = target.with_admin(async |admin| {
                admin.ask(async |calls| calls.debug_check(DebugCheckRequest {}).await).await
            })?;
            output::line(format!("the replicas of the groups {:?} are consistent", reply.groups));
        }
        DebugCommand::Failpoints => {
            if crate::failpoints::are_compiled_in() {
                crate::failpoints::all().into_iter().for_each(output::line);
            }
        }
        DebugCommand::Log { target } => {
            show_log(target.with_admin(async |admin| {
                admin.ask(async |calls| calls.debug_log(DebugLogRequest {}).await).await
            })?);
        }
    }
    Ok(())
}

fn show_chunk(chunk: &Chunk) {
    let Chunk { chunk: id, length, instance, code, group, revision, .. } = chunk;
    output::heading(&format!("chunk {id}"));
    let home = if chunk.at_home { "at home" } else { "on other devices until it is moved home" };
    output::line(format!(
        "  {length} bytes in code {code}, instance {instance}, created {}",
        output::moment(chunk.begun)
    ));
    output::line(format!(
        "  placement group {group}, revision {revision}, {home}; referenced by {} contents",
        chunk.contents
    ));
    let rows = chunk.shards.iter().map(|shard| {
        let recorded = if shard.recorded_missing { "missing" } else { "durable" };
        let node = format!("{} ({})", shard.node, shard.node_name);
        let index = shard.index.to_string();
        vec![
            index,
            shard.device.to_string(),
            node,
            shard.zone.clone(),
            recorded.to_owned(),
            shard.found.clone(),
            output::bytes(shard.length),
        ]
    });
    output::table(
        &["  shard", "device", "node", "zone", "record", "on device", "bytes"],
        rows.collect(),
        "no shard",
    );
}

fn show_segments(reply: DebugSegmentReply) {
    let rows = reply.segments.into_iter().map(|segment| {
        vec![
            segment.device.to_string(),
            segment.name,
            output::bytes(segment.length),
            output::bytes(segment.allocated),
        ]
    });
    output::table(&["device", "segment", "length", "on disk"], rows.collect(), "no segment yet");
    if !reply.records.is_empty() {
        output::heading("records");
        let rows = reply.records.into_iter().map(|record| {
            vec![record.offset.to_string(), record.kind, record.length.to_string(), record.detail]
        });
        output::table(&["offset", "kind", "payload", "detail"], rows.collect(), "no record");
    }
    if reply.more {
        output::note("the segment has more records; raise --limit to see them");
    }
}

fn show_log(reply: DebugLogReply) {
    let rows = reply.replicas.into_iter().map(|replica| {
        let leader = if replica.leader_node == 0 {
            "unknown".to_owned()
        } else {
            format!("node {}", replica.leader_node)
        };
        let numbers =
            [replica.term, replica.last_log_index, replica.applied_index, replica.snapshot_index]
                .map(|number| number.to_string());
        let mut row = vec![
            replica.group.to_string(),
            replica.raft_id.to_string(),
            replica.generation.to_string(),
            replica.state,
            leader,
        ];
        row.extend(numbers);
        row
    });
    let header = [
        "group",
        "raft id",
        "generation",
        "state",
        "leader",
        "term",
        "last entry",
        "applied",
        "snapshot",
    ];
    output::table(&header, rows.collect(), "no replica");
    output::heading("log files");
    let rows = reply
        .files
        .into_iter()
        .map(|file| vec![file.name, output::bytes(file.length), output::bytes(file.allocated)]);
    output::table(&["file", "length", "on disk"], rows.collect(), "no file");
}
