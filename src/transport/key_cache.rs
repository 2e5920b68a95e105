//! Lets the nodes of tests share the key that they derive from a cluster secret, which is most of the cost of a start.
//!
//! It stores the key and a fast hash of the secret, so release builds do not have it.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;

use hearth_base::secrets::Secret;

/// Uses the directory in `TEST_KEY_CACHE`, if that is set.
pub(crate) fn get_or_derive(secret: &Secret, derive: fn(&Secret) -> [u8; 32]) -> [u8; 32] {
    let Some(directory) = std::env::var_os("TEST_KEY_CACHE") else {
        return derive(secret);
    };
    let mut hasher = DefaultHasher::new();
    secret.expose().hash(&mut hasher);
    let path = Path::new(&directory).join(hasher.finish().to_string());
    // A file that another node is writing is too short.
    let cached = fs::read(&path).ok().and_then(|key| key.try_into().ok());
    cached.unwrap_or_else(|| {
        let key = derive(secret);
        let _ = fs::create_dir_all(&directory).and_then(|()| fs::write(path, key)); // the next node derives it again
        key
    })
}
