//! PROPPATCH, which changes all properties of a request atomically.
//!
//! Live properties are read-only, except for the display name and the modification time, under the
//! names that Windows, WinSCP and rclone use. `oc:favorite` is the caller's own bookmark, which is
//! set last, and needs no right to write.
//!
//! Source: RFC 4918, section 9.2.

use std::collections::BTreeSet;

use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::StatusCode;
use http::header::CONTENT_TYPE;
use http::request::Parts;
use roxmltree::Node;
use skep_ports::error_code::Failure;

use super::live::LiveProperty;
use super::path::Mount;
use super::prefixes::Prefixes;
use super::xml::{self, bad, elements, is_dav, name_of, standalone};
use super::{context, refuse_workspace};
use crate::app::Caller;
use crate::auth::rights::{ReadTree, WriteTree};
use crate::exchange::{conditions, http_date};
use crate::service::files::bookmarks;
use crate::service::files::locks::{ConditionCheck, LockAccess};
use crate::service::files::properties::{PropertyChange, PropertyName, PropertyPatch};
use crate::service::files::tree::StatRequest;
use crate::service::paths::user_path::UserPath;

const PROTECTED: &str = "<D:error><D:cannot-modify-protected-property/></D:error>";

/// The parsed body of a PROPPATCH request.
#[derive(Clone, Debug, Default)]
struct PropertyUpdate {
    patch: PropertyPatch,
    bookmark: Option<bool>,
    /// All properties that the request mentions.
    names: BTreeSet<PropertyName>,
    /// The properties that clients may not change.
    protected: BTreeSet<PropertyName>,
    /// The properties whose new value is invalid.
    invalid: BTreeSet<PropertyName>,
}

impl PropertyUpdate {
    fn of(root: Node<'_, '_>) -> Result<Self, Failure> {
        if !is_dav(root, "propertyupdate") {
            return Err(bad("PROPPATCH needs a propertyupdate element"));
        }
        let mut update = Self::default();
        for instruction in elements(root) {
            let is_set = is_dav(instruction, "set");
            if is_set || is_dav(instruction, "remove") {
                for property in
                    elements(instruction).filter(|node| is_dav(*node, "prop")).flat_map(elements)
                {
                    update.add(property, is_set);
                    update.check_size()?;
                }
            }
        }
        if update.names.is_empty() {
            Err(bad("expected a property to set or remove"))
        } else {
            Ok(update)
        }
    }

    /// Limits the size of the new values. They can be larger than the request, because each value
    /// repeats the namespace declarations of its enclosing elements.
    fn check_size(&self) -> Result<(), Failure> {
        let values = self.patch.changes.iter().filter_map(|change| change.element.as_ref());
        if values.map(String::len).sum::<usize>() > crate::limits::PROPERTY_PATCH_BYTES {
            return Err(bad("the properties are too large with their namespaces"));
        }
        Ok(())
    }

    fn add(&mut self, property: Node<'_, '_>, is_set: bool) {
        let name = name_of(property);
        self.names.insert(name.clone());
        match LiveProperty::named(&name) {
            None | Some(LiveProperty::DisplayName) => {
                let element = is_set.then(|| standalone(property));
                self.patch.changes.push(PropertyChange { name, element });
            }
            // rclone repeats the checksums with a new time, because ownCloud would drop them.
            Some(LiveProperty::Checksums) if is_set && self.patch.mtime.is_some() => {}
            Some(
                LiveProperty::LastModified
                | LiveProperty::WindowsModified
                | LiveProperty::UnixModified,
            ) if is_set => match property.text().and_then(http_date::modification_time) {
                Some(micros) => self.patch.mtime = Some(micros),
                None => {
                    self.invalid.insert(name);
                }
            },
            Some(LiveProperty::Favorite) => match property.text().unwrap_or_default().trim() {
                "1" | "true" if is_set => self.bookmark = Some(true),
                "" | "0" | "false" => self.bookmark = Some(false),
                _ => {
                    self.invalid.insert(name);
                }
            },
            Some(_) => {
                self.protected.insert(name);
            }
        }
    }

    /// Renders the multistatus response with the status of each property.
    fn answer(&self, href: &str, prefixes: Prefixes) -> String {
        let of = |names: &BTreeSet<PropertyName>, status, error| {
            let elements: String = names.iter().map(|name| prefixes.element(name, "")).collect();
            if elements.is_empty() {
                String::new()
            } else {
                prefixes.propstat(&elements, status, error)
            }
        };
        let refused: BTreeSet<PropertyName> =
            self.protected.union(&self.invalid).cloned().collect();
        let others: BTreeSet<PropertyName> = self.names.difference(&refused).cloned().collect();
        let status =
            if refused.is_empty() { StatusCode::OK } else { StatusCode::FAILED_DEPENDENCY };
        let content = [
            of(&self.protected, StatusCode::FORBIDDEN, PROTECTED),
            of(&self.invalid, StatusCode::CONFLICT, ""),
            of(&others, status, ""),
        ];
        let [begin, end] = prefixes.multistatus();
        [begin, &prefixes.response(href, &content.concat()), end].concat()
    }
}

/// Handles a PROPPATCH request.
pub(super) async fn proppatch(
    caller: &Caller,
    path: &UserPath,
    parts: &Parts,
    xml: Bytes,
) -> Result<Response, Failure> {
    refuse_workspace(path)?;
    let condition = conditions::for_change(&parts.headers)?;
    let repeatable = caller.context().repeatable.as_ref().map(|request| request.with(&xml));
    let read = xml::read(xml, PropertyUpdate::of).await;
    let possible = read
        .as_ref()
        .ok()
        .filter(|update| update.protected.is_empty() && update.invalid.is_empty());
    if let Some(update) = possible {
        let bookmark = update.bookmark.map(|it| bookmarks::change(caller, path, it)).transpose()?;
        if bookmark.is_none() || update.names.len() > 1 || condition.is_some() {
            let patch = PropertyPatch { condition, ..update.patch.clone() };
            let context = context(caller).repeatable(repeatable);
            caller.service().patch_properties(caller.at(path)?, patch, &context).await?;
        }
        if let Some(step) = bookmark {
            Box::pin(caller.service().batch(vec![step], &caller.context().once())).await?;
        }
    } else {
        // Nothing will be changed, but a missing entry, a lock or a failed precondition is reported
        // in preference to errors in the body.
        let proof = caller.at::<WriteTree>(path)?;
        caller
            .service()
            .stat(caller.at::<ReadTree>(path)?, StatRequest::default(), &context(caller))
            .await?;
        caller
            .service()
            .check_conditions(
                proof,
                ConditionCheck { condition, access: LockAccess::Change },
                &context(caller),
            )
            .await?;
    }
    let update = read?;
    let headers = [(CONTENT_TYPE, "application/xml; charset=utf-8")];
    let mount = Mount::of_request(parts);
    let answer = update.answer(&mount.href(path), Prefixes::of(mount.area));
    Ok((StatusCode::MULTI_STATUS, headers, answer).into_response())
}

#[cfg(test)]
mod tests {
    use roxmltree::Document;

    use super::PropertyUpdate;

    fn update(inner: &str) -> Option<PropertyUpdate> {
        let text = format!(
            "<D:propertyupdate xmlns:D=\"DAV:\" \
             xmlns:Z=\"urn:schemas-microsoft-com:\">{inner}</D:propertyupdate>"
        );
        PropertyUpdate::of(Document::parse(&text).expect("good XML").root_element()).ok()
    }

    #[test]
    fn instructions_keep_their_order() {
        let update = update(
            "<D:remove><D:prop><a/></D:prop></D:remove><D:set><D:prop><a>1</a></D:prop><D:prop>\
             <b/></D:prop></D:set>",
        );
        let changes = update.expect("an update").patch.changes;
        let shown: Vec<_> = changes
            .iter()
            .map(|change| (change.name.local.as_str(), change.element.is_some()))
            .collect();
        assert_eq!(shown, [("a", false), ("a", true), ("b", true)]);
        assert!(
            PropertyUpdate::of(Document::parse("<a/>").expect("good XML").root_element()).is_err()
        );
    }

    #[test]
    fn one_rejected_property_fails_the_others() {
        let update = update(
            "<D:set><D:prop><a/><D:getetag>x</D:getetag>\
             <Z:Win32LastModifiedTime>now</Z:Win32LastModifiedTime></D:prop></D:set>",
        );
        let text = update.expect("an update").answer("/dav/ws/f", super::Prefixes::Plain);
        for (element, status) in
            [("<a xmlns=\"\"/>", 424), ("<D:getetag/>", 403), ("<Win32LastModifiedTime", 409)]
        {
            let (_, after) = text.split_once(element).expect("it is named");
            assert!(
                after
                    .split("</D:status>")
                    .next()
                    .is_some_and(|until| until.contains(&format!(" {status} "))),
                "{element}: {text}"
            );
        }
    }

    #[test]
    fn inherited_declarations_cannot_multiply() {
        let (long, many) = ("n".repeat(5_000), "<a/>".repeat(100));
        let set = format!("<D:set xmlns:n='{long}'><D:prop>{many}</D:prop></D:set>");
        assert!(update(&set).is_none());
    }

    #[test]
    fn windows_sets_the_modification_time() {
        let set = "<D:set><D:prop><Z:Win32LastModifiedTime>Wed, 01 Jan 2020 00:00:00 \
            GMT</Z:Win32LastModifiedTime></D:prop></D:set>";
        let update = update(set).expect("an update");
        assert_eq!(
            (update.patch.mtime, update.patch.changes.len()),
            (Some(1_577_836_800_000_000), 0)
        );
    }
}
