//! Encodes search filters from their string form (RFC 4515) to BER.

use std::fmt::Write;

use super::ber::{self, OCTETS, SEQUENCE};

const AND: u8 = 0xa0;
const OR: u8 = 0xa1;
const NOT: u8 = 0xa2;
const EQUAL: u8 = 0xa3;
const SUBSTRINGS: u8 = 0xa4;
const GREATER_OR_EQUAL: u8 = 0xa5;
const LESS_OR_EQUAL: u8 = 0xa6;
const PRESENT: u8 = 0x87;
const APPROX_MATCH: u8 = 0xa8;
const EXTENSIBLE: u8 = 0xa9;

/// How deep filters can be nested.
const MAX_DEPTH: usize = 32;

/// The string is not a valid filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BadFilter;

type Result<T> = std::result::Result<T, BadFilter>;

/// Escapes a value for a filter, so that it is matched literally (RFC 4515 §3).
pub fn escape(value: &str) -> String {
    let mut escaped = String::with_capacity(value.len());
    for c in value.chars() {
        match c {
            '*' | '(' | ')' | '\\' | '\0' => {
                let _ = write!(escaped, "\\{:02x}", u32::from(c)); // writing to a String cannot fail
            }
            c => escaped.push(c),
        }
    }
    escaped
}

pub fn is_filter(text: &str) -> bool {
    encode(text).is_ok()
}

/// Encodes a filter as BER.
pub fn encode(text: &str) -> Result<Vec<u8>> {
    let mut parser = Parser { rest: text.trim() };
    let filter = parser.filter(0)?;
    match parser.rest {
        "" => Ok(filter),
        _ => Err(BadFilter),
    }
}

struct Parser<'t> {
    rest: &'t str,
}

impl Parser<'_> {
    fn skip(&mut self, c: char) -> Result<()> {
        self.rest = self.rest.strip_prefix(c).ok_or(BadFilter)?.trim_start();
        Ok(())
    }

    fn filter(&mut self, depth: usize) -> Result<Vec<u8>> {
        if depth > MAX_DEPTH {
            return Err(BadFilter);
        }
        self.skip('(')?;
        let filter = match self.rest.chars().next() {
            Some('&') => self.list('&', AND, depth)?,
            Some('|') => self.list('|', OR, depth)?,
            Some('!') => {
                self.skip('!')?;
                ber::element(NOT, &self.filter(depth + 1)?)
            }
            _ => self.item()?,
        };
        self.skip(')')?;
        Ok(filter)
    }

    fn list(&mut self, sign: char, tag: u8, depth: usize) -> Result<Vec<u8>> {
        self.skip(sign)?;
        let mut filters = Vec::new();
        while self.rest.starts_with('(') {
            filters.push(self.filter(depth + 1)?);
        }
        Ok(ber::constructed(tag, &filters))
    }

    /// One comparison, up to its closing parenthesis.
    fn item(&mut self) -> Result<Vec<u8>> {
        let end = self.rest.find(')').ok_or(BadFilter)?;
        let (item, rest) = self.rest.split_at(end);
        self.rest = rest;
        let (name, value) = item.split_once('=').ok_or(BadFilter)?;
        if value.contains('(') {
            return Err(BadFilter);
        }
        if let Some(name) = name.strip_suffix(':') {
            return extensible(name, value);
        }
        for (sign, tag) in [
            ('>', GREATER_OR_EQUAL),
            ('<', LESS_OR_EQUAL),
            ('~', APPROX_MATCH),
        ] {
            if let Some(name) = name.strip_suffix(sign) {
                return comparison(tag, name, &unescaped(value)?);
            }
        }
        match value {
            "*" => Ok(ber::element(PRESENT, attribute(name)?)),
            value if value.contains('*') => substrings(name, value),
            value => comparison(EQUAL, name, &unescaped(value)?),
        }
    }
}

fn attribute(name: &str) -> Result<&[u8]> {
    let name = name.trim();
    let is_part = |c: char| c.is_ascii_alphanumeric() || "-.;_".contains(c);
    match !name.is_empty() && name.chars().all(is_part) {
        true => Ok(name.as_bytes()),
        false => Err(BadFilter),
    }
}

fn comparison(tag: u8, name: &str, value: &[u8]) -> Result<Vec<u8>> {
    let name = ber::element(OCTETS, attribute(name)?);
    Ok(ber::constructed(tag, &[name, ber::element(OCTETS, value)]))
}

/// A substring filter such as `ann*müller*x`: `initial`, any number of `any` parts, and `final`.
fn substrings(name: &str, value: &str) -> Result<Vec<u8>> {
    let last = value.matches('*').count();
    let mut parts = Vec::new();
    for (at, part) in value.split('*').enumerate() {
        let tag = match at {
            0 => 0x80,
            at if at == last => 0x82,
            _ => 0x81,
        };
        if !part.is_empty() {
            parts.push(ber::element(tag, &unescaped(part)?));
        }
    }
    let name = ber::element(OCTETS, attribute(name)?);
    match parts.is_empty() {
        true => Err(BadFilter),
        false => Ok(ber::constructed(
            SUBSTRINGS,
            &[name, ber::constructed(SEQUENCE, &parts)],
        )),
    }
}

/// An extensible match such as `memberOf:1.2.840.113556.1.4.1941:=…`, with a matching rule and
/// optionally `:dn`.
fn extensible(description: &str, value: &str) -> Result<Vec<u8>> {
    let mut parts = description.split(':');
    let name = parts.next().unwrap_or_default();
    let (mut rule, mut has_dn) = (None, false);
    for part in parts {
        match part {
            part if part.eq_ignore_ascii_case("dn") && !has_dn && rule.is_none() => has_dn = true,
            part if rule.is_none() => rule = Some(attribute(part)?),
            _ => return Err(BadFilter),
        }
    }
    let mut fields = Vec::new();
    fields.extend(rule.map(|rule| ber::element(0x81, rule)));
    if !name.is_empty() {
        fields.push(ber::element(0x82, attribute(name)?));
    }
    if fields.is_empty() {
        return Err(BadFilter);
    }
    fields.push(ber::element(0x83, &unescaped(value)?));
    if has_dn {
        fields.push(ber::boolean(0x84, true));
    }
    Ok(ber::constructed(EXTENSIBLE, &fields))
}

/// Decodes the escape sequences in a value.
fn unescaped(value: &str) -> Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(value.len());
    let mut rest = value.bytes();
    while let Some(byte) = rest.next() {
        if byte != b'\\' {
            bytes.push(byte);
            continue;
        }
        let mut digit = || char::from(rest.next()?).to_digit(16);
        let (high, low) = (digit(), digit());
        let code = high.zip(low).map(|(high, low)| high * 16 + low);
        let code = code.and_then(|code| u8::try_from(code).ok());
        bytes.push(code.ok_or(BadFilter)?);
    }
    Ok(bytes)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn equal(name: &str, value: &str) -> Vec<u8> {
        ber::constructed(EQUAL, &[ber::text(name), ber::text(value)])
    }

    #[test]
    fn filters_are_encoded() {
        let both = ber::constructed(
            AND,
            &[equal("a", "b"), ber::element(NOT, &equal("c", "ü*"))],
        );
        assert_eq!(encode("(&(a=b)(!(c=ü\\2a)))"), Ok(both.clone()));
        assert_eq!(encode(" (& (a=b) (!(c=\\c3\\bc\\2A)) )"), Ok(both));
        assert_eq!(encode("(uid=*)"), Ok(ber::element(PRESENT, b"uid")));
        assert_eq!(encode("(&)"), Ok(ber::element(AND, b"")));
        let parts = [
            ber::element(0x80, b"x"),
            ber::element(0x81, b"y"),
            ber::element(0x82, b"z"),
        ];
        let parts = ber::constructed(
            SUBSTRINGS,
            &[ber::text("a"), ber::constructed(SEQUENCE, &parts)],
        );
        assert_eq!(encode("(a=x*y*z)"), Ok(parts));
        let nested = [
            ber::element(0x81, b"1.2.840.113556.1.4.1941"),
            ber::element(0x82, b"memberOf"),
            ber::element(0x83, b"cn=x,dc=y"),
        ];
        assert_eq!(
            encode("(memberOf:1.2.840.113556.1.4.1941:=cn=x,dc=y)"),
            Ok(ber::constructed(EXTENSIBLE, &nested))
        );
    }

    #[test]
    fn invalid_filters_are_rejected() {
        let deep = "(!".repeat(40) + "(a=b)" + &")".repeat(40);
        for text in [
            "", "a=b", "(a=b", "(a=b))", "(a)", "(=b)", "(a=b(c)", "(a=\\zz)", "(a=\\2)", "(a=**)",
            "(a b=c)", "(:=x)", &deep,
        ] {
            assert_eq!(encode(text), Err(BadFilter), "{text}");
        }
    }

    proptest! {
        /// A username cannot inject filter syntax.
        #[test]
        fn an_escaped_value_is_only_a_value(value in "\\PC{0,9}|[()*&|!\\\\a\u{0}]{1,9}") {
            let filter = encode(&format!("(uid={})", escape(&value)));
            prop_assert_eq!(filter, Ok(equal("uid", &value)));
        }

        #[test]
        fn arbitrary_input_does_not_panic(text in "[()&|!=*:\\\\a1]{0,30}") {
            let _ = encode(&text);
        }
    }
}
