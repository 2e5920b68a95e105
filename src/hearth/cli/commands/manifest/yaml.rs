//! Parses YAML, and so JSON, into nodes that know their line.
//!
//! A scalar stays text until a schema says what it should be. So `no` and `007` are valid names.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use granit_parser::{Event, Parser, ScalarStyle, ScanError, Span};
use hearth_service::patch::{json_type, member_schema};
use serde_json::Value;

/// How much a file's aliases may stand for, roughly in bytes. Each level of them can multiply it.
const ALIASED_BYTES_MAX: usize = 128 << 20;
const NODE_BYTES: usize = 32;

pub(super) struct Node {
    pub line: usize,
    pub content: Content,
    /// Its size with all aliases expanded.
    bytes: usize,
}

pub(super) enum Content {
    Null,
    Scalar { text: String, is_plain: bool },
    List(Vec<Rc<Node>>),
    Map(Vec<Member>),
}

#[derive(Clone)]
pub(super) struct Member {
    pub key: String,
    pub line: usize,
    pub value: Rc<Node>,
}

pub(super) struct SyntaxError {
    pub line: usize,
    pub message: String,
}

impl From<ScanError> for SyntaxError {
    fn from(error: ScanError) -> Self {
        Self::at(error.marker().line(), error.info())
    }
}

impl SyntaxError {
    fn at(line: usize, message: impl Into<String>) -> Self {
        Self {
            line,
            message: message.into(),
        }
    }
}

/// The documents of a file.
pub(super) fn parse(text: &str) -> Result<Vec<Rc<Node>>, SyntaxError> {
    let mut builder = Builder {
        events: Parser::new_from_str(text),
        anchors: HashMap::new(),
        aliased_bytes: 0,
    };

    let mut documents = Vec::new();
    while let Some((event, span)) = builder.events.next().transpose()? {
        if event.is_node() {
            documents.push(builder.node(event, span)?);
        }
    }
    Ok(documents)
}

/// The parser limits the depth of the nesting, and so of the recursion.
struct Builder<I> {
    events: I,
    anchors: HashMap<usize, Rc<Node>>,
    aliased_bytes: usize,
}

impl<'t, I: Iterator<Item = Result<(Event<'t>, Span), ScanError>>> Builder<I> {
    fn node(&mut self, event: Event<'t>, span: Span) -> Result<Rc<Node>, SyntaxError> {
        let line = span.start.line();
        let is_string = event
            .tag()
            .is_some_and(|tag| tag.is_yaml_core_schema_tag("str"));
        if let Some(tag) = event.tag().filter(|_| !is_string) {
            return Err(SyntaxError::at(
                line,
                format!("the tag {} is not supported", tag.original()),
            ));
        }

        let anchor = event.anchor_id();
        let content = match event {
            Event::Alias { anchor_id, .. } => return self.alias(anchor_id, line),
            Event::Scalar { value, style, .. } => {
                let is_plain = matches!(style, ScalarStyle::Plain { .. }) && !is_string;
                match is_plain && ["", "~", "null", "Null", "NULL"].contains(&&*value) {
                    true => Content::Null,
                    false => Content::Scalar {
                        text: value.into_owned(),
                        is_plain,
                    },
                }
            }
            Event::SequenceStart { .. } => self.list()?,
            _ => self.map()?,
        };

        let node = Rc::new(Node {
            line,
            bytes: NODE_BYTES + content.bytes(),
            content,
        });
        self.anchors.extend(anchor.map(|id| (id, Rc::clone(&node))));
        Ok(node)
    }

    fn alias(&mut self, id: usize, line: usize) -> Result<Rc<Node>, SyntaxError> {
        let node = self
            .anchors
            .get(&id)
            .ok_or_else(|| SyntaxError::at(line, "an alias cannot be inside its own anchor"))?;

        self.aliased_bytes += node.bytes;
        match self.aliased_bytes > ALIASED_BYTES_MAX {
            true => Err(SyntaxError::at(line, "the aliases stand for too much data")),
            false => Ok(Rc::clone(node)),
        }
    }

    /// The start of the next node, or `None` at the end of the enclosing collection.
    fn next_child(&mut self) -> Result<Option<(Event<'t>, Span)>, SyntaxError> {
        Ok(self
            .events
            .next()
            .transpose()?
            .filter(|(event, _)| event.is_node()))
    }

    fn list(&mut self) -> Result<Content, SyntaxError> {
        let mut items = Vec::new();
        while let Some((event, span)) = self.next_child()? {
            items.push(self.node(event, span)?);
        }
        Ok(Content::List(items))
    }

    fn map(&mut self) -> Result<Content, SyntaxError> {
        let mut members = Vec::new();
        let mut inherited = Vec::new();
        let mut keys = HashSet::new();

        while let Some((event, span)) = self.next_child()? {
            let line = span.start.line();
            let (key, style) = event
                .scalar()
                .ok_or_else(|| SyntaxError::at(line, "a key must be a name"))?;
            let (event, span) = self
                .next_child()?
                .ok_or_else(|| SyntaxError::at(line, "the value is missing"))?;

            // YAML reads it as null, but it is what remains when the last entry is commented out.
            if is_empty(&event, span) {
                let message = format!(
                    "{key:?} has no value; write {{}} or [] for no entries, or null to remove a value"
                );
                return Err(SyntaxError::at(line, message));
            }
            let value = self.node(event, span)?;

            if key == "<<" && matches!(style, ScalarStyle::Plain { .. }) {
                inherited.extend(value.merged_members().ok_or_else(|| {
                    SyntaxError::at(line, "<< needs a mapping, or a list of them")
                })?);
            } else if keys.insert(key.to_owned()) {
                members.push(Member {
                    key: key.to_owned(),
                    line,
                    value,
                });
            } else {
                return Err(SyntaxError::at(line, format!("{key:?} occurs twice")));
            }
        }

        members.extend(
            inherited
                .into_iter()
                .filter(|member| keys.insert(member.key.clone())),
        );
        Ok(Content::Map(members))
    }
}

impl Content {
    fn bytes(&self) -> usize {
        match self {
            Self::Null => 0,
            Self::Scalar { text, .. } => text.len(),
            Self::List(items) => items.iter().map(|item| item.bytes).sum(),
            Self::Map(members) => members
                .iter()
                .map(|member| member.key.len() + member.value.bytes)
                .sum(),
        }
    }
}

impl Node {
    /// What a merge key with this value adds, the winning members first.
    fn merged_members(&self) -> Option<Vec<Member>> {
        match &self.content {
            Content::Map(members) => Some(members.clone()),
            Content::List(items) => {
                let all = items
                    .iter()
                    .map(|item| item.members().map(<[Member]>::to_vec));
                Some(all.collect::<Option<Vec<_>>>()?.concat())
            }
            _ => None,
        }
    }

    pub(super) fn members(&self) -> Option<&[Member]> {
        match &self.content {
            Content::Map(members) => Some(members),
            _ => None,
        }
    }

    /// The line of the member at `path`, or of the last one on the way that exists.
    pub(super) fn line_of(&self, path: &[String]) -> Option<usize> {
        let (name, rest) = path.split_first()?;
        let member = self.members()?.iter().find(|member| member.key == *name)?;
        member.value.line_of(rest).or(Some(member.line))
    }

    /// Its JSON, with the types that `schema` expects where a plain scalar can have them.
    pub(super) fn to_json(&self, schema: &Value) -> Value {
        match &self.content {
            Content::Null => Value::Null,
            Content::Scalar { text, is_plain } => {
                let typed = match json_type(schema) {
                    "boolean" => boolean(text).map(Value::from),
                    // YAML 1.1 reads a number with a leading zero as octal.
                    "integer" => text
                        .parse::<u64>()
                        .ok()
                        .filter(|number| number.to_string() == *text)
                        .map(Value::from),
                    _ => None,
                };
                typed
                    .filter(|_| *is_plain)
                    .unwrap_or_else(|| text.as_str().into())
            }
            Content::List(items) => items
                .iter()
                .map(|item| item.to_json(&schema["items"]))
                .collect(),
            Content::Map(members) => {
                let entry = |member: &Member| {
                    let schema = member_schema(schema, &member.key).unwrap_or(&Value::Null);
                    (member.key.clone(), member.value.to_json(schema))
                };
                members.iter().map(entry).collect()
            }
        }
    }
}

/// The parser reports an omitted value as a plain scalar that takes no space in the file.
fn is_empty(event: &Event, span: Span) -> bool {
    let is_plain = |(_, style)| matches!(style, ScalarStyle::Plain { .. });
    event
        .scalar()
        .is_some_and(|scalar| is_plain(scalar) && (scalar.0.is_empty() || span.is_empty()))
}

fn boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" => Some(true),
        "false" | "no" | "off" => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(text: &str, schema: &Value) -> Result<Value, String> {
        let documents =
            parse(text).map_err(|error| format!("{}: {}", error.line, error.message))?;
        Ok(documents[0].to_json(schema))
    }

    #[test]
    fn the_schema_decides_the_type_of_a_plain_scalar() {
        let schema =
            json!({"properties": {"flag": {"type": "boolean"}, "count": {"type": "integer"}}});
        let read = read("flag: no\ncount: 7\nno: no\n007: 007\nnull: 1.10", &schema);

        assert_eq!(
            read,
            Ok(json!({"flag": false, "count": 7, "no": "no", "007": "007", "null": "1.10"}))
        );
    }

    #[test]
    fn a_merge_key_adds_the_members_that_are_missing() {
        let read = read(
            "a: &base {x: one, y: two}\nb:\n  y: own\n  <<: *base",
            &Value::Null,
        );
        assert_eq!(
            read.map(|all| all["b"].clone()),
            Ok(json!({"x": "one", "y": "own"}))
        );
    }

    #[test]
    fn a_repeated_key_is_an_error() {
        assert_eq!(
            read("a: 1\nb: 2\na: 3", &Value::Null),
            Err(r#"3: "a" occurs twice"#.into())
        );
    }

    #[test]
    fn an_omitted_value_is_an_error_but_null_is_not() {
        for text in [
            "a:\n# b: c\nd: e",
            "a:",
            "a: # none",
            "{a: , d: e}",
            "{a}",
            "a: &x\nd: e",
        ] {
            assert!(
                read(text, &Value::Null)
                    .is_err_and(|error| error.starts_with(r#"1: "a" has no value"#)),
                "{text}"
            );
        }
        assert_eq!(
            read("a: null\nb: ~\nc: ''", &Value::Null),
            Ok(json!({"a": null, "b": null, "c": ""}))
        );
    }

    #[test]
    fn aliases_cannot_exhaust_the_memory() {
        let level = |n: usize| format!("a{n}: &a{n} [{}]\n", format!("*a{}, ", n - 1).repeat(10));
        let text = format!("a0: &a0 x\n{}", String::from_iter((1..20).map(level)));

        assert!(read(&text, &Value::Null).is_err_and(|error| error.contains("too much data")));
    }

    #[test]
    fn every_written_string_is_read_back() {
        let texts = [
            "no",
            "007",
            "null",
            "~",
            "",
            " a",
            "a ",
            "a: b",
            "a:",
            "a #b",
            "- a",
            "<<",
            "*a",
            "@spam.example",
            "1e3",
            "a,b",
            "group:Night Shift",
            "é😀",
            "a\nb\t\"\\",
            "\u{7f}\u{85}\u{2028}\u{feff}",
        ];
        let value = Value::from_iter(texts.map(|text| (text, json!([text, {text: text}]))));

        assert_eq!(
            read(&hearth_rest::yaml::write(&value), &Value::Null),
            Ok(value)
        );
    }

    #[test]
    fn json_may_have_tabs_and_surrogate_pairs() {
        let read = read(
            "{\n\t\"a\":\"\\ud83d\\ude00\\/\",\n\t\"b\": [\n\t\tnull\n\t]\n}",
            &Value::Null,
        );
        assert_eq!(read, Ok(json!({"a": "😀/", "b": [null]})));
    }
}
