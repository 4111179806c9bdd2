//! Determines the client's IP address behind proxies.
//!
//! Invariants:
//! - A client cannot choose the address that its limits are counted against. Only
//!   `X-Forwarded-For` entries that a trusted proxy added are used for that.
//! - Every other address that a header reports is tested by the security policies too. A proxy that
//!   is not listed therefore hides nobody, and a client's own header can only narrow its access.

use std::collections::BTreeSet;
use std::iter::successors;
use std::net::{IpAddr, SocketAddr};

use http::HeaderMap;
use ipnet::IpNet;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::limits;

const FORWARDED_FOR: &str = "x-forwarded-for";
const REAL_IP: &str = "x-real-ip";
/// Source: RFC 7239.
const FORWARDED: &str = "forwarded";
/// Stands for an entry that is no address. It is in no network.
const UNKNOWN: &str = "unknown";

/// Returns the nearest address in the proxy chain that is not a trusted proxy: either the peer
/// itself, or an address that a trusted proxy reported.
pub(crate) fn client_address(peer: IpAddr, headers: &HeaderMap, trusted: &[IpNet]) -> IpAddr {
    let peer = peer.to_canonical();
    if !is_among(peer, trusted) {
        return peer;
    }
    believed(peer, headers, trusted).last().unwrap_or(peer)
}

/// Returns the addresses that headers report, apart from the client's and those of the trusted
/// proxies that the request has passed. All three headers count, because a proxy that sets one
/// passes on whatever its client has written into the others.
///
/// # Errors
/// [`ErrorCode::BadRequest`] if there are too many. None may be dropped, or a client could push out
/// the one that its proxy has added.
pub(crate) fn forwarded_for(
    peer: IpAddr,
    headers: &HeaderMap,
    trusted: &[IpNet],
) -> Result<Vec<String>, Failure> {
    let mut found = Vec::new();
    if !headers.keys().any(|name| matches!(name.as_str(), FORWARDED_FOR | REAL_IP | FORWARDED)) {
        return Ok(found);
    }
    let believed: BTreeSet<IpAddr> = believed(peer.to_canonical(), headers, trusted).collect();
    let standard = entries(headers, FORWARDED).flat_map(|element| element.split(|it| *it == b';'));
    let plain = entries(headers, FORWARDED_FOR).chain(entries(headers, REAL_IP));
    for address in plain.chain(standard.filter_map(value_of_for)).map(address_of) {
        if address.is_some_and(|address| believed.contains(&address)) {
            continue;
        }
        let text = address.map_or_else(|| UNKNOWN.to_owned(), |address| address.to_string());
        if !found.contains(&text) {
            found.push(text);
        }
        if found.len() > limits::FORWARDED_ADDRESSES {
            let why = format!(
                "X-Forwarded-For, Forwarded and X-Real-IP name more than {} addresses; an operator \
                 lists proxies in api.trusted_proxies",
                limits::FORWARDED_ADDRESSES
            );
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
    }
    Ok(found)
}

/// Returns true if one of the networks contains the address.
pub(crate) fn is_among(address: IpAddr, networks: &[IpNet]) -> bool {
    networks.iter().any(|network| network.contains(&address.to_canonical()))
}

/// Returns the peer, and then the address that each trusted proxy has appended for its own peer.
fn believed(peer: IpAddr, headers: &HeaderMap, trusted: &[IpNet]) -> impl Iterator<Item = IpAddr> {
    let mut appended = entries(headers, FORWARDED_FOR).rev();
    successors(Some(peer), move |nearer| {
        if is_among(*nearer, trusted) { address_of(appended.next()?) } else { None }
    })
}

/// Splits all lines of a header at their commas. Neither invalid bytes nor an open quotation of a
/// client can discard what a proxy has appended.
fn entries<'a>(
    headers: &'a HeaderMap,
    name: &'static str,
) -> impl DoubleEndedIterator<Item = &'a [u8]> {
    headers.get_all(name).into_iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b','))
}

/// Returns the value of a parameter of `Forwarded`, if its name is `for`.
fn value_of_for(parameter: &[u8]) -> Option<&[u8]> {
    let (name, value) = parameter.trim_ascii().split_at_checked("for=".len())?;
    name.eq_ignore_ascii_case(b"for=").then_some(value)
}

/// Parses an IP address with an optional port, which may be in quotation marks.
fn address_of(entry: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(entry).ok()?.trim().trim_matches('"');
    let bare = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    let address =
        bare.parse().ok().or_else(|| text.parse::<SocketAddr>().ok().map(|socket| socket.ip()))?;
    Some(IpAddr::to_canonical(&address))
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, SocketAddr};

    use http::{HeaderMap, HeaderValue};
    use proptest::prelude::{any, prop_assert, proptest};

    use super::{client_address, forwarded_for};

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

    #[test]
    fn every_address_that_nobody_vouches_for_is_kept() {
        // The peer, its header lines, and the further addresses. 10.0.0.0/24 is trusted.
        let cases = r#"::1 > >
            ::1 > x-forwarded-for: 192.0.2.7 > 192.0.2.7
            ::1 > x-forwarded-for: ::1 >
            ::1 > x-forwarded-for: 192.0.2.7, ::1 > 192.0.2.7
            ::1 > x-forwarded-for: 10.0.0.7 > 10.0.0.7
            ::1 > x-forwarded-for: 10.1.1.1 | x-forwarded-for: 192.0.2.7:80 > 10.1.1.1 192.0.2.7
            ::1 > x-forwarded-for: [2001:DB8::7]:80,::ffff:192.0.2.7 > 2001:db8::7 192.0.2.7
            ::ffff:127.0.0.1 > x-forwarded-for: 127.0.0.1 >
            ::1 > x-forwarded-for: unknown, unix:,, 1.2.3 > unknown
            ::1 > x-forwarded-for: ::1 | x-real-ip: 192.0.2.7 > 192.0.2.7
            ::1 > forwarded: for="::1, by=_a; For="[2001:db8::7]:80";proto=https > 2001:db8::7
            ::1 > forwarded: for=_hidden > unknown
            ::1 > forwarded: proto=https >
            10.0.0.1 > x-forwarded-for: 192.0.2.7, 10.0.0.2 | x-real-ip: 10.0.0.2 >
            10.0.0.1 > x-forwarded-for: 192.0.2.7 | forwarded: for=192.0.2.7 >
            10.0.0.1 > x-forwarded-for: 192.0.2.7, 10.1.1.1 > 192.0.2.7
            10.0.0.1 > x-forwarded-for: unknown > unknown
            10.0.0.1 > x-real-ip: 10.0.0.7 > 10.0.0.7"#;
        let trusted = ["10.0.0.0/24".parse().unwrap()];
        for case in cases.lines() {
            let parts: Vec<&str> = case.split('>').map(str::trim).collect();
            let mut headers = HeaderMap::new();
            for (name, value) in parts[1].split(" | ").filter_map(|line| line.split_once(": ")) {
                headers.append(name, HeaderValue::from_static(value));
            }
            let found = forwarded_for(parts[0].parse().unwrap(), &headers, &trusted).unwrap();
            assert_eq!(found.join(" "), parts[2], "{case}");
        }
    }

    proptest! {
        #[test]
        fn nothing_that_a_client_writes_hides_what_its_proxy_appends(
            written in r#"([\t -~é]|[,;"]|for=|1\.1\.1\.[0-9],){0,40}"#,
            client in any::<IpAddr>(),
        ) {
            let (peer, socket) = (IpAddr::from([127, 0, 0, 9]), SocketAddr::new(client, 80));
            for (name, line) in [
                ("x-forwarded-for", format!("{written}, {client}")),
                ("x-real-ip", format!("{written},{socket}")),
                ("forwarded", format!("{written}, for=\"{socket}\";host=\"{written}\"")),
            ] {
                let mut headers = HeaderMap::new();
                headers.append(name, HeaderValue::from_bytes(line.as_bytes()).unwrap());
                let client = client.to_canonical();
                if let Ok(found) = forwarded_for(peer, &headers, &[]) {
                    prop_assert!(client == peer || found.contains(&client.to_string()), "{}", line);
                }
            }
        }
    }
}
