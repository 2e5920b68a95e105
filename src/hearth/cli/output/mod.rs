//! Output formats: aligned tables on a terminal, tab-separated values in a pipe, or the API's JSON.
//!
//! Results go to standard output, and everything else to standard error.

mod cell;
mod items;
mod pretty;
mod table;
pub(crate) mod terminal;

use std::collections::HashMap;
use std::io::{self, BufWriter, IsTerminal, Read, Write};

pub(crate) use cell::{SUBSCRIPTIONS, sanitize, text};
use clap::Args;
use items::{each_item, fields_of};
use pretty::Pretty;
use serde_json::Value;
pub(crate) use table::aligned_lines;
use table::{Destination, Table};

use super::Failure;

/// A table column: its header, and the field it shows. `error.step` is a field of a field.
pub(crate) type Column = (&'static str, &'static str);

#[derive(Args, Clone, Debug, Default)]
pub(crate) struct Output {
    /// Print the API's JSON, optionally only some fields: --json=name,email.
    #[arg(long, global = true, value_name = "FIELD,…", num_args = 0..=1, require_equals = true)]
    #[arg(
        default_missing_value = "",
        value_delimiter = ',',
        help_heading = "Output"
    )]
    json: Option<Vec<String>>,
    /// Print only names, one per line.
    #[arg(
        long,
        short,
        global = true,
        conflicts_with = "json",
        help_heading = "Output"
    )]
    quiet: bool,
    /// What a terminal shows instead of the UUID in a field `node`.
    #[arg(skip)]
    pub node_names: HashMap<String, String>,
}

impl Output {
    /// Rejects a field of `--json` that is neither one of `columns` nor in any response of the API. A response cannot
    /// show that, because it omits the fields without a value.
    pub(crate) fn check_fields(&self, columns: &[Column]) -> Result<(), Failure> {
        let is_column = |name: &str| {
            columns
                .iter()
                .any(|(_, field)| field.split('.').next() == Some(name))
        };
        let mut names = self.json.iter().flatten().filter(|name| !name.is_empty());
        match names.find(|name| !is_column(name) && !hearth_rest::has_field(name)) {
            Some(name) => Err(super::refusal(
                super::Status::Usage,
                format!("there is no field {name:?}; --json alone prints all fields"),
            )),
            None => Ok(()),
        }
    }

    /// Whether `--quiet` is set.
    pub(crate) const fn is_quiet(&self) -> bool {
        self.quiet
    }

    /// Whether the output is human-readable, that is, neither `--json` nor `--quiet` is set.
    pub(crate) const fn is_human_readable(&self) -> bool {
        self.json.is_none() && !self.quiet
    }

    /// Whether a person reads the output. Only then may its form differ between releases.
    pub(crate) fn is_for_terminal(&self) -> bool {
        self.is_human_readable() && io::stdout().is_terminal()
    }

    /// A field of `item` as a terminal shows it, if that differs from what scripts get.
    fn terminal_cell(&self, item: &Value, key: &str) -> Option<String> {
        match key {
            "node" => self.node_names.get(item[key].as_str()?).cloned(),
            _ => cell::with_unit(item, key),
        }
    }

    /// Prints a JSON object like [`Self::record`], or only its field `key` with `--quiet`.
    ///
    /// # Errors
    /// The response is not JSON, or standard output is closed.
    pub(crate) fn record_or_field(&self, document: impl Read, key: &str) -> Result<(), Failure> {
        if !self.quiet {
            return self.record(document);
        }
        let record: serde_json::Value =
            serde_json::from_reader(document).map_err(io::Error::from)?;
        Ok(writeln!(io::stdout(), "{}", text(key, &record[key]))?)
    }

    /// Prints a list as it is received. The first column holds the names.
    ///
    /// # Errors
    /// The list is truncated, or standard output is closed.
    pub(crate) fn list(&self, document: impl Read, columns: &[Column]) -> Result<(), Failure> {
        let mut out = stdout();
        match &self.json {
            Some(fields) if is_all(fields) => return self.copy_json(document),
            Some(fields) => return pick_each(document, fields, &mut out),
            None => {}
        }
        let cell = |item: &Value, key: &str| match item {
            Value::Object(_) => text(key, key.split('.').fold(item, |outer, name| &outer[name])),
            item => text(key, item),
        };
        if let (true, Some((_, name))) = (self.quiet, columns.first()) {
            each_item(document, &mut |item| {
                Ok(writeln!(out, "{}", cell(item, name))?)
            })?;
            return Ok(out.flush()?);
        }
        let is_terminal = self.is_for_terminal();
        // On a terminal, the unit is in the cells.
        let head = columns.iter().map(|(head, _)| match is_terminal {
            true => head.trim_end_matches(" SECONDS"),
            false => head,
        });
        let shown = |item: &Value, key| match is_terminal {
            true => self
                .terminal_cell(item, key)
                .unwrap_or_else(|| cell(item, key)),
            false => cell(item, key),
        };
        let mut table = Table::new(out, destination(), head);
        each_item(document, &mut |item| {
            let cells = columns.iter().map(|(_, key)| shown(item, key)).collect();
            Ok(table.row(cells)?)
        })?;
        Ok(table.finish()?)
    }

    /// Prints one item of an endless stream.
    ///
    /// # Errors
    /// Standard output is closed.
    pub(crate) fn line(&self, item: &Value, columns: &[Column]) -> Result<(), Failure> {
        let mut out = terminal::stdout();
        let mut cells = columns.iter().map(|(_, key)| text(key, &item[*key]));
        let line = match (&self.json, self.quiet) {
            (Some(fields), _) if is_all(fields) => item.to_string(),
            (Some(fields), _) => picked(|name| item.get(name), fields),
            (None, true) => cells.next().unwrap_or_default(),
            (None, false) => cells.collect::<Vec<_>>().join("\t"),
        };
        writeln!(out, "{line}")?;
        Ok(out.flush()?)
    }

    /// Prints one object, with one field per line.
    ///
    /// # Errors
    /// The response is not JSON, or standard output is closed.
    pub(crate) fn record(&self, document: impl Read) -> Result<(), Failure> {
        self.labelled_record(document, &[])
    }

    /// Like [`Self::record`], with other labels than their names for some fields.
    pub(crate) fn labelled_record(
        &self,
        document: impl Read,
        labels: &[Column],
    ) -> Result<(), Failure> {
        let mut out = stdout();
        let fields = match &self.json {
            Some(fields) if is_all(fields) => return self.copy_json(document),
            fields => fields.as_deref().unwrap_or_default(),
        };
        let record_fields = fields_of(document)?;
        if self.json.is_some() {
            let find = |name: &str| record_fields.iter().find(|(key, _)| key == name);
            let json = picked(|name| find(name).map(|(_, value)| value), fields);
            Pretty::new(&mut out).write_all(json.as_bytes())?;
            writeln!(out)?;
        } else if self.quiet {
            let first = record_fields.first().map(|(key, value)| text(key, value));
            writeln!(out, "{}", first.unwrap_or_default())?;
        } else {
            let width = record_fields
                .iter()
                .map(|(key, _)| key.len())
                .max()
                .unwrap_or(0);
            let item = self
                .is_for_terminal()
                .then(|| Value::from_iter(record_fields.clone()));
            for (key, value) in &record_fields {
                let shown = item.as_ref().and_then(|item| self.terminal_cell(item, key));
                let value = shown.unwrap_or_else(|| text(key, value));
                let key = labels
                    .iter()
                    .find(|(_, field)| field == key)
                    .map_or(key.as_str(), |(label, _)| label);
                match destination() {
                    Destination::Terminal { .. } => writeln!(out, "{key:<width$}  {value}")?,
                    Destination::Pipe => writeln!(out, "{key}\t{value}")?,
                }
            }
        }
        Ok(out.flush()?)
    }

    /// Prints the response unchanged, followed by a newline.
    ///
    /// # Errors
    /// The response is truncated, or standard output is closed.
    pub(crate) fn copy(&self, mut document: impl Read) -> Result<(), Failure> {
        let mut out = stdout();
        io::copy(&mut document, &mut out)?;
        writeln!(out)?;
        Ok(out.flush()?)
    }

    fn copy_json(&self, mut document: impl Read) -> Result<(), Failure> {
        let mut out = stdout();
        io::copy(&mut document, &mut Pretty::new(&mut out))?;
        writeln!(out)?;
        Ok(out.flush()?)
    }
}

fn stdout() -> impl Write {
    BufWriter::with_capacity(64 << 10, terminal::stdout())
}

fn destination() -> Destination {
    let is_set = |name| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let is_dumb = std::env::var_os("TERM").is_none_or(|term| term == "dumb");
    match io::stdout().is_terminal() {
        true => Destination::Terminal {
            colour: !is_set("NO_COLOR") && !is_dumb,
        },
        false => Destination::Pipe,
    }
}

/// Whether `--json` names no field.
fn is_all(fields: &[String]) -> bool {
    fields.iter().all(String::is_empty)
}

fn pick_each(document: impl Read, fields: &[String], out: &mut impl Write) -> Result<(), Failure> {
    let mut json = Pretty::new(&mut *out);
    json.write_all(b"[")?;
    let mut is_first = true;
    each_item(document, &mut |item| {
        let separator = if is_first { "" } else { "," };
        is_first = false;
        Ok(write!(
            json,
            "{separator}{}",
            picked(|name| item.get(name), fields)
        )?)
    })?;
    json.write_all(b"]")?;
    writeln!(out)?;
    Ok(out.flush()?)
}

/// An object with only these fields, in this order.
fn picked<'v>(field: impl Fn(&str) -> Option<&'v Value>, fields: &[String]) -> String {
    let member = |name: &String| {
        let value = field(name).unwrap_or(&Value::Null);
        format!("{}:{value}", Value::from(name.as_str()))
    };
    let members: Vec<String> = fields.iter().map(member).collect();
    format!("{{{}}}", members.join(","))
}
