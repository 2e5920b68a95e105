//! Removes passwords from client-supplied XML. Bookmarks and invitations can contain room
//! passwords.

use std::borrow::Cow;
use std::ops::Range;

use hearth_xml::spans::ElementSpan;

const PASSWORD: &str = "password";

/// Removes elements and attributes named `password`. Malformed XML that may contain one is dropped
/// entirely.
pub(crate) fn without_passwords(xml: &str) -> Cow<'_, str> {
    match xml.to_ascii_lowercase().contains(PASSWORD) {
        true => Cow::Owned(strip(xml).unwrap_or_default()),
        false => Cow::Borrowed(xml),
    }
}

/// Whether a name is `password`, with any prefix.
fn is_password(name: &str) -> bool {
    let local_name = name.split_once(':').map_or(name, |(_, local)| local);
    local_name.eq_ignore_ascii_case(PASSWORD)
}

fn strip(xml: &str) -> Option<String> {
    let elements = ElementSpan::parse_fragment(xml)?;
    let mut out = String::with_capacity(xml.len());
    copy(xml, 0..xml.len(), &elements, &mut out)?;
    Some(out)
}

/// Copies a range of `xml` without its passwords. `elements` are the range's top-level elements.
fn copy(xml: &str, range: Range<usize>, elements: &[ElementSpan], out: &mut String) -> Option<()> {
    let mut from = range.start;
    for element in elements {
        let Range { start, end } = element.range;
        out.push_str(xml.get(from..start)?);
        from = end;
        if is_password(&element.tag) {
            continue;
        }
        let content = element.content_range.clone().unwrap_or(end..end);
        copy_start_tag(xml.get(start..content.start)?, element, out);
        copy(xml, content.clone(), &element.children, out)?;
        out.push_str(xml.get(content.end..end)?);
    }
    out.push_str(xml.get(from..range.end)?);
    Some(())
}

/// Copies `source`, the start tag of `element`, without its `password` attribute.
fn copy_start_tag(source: &str, element: &ElementSpan, out: &mut String) {
    let attributes = &element.raw_attributes;
    if !attributes.iter().any(|(name, _)| is_password(name)) {
        out.push_str(source);
        return;
    }
    out.push('<');
    out.push_str(&element.tag);
    for (name, value) in attributes.iter().filter(|(name, _)| !is_password(name)) {
        // A raw attribute value contains at most one kind of quote, because the other kind delimits
        // it.
        let quote = if value.contains('\'') { '"' } else { '\'' };
        out.push_str(&format!(" {name}={quote}{value}{quote}"));
    }
    out.push_str(if source.ends_with("/>") { "/>" } else { ">" });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn room_passwords_are_removed() {
        for (xml, expected) in [
            ("<a b='1'>my pass word</a>", "<a b='1'>my pass word</a>"),
            ("<a>my password &amp; I</a>", "<a>my password &amp; I</a>"),
            (
                "<s xmlns=\"x\"><c n='1'><nick>A</nick><password>s&amp;<b/></password></c></s>",
                "<s xmlns=\"x\"><c n='1'><nick>A</nick></c></s>",
            ),
            (
                "<x password='s' jid=\"o'k\" r='&lt;'/>",
                "<x jid=\"o'k\" r='&lt;'/>",
            ),
            ("<x password='s'><Password/>1</x>", "<x>1</x>"),
            ("<m:password xmlns:m='x'>s</m:password>", ""),
            ("<x><password>s</x>", ""),
            (
                "<a/>1<m:password/><!-- b --><?c?><m:d/>",
                "<a/>1<!-- b --><?c?><m:d/>",
            ),
        ] {
            assert_eq!(without_passwords(xml), expected, "{xml}");
        }
    }
}
