//! Writes Markdown that GitHub and mdBook render alike. Every block ends with a blank line.

pub(super) fn code(text: &str) -> String {
    format!("`{text}`")
}

pub(super) fn comma_separated(items: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(items).join(", ")
}

/// A link to a heading. `page` is empty for the current page.
pub(super) fn link(page: &str, heading: &str) -> String {
    let mut anchor = heading.to_lowercase().replace(' ', "-");
    anchor.retain(|c| c.is_alphanumeric() || "-_".contains(c));
    format!("[{heading}]({page}#{anchor})")
}

/// An empty text yields no block.
pub(super) fn paragraph(text: &str) -> String {
    match text.trim() {
        "" => String::new(),
        text => format!("{text}\n\n"),
    }
}

/// The text on one line, with a final period unless it is empty.
pub(super) fn sentence(text: &str) -> String {
    let text = one_line(text);
    if text.is_empty() || text.trim_end_matches('*').ends_with('.') {
        return text;
    }
    text + "."
}

pub(super) fn one_line(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// A table without rows yields no block.
pub(super) fn table<const N: usize>(
    header: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let line = |cells: [String; N]| {
        let cells = cells.map(|cell| one_line(&cell).replace('|', "\\|"));
        format!("| {} |\n", cells.join(" | "))
    };
    let rows: String = rows.into_iter().map(line).collect();
    if rows.is_empty() {
        return rows;
    }
    let [header, rule] = [header, ["---"; N]].map(|cells| line(cells.map(str::to_owned)));
    format!("{header}{rule}{rows}\n")
}

/// Converts text that was written for a terminal or a form. Options, paths, keys and anything that
/// Markdown would interpret become code.
pub(super) fn from_plain(text: &str) -> String {
    let parts = text.split('`').enumerate().map(|(index, part)| {
        if index % 2 == 1 {
            return code(part);
        }
        part.split_inclusive([' ', '\n'])
            .map(mark_literal)
            .collect()
    });
    parts.collect()
}

fn mark_literal(word: &str) -> String {
    let mut literal = word.trim_end_matches([' ', '\n', '.', ',', ';', ':']);
    if literal.contains('(') != literal.contains(')') {
        literal = literal.trim_matches(['(', ')']);
    }
    let is_quoted = literal.len() > 2 && literal.starts_with('"') && literal.ends_with('"');
    let is_dotted_name = literal.contains('.') && literal.contains(char::is_lowercase);
    let is_literal = is_quoted
        || is_dotted_name
        || literal.starts_with(['-', '/'])
        || literal.contains(['<', '*', '_', '=', '{', '@']);
    if is_literal {
        return word.replacen(literal, &code(literal), 1);
    }
    word.to_owned()
}

#[test]
fn literals_in_plain_text_become_code() {
    assert_eq!(
        from_plain("Use --yes (or A_B), `a <b>`, <c>, ldap.* and (a=b)."),
        "Use `--yes` (or `A_B`), `a <b>`, `<c>`, `ldap.*` and `(a=b)`."
    );
}

#[test]
fn a_cell_cannot_break_its_table() {
    let rows = [["a|b\nc".to_owned()]];
    assert_eq!(table(["A"], rows), "| A |\n| --- |\n| a\\|b c |\n\n");
}
