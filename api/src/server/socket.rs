//! The wrappers of a client's socket, which bound its buffers and its time.

pub(super) mod client_socket;
pub(super) mod forward;
pub(super) mod paced_socket;
pub(super) mod request_line;
pub(super) mod rewound;
pub(super) mod socket_buffers;
pub(super) mod write_timeout;
