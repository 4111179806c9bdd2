//! Stores the organisation's name, logo, links, colour and default language.

pub(crate) mod accent;
mod link;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use skep_metadata::state::limits::LOGO_BYTES_MAX;
use skep_metadata::wire::meta::v1::{ClusterCommand, Organisation, cluster_command, command};
use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};

use self::accent::Colour;
use super::Service;
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::request::context::RequestContext;
use crate::service::language::Language;

/// The start of each kind of data URL, and of its picture. SVG is absent, as it can hold scripts.
const PICTURES: [(&str, &[u8]); 3] = [
    ("data:image/png;base64,", b"\x89PNG"),
    ("data:image/jpeg;base64,", b"\xff\xd8\xff"),
    ("data:image/webp;base64,", b"RIFF"),
];

impl Service {
    /// Replaces what all pages and mails show of the organisation.
    pub(crate) async fn put_organisation(
        &self,
        proof: Authorized<Administer, Cluster>,
        organisation: Organisation,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let logo = &organisation.logo;
        if logo.len() > LOGO_BYTES_MAX || !(logo.is_empty() || is_picture(logo)) {
            let why = format!(
                "Logo: send a PNG, JPEG or WebP picture as a data URL of at most {LOGO_BYTES_MAX} \
                 bytes"
            );
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        check_face(&organisation)?;
        let put = cluster_command::What::PutOrganisation(organisation);
        let what = command::What::Cluster(ClusterCommand { what: Some(put) });
        self.propose(&proof, GroupId::SYSTEM, what, context).await.map(|_done| ())
    }
}

fn check_face(organisation: &Organisation) -> Result<(), Failure> {
    let Organisation { links, accent, language, .. } = organisation;
    if !accent.is_empty() {
        Colour::of_accent(accent)?;
    }
    let tags = Language::tags();
    if !language.is_empty() && !tags.contains(&language.as_str()) {
        let why = format!("Language: use one of {}", tags.join(", "));
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    link::check(links)
}

fn is_picture(url: &str) -> bool {
    PICTURES.into_iter().any(|(prefix, signature)| {
        let bytes = url.strip_prefix(prefix).and_then(|data| STANDARD.decode(data).ok());
        bytes.is_some_and(|bytes| bytes.starts_with(signature))
    })
}
