//! Removes passwords from client-supplied XML. Bookmarks and invitations can contain room
//! passwords.

use std::borrow::Cow;

use quick_xml::events::{BytesStart, Event};
use quick_xml::name::LocalName;
use quick_xml::reader::Reader;

const PASSWORD: &str = "password";

/// Removes elements and attributes named `password`. Malformed XML that may contain one is dropped
/// entirely.
pub fn without_passwords(xml: &str) -> Cow<'_, str> {
    match xml.to_ascii_lowercase().contains(PASSWORD) {
        true => Cow::Owned(strip(xml).unwrap_or_default()),
        false => Cow::Borrowed(xml),
    }
}

fn is_password(name: LocalName) -> bool {
    name.as_ref().eq_ignore_ascii_case(PASSWORD)
}

fn strip(xml: &str) -> Option<String> {
    let mut reader = Reader::from_str(xml);
    let (mut out, mut from, mut skip_depth) = (String::with_capacity(xml.len()), 0, 0);
    loop {
        let event = reader.read_event().ok()?;
        let end = usize::try_from(reader.buffer_position()).ok()?;
        let text = xml.get(from..end)?;
        from = end;
        match event {
            Event::Eof => return Some(out),
            Event::Start(tag) if skip_depth > 0 || is_password(tag.local_name()) => skip_depth += 1,
            Event::End(_) if skip_depth > 0 => skip_depth -= 1,
            _ if skip_depth > 0 => {}
            Event::Empty(tag) if is_password(tag.local_name()) => {}
            Event::Start(tag) => out += &without_attribute(text, &tag)?,
            Event::Empty(tag) => out += &without_attribute(text, &tag)?,
            _ => out += text,
        }
    }
}

/// Removes the `password` attribute from a tag. `text` is the tag's source text.
fn without_attribute<'t>(text: &'t str, tag: &BytesStart) -> Option<Cow<'t, str>> {
    let (mut kept, mut has_password) = (String::new(), false);
    for attribute in tag.attributes() {
        let attribute = attribute.ok()?;
        if is_password(attribute.key.local_name()) {
            has_password = true;
            continue;
        }
        let (key, value) = (attribute.key.as_ref(), &attribute.value);
        // A raw attribute value contains at most one kind of quote, because the other kind delimits
        // it.
        let quote = if value.contains('\'') { '"' } else { '\'' };
        kept += &format!(" {key}={quote}{value}{quote}");
    }
    if !has_password {
        return Some(text.into());
    }
    let end = if text.ends_with("/>") { "/>" } else { ">" };
    Some(format!("<{}{kept}{end}", tag.name().as_ref()).into())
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
        ] {
            assert_eq!(without_passwords(xml), expected, "{xml}");
        }
    }
}
