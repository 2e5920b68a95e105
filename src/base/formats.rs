//! Versioning of the storage and wire formats, and serde helpers for version-dependent fields.
//!
//! Postcard writes no names, so the order of fields and variants is the format. An existing format
//! is never changed. A later format adds fields and variants, marked with [`Since`]:
//!
//! ```text
//! struct User {
//!     name: String,
//!     #[serde(with = "Since::<2>")]              // absent in format 1: reads as the default
//!     nickname: Option<String>,
//! }
//! enum Command {
//!     Delete(String),
//!     #[serde(serialize_with = "Since::<2>::variant")]   // cannot be written in format 1
//!     Erase(String),
//! }
//! ```
//!
//! Changes in behaviour are listed in `hearth_state::FormatRules`. docs/formats.md lists all formats
//! and says how to add one.

use std::cell::Cell;

use serde::de::{Deserialize, Deserializer};
use serde::ser::{Serialize, Serializer};

/// The oldest readable format.
pub const OLDEST: u8 = 1;

/// The oldest format in which a node serves: that of the previous release. A store of an older
/// format is raised before the service layer starts.
pub const OLDEST_SERVED: u8 = 7;

/// The newest format that is read and written.
pub const NEWEST: u8 = 8;

thread_local! {
    /// The format that this thread is currently encoding or decoding.
    static CURRENT: Cell<u8> = const { Cell::new(NEWEST) };
    /// The format required by the last value that could not be encoded.
    static REQUIRED: Cell<Option<u8>> = const { Cell::new(None) };
}

/// The format that this thread is currently encoding or decoding.
pub fn current() -> u8 {
    CURRENT.get()
}

/// Runs `work` with `format` as the current format.
pub fn with_format<T>(format: u8, work: impl FnOnce() -> T) -> T {
    /// Restores the previous format, even after a panic, because the thread may keep running.
    struct RestoreGuard(u8);
    impl Drop for RestoreGuard {
        fn drop(&mut self) {
            CURRENT.set(self.0);
        }
    }
    let _guard = RestoreGuard(CURRENT.replace(format));
    work()
}

/// Takes the format required by the last value that this thread could not encode.
pub fn take_required() -> Option<u8> {
    REQUIRED.take()
}

/// Serde adapter for fields and variants that were added in `FORMAT`.
pub struct Since<const FORMAT: u8>;

impl<const FORMAT: u8> Since<FORMAT> {
    fn check<E: serde::ser::Error>() -> Result<(), E> {
        if current() >= FORMAT {
            return Ok(());
        }
        REQUIRED.set(Some(FORMAT));
        Err(E::custom(format_args!("needs format {FORMAT}")))
    }

    /// Writes a field. An older format lacks the field, so there the value must be the default.
    ///
    /// # Errors
    /// The current format is older and the value is not the default.
    pub fn serialize<T, S>(value: &T, serializer: S) -> Result<S::Ok, S::Error>
    where
        T: Serialize + Default + PartialEq,
        S: Serializer,
    {
        if current() < FORMAT && *value == T::default() {
            return serializer.serialize_unit();
        }
        Self::check::<S::Error>()?;
        value.serialize(serializer)
    }

    /// Reads a field. In an older format it is the default.
    ///
    /// # Errors
    /// The bytes are corrupt.
    pub fn deserialize<'de, T, D>(deserializer: D) -> Result<T, D::Error>
    where
        T: Deserialize<'de> + Default,
        D: Deserializer<'de>,
    {
        match current() < FORMAT {
            true => Ok(T::default()),
            false => T::deserialize(deserializer),
        }
    }

    /// Writes a variant with one value.
    ///
    /// # Errors
    /// The format is older.
    pub fn variant<T, S>(value: &T, serializer: S) -> Result<S::Ok, S::Error>
    where
        T: Serialize,
        S: Serializer,
    {
        Self::check::<S::Error>()?;
        value.serialize(serializer)
    }

    /// Writes a variant without a value.
    ///
    /// # Errors
    /// The format is older.
    pub fn unit<S: Serializer>(serializer: S) -> Result<S::Ok, S::Error> {
        Self::check::<S::Error>()?;
        serializer.serialize_unit()
    }
}
