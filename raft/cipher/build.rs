//! Compiles the C++ half of RocksDB's encrypted environment.

fn main() {
    println!("cargo:rerun-if-changed=src/rocks_env/env.cc");
    println!("cargo:rerun-if-env-changed=ROCKSDB_INCLUDE_DIR");
    #[cfg(feature = "rocksdb")]
    compile();
}

/// The classes derive from RocksDB's, so the standard, `NDEBUG` and RTTI must be the library's.
/// They are the same whether `librocksdb-sys` or `cargo xtask` has compiled it.
#[cfg(feature = "rocksdb")]
fn compile() {
    use std::env::var_os;
    use std::path::Path;

    let sources = var_os("DEP_ROCKSDB_CARGO_MANIFEST_DIR").expect("librocksdb-sys sets it");
    let headers = var_os("ROCKSDB_INCLUDE_DIR").unwrap_or_else(|| "rocksdb/include".into());
    cc::Build::new()
        .cpp(true)
        .std("c++20")
        .define("NDEBUG", "1")
        .include(Path::new(&sources).join(headers))
        .file("src/rocks_env/env.cc")
        .compile("skep_rocks_env");
}
