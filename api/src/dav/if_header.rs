//! Parses WebDAV's `If` header. The header contains *state lists*: lists of conditions on lock
//! tokens and ETags. The state machine evaluates them when it applies the change.
//!
//! An untagged list applies to the request's own resource. Every lock token in the header counts as
//! submitted, even if its list evaluates to false.
//!
//! Source: RFC 4918, section 10.4.

use http::HeaderMap;
use http::request::Parts;
use skep_metadata::query::path_bytes;
use skep_metadata::wire::meta::v1::{StateList, StateTest};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::path;
use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::exchange::conditions::{as_issued, split_tag};
use crate::limits;
use crate::request::conditions::{RequestConditions, token_of};
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

const NAME: &str = "if";

/// A parsed `If` header.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct IfHeader {
    lists: Vec<TaggedList>,
}

#[derive(Clone, Debug, PartialEq)]
struct TaggedList {
    /// The URL that the list applies to, or `None` for the request's own resource.
    resource: Option<String>,
    tests: Vec<StateTest>,
}

/// A state list with its resource resolved. `place` is `None` if the caller cannot see it.
#[derive(Clone, Debug)]
pub(super) struct ResolvedList {
    place: Option<Place>,
    tests: Vec<StateTest>,
}

/// Adds the lock tokens and state lists of the `If` header to the caller's request context.
pub(crate) fn attach_to_caller(
    caller: Caller,
    path: &UserPath,
    parts: &Parts,
) -> Result<Caller, Failure> {
    let Some(header) = IfHeader::of(&parts.headers)? else { return Ok(caller) };
    let mut stated = RequestConditions::clone(&caller.context().conditions);
    for token in header.tokens() {
        stated.submit(token)?;
    }
    let resolved = header.resolve(&caller, path, parts);
    let own = caller.place(path.clone()).ok().map(|place| place.datasource());
    stated.lists = resolved.into_iter().map(|list| list.for_datasource(own)).collect();
    let paths = stated.lists.iter().filter_map(|list| list.path.as_ref());
    if paths.map(|path| path_bytes(&path.names)).sum::<usize>() > limits::HEAD_BYTES {
        return Err(Failure::new(ErrorCode::BadRequest, "If: too many lists for such long paths"));
    }
    Ok(caller.with_conditions(stated))
}

impl IfHeader {
    /// Parses the header. Returns `None` if the request does not have one.
    pub(super) fn of(headers: &HeaderMap) -> Result<Option<Self>, Failure> {
        let bad = |why: &str| Failure::new(ErrorCode::BadRequest, format!("If: {why}"));
        if crate::request::headers::find(headers, NAME).is_none() {
            return Ok(None);
        }
        let mut values = headers.get_all(NAME).iter();
        let Some(value) = values.next() else { return Ok(None) };
        if values.next().is_some() {
            return Err(bad("send one header with all lists"));
        }
        let text = str::from_utf8(value.as_bytes()).map_err(|_other| bad("it is not in UTF-8"))?;
        parse(text).map(Some).map_err(|why| bad(&why))
    }

    /// Returns all lock tokens in the header that have this server's format.
    pub(super) fn tokens(&self) -> Vec<[u8; 16]> {
        let tests = self.lists.iter().flat_map(|list| &list.tests);
        tests.filter_map(|test| <[u8; 16]>::try_from(test.lock_token.as_ref()).ok()).collect()
    }

    /// Resolves the resource of each list to a place.
    pub(super) fn resolve(
        &self,
        caller: &Caller,
        path: &UserPath,
        parts: &Parts,
    ) -> Vec<ResolvedList> {
        let place = |resource: &Option<String>| {
            let about = match resource {
                None => path.clone(),
                Some(url) => path::of_url(url, parts).ok()?,
            };
            // Resources that the caller may not read are treated as having no state. So are past
            // instants, which cannot be changed.
            caller
                .place(about)
                .ok()
                .filter(|place| caller.may::<ReadTree>(place))
                .filter(|place| place.instant() == 0 && !place.is_top_level())
        };
        self.lists
            .iter()
            .map(|list| ResolvedList { place: place(&list.resource), tests: list.tests.clone() })
            .collect()
    }
}

impl ResolvedList {
    pub(super) fn datasource(&self) -> Option<DatasourceId> {
        self.place.as_ref().map(Place::datasource)
    }

    /// Converts the list for evaluation by the group of `datasource`. That group treats resources
    /// in other datasources as having no state.
    pub(super) fn for_datasource(self, datasource: Option<DatasourceId>) -> StateList {
        let place = self.place.filter(|place| Some(place.datasource()) == datasource);
        StateList { path: place.map(|place| place.entry()), tests: self.tests }
    }
}

fn parse(text: &str) -> Result<IfHeader, String> {
    let mut rest = text.trim();
    let mut header = IfHeader::default();
    let mut resource = None;
    while !rest.is_empty() {
        if let Some(after) = rest.strip_prefix('<') {
            let (url, after) = after.split_once('>').ok_or("a resource has no closing >")?;
            rest = after.trim_start();
            if !rest.starts_with('(') {
                return Err(format!("expected a list in parentheses after the resource {url:?}"));
            }
            // Each list copies and decodes the URL, in which a byte takes up to three characters.
            if url.len() > 3 * limits::PATH_BYTES + limits::NAME_BYTES {
                return Err("the URL of a resource is too long".to_owned());
            }
            resource = Some(url.to_owned());
        } else if let Some(after) = rest.strip_prefix('(') {
            let (tests, after) = parse_list(after)?;
            header.lists.push(TaggedList { resource: resource.clone(), tests });
            rest = after.trim_start();
        } else {
            return Err("a state list must be in parentheses".to_owned());
        }
        if header.lists.len() > limits::STATE_TESTS {
            return Err(format!("the header may have at most {} lists", limits::STATE_TESTS));
        }
    }
    if header.lists.is_empty() {
        Err("the header has no state list".to_owned())
    } else {
        Ok(header)
    }
}

/// Parses a list, starting after its `(`. Returns the tests and the input after its `)`.
fn parse_list(mut rest: &str) -> Result<(Vec<StateTest>, &str), String> {
    let mut tests = Vec::new();
    loop {
        rest = rest.trim_start();
        if let Some(after) = rest.strip_prefix(')') {
            return if tests.is_empty() {
                Err("a list is empty".to_owned())
            } else {
                Ok((tests, after))
            };
        }
        let (test, after) = parse_test(rest)?;
        tests.push(test);
        rest = after;
        if tests.len() > limits::STATE_TESTS {
            return Err(format!("a list may have at most {} states", limits::STATE_TESTS));
        }
    }
}

fn parse_test(text: &str) -> Result<(StateTest, &str), String> {
    let not = text.get(..3).filter(|word| word.eq_ignore_ascii_case("not"));
    let (negated, rest) = match not {
        Some(word) => (true, text.get(word.len()..).unwrap_or_default().trim_start()),
        None => (false, text),
    };
    let mut test = StateTest { negated, ..StateTest::default() };
    if let Some(after) = rest.strip_prefix('<') {
        let (token, after) = after.split_once('>').ok_or("a state token has no closing >")?;
        // A foreign token or `DAV:no-lock` becomes an empty token, which never matches.
        test.lock_token = token_of(token).map(|token| token.to_vec().into()).unwrap_or_default();
        return Ok((test, after));
    }
    let after = rest
        .strip_prefix('[')
        .ok_or("expected a token in < and > or an entity tag in [ and ]")?
        .trim_start();
    let quoted = after.strip_prefix("W/").unwrap_or(after);
    let (tag, after) = split_tag(quoted, ']').ok_or("an entity tag is malformed")?;
    let after = after.trim_start().strip_prefix(']').ok_or("an entity tag has no closing ]")?;
    as_issued(tag).clone_into(&mut test.etag);
    Ok((test, after))
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderName, HeaderValue};
    use proptest::prelude::{ProptestConfig, any, prop_assert, proptest};

    use super::{IfHeader, parse};

    const TOKEN: &str = "opaquelocktoken:01234567-89ab-cdef-0123-456789abcdef";

    /// Parses a header and formats each list as its resource, then its tests (`-` if negated).
    fn shown(text: &str) -> Vec<String> {
        let test = |test: &skep_metadata::wire::meta::v1::StateTest| {
            let what =
                if test.lock_token.is_empty() { test.etag.clone() } else { "token".to_owned() };
            format!("{}{what}", if test.negated { "-" } else { "+" })
        };
        let lists = parse(text).expect(text).lists;
        lists
            .iter()
            .map(|list| {
                let tests: Vec<String> = list.tests.iter().map(test).collect();
                format!("{} {}", list.resource.as_deref().unwrap_or("own"), tests.join(" "))
            })
            .collect()
    }

    #[test]
    fn lists_are_read_with_their_resources() {
        assert_eq!(shown(&format!("(<{TOKEN}>)")), ["own +token"]);
        assert_eq!(
            shown(&format!(" ( <{TOKEN}> [\"v1\"] )(Not<DAV:no-lock>)")),
            ["own +token +v1", "own -"]
        );
        assert_eq!(
            shown(&format!("<http://here/dav/a> (<{TOKEN}>) ([\"x\"]) </dav/b>(not [\"]>)\"])")),
            ["http://here/dav/a +token", "http://here/dav/a +x", "/dav/b -]>)"]
        );
        assert_eq!(shown("([W/\"v1\"])"), shown("([\"v1\"])"), "a proxy weakens tags");
        assert_eq!(parse(&format!("(<{TOKEN}> Not <{TOKEN}>)")).expect("read").tokens().len(), 2);
    }

    #[test]
    fn malformed_headers_are_rejected() {
        for bad in [
            "",
            "()",
            "(",
            "(<a",
            "<a",
            "<a>",
            "(<a>) x",
            "([])",
            "([\"v1\"",
            "(Not)",
            "(Not",
            "a",
            "([\"v1\")",
            "([\"v1",
        ] {
            assert!(parse(bad).is_err(), "{bad}");
        }
        let mut headers = HeaderMap::from_iter([(
            HeaderName::from_static("if"),
            HeaderValue::from_static("(<a>)"),
        )]);
        assert!(IfHeader::of(&headers).expect("read").is_some());
        headers.append("if", HeaderValue::from_static("(<b>)"));
        assert!(IfHeader::of(&headers).is_err(), "two headers");
        assert_eq!(IfHeader::of(&HeaderMap::new()), Ok(None));
        assert!(parse(&"(<a>)".repeat(65)).is_err());
        assert!(parse(&format!("({})", "<a>".repeat(65))).is_err());
        assert!(parse(&format!("({})", "<a>".repeat(64))).is_ok());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]
        #[test]
        fn parsed_lists_are_never_empty(text in "[()<>\\[\\]\"NotW/:é a-f0-9]{0,60}") {
            if let Ok(header) = parse(&text) {
                prop_assert!(header.lists.iter().all(|list| !list.tests.is_empty()));
            }
        }

        #[test]
        fn arbitrary_input_does_not_panic(text in any::<String>()) {
            let _either = parse(&text);
        }
    }
}
