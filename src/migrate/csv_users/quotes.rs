//! Finds unclosed quotes. The CSV parser accepts them and silently merges the rows that follow into one cell.

/// Returns the line of the first quote that is never closed, or that is only closed by the opening
/// quote of a cell in a later line.
pub(crate) fn find_unclosed(text: &str, separator: u8) -> Option<u64> {
    let mut bytes = text.bytes().peekable();
    let mut line = 1;
    let mut opened_in = None;
    let mut at_cell_start = true;
    while let Some(byte) = bytes.next() {
        match (byte, opened_in) {
            (b'"', None) if at_cell_start => opened_in = Some(line),
            (b'"', Some(_)) if bytes.next_if_eq(&b'"').is_some() => {}
            (b'"', Some(first_line)) => {
                while bytes.next_if_eq(&b' ').is_some() {}
                let ends_cell = bytes
                    .peek()
                    .is_none_or(|next| [separator, b'\n'].contains(next));
                if first_line < line && !ends_cell {
                    return Some(first_line);
                }
                opened_in = None;
            }
            (b'\n', _) => line += 1,
            _ => {}
        }
        at_cell_start = byte == separator || byte == b'\n';
    }
    opened_in
}

/// Whether a record spans several lines that each have enough cells to be a row, as happens when two
/// stray quotes pair up.
pub(crate) fn spans_rows(record: &csv::StringRecord, separator: char, columns: usize) -> bool {
    if !record.as_slice().contains('\n') {
        return false;
    }
    let text = record
        .iter()
        .collect::<Vec<_>>()
        .join(&separator.to_string());
    let rows = text
        .lines()
        .filter(|line| line.split(separator).count() >= columns);
    let lines = text.lines().filter(|line| !line.is_empty()).count();
    lines > 1 && rows.count() == lines
}
