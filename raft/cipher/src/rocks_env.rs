//! The environment that encrypts RocksDB's files. RocksDB's C interface has none, so
//! `rocks_env/env.cc` builds one from the functions here.

#![expect(unsafe_code, reason = "RocksDB's encryption interface exists only in C++")]

#[cfg(test)]
mod tests;

use std::ffi::c_void;
use std::io;

use librocksdb_sys::rocksdb_env_t;
use rocksdb::Env;

use crate::{DiskKey, Keystream, PREFIX_BYTES, PrefixError, Purpose};

type Prefix = [u8; PREFIX_BYTES];

/// The same as `SkepCipher` in `env.cc`. References and boxes are pointers there.
#[repr(C)]
struct Cipher {
    key: Box<DiskKey>,
    prefix_bytes: usize,
    new_prefix: unsafe extern "C" fn(&DiskKey, *mut Prefix) -> bool,
    open: extern "C" fn(&DiskKey, &Prefix, &mut bool) -> Option<Box<Keystream>>,
    apply: unsafe extern "C" fn(&Keystream, u64, *mut u8, usize),
    free_stream: extern "C" fn(Option<Box<Keystream>>),
    free_key: extern "C" fn(Option<Box<DiskKey>>),
}

unsafe extern "C" {
    /// Copies a [`Cipher`] and takes over its key, even if it returns null.
    fn skep_encrypted_env(cipher: *const c_void) -> *mut rocksdb_env_t;
}

/// Returns an environment that encrypts every file of a database, and writes no `LOG`. It shares
/// the threads of the default environment.
///
/// # Errors
/// The program is linked with another RocksDB than it was compiled for.
pub fn encrypted_env(key: &DiskKey) -> io::Result<Env> {
    let cipher = std::mem::ManuallyDrop::new(Cipher {
        key: Box::new(key.clone()),
        prefix_bytes: PREFIX_BYTES,
        new_prefix,
        open,
        apply,
        free_stream: free,
        free_key: free,
    });
    // SAFETY: `cipher` has the layout that the function expects, and is neither used nor dropped
    // afterwards. Keys and keystreams may be shared between threads.
    let env = unsafe { skep_encrypted_env((&raw const cipher).cast()) };
    if env.is_null() {
        return Err(io::Error::other("this build of RocksDB cannot encrypt its files"));
    }
    // SAFETY: RocksDB has allocated the environment, and nothing else owns it.
    Ok(unsafe { Env::from_raw(env) })
}

unsafe extern "C" fn new_prefix(key: &DiskKey, target: *mut Prefix) -> bool {
    let Ok((prefix, _stream)) = key.new_file(Purpose::State) else { return false };
    // SAFETY: the caller passes room for `prefix_bytes`.
    unsafe { target.write(prefix) };
    true
}

extern "C" fn open(key: &DiskKey, prefix: &Prefix, wrong_key: &mut bool) -> Option<Box<Keystream>> {
    let opened = key.open_file(Purpose::State, prefix);
    *wrong_key = matches!(opened, Err(PrefixError::WrongKey));
    opened.ok().map(Box::new)
}

unsafe extern "C" fn apply(stream: &Keystream, offset: u64, data: *mut u8, length: usize) {
    if length > 0 {
        // SAFETY: the caller passes `length` initialised bytes that nothing else uses meanwhile.
        stream.apply(offset, unsafe { std::slice::from_raw_parts_mut(data, length) });
    }
}

extern "C" fn free<T>(_owned: Option<Box<T>>) {}
