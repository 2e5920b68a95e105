//! Prints rows as aligned columns on a terminal, and as tab-separated values elsewhere.

use std::io::{self, Write};

use unicode_width::UnicodeWidthStr;

/// The number of rows that determine the column widths. Later rows are streamed.
const MEASURED_ROWS: usize = 1000;
/// The maximum cell width on a terminal, in columns. An East Asian character takes two.
const MAX_CELL_WIDTH: usize = 60;

/// Where the output goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Destination {
    /// A terminal, with or without colours.
    Terminal { colour: bool },
    /// A file or a pipe: cells are never truncated.
    Pipe,
}

pub(crate) struct Table<W> {
    out: W,
    destination: Destination,
    /// Rows buffered until the widths are known. The first is the header.
    buffered: Vec<Vec<String>>,
    widths: Option<Vec<usize>>,
}

impl<W: Write> Table<W> {
    pub(crate) fn new(
        out: W,
        destination: Destination,
        head: impl IntoIterator<Item = &'static str>,
    ) -> Self {
        let head = head.into_iter().map(str::to_owned).collect();
        Self {
            out,
            destination,
            buffered: vec![head],
            widths: None,
        }
    }

    pub(crate) fn row(&mut self, cells: Vec<String>) -> io::Result<()> {
        self.buffered.push(cells);
        match self.destination {
            Destination::Terminal { .. }
                if self.widths.is_none() && self.buffered.len() <= MEASURED_ROWS =>
            {
                Ok(())
            }
            _ => self.print(),
        }
    }

    /// Prints the buffered rows.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.print()?;
        self.out.flush()
    }

    fn print(&mut self) -> io::Result<()> {
        let Destination::Terminal { colour } = self.destination else {
            let mut rows = self.buffered.drain(..);
            return rows.try_for_each(|row| writeln!(self.out, "{}", row.join("\t")));
        };
        let is_first = self.widths.is_none();
        let widths = self.widths.get_or_insert_with(|| widths(&self.buffered));
        for (at, row) in self.buffered.drain(..).enumerate() {
            let line = aligned(&row, widths);
            match is_first && at == 0 && colour {
                true => writeln!(self.out, "\u{1b}[1m{line}\u{1b}[0m")?,
                false => writeln!(self.out, "{line}")?,
            }
        }
        Ok(())
    }
}

/// The rows as a terminal shows them, without colours.
pub(crate) fn aligned_lines(rows: &[Vec<String>]) -> Vec<String> {
    let widths = widths(rows);
    rows.iter().map(|row| aligned(row, &widths)).collect()
}

fn widths(rows: &[Vec<String>]) -> Vec<usize> {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        let longest = cells.map(|cell| cell.width()).max();
        longest.unwrap_or(0).min(MAX_CELL_WIDTH)
    };
    (0..columns).map(width).collect()
}

fn aligned(row: &[String], widths: &[usize]) -> String {
    let mut line = String::new();
    for (cell, width) in row.iter().zip(widths) {
        let cell = match cell.as_str() {
            "" => "-".to_owned(),
            cell => shortened(cell),
        };
        line.push_str(&cell);
        let gap = width.saturating_sub(cell.width()) + 2;
        line.extend(std::iter::repeat_n(' ', gap));
    }
    line.truncate(line.trim_end().len());
    line
}

fn shortened(cell: &str) -> String {
    if cell.width() <= MAX_CELL_WIDTH {
        return cell.to_owned();
    }

    let starts = cell.char_indices().map(|(end, _)| &cell[..end]);
    let fitting = starts.take_while(|start| start.width() < MAX_CELL_WIDTH);
    format!("{}…", fitting.last().unwrap_or_default())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn printed(destination: Destination, rows: &[[&str; 2]]) -> String {
        let mut out = Vec::new();
        let mut table = Table::new(&mut out, destination, ["NAME", "EMAIL"]);
        for row in rows {
            table.row(row.map(str::to_owned).to_vec()).unwrap();
        }
        table.finish().unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn a_terminal_gets_columns_and_a_pipe_gets_tabs() {
        let long = "x".repeat(70);
        let rows = [["mira", ""], ["jo", &long]];
        let terminal = printed(Destination::Terminal { colour: false }, &rows);
        let cut = format!("{}…", "x".repeat(59));
        assert_eq!(terminal, format!("NAME  EMAIL\nmira  -\njo    {cut}\n"));
        let piped = printed(Destination::Pipe, &rows);
        assert_eq!(piped, format!("NAME\tEMAIL\nmira\t\njo\t{long}\n"));
        let coloured = printed(Destination::Terminal { colour: true }, &[]);
        assert_eq!(coloured, "\u{1b}[1mNAME  EMAIL\u{1b}[0m\n");
    }

    #[test]
    fn wide_and_combining_characters_keep_the_columns_aligned() {
        let long = "山".repeat(40);
        let rows = [["山田太郎", "a"], ["Zoe\u{308}", &long]];
        let cut = format!("{}…", "山".repeat(29));
        assert_eq!(
            printed(Destination::Terminal { colour: false }, &rows),
            format!("NAME      EMAIL\n山田太郎  a\nZoe\u{308}       {cut}\n")
        );
    }

    #[test]
    fn a_long_list_is_streamed() {
        let mut out = Vec::new();
        let mut table = Table::new(&mut out, Destination::Terminal { colour: false }, ["N"]);
        for n in 0..5 * MEASURED_ROWS {
            table.row(vec![n.to_string()]).unwrap();
            assert!(table.buffered.len() <= MEASURED_ROWS);
        }
        table.finish().unwrap();
        assert_eq!(
            String::from_utf8(out).unwrap().lines().count(),
            5 * MEASURED_ROWS + 1
        );
    }
}
