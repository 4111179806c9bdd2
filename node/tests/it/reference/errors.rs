//! The reference of error codes, from `ErrorCode` and the comments of its variants.

use skep_ports::error_code::ErrorCode;

use super::{check, sources, table};

#[test]
fn the_page_is_current() {
    let files = sources::all();
    let file = files.iter().find(|file| file.text.contains("pub enum ErrorCode {")).unwrap();
    let mut codes = ErrorCode::ALL;
    codes.sort_by_key(|code| (code.rest_status(), code.name()));
    let rows = codes.map(|code| {
        [
            format!("`{}`", code.name()),
            code.rest_status().as_str().to_owned(),
            code.dav_status().as_str().to_owned(),
            code.title().to_owned(),
            file.comment_above(file.text.find(&format!("    {code:?},\n")).unwrap()),
        ]
    });
    check("errors", &table(["Code", "REST", "WebDAV", "Title", "Meaning"], rows));
}
