//! The first names of Skep's own paths, which no public bucket can have.

/// The first path segments that the page's own router handles.
pub(crate) const SCREENS: [&str; 12] = [
    "f",
    "item",
    "cells",
    "bin",
    "favourites",
    "recent",
    "search",
    "links",
    "contacts",
    "activity",
    "me",
    "admin",
];
/// The first names of all routes but the page's screens.
const ROUTE_NAMES: [&str; 24] = [
    "_",
    "a",
    "auth",
    "data",
    "dav",
    "healthz",
    "index.php",
    "io",
    "login",
    "metrics",
    "minio",
    "n",
    "oauth2",
    "ocs",
    "oidc",
    "openapi.json",
    "public",
    "readyz",
    "remote.php",
    "service-worker.js",
    "status.php",
    "user",
    "web",
    "ws",
];

pub(crate) fn is_route_name(name: &str) -> bool {
    name.is_empty() || ROUTE_NAMES.contains(&name) || SCREENS.contains(&name)
}
