//! All dump formats yield the same rows, and a truncated or damaged dump is never accepted as
//! complete.

use proptest::prelude::*;

use super::*;

/// Keeps all rows.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Rows(pub Vec<(String, Vec<Option<String>>)>);

impl Sink for Rows {
    fn wants(&self, _: &str) -> bool {
        true
    }

    fn row(&mut self, table: &str, row: Row) -> Result<()> {
        self.0.push((table.to_owned(), row.values));
        Ok(())
    }
}

fn rows(dump: &[u8], is_mysql: bool) -> Result<Rows> {
    let mut rows = Rows::default();
    read(dump, is_mysql, &mut rows)?;
    Ok(rows)
}

type Values = Vec<(String, Option<String>)>;

const POSTGRES: &str = "--\n-- PostgreSQL database dump\n--\n\n\\restrict x\nSET client_encoding = 'UTF8';\nCREATE FUNCTION public.f() RETURNS void AS $x$ begin; insert into ofuser values (1); end $x$;\nCREATE TABLE public.ofuser (\n    username character varying(64) NOT NULL,\n    \"key\" text DEFAULT 'a,b'::text,\n    CONSTRAINT c CHECK ((username <> ''::text))\n);\n";
const MYSQL: &str = "-- MySQL dump 10.13\n/*!40101 SET NAMES utf8mb4 */;\nCREATE TABLE `ofUser` (\n  `username` varchar(64) NOT NULL COMMENT 'it''s, a name',\n  `key` text,\n  PRIMARY KEY (`username`),\n  KEY `k` (`key`(10))\n) ENGINE=InnoDB;\n";

fn copied(text: &str) -> String {
    let signs = [('\\', "\\\\"), ('\t', "\\t"), ('\n', "\\n"), ('\r', "\\r")];
    signs
        .iter()
        .fold(text.to_owned(), |text, (from, to)| text.replace(*from, to))
}

fn as_copy(values: &Values) -> String {
    let row = |(first, second): &(String, Option<String>)| {
        let second = second.as_deref().map_or("\\N".into(), copied);
        format!("{}\t{second}\n", copied(first))
    };
    let rows: String = values.iter().map(row).collect();
    format!(
        "{POSTGRES}COPY public.ofuser (username, \"key\") FROM stdin;\n{rows}\\.\n\n-- PostgreSQL database dump complete\n"
    )
}

fn as_inserts(values: &Values) -> String {
    let quoted = |text: &str| format!("'{}'", text.replace('\'', "''"));
    let row = |(first, second): &(String, Option<String>)| {
        let second = second.as_deref().map_or("NULL".into(), quoted);
        format!(
            "INSERT INTO public.ofuser VALUES ({}, {second});\n",
            quoted(first)
        )
    };
    let rows: String = values.iter().map(row).collect();
    format!("{POSTGRES}{rows}-- PostgreSQL database dump complete\n")
}

fn as_mysql(values: &Values) -> String {
    let quoted = |text: &str| {
        let text = text.replace('\\', "\\\\").replace('\'', "\\'");
        format!("'{}'", text.replace('\n', "\\n").replace('\0', "\\0"))
    };
    let row = |(first, second): &(String, Option<String>)| {
        let second = second.as_deref().map_or("NULL".into(), quoted);
        format!("({},_binary {second})", quoted(first))
    };
    let rows: Vec<String> = values.iter().map(row).collect();
    let insert = match rows.is_empty() {
        true => String::new(),
        false => format!("INSERT INTO `ofUser` VALUES {};\n", rows.join(",")),
    };
    format!(
        "{MYSQL}LOCK TABLES `ofUser` WRITE;\n{insert}UNLOCK TABLES;\n-- Dump completed on 2026-01-01\n"
    )
}

fn values() -> impl Strategy<Value = Values> {
    let text = || prop_oneof![r#"[a'\\\n\r\t"`;,()$ßN🎉 -]{0,9}"#, "[^\0]{0,9}"];
    proptest::collection::vec((text(), proptest::option::of(text())), 0..6)
}

proptest! {
    #[test]
    fn all_dump_formats_yield_the_same_rows(values in values()) {
        let expected = values.iter().map(|(first, second)| {
            ("ofuser".to_owned(), vec![Some(first.clone()), second.clone()])
        });
        let expected = Rows(expected.collect());
        for (dump, is_mysql) in [
            (as_copy(&values), false),
            (as_inserts(&values), false),
            (as_mysql(&values), true),
        ] {
            let read = rows(dump.as_bytes(), is_mysql).ok();
            prop_assert_eq!(read.as_ref(), Some(&expected), "{}", dump);
        }
    }

    #[test]
    fn a_truncated_dump_is_rejected(values in values(), part in 0.3..0.99_f64) {
        for (dump, is_mysql) in [
            (as_copy(&values), false),
            (as_inserts(&values), false),
            (as_mysql(&values), true),
        ] {
            let last = dump.find("omplete").unwrap_or_default();
            #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, clippy::cast_precision_loss)]
            let end = (last as f64 * part) as usize;
            prop_assert!(rows(&dump.as_bytes()[..end], is_mysql).is_err(), "{}", end);
        }
    }

    /// For example, a message of the dump tool when stderr was redirected to the same file.
    #[test]
    fn a_stray_line_never_drops_a_row_silently(
        names in proptest::collection::vec("[a-z]{1,5}", 1..5),
        foreign in prop::sample::select(vec!["pg_dump: dumping contents of table \"public.ofuser\"", "Connection closed", "\u{1b}[0m"]),
        position: prop::sample::Index,
    ) {
        let values: Values = names.into_iter().map(|name| (name, None)).collect();
        for (dump, is_mysql) in [
            (as_copy(&values), false),
            (as_inserts(&values), false),
            (as_mysql(&values).replace("),(", "),\n("), true),
        ] {
            let mut lines: Vec<&str> = dump.lines().collect();
            lines.insert(position.index(lines.len()), foreign);
            let dump = lines.join("\n");
            if let Ok(read) = rows(dump.as_bytes(), is_mysql) {
                prop_assert_eq!(read.0.len(), values.len(), "{}", dump);
            }
        }
    }

    #[test]
    fn nothing_makes_the_reader_panic(dump in "(COPY |INSERT INTO |ofuser|VALUES|CREATE TABLE |FROM stdin;|[(),;'\"\\\\$a\n./*-]){0,40}", is_mysql: bool) {
        let _ = rows(dump.as_bytes(), is_mysql);
    }
}

#[test]
fn a_tool_without_a_completion_marker_needs_none() {
    let dump = "-- Adminer 4.8.1 MySQL 10.11.6-MariaDB dump\nCREATE TABLE t (a int);\n";
    assert!(rows(dump.as_bytes(), true).is_ok());
}

#[test]
fn messages_of_the_tool_between_statements_do_no_harm() {
    let values = vec![("mira".to_owned(), None)];
    let verbose = as_copy(&values).replace("COPY", "pg_dump: processing data for table\nCOPY");
    let warning =
        "Warning: A partial dump from a server that has GTIDs. If you don't want them, say so.\n";
    for (dump, is_mysql) in [
        (verbose, false),
        (warning.to_owned() + &as_mysql(&values), true),
        ("Enter password: \n".to_owned() + &as_mysql(&values), true),
    ] {
        let read = rows(dump.as_bytes(), is_mysql).map(|rows| rows.0.len());
        assert_eq!(read.ok(), Some(1), "{dump}");
    }
}

#[test]
fn rows_after_an_unreadable_statement_are_an_error() {
    let values = vec![("mira".to_owned(), None), ("tom".to_owned(), None)];
    for (dump, is_mysql) in [
        (as_copy(&values).replace("COPY ", "COPY\u{a0}"), false),
        (as_copy(&values).replace("COPY", "-- COPY"), false),
        (
            as_inserts(&values).replace("INSERT ", "INSERT\u{a0}"),
            false,
        ),
        (as_mysql(&values).replace("),(", ");("), true),
    ] {
        let error = rows(dump.as_bytes(), is_mysql).err();
        let is_named = error.is_some_and(|error| error.to_string().contains("damaged"));
        assert!(is_named, "{dump}");
    }
}

#[test]
fn a_semicolon_within_a_row_or_a_column_list_is_damage() {
    for dump in [
        "INSERT INTO ofuser (username, name) VALUES ('ann';,'Ann'),('bob','Bob');",
        "INSERT INTO ofuser (username; name) VALUES ('ann','Ann');",
    ] {
        let error = rows(dump.as_bytes(), false).err().map(|e| e.to_string());
        assert!(error.is_some_and(|e| e.contains("not closed")), "{dump}");
    }
}

#[test]
fn dumps_of_two_servers_are_refused() {
    let one = "CREATE TABLE `ofUser` (`username` text);\n";
    let dump = |first, second| format!("USE `{first}`;\n{one}USE `{second}`;\n{one}");
    assert!(rows(dump("chat", "chat").as_bytes(), true).is_ok());
    let error = rows(dump("chat", "test").as_bytes(), true).err();
    assert!(error.is_some_and(|error| error.to_string().contains("chat and test")));
}

#[test]
fn strings_are_decoded_with_the_declared_encoding() {
    let begin = b"SET client_encoding = 'LATIN1';\nCREATE TABLE ofuser (a text);\n";
    for name in [&b"M\xfcller"[..], "Müller".as_bytes()] {
        let dump = [begin, &b"INSERT INTO ofuser VALUES ('"[..], name, b"');\n"].concat();
        let read = rows(&dump, false).map(|rows| rows.0);
        let name = read.ok().and_then(|rows| rows.first()?.1.first()?.clone());
        assert_eq!(name.as_deref(), Some("Müller"));
    }
}

#[test]
fn a_mysql_dump_with_a_lossy_charset_is_detected() {
    let narrow = |names: &str, table: &str, text: &[u8]| {
        let begin = format!(
            "/*!40101 SET NAMES {names} */;\nCREATE TABLE `ofUser` (`a` text) ENGINE=InnoDB DEFAULT CHARSET={table};\nINSERT INTO `ofUser` VALUES ('"
        );
        let dump = [begin.as_bytes(), text, b"');\n"].concat();
        read(&dump[..], true, &mut Rows::default()).map(|info| info.lossy_charset)
    };
    let name = "Müller".as_bytes();
    for (names, table, expected) in [
        ("utf8mb4", "utf8mb4", None),
        ("latin1", "latin1", None),
        ("utf8", "utf8mb3", None),
        ("latin1", "utf8mb4", Some("latin1")),
        ("utf8", "utf8mb4", Some("utf8")),
    ] {
        let found = narrow(names, table, name).ok().flatten();
        assert_eq!(found.as_deref(), expected, "{names} {table}");
    }
    // With --compatible, MariaDB's tool does not declare the character set.
    let found = narrow("", "utf8mb4", b"M\xfcller").ok().flatten();
    assert_eq!(found.as_deref(), Some("latin1"));
}

#[test]
fn a_table_is_recognized_with_any_schema_and_quoting() {
    for name in [
        "ofuser",
        "public.ofuser",
        "\"public\".\"ofuser\"",
        "public.\"ofUser\"",
        "\"chat\".ofUser",
        "`chat`.`ofUser`",
    ] {
        let dump = format!("CREATE TABLE {name} (a text);\nINSERT INTO {name} VALUES ('x');\n");
        let read = rows(dump.as_bytes(), false).map(|rows| rows.0);
        let row = ("ofuser".to_owned(), vec![Some("x".to_owned())]);
        assert_eq!(read.ok(), Some(vec![row]), "{name}");
    }
}

#[test]
fn all_notations_of_numbers_and_bytes_are_parsed() {
    let dump = "CREATE TABLE t (a int, b int, c int, d text, e text, f text, g text);
        INSERT INTO t VALUES (-5, NULL::text, b'1', 0x4d69, x'4D69', 'a'::character varying, now());";
    let read = rows(dump.as_bytes(), false).map(|rows| rows.0);
    let row = read.ok().and_then(|rows| rows.into_iter().next());
    let texts = [
        Some("-5"),
        None,
        Some("1"),
        Some("Mi"),
        Some("Mi"),
        Some("a"),
        Some("now"),
    ];
    let expected = texts.map(|text| text.map(str::to_owned)).to_vec();
    assert_eq!(row, Some(("t".to_owned(), expected)));
}
