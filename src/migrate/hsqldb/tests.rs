//! Tests with the embedded database as a stopped or killed server leaves it.

use std::fs;

use proptest::prelude::*;

use super::*;
use crate::sql::tests::Rows;

/// A string literal as HSQLDB writes it.
fn literal(text: &str) -> String {
    let mut out = String::from("'");
    let mut units = text.encode_utf16().peekable();
    while let Some(unit) = units.next() {
        match u8::try_from(unit).map(char::from) {
            Ok('\'') => out += "''",
            Ok('\\') if units.peek() != Some(&u16::from(b'u')) => out.push('\\'),
            Ok(c @ ' '..='~') if c != '\\' => out.push(c),
            _ => out += &format!("\\u{unit:04x}"),
        }
    }
    out + "'"
}

proptest! {
    #[test]
    fn strings_survive_a_round_trip(texts in proptest::collection::vec("([a'\\\\u0,()ß🎉\n ]|.){0,12}", 1..4)) {
        let values: Vec<String> = texts.iter().map(|text| literal(text)).collect();
        let line = format!("INSERT INTO OFUSER VALUES({},NULL)", values.join(","));
        let mut expected: Vec<Value> = texts.into_iter().map(Value::Text).collect();
        expected.push(Value::Null);
        let read = Line::parse(&line).ok().flatten();
        prop_assert_eq!(read, Some(Line::Insert("ofuser".into(), expected)));
    }

    #[test]
    fn nothing_makes_the_reader_panic(line in "(INSERT INTO |DELETE FROM |A|=1| WHERE | AND | VALUES\\(|CREATE TABLE |/\\*C1\\*/|['(),\\\\u0ß ]){0,20}") {
        let _ = Line::parse(&line);
    }
}

const SCRIPT: &str = "SET DATABASE UNIQUE NAME X
CREATE MEMORY TABLE PUBLIC.OFUSER(USERNAME VARCHAR(64) NOT NULL,AGE INTEGER,CONSTRAINT C PRIMARY KEY(USERNAME))
SET SCHEMA PUBLIC
INSERT INTO OFUSER VALUES('ann',1)
INSERT INTO OFUSER VALUES('bob',2)
";

fn names(script: &str, log: Option<&str>) -> Result<Vec<String>> {
    let folder = tempfile::tempdir()?;
    let path = folder.path().join("openfire.script");
    fs::write(&path, script)?;
    if let Some(log) = log {
        fs::write(folder.path().join("openfire.log"), log)?;
    }
    let mut rows = Rows::default();
    read(&path, |file| Box::new(file), &mut rows)?;
    let name = |(_, values): (String, Vec<Option<String>>)| values.into_iter().next()?;
    Ok(rows.0.into_iter().filter_map(name).collect())
}

#[test]
fn only_committed_changes_in_the_log_are_applied() {
    assert_eq!(
        names(SCRIPT, None).ok(),
        Some(vec!["ann".into(), "bob".into()])
    );
    let log = "/*C3*/SET SCHEMA PUBLIC
DELETE FROM OFUSER WHERE USERNAME='ann'
INSERT INTO OFUSER VALUES('ann',7)
INSERT INTO OFUSER VALUES('cyd',3)
COMMIT
DELETE FROM OFUSER WHERE USERNAME='cyd'
COMMIT
DELETE FROM OFUSER WHERE USERNAME='bob'
INSERT INTO OFUSER VALUES('do";
    let found = names(SCRIPT, Some(log)).ok();
    assert_eq!(found, Some(vec!["bob".into(), "ann".into()]));
}

#[test]
#[allow(clippy::unwrap_used)]
fn the_properties_select_the_files_after_an_interrupted_checkpoint() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(format!("openfire.{name}"));
    fs::write(file("script"), SCRIPT).unwrap();
    fs::write(file("log"), "INSERT INTO OFUSER VALUES('cyd',3)\nCOMMIT\n").unwrap();
    fs::write(file("script.new"), SCRIPT.replace("bob", "cyd")).unwrap();
    let found = |state: &str| {
        fs::write(
            file("properties"),
            format!("version=2.7.1\nmodified={state}\n"),
        )
        .unwrap();
        let mut rows = Rows::default();
        read(&file("script"), |file| Box::new(file), &mut rows).unwrap();
        let names = rows.0.into_iter().filter_map(|(_, row)| row[0].clone());
        names.collect::<Vec<_>>().join(" ")
    };
    assert_eq!(found("yes"), "ann bob cyd");
    assert_eq!(found("yes-new-files"), "ann cyd");
    assert_eq!(found("no"), "ann bob");
}

#[test]
fn a_log_that_is_damaged_before_its_last_line_is_refused() {
    let log = "INSERT INTO OFUSER VALUES('cyd',3)\nCOMMIT\nINSERT INTO OFUSER VALUES('do\nCOMMIT\n";
    assert!(names(SCRIPT, Some(log)).is_err());
}

#[test]
fn a_truncated_or_empty_script_is_refused() {
    let cut = &SCRIPT[..SCRIPT.len() - 4];
    for script in [cut, ""] {
        assert!(names(script, None).is_err(), "{script}");
    }
}

#[test]
fn a_server_that_was_never_stopped_has_everything_in_the_log() {
    let log = "/*C2*/SET SCHEMA PUBLIC
 create table ofUser (   username VARCHAR(64) NOT NULL,   constraint pk PRIMARY KEY (username) )
INSERT INTO OFUSER VALUES('ann')
COMMIT
";
    let found = names("SET DATABASE UNIQUE NAME X\n", Some(log)).ok();
    assert_eq!(found, Some(vec!["ann".into()]));
}
