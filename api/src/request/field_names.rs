//! Guesses which field a client meant by a name that a call does not know.
//!
//! A guess only words a refusal. No request is ever served as if it had sent the guessed field.

use skep_ports::error_code::{ErrorCode, Failure};

/// The length in characters beyond which a name is neither compared nor repeated.
const NAME_CHARS_MAX: usize = 64;

/// Parts of the names that people try, each with the fields that do this in one call or another.
const INTENTS: [(&str, &str); 13] = [
    ("refresh", "AutoRefresh"),
    ("password", "CreatePassword Password ForcePassword"),
    ("maxdown downloadlimit downloads", "MaxDownloads"),
    ("start begin notbefore from", "AccessStart"),
    ("expir ttl lifetime valid until end duration days", "ExpiresAt AccessEnd expireDate"),
    ("disable enable active lock suspend", "locks"),
    (
        "read writ edit delet download upload scope permission right",
        "Scopes Permissions Permission Actions DEFAULT_RIGHTS",
    ),
    ("path folder bucket prefix workspace", "Scopes RootNodes"),
    ("admin external guest", "profile"),
    ("quota", "QuotaBytes skep:quota_bytes QUOTA"),
    ("user login member", "UserLogin Login user ACLs TargetUsers"),
    ("name title", "Label displayName"),
    ("id token", "TokenId Uuid"),
];

/// The beginnings of names whose value `false` withholds something.
const PERMISSIVE: &str = "can may allow enable active writ edit download upload admin public \
                          delet remov share sharing creat modif chang renam move print view";

/// The keys of `Attributes` that people expect to restrict something.
const RESTRICTING: &str = "disabled enabled locked suspended blocked readonly";

/// Returns the refusal of a field. It and the `known` ones are paths with dots between their names.
pub(crate) fn unknown_field(path: &str, known: &[impl AsRef<str>]) -> Failure {
    let known: Vec<&str> = known.iter().map(AsRef::as_ref).collect();
    let advice = match probably_meant(last_name(path), &known) {
        Some(meant) => format!("did you mean {meant}?"),
        None => {
            let depth = |path: &str| path.matches('.').count();
            let deepest = known.iter().copied().map(depth).max().unwrap_or(0).min(depth(path));
            let beside: Vec<&str> = known.into_iter().filter(|it| depth(it) == deepest).collect();
            format!("it reads {}", beside.join(", "))
        }
    };
    let path: String = path.chars().take(4 * NAME_CHARS_MAX).collect();
    Failure::new(ErrorCode::BadRequest, format!("{path}: this call has no such field; {advice}"))
}

/// Refuses each parameter of a query that has a value and is not one of the `known` ones.
pub(crate) fn check_parameters(query: Option<&str>, known: &[&str]) -> Result<(), Failure> {
    let mut sent = form_urlencoded::parse(query.unwrap_or_default().as_bytes());
    match sent.find(|(name, value)| !known.contains(&name.as_ref()) && !is_empty(name, value)) {
        None => Ok(()),
        Some((name, _)) if known.is_empty() => {
            let why = format!("{name:.NAME_CHARS_MAX$}: this call reads nothing from the query");
            Err(Failure::new(ErrorCode::BadRequest, why))
        }
        Some((name, _)) => Err(unknown_field(&name, known)),
    }
}

/// Refuses a key of `Attributes`, which clients may choose, if it nearly is one of the `special`
/// keys, or if its sender must expect it to restrict something.
pub(crate) fn check_attribute(name: &str, special: &[&str]) -> Result<(), Failure> {
    let sent = letters(name);
    let is_near = |key: &&str| strsim::osa_distance(&sent, &letters(key)) <= 1;
    if special.iter().any(is_near) || RESTRICTING.split(' ').any(|word| word == sent) {
        let known: Vec<String> = special.iter().map(|key| format!("Attributes.{key}")).collect();
        return Err(unknown_field(&format!("Attributes.{name}"), &known));
    }
    Ok(())
}

/// Returns true if a field says nothing, as its value stands for an absent one. Large numbers are
/// sent as texts. `Enabled: false` does say something.
pub(crate) fn is_empty(name: &str, value: &str) -> bool {
    let name = letters(name);
    let name = name.strip_prefix("is").unwrap_or(&name);
    match value {
        "" | "0" => true,
        "false" => !PERMISSIVE.split(' ').any(|start| name.starts_with(start)),
        _ => false,
    }
}

/// Prefers another spelling or place of the same name, then a typing error, then the same intent.
fn probably_meant<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    let sent = letters(name);
    let distance = |path: &str| strsim::osa_distance(&sent, &letters(last_name(path)));
    let nearest = known.iter().copied().min_by_key(|path| distance(path));
    nearest.filter(|path| distance(path) <= sent.len() / 4).or_else(|| {
        let fitting =
            INTENTS.iter().filter(|(parts, _)| parts.split(' ').any(|p| sent.contains(p)));
        fitting.flat_map(|(_, fields)| fields.split(' ')).find_map(|field| {
            known.iter().copied().find(|path| last_name(path).eq_ignore_ascii_case(field))
        })
    })
}

fn last_name(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

/// Returns a name without its case and separators.
fn letters(name: &str) -> String {
    let signs = name.chars().take(NAME_CHARS_MAX).filter(|sign| sign.is_alphanumeric());
    signs.map(|sign| sign.to_ascii_lowercase()).collect()
}
