//! Fuzzes the readers of database dumps, from the file to the lines that an import sends.

use std::fs;
use std::path::Path;

use hearth_migrate::{Dump, Options};
use hearth_service::import::line::Line;

/// Separates the files of an HSQLDB folder in one input.
const FILE_SEPARATOR: u8 = 0x1c;

/// A dump of PostgreSQL, MySQL, SQL Server or Oracle.
pub(crate) fn sql(bytes: &[u8]) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("openfire.sql");
    fs::write(&path, bytes).expect("a file");
    import(&path);
}

/// The `.script`, `.log` and `.lobs` files of the embedded database.
pub(crate) fn hsqldb(bytes: &[u8]) {
    let folder = tempfile::tempdir().expect("a folder");
    let files = bytes.splitn(3, |byte| *byte == FILE_SEPARATOR);
    for (extension, content) in ["script", "log", "lobs"].into_iter().zip(files) {
        fs::write(folder.path().join(format!("openfire.{extension}")), content).expect("a file");
    }
    import(folder.path());
}

/// A dump that passes the check must not fail halfway through the import. Its lines must survive
/// the request body, and its messages must be sorted.
fn import(path: &Path) {
    let dump = match Dump::read(path, Options::default(), &|file| Box::new(file)) {
        Ok(dump) => dump,
        Err(problem) => return assert!(!problem.to_string().is_empty()),
    };
    assert!(!dump.report.to_string().is_empty() && dump.report.to_json().is_object());
    let mut newest = None;
    let given = dump.emit(&|file| Box::new(file), &mut |line| {
        let json = serde_json::to_string(&line).expect("a line is JSON");
        assert_eq!(
            serde_json::from_str::<Line>(&json).ok().as_ref(),
            Some(&line)
        );
        if let Line::Message(message) = line {
            assert!(newest.replace(message.at) <= Some(message.at));
        }
        Ok(())
    });
    given.expect("the second pass accepts what the first one did");
}

#[test]
fn the_seeds_are_valid_dumps() {
    for (name, seed) in super::seed_files("sql") {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join(&name);
        fs::write(&path, seed).expect("a file");
        let dump = Dump::read(&path, Options::default(), &|file| Box::new(file));
        assert!(dump.expect(&name).messages > 0, "{name}");
    }
}
