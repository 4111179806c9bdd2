//! Names the profile for `skep version`, and says whether the optimisation is profile-guided.

use std::env::{self, VarError};
use std::error::Error;
use std::path::Path;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    let flags = env::var("CARGO_ENCODED_RUSTFLAGS").unwrap_or_default();
    let guided = if flags.contains("profile-use") { " with PGO" } else { "" };
    println!("cargo::rustc-env=SKEP_PROFILE={}{guided}", profile()?);
    Ok(())
}

/// Returns the name of the profile's folder. `PROFILE` says `release` also for those that inherit
/// from it, however little they optimise.
fn profile() -> Result<String, VarError> {
    let out = env::var("OUT_DIR")?;
    let build = Path::new(&out).ancestors().find(|folder| folder.ends_with("build"));
    let name = build.and_then(|build| build.parent()?.file_name()?.to_str());
    name.map_or_else(|| env::var("PROFILE"), |name| Ok(name.to_owned()))
}
