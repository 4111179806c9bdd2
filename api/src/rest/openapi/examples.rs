//! The examples in the document. A test sends each request as a new user who has only [`FILE`].

use serde_json::{Value, json};
use skep_ports::error_code::Failure;

use crate::exchange::rest_error::RestError;

const FOLDER: &str = "personal-files/notes";
const FILE: &str = "personal-files/notes/todo.txt";

/// Returns an example of the body of a call.
pub(super) fn request(operation_id: &str) -> Option<Value> {
    Some(match operation_id {
        "create_token" => json!({"Label": "my script", "AutoRefresh": 2_592_000}),
        "list_nodes" | "get_bulk_meta" => {
            json!({"NodePaths": [format!("{FOLDER}/*")], "Offset": 0, "Limit": 100})
        }
        "create_nodes" => {
            json!({"Nodes": [{"Path": "personal-files/photos", "Type": "COLLECTION"}]})
        }
        "delete_nodes" => json!({"Nodes": [{"Path": FILE}]}),
        "batch" => json!({"Operations": [
            {"Type": "MOVE", "Path": FILE, "Target": format!("{FOLDER}/done.txt")},
        ]}),
        "start" => {
            let wanted = json!({"nodes": [FILE], "target": "personal-files", "targetParent": true});
            json!({"JsonParameters": wanted.to_string()})
        }
        "open_upload" => json!({"Path": FILE, "Size": 100_000_000, "PartBytes": 8_388_608}),
        "sign_content" => json!({"Path": FILE, "Download": true}),
        "put_link" => json!({"ShareLink": {
            "RootNodes": [{"Path": FILE}],
            "Permissions": ["Preview", "Download"],
        }}),
        "put_cell" => json!({"Room": {"Label": "Notes", "RootNodes": [{"Path": FOLDER}]}}),
        _ => return None,
    })
}

pub(super) fn error() -> RestError {
    RestError::of(&Failure::not_found(FILE))
}
