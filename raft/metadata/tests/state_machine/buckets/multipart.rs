//! Runs the steps of a multipart upload in every order: a file has exactly the parts that its
//! completion named, and no other chunk stays behind.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, proptest};
use proptest::test_runner::RngSeed;
use skep_metadata::state::limits::MULTIPART_SECONDS;
use skep_metadata::wire::meta::v1::content_command::What;
use skep_metadata::wire::meta::v1::{
    Actor, ChunkList, Command, ContentQuery, Done, ExpireUploads, JoinedParts, MultipartRecord,
    NewContent, PartRecord, Proposal, PutPart, TakeContentsApart, TotalsQuery, answer, command,
    new_content, outcome, query, tree_command,
};

use super::group::{Group, content, id, path, put_of, stored, tree};

/// Parts by name, each with the counters of its chunks. Every chunk has one byte.
type ModelParts = BTreeMap<String, (PartRecord, Vec<u64>)>;

struct UploadModel {
    group: Group,
    open: Option<ModelParts>,
    /// The parts as a client has last listed them, which may be out of date.
    seen: ModelParts,
    chunks_drawn: u64,
    chunks_kept: u64,
}

impl UploadModel {
    fn run(&mut self, user: u64, what: command::What) -> Option<Done> {
        let actor = Some(Actor { user: id(user), login: "ana".to_owned() });
        let command = Some(Command { actor, level: 2, what: Some(what), ..Command::default() });
        match self.group.batch(vec![Proposal { command, ..Proposal::default() }]).remove(0).what {
            Some(outcome::What::Done(done)) => Some(done),
            _ => None,
        }
    }

    fn begin(&mut self) {
        let record = MultipartRecord { id: id(9), version: id(9), ..MultipartRecord::default() };
        assert_eq!(
            self.run(1, content(What::OpenMultipart(record))).is_some(),
            self.open.is_none()
        );
        self.open.get_or_insert_default();
    }

    fn put(&mut self, name: String, size: u64) {
        let counters: Vec<u64> = (1..=size).map(|it| self.chunks_drawn + it).collect();
        self.chunks_drawn += size;
        let chunks = counters.iter().map(|it| stored(*it, 1, *it, self.group.clock)).collect();
        let from = Some(new_content::From::Chunks(ChunkList { chunks }));
        let part = PartRecord { name, size, ..PartRecord::default() };
        let new = Some(NewContent { from, key_version: 0 });
        let put = PutPart { upload: id(9), part: Some(part.clone()), content: new, target: None };
        let done = self.run(1, content(What::PutPart(put)));
        assert_eq!(done.is_some(), self.open.is_some());
        if let Some((parts, done)) = self.open.as_mut().zip(done) {
            parts
                .insert(part.name.clone(), (PartRecord { content: done.number, ..part }, counters));
        }
    }

    fn complete(&mut self) {
        let parts = self.seen.values().map(|it| it.0.clone()).collect();
        let chunks: Vec<u64> = self.seen.values().flat_map(|it| it.1.clone()).collect();
        let from = new_content::From::Parts(JoinedParts { upload: id(9), parts });
        let put = put_of("f", self.group.id(), self.group.id(), chunks.len() as u64, from);
        let is_done = self.run(1, tree(tree_command::What::PutFile(put))).is_some();
        let has_all = |open: &ModelParts| self.seen.iter().all(|it| open.get(it.0) == Some(it.1));
        assert_eq!(is_done, self.open.as_ref().is_some_and(has_all));
        if is_done {
            let asked =
                query::What::Content(ContentQuery { path: path("f"), ..Default::default() });
            let answer::What::Content(file) = self.group.query(asked) else { panic!("no file") };
            let found: Vec<u64> = file.chunks.iter().map(|it| it.chunk.unwrap().counter).collect();
            assert_eq!(found, chunks);
            (self.open, self.chunks_kept) = (None, self.chunks_kept + chunks.len() as u64);
        }
    }

    fn abort(&mut self) {
        assert!(self.run(2, content(What::AbortMultipart(id(9)))).is_none(), "another user");
        assert_eq!(
            self.run(1, content(What::AbortMultipart(id(9)))).is_some(),
            self.open.is_some()
        );
        self.open = None;
    }

    fn sweep(&mut self, seconds_later: u64) {
        self.group.clock += seconds_later * 1_000_000;
        self.run(1, content(What::ExpireUploads(ExpireUploads { limit: 9 }))).unwrap();
        let collect = TakeContentsApart { grace_seconds: 3_600, limit: 2_000 };
        self.group.content(What::TakeContentsApart(collect)).unwrap();
        self.open.take_if(|_| seconds_later > MULTIPART_SECONDS);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(5),
        ..ProptestConfig::with_cases(48)
    })]
    #[test]
    fn a_completion_races_with_aborts_expiry_and_repeated_parts(
        steps in vec((0..14_u8, "[abc]", 0..4_u64), 40),
    ) {
        let (group, seen) = (Group::datasource(), ModelParts::new());
        let mut model = UploadModel { group, open: None, seen, chunks_drawn: 0, chunks_kept: 0 };
        for (step, name, size) in steps {
            match step {
                0..3 => model.begin(),
                3..7 => model.put(name, size * 6),
                7..9 => model.seen = model.open.clone().unwrap_or_default(),
                9..11 => model.complete(),
                11 => model.abort(),
                12 => model.sweep(1),
                _ => model.sweep(MULTIPART_SECONDS + 1),
            }
            model.group.check();
        }
        model.sweep(MULTIPART_SECONDS + 1);
        let totals = model.group.query(query::What::Totals(TotalsQuery {}));
        assert!(matches!(totals, answer::What::Totals(it) if it.chunks == model.chunks_kept));
    }
}
