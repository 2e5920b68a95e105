//! Data forms (XEP-0004): building forms and reading submissions.

use super::{Element, ns};

/// The value of a boolean field is neither true nor false.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotABoolean;

/// The hidden field that identifies the kind of form (XEP-0068).
pub const FORM_TYPE: &str = "FORM_TYPE";

/// A field of a form.
#[derive(Clone, Copy, Debug)]
pub struct Field {
    pub name: &'static str,
    /// `text-single`, `jid-multi` and so on.
    pub kind: &'static str,
    pub label: &'static str,
    pub is_required: bool,
}

impl Field {
    fn element(&self) -> Element {
        let required = self.is_required.then(|| Element::new("required", ns::DATA));
        field(self.name, self.kind)
            .with_attr("label", self.label)
            .with_children(required)
    }
}

/// A form to be filled in. The first field is prefilled with `values`.
pub fn form(
    kind: &'static str,
    title: &'static str,
    fields: &[Field],
    values: Vec<String>,
) -> Element {
    let mut values = Some(values);
    let filled = fields.iter().map(|field| {
        let values = values.take().unwrap_or_default();
        field.element().with_children(values.into_iter().map(value))
    });
    empty("form", kind)
        .with_child(Element::new("title", ns::DATA).with_text(title))
        .with_children(filled)
}

/// The name of a field, its type, and its values.
pub type ResultField = (&'static str, &'static str, Vec<String>);

/// A form of type `result`.
pub fn result_form(kind: &'static str, fields: impl IntoIterator<Item = ResultField>) -> Element {
    let fields = fields
        .into_iter()
        .map(|(name, kind, values)| field(name, kind).with_children(values.into_iter().map(value)));
    empty("result", kind).with_children(fields)
}

/// A form of type `submit`, without field types. Empty values are omitted, and so are fields that
/// have no other.
pub fn submission(
    kind: &'static str,
    fields: impl IntoIterator<Item = (&'static str, Vec<String>)>,
) -> Element {
    let all = std::iter::once((FORM_TYPE, vec![kind.to_owned()])).chain(fields);
    let filled = all.filter_map(|(name, mut values)| {
        values.retain(|text| !text.is_empty());
        let field = Element::new("field", ns::DATA).with_attr("var", name);
        (!values.is_empty()).then(|| field.with_children(values.into_iter().map(value)))
    });
    Element::new("x", ns::DATA)
        .with_attr("type", "submit")
        .with_children(filled)
}

fn empty(form: &'static str, kind: &'static str) -> Element {
    let hidden = field(FORM_TYPE, "hidden").with_child(value(kind.into()));
    Element::new("x", ns::DATA)
        .with_attr("type", form)
        .with_child(hidden)
}

fn field(name: &'static str, kind: &'static str) -> Element {
    Element::new("field", ns::DATA)
        .with_attr("var", name)
        .with_attr("type", kind)
}

/// A field with its current values and its options.
pub fn field_with_options(
    name: &str,
    kind: &str,
    label: &str,
    values: &[&str],
    options: &[&str],
) -> Element {
    let value = |text: &&str| Element::new("value", ns::DATA).with_text(*text);
    let option = |text: &&str| {
        Element::new("option", ns::DATA)
            .with_attr("label", *text)
            .with_child(value(text))
    };
    Element::new("field", ns::DATA)
        .with_attr("var", name)
        .with_attr("type", kind)
        .with_attr("label", label)
        .with_children(values.iter().map(value))
        .with_children(options.iter().map(option))
}

/// Parses a boolean field value.
pub fn parse_bool(value: &str) -> Result<bool, NotABoolean> {
    match value.trim() {
        "1" | "true" => Ok(true),
        "0" | "false" => Ok(false),
        _ => Err(NotABoolean),
    }
}

fn value(text: String) -> Element {
    Element::new("value", ns::DATA).with_text(text)
}

/// A submitted form.
#[derive(Clone, Copy, Debug)]
pub struct Submitted<'f>(&'f Element);

impl<'f> Submitted<'f> {
    /// The form in `element`, if it is of type `submit`.
    pub fn within(element: &'f Element) -> Option<Self> {
        let form = element.child("x", ns::DATA)?;
        (form.attr("type") == Some("submit")).then_some(Self(form))
    }

    /// All values of a field that are not blank.
    pub fn all(&self, name: &str) -> Vec<String> {
        let is_match =
            |field: &&Element| field.name() == "field" && field.attr("var") == Some(name);
        let values = self
            .0
            .children()
            .filter(is_match)
            .flat_map(Element::children);
        let texts = values.map(|value| value.text().into_owned());
        texts.filter(|text| !text.trim().is_empty()).collect()
    }

    /// The names of all fields.
    pub fn names(&self) -> impl Iterator<Item = &'f str> {
        let fields = self.0.children().filter(|child| child.name() == "field");
        fields.filter_map(|field| field.attr("var"))
    }

    /// The name of each field except `FORM_TYPE`, with its values that are not blank.
    pub fn fields(&self) -> impl Iterator<Item = (&'f str, Vec<String>)> {
        let names = self.names().filter(|name| *name != FORM_TYPE);
        names.map(move |name| (name, self.all(name)))
    }

    /// The first value of a field.
    pub fn first(&self, name: &str) -> Option<String> {
        self.all(name).into_iter().next()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn submitted_values_are_read_by_name() {
        let field = |name, values: &[&str]| {
            let values = values.iter().map(|text| value((*text).into()));
            super::field(name, "text-multi").with_children(values)
        };
        let form = Element::new("x", ns::DATA)
            .with_attr("type", "submit")
            .with_child(field("a", &["1", " ", "2"]))
            .with_child(field("b", &[]));
        let command = Element::new("command", ns::COMMANDS).with_child(form);
        let submitted = Submitted::within(&command).unwrap();
        assert_eq!(submitted.all("a"), ["1", "2"]);
        assert_eq!(
            (submitted.first("a").as_deref(), submitted.first("b")),
            (Some("1"), None)
        );
    }

    #[test]
    fn a_submission_has_only_the_fields_with_values() {
        let fields = [("a", vec!["1".to_owned()]), ("b", vec![String::new()])];
        let form = submission("k", fields);
        assert_eq!(
            form.to_string(),
            "<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>k</value></field>\
             <field var='a'><value>1</value></field></x>"
        );
        let command = Element::new("command", ns::COMMANDS).with_child(form);
        let submitted = Submitted::within(&command).unwrap();
        let read: Vec<_> = submitted.fields().collect();
        assert_eq!(read, [("a", vec!["1".to_owned()])]);
    }

    #[test]
    fn a_form_that_is_not_submitted_is_ignored() {
        let command =
            Element::new("command", ns::COMMANDS).with_child(form("k", "t", &[], Vec::new()));
        assert!(Submitted::within(&command).is_none());
    }
}
