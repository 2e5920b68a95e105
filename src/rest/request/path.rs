//! Splits and decodes the path and the query of a request.

use std::borrow::Cow;

use percent_encoding::{percent_decode, percent_decode_str};

use crate::entities::Charset;
use crate::spelling::{self, Misspelling};

/// A percent-escape is malformed, or the escaped bytes are not text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BadEscape;

/// The decoded segments of a path below the base. Parameters after a `;` are dropped, and one
/// trailing slash is accepted. An encoded slash is part of its segment.
///
/// # Errors
/// The path has an invalid percent-escape, or is not UTF-8.
pub fn segments(path: &str) -> Result<Vec<Cow<'_, str>>, BadEscape> {
    let path = path.strip_prefix('/').unwrap_or(path);
    let path = path.strip_suffix('/').unwrap_or(path);
    if !path.bytes().any(|byte| matches!(byte, b'%' | b';')) {
        return Ok(path.split('/').map(Cow::Borrowed).collect());
    }
    let mut behind_percent = path.split('%').skip(1);
    let is_escape = |text: &str| {
        let digits = text.as_bytes().get(..2);
        digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    if !behind_percent.all(is_escape) {
        return Err(BadEscape);
    }
    let names = path
        .split('/')
        .filter_map(|segment| segment.split(';').next());
    names
        .map(|name| {
            percent_decode_str(name)
                .decode_utf8()
                .map_err(|_| BadEscape)
        })
        .collect()
}

/// The parameters of a query, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueryString(Vec<(String, String)>);

/// How many query parameters are read; further ones are ignored.
const MAX_PARAMETERS: usize = 256;

impl QueryString {
    /// Reads a query without its `?`.
    ///
    /// # Errors
    /// It is not UTF-8.
    pub fn parse(query: &str) -> Result<Self, BadEscape> {
        Self::parse_form(query.as_bytes(), Charset::DEFAULT)
    }

    /// Reads a form body, which has the syntax of a query.
    ///
    /// COMPAT(openfire): a `%` that does not start an escape is taken literally.
    pub(crate) fn parse_form(form: &[u8], charset: Charset) -> Result<Self, BadEscape> {
        let decode = |escaped: &[u8]| {
            let spaced = Vec::from_iter(
                escaped
                    .iter()
                    .map(|&byte| if byte == b'+' { b' ' } else { byte }),
            );
            let bytes = Cow::from(percent_decode(&spaced));
            charset.decode(&bytes).map(Cow::into_owned).ok_or(BadEscape)
        };
        let pair = |part: &[u8]| {
            let mut halves = part.splitn(2, |byte| *byte == b'=');
            let name = decode(halves.next().unwrap_or_default())?;
            let value = decode(halves.next().unwrap_or_default())?;
            Ok((name, value))
        };

        let parts = form
            .split(|byte| *byte == b'&')
            .filter(|part| !part.is_empty());
        let pairs: Result<_, _> = parts.take(MAX_PARAMETERS).map(pair).collect();
        pairs.map(Self)
    }

    /// Adds a value that applies unless the query has the parameter.
    pub(crate) fn with_default(mut self, name: &str, value: Option<&str>) -> Self {
        self.0
            .extend(value.map(|value| (name.to_owned(), value.to_owned())));
        self
    }

    /// Gives each parameter that differs from a known one only in letter case that one's name.
    ///
    /// # Errors
    /// A name is a near miss, or has two spellings with different values. The names are corrected nevertheless.
    pub(crate) fn correct_case(&mut self, known: &[&'static str]) -> Result<(), Misspelling> {
        let checked = spelling::check(self.iter(), known.iter().copied());
        let checked = checked.map_err(|(error, _)| error);

        for (name, _) in &mut self.0 {
            if let Some(known) = known.iter().find(|known| known.eq_ignore_ascii_case(name)) {
                (*known).clone_into(name);
            }
        }
        checked
    }

    /// The first value of a parameter; `?x` without `=` is the empty string.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value.as_str())
    }

    /// Whether parameters may have been ignored, because there were too many.
    pub(crate) fn is_full(&self) -> bool {
        self.0.len() >= MAX_PARAMETERS
    }

    /// All parameters, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> + Clone {
        self.0.iter().map(|(name, value)| (&**name, &**value))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn segments_are_opaque_once_split() {
        let cases: &[(&str, Result<&[&str], BadEscape>)] = &[
            ("/users/ann", Ok(&["users", "ann"])),
            ("/users/ann/", Ok(&["users", "ann"])),
            ("/users//", Ok(&["users", ""])),
            ("/users/a%2Fb", Ok(&["users", "a/b"])),
            ("/users/ann%5C20lee", Ok(&["users", "ann\\20lee"])),
            ("/users/50%25", Ok(&["users", "50%"])),
            ("/users/a+b", Ok(&["users", "a+b"])),
            ("/users/ann;v=1/roster;x", Ok(&["users", "ann", "roster"])),
            ("/users/%FF", Err(BadEscape)),
            ("/users/%zz", Err(BadEscape)),
            ("/users/%4", Err(BadEscape)),
            ("/users/..", Ok(&["users", ".."])),
        ];
        for (raw, expected) in cases {
            let expected = expected.map(|segments| {
                segments
                    .iter()
                    .copied()
                    .map(Cow::Borrowed)
                    .collect::<Vec<_>>()
            });
            assert_eq!(segments(raw), expected, "{raw}");
        }
    }

    #[test]
    fn the_first_of_repeated_parameters_wins() {
        let query = QueryString::parse("a=1&a=2&b&c=x%20y+z&=q").unwrap();
        assert_eq!(query.get("a"), Some("1"));
        assert_eq!(query.get("b"), Some(""));
        assert_eq!(query.get("c"), Some("x y z"));
        assert_eq!(query.get("d"), None);
    }

    #[test]
    fn a_percent_sign_in_a_query_need_not_be_encoded() {
        let query = QueryString::parse("search=100%&%=1&x=%4x%41").unwrap();
        let values = ["search", "%", "x"].map(|name| query.get(name));
        assert_eq!(values, [Some("100%"), Some("1"), Some("%4xA")]);
    }
}
