//! The server's description, from which clients choose their features. Android's library discards
//! all of it if a section lacks a field that Nextcloud always sends.

use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::SharingRules;
use skep_ports::error_code::Failure;

use crate::app::App;
use crate::dav::owncloud::CHECKSUM_TYPES;

/// The version of Nextcloud that Skep claims. The apps warn of old ones.
const MAJOR: u8 = 32;

pub(super) fn status() -> Value {
    json!({
        "installed": true, "maintenance": false, "needsDbUpgrade": false, "edition": "",
        "version": format!("{MAJOR}.0.0.0"), "versionstring": format!("{MAJOR}.0.0"),
        "productname": "Skep", "extendedSupport": false,
    })
}

/// Describes the features. Clients ask before they sign in, so this needs no quorum.
pub(super) fn capabilities(app: &App) -> Result<Value, Failure> {
    let metadata = app.service().metadata();
    Ok(json!({
        "version": {
            "major": MAJOR, "minor": 0, "micro": 0, "string": format!("{MAJOR}.0.0"),
            "edition": "", "extendedSupport": false,
        },
        "capabilities": {
            "core": {"status": status(), "webdav-root": "remote.php/webdav", "pollinterval": 60},
            // A conflict copy that stays on one desktop is lost with it.
            "uploadConflictFiles": true,
            "dav": {"chunking": "1.0"},
            "files": {
                "bigfilechunking": true, "undelete": true,
                "versioning": true, "version_deletion": true,
            },
            "files_sharing": sharing(&metadata.system_stale().sharing_rules()?),
            "checksums": {
                "supportedTypes": CHECKSUM_TYPES, "preferredUploadType": CHECKSUM_TYPES[0],
            },
        },
    }))
}

fn sharing(rules: &SharingRules) -> Value {
    let is_limited = rules.link_days_max != 0;
    let days = if is_limited { rules.link_days_max } else { rules.link_days_default };
    json!({
        "api_enabled": true, "resharing": false, "group_sharing": false, "default_permissions": 1,
        "public": {
            "enabled": !rules.no_links, "upload": true, "upload_files_drop": true,
            "supports_upload_only": true, "multiple": true, "multiple_links": true,
            "password": {"enforced": rules.force_password, "askForOptionalPassword": false},
            "expire_date": {"enabled": days != 0, "days": days, "enforced": is_limited},
        },
    })
}
