//! Lists the steps that each actor can take in a state.

use super::state::{AGAIN, FOREIGN, GRACE, REQUESTS, SMALL, UPLOAD};
use super::{Action, Collection, Content, Reader, Repair, State, Step};

impl Collection {
    pub(super) fn request_actions(&self, state: &State, actions: &mut Vec<Action>) {
        let cast = self.rules.cast;
        for request in 0..REQUESTS {
            match state.steps[request] {
                Step::Idle => {
                    let is_first_under_way = state.steps[SMALL] != Step::Idle;
                    match request {
                        UPLOAD if cast.upload => actions.push(Action::OpenUpload),
                        SMALL => actions.push(Action::Write(SMALL)),
                        AGAIN if cast.again && is_first_under_way => {
                            actions.push(Action::Write(AGAIN))
                        }
                        _ => {}
                    }
                    if request == AGAIN && cast.takeover {
                        for source in [UPLOAD, SMALL] {
                            let is_whole = state.lost[state.instance_of(source)] == 0;
                            if state.is_live(source) && (is_whole || !self.rules.takeover_verifies)
                            {
                                actions.push(Action::ProposeTakeOver { source });
                            }
                        }
                    }
                    if request == SMALL
                        && !self.rules.names_only_its_own
                        && state.written & (1 << UPLOAD) != 0
                    {
                        actions.push(Action::ProposeKnown);
                    }
                }
                Step::Opened => actions.push(Action::Write(request)),
                Step::Written | Step::Appended => {
                    let is_whole = state.lost[state.instance_of(request)] == 0;
                    if is_whole || (!self.rules.last_look && state.steps[request] == Step::Appended)
                    {
                        actions.push(Action::Propose(request));
                    }
                }
                Step::Proposed(_) | Step::Left(_) => {
                    actions.push(Action::Apply { request, willing: true });
                    actions.push(Action::Apply { request, willing: false });
                    if !self.rules.unknown_is_kept {
                        actions.push(Action::CleanUp(request));
                    }
                }
                Step::Over => {
                    if !self.rules.proposed_once && request != UPLOAD && state.is_live(request) {
                        actions.push(Action::ProposeAgain(request));
                    }
                }
            }
            if !matches!(state.steps[request], Step::Idle | Step::Left(_) | Step::Over) {
                actions.push(Action::Drop(request));
            }
        }
    }

    pub(super) fn content_actions(&self, state: &State, actions: &mut Vec<Action>) {
        if matches!(state.contents[UPLOAD], Content::Open { .. }) {
            actions.push(Action::ExpireUpload);
        }
        if state.aborting {
            actions.push(Action::ApplyAbort);
        }
        if state.copying.is_some() {
            actions.push(Action::ApplyCopy);
        }
        for content in 0..REQUESTS {
            match state.contents[content] {
                Content::Live(_) => {
                    actions.push(Action::DeleteVersion(content));
                    if self.rules.cast.copies && state.copying.is_none() {
                        actions.push(Action::ProposeCopy(content));
                    }
                }
                // The grace period only protects readers, so the age of a condemned content matters
                // only to them.
                Content::Condemned { age, .. }
                    if age >= GRACE || !self.rules.grace || !self.rules.cast.reader =>
                {
                    let is_pinned = matches!(
                        state.reader,
                        Reader::Holds { content: held, pinned: true, .. }
                            if usize::from(held) == content
                    );
                    if !is_pinned {
                        actions.push(Action::TakeApart(content));
                    }
                }
                _ => {}
            }
        }
    }

    pub(super) fn worker_actions(&self, state: &State, actions: &mut Vec<Action>) {
        if self.rules.cast.sweep {
            if state.sweeping || (!self.rules.horizon_first && state.judged == 0) {
                actions.push(Action::ReadRecords);
            }
            if self.rules.horizon_first || state.judged != 0 {
                actions.push(Action::CommitHorizon);
            }
        }
        if state.slowest.is_some() {
            actions.extend([Action::CatchUp, Action::Recover]);
        }
        for repairer in 0..self.rules.cast.repairers {
            match state.repairs[repairer] {
                // The repairers are symmetric, so let the first one start.
                Repair::Idle if repairer == 0 || state.repairs[0] != Repair::Idle => {
                    let there = (0..REQUESTS).filter(|chunk| state.chunks[*chunk].is_some());
                    actions.extend(there.map(|chunk| Action::Reencode { repairer, chunk }));
                }
                Repair::Proposed { .. } => actions.push(Action::ApplyReencoded(repairer)),
                _ => {}
            }
        }
        for instance in
            (0..FOREIGN).filter(|instance| state.written & !state.deleted & (1 << instance) != 0)
        {
            if state.damages < self.rules.cast.damages && state.lost[instance] < 2 {
                actions.push(Action::Lose(instance));
            }
            if state.lost[instance] == 1 {
                actions.push(Action::Mend(instance));
            }
        }
    }

    pub(super) fn reader_actions(&self, state: &State, actions: &mut Vec<Action>) {
        if !self.rules.cast.reader {
            return;
        }
        actions.push(Action::Tick);
        match state.reader {
            Reader::Idle => actions
                .extend((0..REQUESTS).filter(|content| state.is_live(*content)).map(Action::Fetch)),
            Reader::Holds { content, instance, age, pinned } => {
                if state.is_kept(usize::from(content)) && !pinned && age >= GRACE / 2 {
                    actions.push(Action::Pin);
                }
                if pinned && self.rules.pin_has_lease {
                    actions.push(Action::ExpirePin);
                }
                if state.is_deleted(usize::from(instance)) {
                    actions.push(Action::Miss);
                }
            }
            Reader::Cut { .. } => {}
        }
    }
}
