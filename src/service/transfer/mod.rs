//! Bringing data in and out.
//!
//! ```text
//! import, csv_import   import from other servers; CSV user import
//! export               XEP-0227 export
//! undelete             brings deleted accounts, groups and rooms back from a backup
//! ```

pub mod csv_import;
pub mod export;
pub mod import;
pub mod undelete;
