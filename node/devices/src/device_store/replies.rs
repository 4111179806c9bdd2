//! Turns the errors of a device into replies for other nodes.

use skep_frames::wire::{Reply, Status};

use super::{ChangeError, PutError, ReadError};

impl From<PutError> for Reply {
    fn from(error: PutError) -> Self {
        let detail = error.to_string();
        let status = match error {
            PutError::Header(_) | PutError::Length => Status::Invalid,
            PutError::Checksum { .. } => Status::Checksum,
            PutError::Conflict => Status::Conflict,
            PutError::Full => Status::Full,
            PutError::Failed { .. } | PutError::Closed => Status::Failed,
        };
        Reply { status: status.into(), detail, ..Reply::default() }
    }
}

impl From<ChangeError> for Reply {
    fn from(error: ChangeError) -> Self {
        let detail = error.to_string();
        let status = match error {
            ChangeError::Full => Status::Full,
            ChangeError::Failed { .. } | ChangeError::Closed => Status::Failed,
        };
        Reply { status: status.into(), detail, ..Reply::default() }
    }
}

impl From<ReadError> for Reply {
    fn from(error: ReadError) -> Self {
        let detail = error.to_string();
        let status = match error {
            ReadError::NotFound => Status::NotFound,
            ReadError::OutOfRange { .. } => Status::Invalid,
            ReadError::Corrupt(_) => Status::Corrupt,
            ReadError::Index(_) | ReadError::Unreadable(_) | ReadError::Closed => Status::Failed,
        };
        Reply { status: status.into(), detail, ..Reply::default() }
    }
}
