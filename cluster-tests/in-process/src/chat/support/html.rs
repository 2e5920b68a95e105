//! Reads console pages.

use quick_xml::escape::unescape;

/// Each piece of the page that is between `start` and the next `end`.
pub(crate) fn between<'a>(page: &'a str, start: &str, end: &str) -> Vec<&'a str> {
    page.split(start)
        .skip(1)
        .map(|rest| rest.split_once(end).unwrap().0)
        .collect()
}

/// The page without tags, with single spaces.
pub(crate) fn visible_text(page: &str) -> String {
    let texts = page
        .split('<')
        .filter_map(|tag| Some(tag.split_once('>')?.1));
    texts
        .flat_map(str::split_whitespace)
        .collect::<Vec<_>>()
        .join(" ")
}

/// The text of each message in a table.
pub(crate) fn message_cells(page: &str) -> Vec<String> {
    let content = |cell: &str| {
        unescape(cell.split_once('>').unwrap().1)
            .unwrap()
            .into_owned()
    };
    between(page, "<td class=\"message\"", "</td>")
        .into_iter()
        .map(content)
        .collect()
}

/// The target of the first link whose text begins with `label`.
#[track_caller]
pub(crate) fn link(page: &str, label: &str) -> String {
    let links = between(page, "<a href=\"", "</a>");
    let link = links
        .iter()
        .find(|link| link.contains(&format!(">{label}")))
        .expect(label);
    unescape(link.split_once('"').unwrap().0)
        .unwrap()
        .into_owned()
}
