//! Reads Openfire's embedded database, a folder with the files of HSQLDB 2.
//!
//! `.script` has all rows as of the last checkpoint, `.log` the changes since then, and `.lobs` the
//! large objects (LOBs).

mod line;
mod lobs;
mod log;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use line::{Line, Value};
use lobs::Lobs;
use log::Log;

use super::input::Input;
use super::problem::{DumpError, Result};
use super::row::{Columns, Row};
use super::sql::Sink;

/// The columns of a table, and which of them are LOBs.
#[derive(Clone)]
struct Table {
    columns: Columns,
    are_lobs: Rc<[bool]>,
}

type Tables = HashMap<String, Table>;

/// The `.script` file in a folder, if the folder contains Openfire's database.
pub(crate) fn script(folder: &Path) -> Option<PathBuf> {
    let folders = [folder.to_owned(), folder.join("embedded-db")];
    folders
        .map(|folder| folder.join("openfire.script"))
        .into_iter()
        .find(|file| file.is_file())
}

/// The script file, and the log file if it applies. A checkpoint, at shutdown or periodically,
/// rewrites the script. A server that was killed during one leaves both old and new files, and
/// `.properties` says which are valid.
fn files(script: &Path) -> (PathBuf, Option<PathBuf>) {
    let properties = fs::read_to_string(script.with_extension("properties")).unwrap_or_default();
    let mut lines = properties.lines();
    let state = lines.find_map(|line| line.trim().strip_prefix("modified="));
    let log = script.with_extension("log");
    match state.unwrap_or("yes") {
        state if state.starts_with("yes-new-files") => {
            let new = script.with_extension("script.new");
            (if new.exists() { new } else { script.to_owned() }, None)
        }
        "no" => (script.to_owned(), None),
        _ => (script.to_owned(), log.exists().then_some(log)),
    }
}

fn open(file: &Path) -> Result<BufReader<Input>> {
    let named =
        |error: &dyn std::fmt::Display| DumpError::new(format!("{}: {error}", file.display()));
    let input = File::open(file).map_err(|error| named(&error))?;
    Ok(BufReader::new(Input::new(input)?))
}

/// Reads the database with this `.script` file. `wrap` wraps the reader of that file.
///
/// # Errors
/// Files are missing or damaged.
pub(crate) fn read<S: Sink>(
    script: &Path,
    wrap: impl FnOnce(File) -> Box<dyn Read>,
    sink: &mut S,
) -> Result<()> {
    let (rows, changes) = files(script);

    // The script is read twice. The first read collects the table definitions and the locations of LOBs.
    let mut tables = Tables::new();
    let mut lobs = Lobs::new(script.with_extension("lobs"));
    let is_empty = each_line(open(&rows)?, |line| {
        record_metadata(&line, &mut tables, &mut lobs)
    })?;
    if is_empty {
        return Err(DumpError::new(format!("{} is empty", script.display())));
    }

    let mut log = Log::default();
    if let Some(changes) = changes {
        log.read(open(&changes)?, &mut tables, &mut lobs)?;
    }

    // The second read emits the rows that the log has not deleted, and then those that it has added.
    let file = File::open(&rows)?;
    let input = BufReader::new(Input::new(wrap(file))?);
    each_line(input, |line| {
        if let Line::Insert(table, values) = line
            && sink.wants(&table)
            && !log.deletes(&table, &values, &tables)
        {
            emit_row(&table, values, &tables, &lobs, sink)?;
        }
        Ok(())
    })?;
    for (table, values) in log.inserted() {
        if sink.wants(&table) {
            emit_row(&table, values, &tables, &lobs, sink)?;
        }
    }
    Ok(())
}

/// Calls `each` for every relevant line. Returns whether the input was empty.
fn each_line(mut input: impl BufRead, mut each: impl FnMut(Line) -> Result<()>) -> Result<bool> {
    let mut text = String::new();
    loop {
        let is_empty = text.is_empty();
        text.clear();
        let read = input
            .read_line(&mut text)
            .map_err(|error| DumpError::new(format!("the database cannot be read: {error}")))?;
        if read == 0 {
            return Ok(is_empty);
        }
        if let Some(line) = Line::parse(text.trim_end_matches('\n'))? {
            each(line)?;
        }
    }
}

/// Records table definitions and LOB metadata, which are needed to interpret other lines.
fn record_metadata(line: &Line, tables: &mut Tables, lobs: &mut Lobs) -> Result<()> {
    match line {
        Line::Create(name, columns) => {
            let names = columns.iter().map(|(name, _)| name.clone());
            let table = Table {
                columns: names.collect(),
                are_lobs: columns.iter().map(|(_, is_lob)| *is_lob).collect(),
            };
            tables.insert(name.clone(), table);
        }
        Line::Cached(name) if name.starts_with("of") => {
            return Err(DumpError::new(format!(
                "the table {name} is in openfire.data, which cannot be read: create a dump with the database's own tools"
            )));
        }
        Line::Scale(kibibytes) => lobs.scale(*kibibytes),
        Line::Insert(name, values) if name == "lobs" || name == "lob_ids" => {
            lobs.record(name, values);
        }
        _ => {}
    }
    Ok(())
}

fn emit_row<S: Sink>(
    table: &str,
    values: Vec<Value>,
    tables: &Tables,
    lobs: &Lobs,
    sink: &mut S,
) -> Result<()> {
    let Some(Table { columns, are_lobs }) = tables.get(table) else {
        return Ok(());
    };
    if columns.len() != values.len() {
        return Err(DumpError::new(format!(
            "a row of {table} does not match the table's columns: start Openfire once more, stop it, and copy the folder again"
        )));
    }

    let value = |(value, is_lob): (Value, &bool)| match value {
        Value::Number(number) if *is_lob => lobs.text(&number).map(Some),
        value => Ok(value.into_text()),
    };
    let values = values.into_iter().zip(are_lobs.iter()).map(value);
    let row = Row {
        columns: Rc::clone(columns),
        values: values.collect::<Result<_>>()?,
    };
    sink.row(table, row)
}
