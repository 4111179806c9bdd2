//! Benchmarks the state machine on the in-memory store: listings of a folder with a thousand files,
//! and commands applied to it, eight per log entry.

use super::group::{
    FILES, Group, SizedContent, by_user, file_name, path, put, put_file, small_content,
};
use skep_metadata::wire::meta::v1::{
    BatchStep, ChunkList, Code, Command, InstanceId, ListQuery, MoveEntry, StoredChunk, TreeBatch,
    answer, batch_step, new_content, query, tree_command,
};
use skep_micro::{Amount, Case};
use std::hint::black_box;

/// Commands that one run applies.
const COMMANDS: u64 = 64;
/// Batches that one run applies.
const BATCHES: u64 = 4;
/// Files per batch.
const BATCH_STEPS: u64 = 100;
/// Entries per page.
const PAGE: u32 = 100;
/// The size of a full chunk in bytes.
const CHUNK_BYTES: u32 = 4 << 20;
/// Chunks of a large version.
const CHUNKS: u64 = 16;

pub(crate) fn cases() -> Vec<Case> {
    vec![
        batches_case(),
        commands_case("apply/create-file", |number| {
            put(&file_name(FILES + number), 10_000 + number, small_content(number))
        }),
        commands_case("apply/small-version", |number| {
            put(&file_name(number), 10_000 + number, small_content(number))
        }),
        commands_case("apply/version-of-16-chunks", |number| {
            put(&file_name(number), 10_000 + number, chunked_content(number))
        }),
        commands_case("apply/rename", rename),
        listing_case("apply/listing-page", ""),
        listing_case("apply/listing-page-in-the-middle", "photo-0500.jpg"),
    ]
}

fn commands_case(name: &'static str, command: fn(u64) -> Command) -> Case {
    Case::once(name, Amount::Things(COMMANDS), move || {
        let mut group = Group::with_files();
        let commands: Vec<Command> = (0..COMMANDS).map(command).collect();
        move || {
            group.run(&commands);
            group
        }
    })
}

/// Creates the same files in batches, as `/a/tree/create` does.
fn batches_case() -> Case {
    Case::once("apply/create-in-batches", Amount::Things(BATCHES * BATCH_STEPS), move || {
        let mut group = Group::with_files();
        let commands: Vec<Command> = (0..BATCHES).map(batch).collect();
        move || {
            group.run(&commands);
            group
        }
    })
}

fn batch(number: u64) -> Command {
    let step = |at: u64| {
        let number = FILES + number * BATCH_STEPS + at;
        BatchStep {
            what: Some(batch_step::What::PutFile(put_file(
                &file_name(number),
                10_000 + number,
                small_content(number),
            ))),
        }
    };
    by_user(tree_command::What::Batch(TreeBatch { steps: (0..BATCH_STEPS).map(step).collect() }))
}

fn listing_case(name: &'static str, after: &'static str) -> Case {
    Case::repeated(name, Amount::Things(u64::from(PAGE)), move || {
        let group = Group::with_files();
        let list = ListQuery {
            path: Some(path(&["team", "photos"])),
            after: after.to_owned(),
            limit: PAGE,
            ..ListQuery::default()
        };
        move || {
            let answer = group.query(query::What::List(list.clone()));
            let is_full = matches!(&answer.what, Some(answer::What::List(page))
                if page.entries.len() == PAGE as usize && page.more);
            assert!(is_full, "expected a full page: {answer:?}");
            black_box(answer);
        }
    })
}

fn rename(number: u64) -> Command {
    let to = format!("renamed-{number:04}.jpg");
    by_user(tree_command::What::MoveEntry(MoveEntry {
        from: Some(path(&["team", "photos", &file_name(number)])),
        to: Some(path(&["team", "photos", &to])),
        ..MoveEntry::default()
    }))
}

fn chunked_content(number: u64) -> SizedContent {
    let chunks = (0..CHUNKS).map(|place| chunk(number * CHUNKS + place)).collect();
    SizedContent {
        size: CHUNKS * u64::from(CHUNK_BYTES),
        from: new_content::From::Chunks(ChunkList { chunks }),
    }
}

fn chunk(number: u64) -> StoredChunk {
    let drawn = Some(InstanceId { node: 1, boot: 1, counter: number + 1 });
    StoredChunk {
        chunk: drawn,
        length: CHUNK_BYTES,
        instance: drawn,
        blake3: vec![7; 32].into(),
        begun: 1_000_000,
        code: Some(Code { data: 4, parity: 2 }),
        devices: (1..=6).collect(),
        ..StoredChunk::default()
    }
}
