//! Recognises the variables by which Kubernetes announces each service of a namespace to its pods.
//! Those of a service such as `skep-api` look like settings.

/// Returns true if an environment variable has one of the forms of a service link.
pub(super) fn is_service_link(name: &str, value: &str) -> bool {
    let words: Vec<&str> = name.split('_').collect();
    let has_scheme = ["tcp://", "udp://", "sctp://"].iter().any(|it| value.starts_with(it));
    (name.ends_with("_PORT") && has_scheme)
        || words.windows(2).any(|it| matches!(it, ["SERVICE", "HOST" | "PORT"]))
        || words.windows(3).any(|it| matches!(it, ["PORT", _, "TCP" | "UDP" | "SCTP"]))
}

#[cfg(test)]
mod tests {
    use super::is_service_link;
    use crate::config::keys;

    #[test]
    fn links_are_told_from_settings_and_typing_errors() {
        for end in ["SERVICE_HOST", "SERVICE_PORT_HTTP", "PORT_80_TCP", "PORT_53_UDP_ADDR"] {
            assert!(is_service_link(&format!("SKEP_API_{end}"), "1"), "{end}");
        }
        assert!(is_service_link("SKEP_API_PORT", "tcp://10.0.0.1:80"));
        assert!(!is_service_link("SKEP_API_PORT", "80"));
        for key in keys::all() {
            assert!(!is_service_link(&keys::environment_name(key), "1"), "{key}");
        }
    }
}
