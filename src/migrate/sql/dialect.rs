//! Detects which database an SQL dump was written for.

/// The dialects differ in quoting, escapes and statement terminators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dialect {
    /// Also any standard SQL that has no marker of another dialect.
    Postgres,
    MySql,
    SqlServer,
    Oracle,
}

/// How many bytes at the start of a dump are searched for markers.
const SAMPLE: usize = 64 << 10;

/// Text that identifies a dialect. The mixed-case column names identify MySQL because PostgreSQL and
/// Oracle fold case, and a script of SQL Server names its schema first.
const MARKERS: [(Dialect, &[&str]); 4] = [
    (
        Dialect::Postgres,
        &[
            "PostgreSQL database",
            "FROM stdin;",
            " public.",
            "\"public\".",
        ],
    ),
    (
        Dialect::MySql,
        &[
            "-- MySQL",
            "-- MariaDB",
            "/*!",
            "/*M!",
            "phpMyAdmin",
            "ENGINE=",
            "`",
            "groupName",
            "conversationID",
            "serviceID",
            "roomID",
            "propValue",
            "storedKey",
        ],
    ),
    (
        Dialect::SqlServer,
        &[
            "[dbo].",
            ".dbo.",
            " dbo.",
            "USE [",
            "INSERT [",
            "INTO [",
            "TABLE [",
            "SET ANSI_NULLS",
            "\nGO\n",
            "\nGO\r",
        ],
    ),
    (
        Dialect::Oracle,
        &[
            "REM INSERTING",
            "SET DEFINE OFF",
            "VARCHAR2",
            ".OF",
            ".\"OF",
            "INTO OF",
        ],
    ),
];

impl Dialect {
    /// The earliest marker decides, because later ones may be part of a chat message.
    pub(crate) fn detect(start: &[u8]) -> Self {
        let text = String::from_utf8_lossy(&start[..start.len().min(SAMPLE)]);
        let found = MARKERS.iter().filter_map(|(dialect, markers)| {
            let first = markers.iter().filter_map(|marker| text.find(marker)).min();
            first.map(|position| (position, *dialect))
        });
        let earliest = found.min_by_key(|(position, _)| *position);
        earliest.map_or(Self::Postgres, |(_, dialect)| dialect)
    }

    /// Whether dumps are scripts for `sqlcmd` or SQL*Plus, with batches and expressions as values.
    pub(crate) const fn is_script(self) -> bool {
        matches!(self, Self::SqlServer | Self::Oracle)
    }
}

#[cfg(test)]
mod tests {
    use super::Dialect::{self, MySql, Oracle, Postgres, SqlServer};

    #[test]
    fn the_earliest_marker_decides() {
        for (text, expected) in [
            (
                "INSERT INTO openfire.ofUser (username,storedKey) VALUES",
                MySql,
            ),
            (
                "CREATE TABLE \"ofGroup\" (\n  \"groupName\" varchar(50)",
                MySql,
            ),
            (
                "insert into public.ofuser (username) values ('`storedKey`')",
                Postgres,
            ),
            (
                "CREATE TABLE \"public\".\"ofuser\" (\n \"username\"",
                Postgres,
            ),
            (
                "INSERT INTO openfire.dbo.ofUser (username,storedKey)",
                SqlServer,
            ),
            (
                "-- MySQL dump\nINSERT INTO `x` VALUES ('FROM stdin; [dbo].')",
                MySql,
            ),
            ("-- Adminer 4.8.1 PostgreSQL 15.5 dump", Postgres),
            (
                "Insert into OPENFIRE.OFUSER (USERNAME) values ('`')",
                Oracle,
            ),
        ] {
            assert_eq!(Dialect::detect(text.as_bytes()), expected, "{text}");
        }
    }
}
