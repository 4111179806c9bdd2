//! Recognises the clients of Cells that need other answers than everybody else.

use skep_metadata::wire::meta::v1::RequestFacts;

/// The OAuth client of Cells' mobile apps.
pub(crate) const MOBILE_CLIENT: &str = "cells-mobile";

/// Returns true for `cec`, the command line client.
pub(crate) fn is_cec(facts: &RequestFacts) -> bool {
    facts.user_agent.contains("cells-client")
}

/// Returns true for the Android app, and for other programs that are built on Cells' Java SDK.
pub(crate) fn is_java_sdk(facts: &RequestFacts) -> bool {
    let marks = ["com.pydio.", "PydioCells", "CellsJava", "Cells SDK Java"];
    marks.iter().any(|mark| facts.user_agent.contains(mark))
}
