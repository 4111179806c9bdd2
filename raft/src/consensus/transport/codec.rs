//! Converts openraft's RPCs to and from protobuf messages. Votes, log ids and entries use the same
//! encoding as in the log's records.

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use skep_placement::ids::NodeId;

use crate::format::raft_types::{
    FormatError, decode_entry, decode_log_id, decode_vote, encode_entry, encode_log_id, encode_vote,
};
use crate::types::{TypeConfig, Vote};
use crate::wire::raft::v1 as wire;

/// Encodes an append request.
pub(crate) fn append_request(
    rpc: &AppendEntriesRequest<TypeConfig>,
    envelope: wire::Envelope,
) -> wire::AppendRequest {
    wire::AppendRequest {
        envelope: Some(envelope),
        vote: encode_vote(&rpc.vote),
        previous: encode_log_id(rpc.prev_log_id.as_ref()),
        committed: encode_log_id(rpc.leader_commit.as_ref()),
        entries: rpc.entries.iter().map(encode_entry).collect(),
    }
}

/// Decodes an append request.
pub(crate) fn read_append_request(
    message: &wire::AppendRequest,
) -> Result<AppendEntriesRequest<TypeConfig>, FormatError> {
    Ok(AppendEntriesRequest {
        vote: decode_vote(&message.vote)?,
        prev_log_id: decode_log_id(&message.previous)?,
        leader_commit: decode_log_id(&message.committed)?,
        entries: message.entries.iter().map(decode_entry).collect::<Result<_, _>>()?,
    })
}

/// Encodes an append reply. A replica accepts all of an append or none of it.
pub(crate) fn append_reply(response: &AppendResult<TypeConfig>) -> wire::AppendReply {
    let (result, vote) = match response {
        Ok(_last) => (wire::AppendResult::Success, Bytes::new()),
        Err(AppendError::Conflict { .. }) => (wire::AppendResult::Conflict, Bytes::new()),
        Err(AppendError::HigherVote(vote)) => (wire::AppendResult::HigherVote, encode_vote(vote)),
    };
    wire::AppendReply { result: result.into(), log_id: Bytes::new(), vote }
}

/// Decodes the reply to `append`. A conflict has no hint, so the leader bisects the log.
pub(crate) fn read_append_reply(
    message: &wire::AppendReply,
    append: &AppendEntriesRequest<TypeConfig>,
) -> Result<AppendResult<TypeConfig>, FormatError> {
    match message.result() {
        wire::AppendResult::Success => {
            Ok(Ok(append.entries.last().map(|entry| entry.log_id).or(append.prev_log_id)))
        }
        wire::AppendResult::Partial => Ok(Ok(decode_log_id(&message.log_id)?)),
        wire::AppendResult::Conflict => match append.prev_log_id {
            Some(log_id) => Ok(Err(AppendError::Conflict { log_id, hint: None })),
            None => Err(FormatError { problem: "a conflict at the start of the log" }),
        },
        wire::AppendResult::HigherVote => {
            Ok(Err(AppendError::HigherVote(decode_vote(&message.vote)?)))
        }
        wire::AppendResult::Unspecified => {
            Err(FormatError { problem: "unknown result in an append reply" })
        }
    }
}

/// Encodes a vote or pre-vote request.
pub(crate) fn vote_request(
    rpc: &VoteRequest<TypeConfig>,
    envelope: wire::Envelope,
) -> wire::VoteRequest {
    wire::VoteRequest {
        envelope: Some(envelope),
        vote: encode_vote(&rpc.vote),
        last_log_id: encode_log_id(rpc.last_log_id.as_ref()),
        leadership_transfer: rpc.leadership_transfer_from.is_some(),
    }
}

/// Decodes a vote or pre-vote request for a replica whose vote is `own`.
///
/// The message does not say which leader asked for a transfer. Its successor campaigns in the next
/// term, so the request overrides the lease of no other term. No read relies on a lease.
pub(crate) fn read_vote_request(
    message: &wire::VoteRequest,
    own: Option<Vote>,
) -> Result<VoteRequest<TypeConfig>, FormatError> {
    let mut request: VoteRequest<TypeConfig> =
        VoteRequest::new(decode_vote(&message.vote)?, decode_log_id(&message.last_log_id)?);
    let previous_term = request.vote.leader_id.term.saturating_sub(1);
    request.leadership_transfer_from =
        own.filter(|own| message.leadership_transfer && own.leader_id.term == previous_term);
    Ok(request)
}

/// Encodes a vote reply.
pub(crate) fn vote_reply(response: &VoteResponse<TypeConfig>) -> wire::VoteReply {
    wire::VoteReply {
        vote: encode_vote(&response.vote),
        granted: response.vote_granted,
        last_log_id: encode_log_id(response.last_log_id.as_ref()),
    }
}

/// Decodes a vote reply.
pub(crate) fn read_vote_reply(
    message: &wire::VoteReply,
) -> Result<VoteResponse<TypeConfig>, FormatError> {
    Ok(VoteResponse::new(
        decode_vote(&message.vote)?,
        decode_log_id(&message.last_log_id)?,
        message.granted,
    ))
}

/// Encodes a leadership transfer request.
pub(crate) fn transfer_request(
    rpc: &TransferLeaderRequest<TypeConfig>,
    envelope: wire::Envelope,
) -> wire::TransferRequest {
    wire::TransferRequest {
        envelope: Some(envelope),
        from_leader: encode_vote(rpc.from_leader()),
        to: *rpc.to_node_id(),
        last_log_id: encode_log_id(rpc.last_log_id()),
        ..wire::TransferRequest::default()
    }
}

/// Decodes a leadership transfer request.
pub(crate) fn read_transfer_request(
    message: &wire::TransferRequest,
) -> Result<TransferLeaderRequest<TypeConfig>, FormatError> {
    Ok(TransferLeaderRequest::new(
        decode_vote(&message.from_leader)?,
        message.to,
        decode_log_id(&message.last_log_id)?,
    ))
}

/// Encodes a leadership transfer reply.
pub(crate) fn transfer_reply(response: &TransferLeaderResponse<TypeConfig>) -> wire::TransferReply {
    let mut reply = wire::TransferReply::default();
    match response {
        Ok(()) => reply.set_result(wire::TransferResult::Accepted),
        Err(TransferLeaderError::VoteChanged { expected, actual }) => {
            reply.set_result(wire::TransferResult::VoteChanged);
            reply.expected_vote = encode_vote(expected);
            reply.actual_vote = encode_vote(actual);
        }
        Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
            reply.set_result(wire::TransferResult::LogNotFlushed);
            reply.expected_log_id = encode_log_id(expected.as_ref());
            reply.actual_log_id = encode_log_id(actual.as_ref());
        }
    }
    reply
}

/// Decodes a leadership transfer reply.
pub(crate) fn read_transfer_reply(
    message: &wire::TransferReply,
) -> Result<TransferLeaderResponse<TypeConfig>, FormatError> {
    match message.result() {
        wire::TransferResult::Accepted => Ok(Ok(())),
        wire::TransferResult::VoteChanged => {
            let (expected, actual) =
                (decode_vote(&message.expected_vote)?, decode_vote(&message.actual_vote)?);
            Ok(Err(TransferLeaderError::VoteChanged { expected, actual }))
        }
        wire::TransferResult::LogNotFlushed => {
            let (expected, actual) =
                (decode_log_id(&message.expected_log_id)?, decode_log_id(&message.actual_log_id)?);
            Ok(Err(TransferLeaderError::LogNotFlushed { expected, actual }))
        }
        wire::TransferResult::Unspecified => {
            Err(FormatError { problem: "unknown result in a leadership transfer reply" })
        }
    }
}

/// Decodes a node id from a message, in which 0 means `None`.
pub(crate) fn optional_node(node: u64) -> Option<NodeId> {
    (node != 0).then_some(NodeId(node))
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::types::{Entry, LeaderId, LogId, Proposal};

    fn log_id(index: u64) -> LogId {
        LogId { leader_id: LeaderId { term: 3, node_id: 2 }, index }
    }

    #[test]
    fn calls_keep_their_content() {
        let entry = Entry {
            log_id: log_id(8),
            payload: EntryPayload::Normal(Proposal { payload: Bytes::from_static(b"batch") }),
        };
        let append = AppendEntriesRequest::<TypeConfig> {
            vote: Vote::new_committed(3, 2),
            prev_log_id: Some(log_id(7)),
            leader_commit: None,
            entries: vec![entry.clone()],
        };
        let read = read_append_request(&append_request(&append, wire::Envelope::default()))
            .expect("the encoding is valid");
        assert_eq!(
            (read.vote, read.prev_log_id, read.leader_commit),
            (append.vote, append.prev_log_id, None),
            "an append"
        );
        assert_eq!(read.entries, vec![entry], "its entries");
        let vote = VoteRequest {
            vote: Vote::new(4, 2),
            last_log_id: Some(log_id(1)),
            leadership_transfer_from: Some(append.vote),
        };
        let message = vote_request(&vote, wire::Envelope::default());
        assert_eq!(read_vote_request(&message, Some(append.vote)), Ok(vote), "a vote");
        let late = read_vote_request(&message, Some(Vote::new_committed(4, 1))).unwrap();
        assert_eq!(late.leadership_transfer_from, None, "a newer leader keeps its lease");
        let transfer = TransferLeaderRequest::new(Vote::new_committed(4, 2), 9, None);
        assert_eq!(
            read_transfer_request(&transfer_request(&transfer, wire::Envelope::default())),
            Ok(transfer),
            "a hand-over"
        );
    }

    #[test]
    fn answers_keep_their_content() {
        let append = AppendEntriesRequest::<TypeConfig> {
            vote: Vote::new_committed(3, 2),
            prev_log_id: Some(log_id(4)),
            leader_commit: None,
            entries: vec![Entry { log_id: log_id(5), payload: EntryPayload::Blank }],
        };
        for response in [
            Ok(Some(log_id(5))),
            Err(AppendError::Conflict { log_id: log_id(4), hint: None }),
            Err(AppendError::HigherVote(Vote::new(9, 1))),
        ] {
            assert_eq!(
                read_append_reply(&append_reply(&response), &append),
                Ok(response),
                "an append"
            );
        }
        let vote = VoteResponse::new(Vote::new(1, 2), None, true);
        assert_eq!(read_vote_reply(&vote_reply(&vote)), Ok(vote), "a vote");
        for response in [
            Ok(()),
            Err(TransferLeaderError::VoteChanged {
                expected: Vote::new(1, 2),
                actual: Vote::new(2, 3),
            }),
            Err(TransferLeaderError::LogNotFlushed { expected: Some(log_id(4)), actual: None }),
        ] {
            assert_eq!(
                read_transfer_reply(&transfer_reply(&response)),
                Ok(response),
                "a hand-over"
            );
        }
        assert!(
            read_append_reply(&wire::AppendReply::default(), &append).is_err(),
            "an empty reply is invalid"
        );
    }
}
