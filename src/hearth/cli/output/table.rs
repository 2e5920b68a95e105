//! Prints rows as aligned columns on a terminal, and as tab-separated values elsewhere.

use std::io::{self, Write};

/// The number of rows that determine the column widths. Later rows are streamed.
const MEASURED: usize = 1000;
/// The maximum cell width on a terminal, in characters.
const WIDEST: usize = 60;

/// Where the output goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    /// A terminal, with or without colours.
    Person { colour: bool },
    /// A file or a pipe: cells are never truncated.
    Program,
}

pub struct Table<W> {
    out: W,
    reader: Reader,
    /// Rows buffered until the widths are known. The first is the header.
    held: Vec<Vec<String>>,
    widths: Option<Vec<usize>>,
}

impl<W: Write> Table<W> {
    pub fn new(out: W, reader: Reader, head: impl IntoIterator<Item = &'static str>) -> Self {
        let head = head.into_iter().map(str::to_owned).collect();
        Self {
            out,
            reader,
            held: vec![head],
            widths: None,
        }
    }

    pub fn row(&mut self, cells: Vec<String>) -> io::Result<()> {
        self.held.push(cells);
        match self.reader {
            Reader::Person { .. } if self.widths.is_none() && self.held.len() <= MEASURED => Ok(()),
            _ => self.print(),
        }
    }

    /// Prints the buffered rows.
    pub fn finish(mut self) -> io::Result<()> {
        self.print()?;
        self.out.flush()
    }

    fn print(&mut self) -> io::Result<()> {
        let Reader::Person { colour } = self.reader else {
            let mut rows = self.held.drain(..);
            return rows.try_for_each(|row| writeln!(self.out, "{}", row.join("\t")));
        };
        let is_first = self.widths.is_none();
        let widths = self.widths.get_or_insert_with(|| widths(&self.held));
        for (at, row) in self.held.drain(..).enumerate() {
            let line = aligned(&row, widths);
            match is_first && at == 0 && colour {
                true => writeln!(self.out, "\u{1b}[1m{line}\u{1b}[0m")?,
                false => writeln!(self.out, "{line}")?,
            }
        }
        Ok(())
    }
}

fn widths(rows: &[Vec<String>]) -> Vec<usize> {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        let longest = cells.map(|cell| cell.chars().count()).max();
        longest.unwrap_or(0).min(WIDEST)
    };
    (0..columns).map(width).collect()
}

fn aligned(row: &[String], widths: &[usize]) -> String {
    let mut line = String::new();
    for (cell, width) in row.iter().zip(widths) {
        let cell = match cell.as_str() {
            "" => "-",
            cell => cell,
        };
        let length = cell.chars().count();
        if length > WIDEST {
            line.extend(cell.chars().take(WIDEST - 1));
            line.push('…');
        } else {
            line.push_str(cell);
        }
        let gap = width.saturating_sub(length) + 2;
        line.extend(std::iter::repeat_n(' ', gap));
    }
    line.truncate(line.trim_end().len());
    line
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn printed(reader: Reader, rows: &[[&str; 2]]) -> String {
        let mut out = Vec::new();
        let mut table = Table::new(&mut out, reader, ["NAME", "EMAIL"]);
        for row in rows {
            table.row(row.map(str::to_owned).to_vec()).unwrap();
        }
        table.finish().unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn a_terminal_gets_columns_and_a_program_tabs() {
        let long = "x".repeat(70);
        let rows = [["mira", ""], ["jo", &long]];
        let person = printed(Reader::Person { colour: false }, &rows);
        let cut = format!("{}…", "x".repeat(59));
        assert_eq!(person, format!("NAME  EMAIL\nmira  -\njo    {cut}\n"));
        let program = printed(Reader::Program, &rows);
        assert_eq!(program, format!("NAME\tEMAIL\nmira\t\njo\t{long}\n"));
        let coloured = printed(Reader::Person { colour: true }, &[]);
        assert_eq!(coloured, "\u{1b}[1mNAME  EMAIL\u{1b}[0m\n");
    }

    #[test]
    fn a_long_list_is_printed_while_it_comes() {
        let mut out = Vec::new();
        let mut table = Table::new(&mut out, Reader::Person { colour: false }, ["N"]);
        for n in 0..5 * MEASURED {
            table.row(vec![n.to_string()]).unwrap();
            assert!(table.held.len() <= MEASURED);
        }
        table.finish().unwrap();
        assert_eq!(
            String::from_utf8(out).unwrap().lines().count(),
            5 * MEASURED + 1
        );
    }
}
