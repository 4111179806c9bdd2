//! Typed, range-checked access to configuration values. Errors are collected, and reading
//! continues.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::str::FromStr;

use ipnet::IpNet;
use toml::Value;

use super::source::{Origin, RawValue, Source};

impl Source {
    /// Removes and returns a value, so that only unknown keys remain at the end.
    fn take(&mut self, key: &str) -> Option<RawValue> {
        self.values.remove(key)
    }

    fn wrong(&mut self, key: &str, origin: &Origin, reason: impl fmt::Display) {
        self.fault(origin, key, reason.to_string());
    }

    /// Records that a required value is missing.
    pub(super) fn missing(&mut self, key: &str) {
        let origin = Origin::File(self.file.clone());
        self.wrong(key, &origin, "this key is required");
    }

    /// Records an error for a value that was already read.
    pub(super) fn refuse(&mut self, key: &str, reason: impl fmt::Display) {
        let origin = Origin::File(self.file.clone());
        self.wrong(key, &origin, reason);
    }

    /// Reads a string. An empty string counts as absent.
    pub(super) fn text(&mut self, key: &str) -> Option<(String, Origin)> {
        let RawValue { value, origin } = self.take(key)?;
        match value {
            Value::String(text) if text.is_empty() => None,
            Value::String(text) => Some((text, origin)),
            other => {
                self.wrong(
                    key,
                    &origin,
                    format_args!("must be a quoted string, not {}", kind(&other)),
                );
                None
            }
        }
    }

    /// Reads a string and converts it with `parse`.
    pub(super) fn parsed<T>(
        &mut self,
        key: &str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Option<T> {
        let (text, origin) = self.text(key)?;
        match parse(&text) {
            Ok(value) => Some(value),
            Err(reason) => {
                self.wrong(key, &origin, reason);
                None
            }
        }
    }

    /// Like [`Source::parsed`], but a missing value is an error. `None` means an error was
    /// recorded.
    pub(super) fn required<T>(
        &mut self,
        key: &str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Option<T> {
        let absent = self.values.get(key).is_none_or(|found| found.value.as_str() == Some(""));
        if absent {
            self.take(key);
            self.missing(key);
            return None;
        }
        self.parsed(key, parse)
    }

    /// Reads an integer within `range`.
    pub(super) fn number(&mut self, key: &str, range: RangeInclusive<u64>, default: u64) -> u64 {
        let Some(RawValue { value, origin }) = self.take(key) else {
            return default;
        };
        let number = match &value {
            Value::Integer(number) => u64::try_from(*number).ok(),
            Value::String(text) if origin_is_text(&origin) => text.trim().parse().ok(),
            _ => None,
        };
        match number.filter(|number| range.contains(number)) {
            Some(number) => number,
            None => {
                let (low, high) = (range.start(), range.end());
                self.wrong(
                    key,
                    &origin,
                    format_args!(
                        "must be a whole number from {low} to {high}, not {}",
                        shown(&value, &origin)
                    ),
                );
                default
            }
        }
    }

    /// Reads a boolean.
    pub(super) fn flag(&mut self, key: &str, default: bool) -> bool {
        let Some(RawValue { value, origin }) = self.take(key) else {
            return default;
        };
        match &value {
            Value::Boolean(flag) => *flag,
            Value::String(text) if origin_is_text(&origin) && text == "true" => true,
            Value::String(text) if origin_is_text(&origin) && text == "false" => false,
            other => {
                self.wrong(
                    key,
                    &origin,
                    format_args!("must be true or false, not {}", shown(other, &origin)),
                );
                default
            }
        }
    }

    /// Reads a list of strings. Environment variables and flags separate the items with commas.
    pub(super) fn list<T>(
        &mut self,
        key: &str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Vec<T> {
        let Some(RawValue { value, origin }) = self.take(key) else {
            return Vec::new();
        };
        let items: Vec<String> = match value {
            Value::String(text) if origin_is_text(&origin) => text
                .split(',')
                .map(str::trim)
                .filter(|item| !item.is_empty())
                .map(str::to_owned)
                .collect(),
            Value::Array(items) if items.iter().all(Value::is_str) => {
                items.into_iter().filter_map(|item| item.as_str().map(str::to_owned)).collect()
            }
            other => {
                self.wrong(
                    key,
                    &origin,
                    format_args!("must be a list of strings, not {}", kind(&other)),
                );
                return Vec::new();
            }
        };
        let mut parsed = Vec::with_capacity(items.len());
        for item in &items {
            match parse(item) {
                Ok(value) => parsed.push(value),
                Err(reason) => self.wrong(key, &origin, reason),
            }
        }
        parsed
    }

    /// Reads a path. A relative path is resolved against the configuration file's folder.
    pub(super) fn path(&mut self, key: &str) -> Option<PathBuf> {
        let base = self.file.parent().map(PathBuf::from).unwrap_or_default();
        self.parsed(key, |text| Ok(base.join(text)))
    }

    /// Like [`Source::path`], but a missing value is an error.
    pub(super) fn required_path(&mut self, key: &str) -> Option<PathBuf> {
        let base = self.file.parent().map(PathBuf::from).unwrap_or_default();
        self.required(key, |text| Ok(base.join(text)))
    }
}

/// Returns true for environment variables and flags, whose values are always strings.
fn origin_is_text(origin: &Origin) -> bool {
    !matches!(origin, Origin::File(_))
}

fn kind(value: &Value) -> &'static str {
    match value {
        Value::String(_) => "a string",
        Value::Integer(_) | Value::Float(_) => "a number",
        Value::Boolean(_) => "true or false",
        Value::Datetime(_) => "a date",
        Value::Array(_) => "a list",
        Value::Table(_) => "a section",
    }
}

fn shown(value: &Value, origin: &Origin) -> String {
    match value {
        Value::String(_) if !origin_is_text(origin) => format!("{value} in quotation marks"),
        Value::String(text) => format!("`{text}`"),
        other => other.to_string(),
    }
}

/// Parses an address to listen on.
pub(super) fn socket(text: &str) -> Result<SocketAddr, String> {
    text.parse().map_err(|_no_address| {
        format!("`{text}` is not an IP address and port, like 127.0.0.1:7000 or [::1]:7000")
    })
}

/// Validates a host:port that others can connect to.
pub(super) fn host_port(text: &str) -> Result<String, String> {
    let reason = || format!("`{text}` is not a host and port, like storage-1.example.org:7000");
    let (host, port) = text.rsplit_once(':').ok_or_else(reason)?;
    let port_fits = u16::from_str(port).is_ok_and(|port| port != 0);
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    let host_fits = match bare {
        Some(address) => {
            std::net::Ipv6Addr::from_str(address).is_ok_and(|address| !address.is_unspecified())
        }
        None => {
            !host.is_empty()
                && host != "0.0.0.0"
                && host.chars().all(|c| c.is_ascii_alphanumeric() || c == '.' || c == '-')
        }
    };
    if port_fits && host_fits { Ok(text.to_owned()) } else { Err(reason()) }
}

/// Validates a URL that has only a scheme, a host and an optional port. Returns it without a
/// trailing slash.
pub(super) fn web_url(text: &str) -> Result<String, String> {
    let url = text.strip_suffix('/').unwrap_or(text);
    let authority = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let fits = authority.is_some_and(|authority| {
        host_port(authority).is_ok() || host_port(&format!("{authority}:443")).is_ok()
    });
    if fits {
        Ok(url.to_owned())
    } else {
        Err(format!(
            "`{text}` is not a URL like https://files.example.org or https://files.example.org:8443"
        ))
    }
}

/// Parses an origin into the spelling that browsers send: in lower case, without a default port.
pub(super) fn web_origin(text: &str) -> Result<String, String> {
    let url = web_url(&text.to_ascii_lowercase())?;
    let port = if url.starts_with("https:") { ":443" } else { ":80" };
    Ok(url.strip_suffix(port).unwrap_or(&url).to_owned())
}

/// Parses an IP address or a network in CIDR notation.
pub(super) fn network(text: &str) -> Result<IpNet, String> {
    let address = text.parse::<IpAddr>().map(IpNet::from);
    text.parse().or(address).map_err(|_neither| {
        format!("`{text}` is not an IP address or network like 10.0.0.5 or 10.0.0.0/8")
    })
}

/// Validates the name of a node. It must not be a number, because commands accept either a node's
/// name or its id.
pub(super) fn node_name(text: &str) -> Result<String, String> {
    if text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(format!("`{text}` must not be a number, which commands take for a node's id"));
    }
    name(text)
}

/// Validates the name of a node or a zone.
pub(super) fn name(text: &str) -> Result<String, String> {
    let fits = text.len() <= 63
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
    if fits {
        Ok(text.to_owned())
    } else {
        Err(format!("`{text}` must be at most 63 letters, digits, `-`, `_` and `.`"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_refused_as_the_name_of_a_node() {
        assert!(node_name("2").is_err() && node_name("n2").is_ok() && name("2").is_ok());
    }
}
