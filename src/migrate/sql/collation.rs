//! How the source database compares names.

use hearth_service::group_names::without_accents;

use super::Dialect;

/// The default compares exactly, as PostgreSQL, Oracle and the embedded database do.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Collation {
    ignores_case: bool,
    ignores_accents: bool,
    ignores_trailing_spaces: bool,
}

impl Collation {
    /// `declared` is a name in lower case. Without one, the usual default of the dialect applies.
    pub(super) fn new(dialect: Dialect, declared: Option<&str>) -> Self {
        let name = match dialect {
            Dialect::MySql => declared.unwrap_or("general_ci"),
            Dialect::SqlServer => declared.unwrap_or("general_ci_as"),
            Dialect::Postgres | Dialect::Oracle => return Self::default(),
        };
        let has = |flag: &str| name.split('_').any(|part| part == flag);
        Self {
            ignores_case: has("ci"),
            ignores_accents: has("ai") || (has("ci") && !has("as")),
            ignores_trailing_spaces: !has("0900") && !has("nopad"),
        }
    }

    /// A key that is the same for equal names. The rules of single languages are not applied.
    pub(crate) fn key(self, name: &str) -> String {
        let name = match self.ignores_trailing_spaces {
            true => name.trim_end_matches(' '),
            false => name,
        };
        let name = match self.ignores_case {
            true => name.to_lowercase(),
            false => name.to_owned(),
        };
        match self.ignores_accents {
            true => without_accents(&name),
            false => name,
        }
    }
}
