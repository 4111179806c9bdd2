//! The parts of an HTTP exchange that several front ends share, such as downloads, conditions and
//! error bodies. Nothing here knows a front end.

pub(crate) mod archive;
pub(crate) mod body_screen;
pub(crate) mod charged_response;
pub(crate) mod conditions;
pub(crate) mod digest;
pub(crate) mod download;
pub(crate) mod file_query;
pub(crate) mod form_upload;
pub(crate) mod http_date;
pub(crate) mod media_type;
pub(crate) mod peers;
pub(crate) mod put_headers;
pub(crate) mod range;
pub(crate) mod read_pacer;
pub(crate) mod rest_error;
pub(crate) mod route_names;
pub(crate) mod route_table;
pub(crate) mod site;
pub(crate) mod thumbnail;
pub(crate) mod wire;
