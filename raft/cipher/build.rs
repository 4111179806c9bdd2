//! Compiles the C++ half of RocksDB's encrypted environment.

fn main() {
    println!("cargo:rerun-if-changed=src/rocks_env/env.cc");
    println!("cargo:rerun-if-env-changed=ROCKSDB_INCLUDE_DIR");
    #[cfg(feature = "rocksdb")]
    compile();
}

/// The classes derive from RocksDB's, so `NDEBUG` and RTTI must be the library's. They are the same
/// whether `librocksdb-sys` or `cargo xtask` has compiled it.
#[cfg(feature = "rocksdb")]
fn compile() {
    use std::env::var_os;
    use std::path::Path;

    let sources = var_os("DEP_ROCKSDB_CARGO_MANIFEST_DIR").expect("librocksdb-sys sets it");
    let headers = var_os("ROCKSDB_INCLUDE_DIR").unwrap_or_else(|| "rocksdb/include".into());
    cc::Build::new()
        .cpp(true)
        .std("c++23")
        .define("NDEBUG", "1")
        .include(Path::new(&sources).join(headers))
        .file("src/rocks_env/env.cc")
        .compile("skep_rocks_env");
    include_runtime();
}

/// Makes the linker take the compiler's libstdc++ as an archive, so that the binary also runs where
/// an older one is installed. The linker searches `OUT_DIR` first, which has only the archive.
#[cfg(feature = "rocksdb")]
fn include_runtime() {
    use std::path::Path;

    const ARCHIVE: &str = "libstdc++.a";
    let mut compiler = cc::Build::new().cpp(true).get_compiler().to_command();
    let found = compiler.arg(format!("-print-file-name={ARCHIVE}")).output().expect("it has run");
    let found = String::from_utf8_lossy(&found.stdout);
    let archive = Path::new(found.trim());
    // A compiler that lacks the archive prints only its name.
    if archive.is_absolute() {
        let out = std::env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR");
        let copy = Path::new(&out).join(ARCHIVE);
        let bytes = std::fs::read(archive).expect("the compiler's archive is readable");
        std::fs::write(copy, bytes).expect("OUT_DIR is writable");
    }
}
