//! Makes Cargo embed the web page again when it has been rebuilt. It never runs Node.

fn main() {
    // Debug builds read the page from disk at run time. A missing path would count as changed in
    // every build, so its parent is watched instead.
    let is_embedded = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    let page = if std::path::Path::new("ui/dist").exists() { "ui/dist" } else { "ui" };
    println!("cargo::rerun-if-changed={}", if is_embedded { page } else { "build.rs" });
}
