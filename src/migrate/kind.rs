//! Detects the format of a dump from its first bytes. For an unsupported format, the error says
//! what to do instead.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use super::hsqldb;
use super::input::Input;
use super::problem::{DumpError, Result};
use super::sql::Dialect;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DumpFormat {
    /// SQL. `is_mysql` is set for MySQL and MariaDB, where a backslash is an escape.
    Sql { is_mysql: bool },
    /// Openfire's embedded database, with the path of its `.script` file.
    Embedded(PathBuf),
    /// XEP-0227, in one file or in several.
    Accounts,
}

/// The magic numbers of unsupported binary formats, each with advice.
const UNSUPPORTED_FORMATS: [(&[u8], &str); 12] = [
    (
        b"PGDMP",
        "is in PostgreSQL's custom format: convert it to SQL with pg_restore --file openfire.sql FILE",
    ),
    (
        b"toc.dat\0",
        "is in PostgreSQL's tar format: convert it to SQL with pg_restore --file openfire.sql FILE",
    ),
    (b"PK\x03\x04", "is a ZIP archive: unpack it first"),
    (
        b"\xfd7zXZ",
        "is compressed: unpack it first with xz -d FILE",
    ),
    (b"BZh", "is compressed: unpack it first with bzip2 -d FILE"),
    (
        b"\x28\xb5\x2f\xfd",
        "is compressed: unpack it first with zstd -d FILE",
    ),
    (
        b"\x04\x22\x4d\x18",
        "is compressed: unpack it first with lz4 -d FILE",
    ),
    (b"7z\xbc\xaf", "is a 7z archive: unpack it first"),
    (b"HRTHBKUP", "is a Hearth backup: use hearth restore"),
    (b"age-encryption.org/", "is encrypted: decrypt it first"),
    (
        b"SQLite format 3",
        "is an SQLite database, which Openfire does not use",
    ),
    (
        b"TAPE",
        "is a backup of SQL Server: restore it, and write a script with schema and data using Tasks > Generate Scripts in Management Studio",
    ),
];
/// Strings that occur near the start of an SQL dump.
const SQL_MARKERS: [&str; 8] = [
    "create table",
    "insert into",
    "drop table",
    "copy ",
    "set names",
    "-- ",
    "set statement_timeout",
    "create database",
];

impl DumpFormat {
    /// # Errors
    /// The path is not a supported dump, or cannot be read.
    pub(crate) fn of(path: &Path) -> Result<Self> {
        let with_path = |reason: &dyn std::fmt::Display| {
            DumpError::new(format!("{}: {reason}", path.display()))
        };

        if path.is_dir() {
            return of_folder(path);
        }
        let file = File::open(path).map_err(|error| with_path(&error))?;
        let input = Input::new(file).map_err(|error| with_path(&error))?;
        let start = input.start().map_err(|error| with_path(&error))?;

        let problem = |reason: &str| DumpError::new(format!("{} {reason}", path.display()));
        if start.is_empty() {
            return Err(problem(
                "is empty: check that the dump was created without errors",
            ));
        }
        if let Some((_, reason)) = UNSUPPORTED_FORMATS
            .iter()
            .find(|(first, _)| start.starts_with(first))
        {
            return Err(problem(reason));
        }
        if start.get(257..262) == Some(b"ustar") {
            return Err(problem("is a tar archive: unpack it first"));
        }

        let head = String::from_utf8_lossy(&start[..start.len().min(64 << 10)]);
        let text = head.to_lowercase();
        if text.trim_start().starts_with('<') {
            return of_xml(&text).map_err(problem);
        }
        if text.contains("set database unique name") || text.contains("create memory table") {
            return Ok(Self::Embedded(path.to_owned()));
        }
        if text.starts_with("{tables,") {
            return Err(problem(
                "is a dump of ejabberd's own database: export it as XEP-0227 with ejabberdctl export_piefxis DIR",
            ));
        }

        let dialect = Dialect::detect(&start);
        if dialect != Dialect::SqlServer && !SQL_MARKERS.iter().any(|words| text.contains(words)) {
            return Err(problem(
                "is not a database dump: create one with pg_dump or mysqldump, or use Openfire's embedded-db folder",
            ));
        }
        Ok(Self::Sql {
            is_mysql: dialect == Dialect::MySql,
        })
    }
}

fn of_xml(text: &str) -> std::result::Result<DumpFormat, &'static str> {
    if text.contains("urn:xmpp:pie:0") {
        return Ok(DumpFormat::Accounts);
    }
    if text.contains("<openfire>") {
        return Err(
            "was written by the plugin userImportExport, which writes the username in place of a password that it cannot read: make a dump of the database instead",
        );
    }
    if text.contains("<mysqldump") {
        return Err("is a dump in XML: make it again without --xml");
    }
    Err("is in an unsupported XML format: use a database dump or XEP-0227")
}

fn of_folder(folder: &Path) -> Result<DumpFormat> {
    if let Some(script) = hsqldb::script(folder) {
        return Ok(DumpFormat::Embedded(script));
    }

    let has = |name: &str| folder.join(name).exists();
    if has("toc.dat") {
        return Err(DumpError::new(format!(
            "{} is a dump in PostgreSQL's directory format: convert it to SQL with pg_restore --file openfire.sql {0}",
            folder.display()
        )));
    }
    if !super::xep0227::files(folder)?.is_empty() {
        return Ok(DumpFormat::Accounts);
    }

    // The folder is not a supported dump. The remaining checks only choose the advice.
    if has("ofUser.txt") || has("ofuser.txt") {
        return Err(DumpError::new(format!(
            "{} was written with mysqldump --tab: make one file instead, with mysqldump --result-file openfire.sql openfire",
            folder.display()
        )));
    }

    let entries: Vec<_> = fs::read_dir(folder)?.flatten().collect();
    let is_sql = |file: &Path| file.extension().is_some_and(|extension| extension == "sql");
    if entries.iter().any(|entry| is_sql(&entry.path())) {
        return Err(DumpError::new(format!(
            "{} has a file for each table: concatenate them with cat {0}/*.sql > openfire.sql",
            folder.display()
        )));
    }
    // Prosody percent-encodes the dots of a domain.
    if entries
        .iter()
        .any(|entry| entry.file_name().to_string_lossy().contains("%2e"))
    {
        return Err(DumpError::new(format!(
            "{} is a Prosody data directory: convert it to XEP-0227 with prosody-migrator",
            folder.display()
        )));
    }
    Err(DumpError::new(format!(
        "{} has neither openfire.script nor XEP-0227 files",
        folder.display()
    )))
}
