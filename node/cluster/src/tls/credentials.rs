//! A node's key, its certificate and the CA certificate, stored in `tls/` in the data folder. Only
//! the owner can read the key. An encrypted node seals it with the master key, or its stolen data
//! folder could ask the other nodes for everything.

use std::fmt;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use rcgen::KeyPair;
use rustls_pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_PLAIN, MODE_SECRET};
use time::OffsetDateTime;
use zeroize::Zeroizing;

use super::authority::PublicKeyInfo;
use super::{Authority, PeerName, TlsError};
use crate::master_key::{MasterKey, SealPurpose};

pub(super) const FOLDER: &str = "tls";
const AUTHORITY_FILE: &str = "authority.der";
const CERTIFICATE_FILE: &str = "node.der";
const KEY_FILE: &str = "node.key.der";
const SEALED_KEY_FILE: &str = "node.key.sealed";
pub(super) const FILE_BYTES_MAX: u64 = 64 * 1024;

/// The credentials with which a node authenticates itself and verifies its peers.
#[derive(Clone)]
pub struct NodeCredentials {
    /// The cluster's CA certificate.
    pub authority: CertificateDer<'static>,
    /// This node's certificate.
    pub certificate: CertificateDer<'static>,
    /// This node's private key, in PKCS#8 form.
    pub key: Zeroizing<Vec<u8>>,
}

impl fmt::Debug for NodeCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NodeCredentials(secret)")
    }
}

impl NodeCredentials {
    /// Issues a certificate for a new key, which has been on no disk.
    pub fn issue(authority: &Authority, name: PeerName) -> Result<Self, TlsError> {
        let key = super::generate_key()?;
        let public_key = PublicKeyInfo::of(&key)?;
        Ok(Self {
            authority: authority.certificate().clone(),
            certificate: authority.issue(name, &public_key, OffsetDateTime::now_utc())?,
            key: key.serialize_der().into(),
        })
    }

    /// Returns the node name in the certificate.
    ///
    /// # Errors
    /// [`TlsError::WrongName`] if the certificate has no node name.
    pub fn name(&self) -> Result<PeerName, TlsError> {
        PeerName::of_certificate(&self.certificate)
    }

    /// The node's key pair.
    ///
    /// # Errors
    /// [`TlsError::Make`] if it cannot be read.
    pub fn key_pair(&self) -> Result<KeyPair, TlsError> {
        parse_key(&self.key)
    }

    /// Loads the credentials from a node's data folder.
    /// `sealing` is the master key if the node is encrypted.
    ///
    /// # Errors
    /// [`TlsError::Missing`] if a file is missing.
    pub fn load(data_folder: &Path, sealing: Option<&MasterKey>) -> Result<Self, TlsError> {
        let folder = data_folder.join(FOLDER);
        let read = |name: &str| {
            let path = folder.join(name);
            durable_file::read(&path, FILE_BYTES_MAX)?.ok_or(TlsError::Missing { path })
        };
        Ok(Self {
            authority: CertificateDer::from(read(AUTHORITY_FILE)?),
            certificate: CertificateDer::from(read(CERTIFICATE_FILE)?),
            key: match sealing {
                None => Zeroizing::new(read(KEY_FILE)?),
                Some(master) => master
                    .open(SealPurpose::NodeKey, &read(SEALED_KEY_FILE)?)
                    .map_err(io::Error::other)
                    .map_err(FileError::at("read", &folder.join(SEALED_KEY_FILE)))?,
            },
        })
    }

    /// Durably stores the credentials in a node's data folder, writing the certificate last.
    /// `sealing` is the master key if the node is encrypted.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn store(&self, data_folder: &Path, sealing: Option<&MasterKey>) -> Result<(), TlsError> {
        match sealing {
            None => store_key(data_folder, KEY_FILE, &self.key)?,
            Some(master) => {
                let sealed = master.seal(SealPurpose::NodeKey, &self.key).map_err(io::Error::other);
                let sealed = sealed.map_err(FileError::at("seal a key for", data_folder))?;
                store_key(data_folder, SEALED_KEY_FILE, &sealed)?;
            }
        }
        self.store_certificates(data_folder)
    }

    /// Durably stores the certificates beside the key, which is there already.
    pub fn store_certificates(&self, data_folder: &Path) -> Result<(), TlsError> {
        let folder = data_folder.join(FOLDER);
        durable_file::write(&folder.join(AUTHORITY_FILE), &self.authority, MODE_PLAIN)?;
        durable_file::write(&folder.join(CERTIFICATE_FILE), &self.certificate, MODE_PLAIN)?;
        Ok(())
    }
}

/// Loads the node's key from the data folder, or generates one and stores it durably.
///
/// # Errors
/// [`TlsError`] if it cannot be read, generated or written.
pub fn load_or_create_key(data_folder: &Path) -> Result<KeyPair, TlsError> {
    let path: PathBuf = data_folder.join(FOLDER).join(KEY_FILE);
    if let Some(key) = durable_file::read(&path, FILE_BYTES_MAX)?.map(Zeroizing::new) {
        return parse_key(&key);
    }
    let key = super::generate_key()?;
    store_key(data_folder, KEY_FILE, &Zeroizing::new(key.serialize_der()))?;
    Ok(key)
}

/// Removes the key with which an encrypted node asked to join.
pub(crate) fn remove_plain_key(data_folder: &Path) -> Result<(), FileError> {
    let path = data_folder.join(FOLDER).join(KEY_FILE);
    match std::fs::remove_file(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(FileError::at("remove", &path)),
    }
}

fn store_key(data_folder: &Path, name: &str, key: &[u8]) -> Result<(), TlsError> {
    let folder = data_folder.join(FOLDER);
    durable_file::create_folder(&folder)?;
    durable_file::write(&folder.join(name), key, MODE_SECRET)?;
    Ok(())
}

fn parse_key(der: &[u8]) -> Result<KeyPair, TlsError> {
    Ok(KeyPair::try_from(&PrivatePkcs8KeyDer::from(der.to_vec()))?)
}
