//! Replays HSQLDB's `.log`: the rows inserted and deleted since the last checkpoint, one per line.
//!
//! An update is a delete followed by an insert. Statements after the last `COMMIT` are ignored.

use std::collections::HashMap;
use std::io::BufRead;

use super::line::{Line, Value};
use super::lobs::Lobs;
use super::{Tables, each_line, record_metadata};
use crate::problem::Result;

/// The values of the columns that identify a row.
type Key = Vec<Value>;

#[derive(Default)]
struct Changes {
    /// The columns that identify rows of this table in `DELETE` statements. They are always the
    /// same.
    key_columns: Vec<String>,
    /// The rows that the log inserted. Those that it deleted again are empty.
    rows: Vec<Vec<Value>>,
    positions: HashMap<Key, Vec<usize>>,
    /// The rows deleted from the script, with a count for each key.
    deleted: HashMap<Key, usize>,
}

#[derive(Default)]
pub(crate) struct Log {
    tables: HashMap<String, Changes>,
}

/// The values of these columns.
fn key(key_columns: &[String], table: &str, values: &[Value], tables: &Tables) -> Key {
    let columns = tables.get(table).map(|table| &table.columns);
    let value = |name: &String| {
        let at = columns?.iter().position(|column| column == name)?;
        values.get(at).cloned()
    };
    key_columns
        .iter()
        .map(|name| value(name).unwrap_or(Value::Null))
        .collect()
}

impl Log {
    pub(crate) fn read(
        &mut self,
        mut input: impl BufRead,
        tables: &mut Tables,
        lobs: &mut Lobs,
    ) -> Result<()> {
        let mut uncommitted = Vec::new();
        let mut is_refused = false;
        let read = each_line(&mut input, |line| {
            if line != Line::Commit {
                uncommitted.push(line);
                return Ok(());
            }
            for line in uncommitted.drain(..) {
                record_metadata(&line, tables, lobs).inspect_err(|_| is_refused = true)?;
                self.apply(line, tables);
            }
            Ok(())
        });
        // A killed server may have written only part of its last line, which is tolerated. Ignoring
        // damage before that line would silently lose the changes after it.
        match read {
            Err(_) if !is_refused && input.fill_buf()?.is_empty() => Ok(()),
            read => read.map(drop),
        }
    }

    fn apply(&mut self, line: Line, tables: &Tables) {
        match line {
            Line::Insert(table, values) => {
                let changes = self.tables.entry(table.clone()).or_default();
                if !changes.key_columns.is_empty() {
                    let key = key(&changes.key_columns, &table, &values, tables);
                    let positions = changes.positions.entry(key).or_default();
                    positions.push(changes.rows.len());
                }
                changes.rows.push(values);
            }
            Line::Delete(table, predicates) => {
                let changes = self.tables.entry(table.clone()).or_default();
                changes.delete(&table, predicates, tables);
            }
            _ => {}
        }
    }

    /// Whether the log deletes this row of the script. Each deletion matches once.
    pub(crate) fn deletes(&mut self, table: &str, values: &[Value], tables: &Tables) -> bool {
        let Some(changes) = self
            .tables
            .get_mut(table)
            .filter(|one| !one.deleted.is_empty())
        else {
            return false;
        };
        let key = key(&changes.key_columns, table, values, tables);
        match changes.deleted.get_mut(&key) {
            Some(count) if *count > 0 => {
                *count -= 1;
                true
            }
            _ => false,
        }
    }

    /// The inserted rows, in log order within each table.
    pub(crate) fn inserted(self) -> impl Iterator<Item = (String, Vec<Value>)> {
        self.tables.into_iter().flat_map(|(table, changes)| {
            let rows = changes.rows.into_iter().filter(|row| !row.is_empty());
            rows.map(move |row| (table.clone(), row))
        })
    }
}

impl Changes {
    fn delete(&mut self, table: &str, predicates: Vec<(String, Value)>, tables: &Tables) {
        let (key_columns, wanted): (Vec<String>, Key) = predicates.into_iter().unzip();
        if self.key_columns != key_columns {
            self.key_columns = key_columns;
            self.positions.clear();
            for (at, row) in self
                .rows
                .iter()
                .enumerate()
                .filter(|(_, row)| !row.is_empty())
            {
                let key = key(&self.key_columns, table, row, tables);
                self.positions.entry(key).or_default().push(at);
            }
        }
        let newest = self.positions.get_mut(&wanted).and_then(Vec::pop);
        match newest.and_then(|at| self.rows.get_mut(at)) {
            Some(row) => row.clear(),
            None => *self.deleted.entry(wanted).or_default() += 1,
        }
    }
}
