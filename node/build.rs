//! Names the profile for `skep version`.

use std::env::{self, VarError};
use std::error::Error;
use std::path::Path;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=SKEP_PROFILE={}", profile()?);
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
