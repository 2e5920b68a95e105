//! Reads data from other servers for migration: Openfire database dumps and XEP-0227 exports.
//!
//! A file is read twice. The first pass produces the report of what it contains and what cannot be
//! migrated. The second pass streams it as import lines, so memory use does not grow with the
//! archive. For the report of a database, the second pass is also rehearsed, to count its rows.
//!
//! ```text
//! dump, options           the two passes, and what the caller decides about them
//! input, kind             decompresses and decodes a file, and detects its format
//! sql, hsqldb, row        read SQL dumps and Openfire's embedded database as table rows
//! openfire, passwords     convert Openfire's tables and passwords to import lines
//! security, aes_modes     read Openfire's security.xml, and decrypt its properties
//! xep0227                 reads XEP-0227 exports
//! account_data, privacy   PubSub nodes, documents and privacy lists of accounts
//! merge                   emits messages in chronological order, without duplicates
//! spool, scratch          external merge sort and temporary files
//! parts, api_access       the parts of an import that can be selected or skipped
//! archiving               reports what becomes of the archiving policy
//! report, problem         the migration report; errors in reading a dump
//! balance                 accounts for every row of a table
//! encoding_check          detects text that was decoded with the wrong character encoding
//! submission              sends import lines to a cluster in batches
//! csv_users               parses CSV user lists
//! json_lines              recognizes a common mistake in job files
//! ```
//!
//! `hearth_service::import` turns the import lines into commands.

mod account_data;
mod aes_modes;
mod api_access;
mod archiving;
mod balance;
pub mod csv_users;
mod dump;
mod encoding_check;
mod hsqldb;
mod input;
pub mod json_lines;
mod kind;
mod merge;
mod openfire;
mod options;
mod parts;
mod passwords;
mod privacy;
mod problem;
mod report;
mod row;
pub mod scratch;
mod security;
mod spool;
mod sql;
mod submission;
mod xep0227;

pub use dump::Dump;
pub use options::{Options, ReaderWrapper};
pub use parts::{Part, Parts};
pub use problem::{DumpError, Result};
pub use report::{Lines, Report, Section, kind_label};
pub use security::SecurityFile;
pub use submission::Batch;
