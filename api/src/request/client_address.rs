//! Determines the client's IP address behind trusted proxies.
//!
//! Invariant: a client cannot choose the address that its limits are counted against. Only
//! `X-Forwarded-For` entries that a trusted proxy added are used.

use std::net::{IpAddr, SocketAddr};

use http::HeaderMap;
use ipnet::IpNet;

const FORWARDED_FOR: &str = "x-forwarded-for";

/// Returns the nearest address in the proxy chain that is not a trusted proxy: either the peer
/// itself, or an address that a trusted proxy reported.
pub(crate) fn client_address(peer: IpAddr, headers: &HeaderMap, trusted: &[IpNet]) -> IpAddr {
    let is_trusted = |address: &IpAddr| trusted.iter().any(|network| network.contains(address));
    let mut client = peer.to_canonical();
    if !is_trusted(&client) {
        return client;
    }
    // Each proxy appends the address of its own peer.
    let named: Vec<&str> = headers
        .get_all(FORWARDED_FOR)
        .iter()
        // Split first: a client's invalid bytes must not discard what the proxy has appended.
        .flat_map(|value| value.as_bytes().split(|byte| *byte == b','))
        .map(|entry| std::str::from_utf8(entry).unwrap_or_default())
        .collect();
    for text in named.into_iter().rev() {
        if !is_trusted(&client) {
            break;
        }
        let Some(address) = address_of(text.trim()) else { break };
        client = address;
    }
    client
}

/// Parses an IP address with an optional port.
fn address_of(text: &str) -> Option<IpAddr> {
    let bare = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    let address =
        bare.parse().ok().or_else(|| text.parse::<SocketAddr>().ok().map(|socket| socket.ip()))?;
    Some(IpAddr::to_canonical(&address))
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue};

    use super::client_address;

    fn found(peer: &str, forwarded: &[&'static str], trusted: &[&str]) -> String {
        let mut headers = HeaderMap::new();
        for value in forwarded {
            headers.append("x-forwarded-for", HeaderValue::from_static(value));
        }
        let trusted: Vec<_> =
            trusted.iter().map(|network| network.parse().expect("a network")).collect();
        client_address(peer.parse().expect("an address"), &headers, &trusted).to_string()
    }

    #[test]
    fn only_trusted_proxies_can_forward_an_address() {
        let proxies = ["10.0.0.0/8", "2001:db8::/32"];
        assert_eq!(
            found("192.0.2.1", &["198.51.100.7"], &[]),
            "192.0.2.1",
            "no proxy is configured"
        );
        assert_eq!(
            found("192.0.2.1", &["198.51.100.7"], &proxies),
            "192.0.2.1",
            "a client made it up"
        );
        assert_eq!(found("10.0.0.1", &["198.51.100.7"], &proxies), "198.51.100.7");
        assert_eq!(found("::ffff:10.0.0.1", &["198.51.100.7"], &proxies), "198.51.100.7");
        assert_eq!(
            found("10.0.0.1", &["203.0.113.9, 198.51.100.7", "10.0.0.2"], &proxies),
            "198.51.100.7",
            "the client wrote the first"
        );
        assert_eq!(found("2001:db8::1", &["[2001:db9::5]:4711"], &proxies), "2001:db9::5");
        assert_eq!(found("10.0.0.1", &["198.51.100.7, unknown"], &proxies), "10.0.0.1");
        assert_eq!(found("10.0.0.1", &[], &proxies), "10.0.0.1", "the proxy itself asks");
    }
}
