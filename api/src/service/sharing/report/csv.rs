//! The columns of the report's export.

use skep_metadata::state::rights::bits;

use super::{ShareKind, ShareRow};
use crate::service::paths::instant;

pub(super) const HEADER: &str = "Kind,Label,Owner,OwnerName,Paths,Rights,Password,Members,\
    ExternalMembers,Created,Ends,Ended,Uuid";

/// Returns the texts in the order of [`HEADER`]. A list has one line for each of its parts.
pub(super) fn cells_of(row: ShareRow) -> [String; 13] {
    let yes_or_no = |holds: bool| if holds { "yes" } else { "no" }.to_owned();
    let kind = match row.kind {
        ShareKind::Link => "link",
        ShareKind::Cell => "cell",
        ShareKind::Bucket => "bucket",
    };
    [
        kind.to_owned(),
        row.label,
        row.owner,
        row.owner_name,
        row.paths.join("\n"),
        bits::names(row.rights).join(" "),
        if row.kind == ShareKind::Cell { String::new() } else { yes_or_no(row.has_password) },
        row.members.join("\n"),
        row.externals.join("\n"),
        instant::show(row.created_at),
        if row.ends_at == 0 { String::new() } else { instant::show(row.ends_at) },
        yes_or_no(row.has_ended),
        row.id.to_string(),
    ]
}
