//! Opens the files of an index. It is derived data, so one with other fields is simply replaced.

use std::path::Path;

use skep_cipher::DiskKey;
use tantivy::directory::{Directory, MmapDirectory};
use tantivy::schema::Schema;
use tantivy::{Index, Result, TantivyError};

use super::encrypted_directory::EncryptedDirectory;

/// Opens or creates the files, and verifies them.
pub(super) fn open(schema: &Schema, folder: &Path, key: Option<&DiskKey>) -> Result<Index> {
    let open = || -> Result<Index> {
        std::fs::create_dir_all(folder)?;
        Index::open_or_create(directory(folder, key)?, schema.clone())
    };
    let index = match open() {
        Err(TantivyError::SchemaError(_)) => {
            tracing::info!("the search index has another format and will be rebuilt");
            std::fs::remove_dir_all(folder)?;
            open()?
        }
        opened => opened?,
    };
    verified(index, folder, key)
}

fn verified(index: Index, folder: &Path, disk_key: Option<&DiskKey>) -> Result<Index> {
    let damaged = match disk_key {
        Some(disk_key) => EncryptedDirectory::open(folder, disk_key)?.find_damage(&index)?,
        None => index.validate_checksum()?.into_iter().min(),
    };
    match damaged {
        Some(file) => Err(TantivyError::InternalError(format!("{} is damaged", file.display()))),
        None => Ok(index),
    }
}

fn directory(folder: &Path, key: Option<&DiskKey>) -> Result<Box<dyn Directory>> {
    Ok(match key {
        Some(key) => Box::new(EncryptedDirectory::open(folder, key)?),
        None => Box::new(MmapDirectory::open(folder)?),
    })
}
