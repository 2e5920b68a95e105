//! The profile fields that both vcard-temp (XEP-0054) and vCard4 (RFC 6351) can express.
//!
//! The mapping follows the appendix of XEP-0292.

use hearth_xml::{Element, ns};

/// How a field is written in the two formats.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Mapping {
    /// The vCard4 property.
    name: &'static str,
    /// The vcard-temp element.
    legacy: &'static str,
    shape: Shape,
    /// Values of the vCard4 parameter `type`, each with its vcard-temp flag.
    types: Pairs,
}

/// vCard4 names with their vcard-temp names.
type Pairs = &'static [(&'static str, &'static str)];

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Shape {
    /// One value, which vcard-temp has in the named child or else as the element's own text.
    Single(ValueType, Option<&'static str>),
    /// A fixed list of components.
    Structured(Pairs),
    Coordinates,
    Keywords,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ValueType {
    Text,
    Uri,
    Date,
    Phone,
    Jid,
}

const NAME: Pairs = &[
    ("surname", "FAMILY"),
    ("given", "GIVEN"),
    ("additional", "MIDDLE"),
    ("prefix", "PREFIX"),
    ("suffix", "SUFFIX"),
];
const ADDRESS: Pairs = &[
    ("pobox", "POBOX"),
    ("ext", "EXTADD"),
    ("street", "STREET"),
    ("locality", "LOCALITY"),
    ("region", "REGION"),
    ("code", "PCODE"),
    ("country", "CTRY"),
];
const LOCATIONS: Pairs = &[("home", "HOME"), ("work", "WORK")];
const PHONE_TYPES: Pairs = &[
    ("home", "HOME"),
    ("work", "WORK"),
    VOICE,
    ("fax", "FAX"),
    ("pager", "PAGER"),
    ("cell", "CELL"),
    ("video", "VIDEO"),
];
const VOICE: (&str, &str) = ("voice", "VOICE");
const TEXT: Shape = Shape::Single(ValueType::Text, None);

#[rustfmt::skip]
static MAPPINGS: [Mapping; 17] = [
    mapping("fn", "FN", TEXT, &[]),
    mapping("n", "N", Shape::Structured(NAME), &[]),
    mapping("nickname", "NICKNAME", TEXT, &[]),
    mapping("bday", "BDAY", Shape::Single(ValueType::Date, None), &[]),
    mapping("adr", "ADR", Shape::Structured(ADDRESS), LOCATIONS),
    mapping("tel", "TEL", Shape::Single(ValueType::Phone, Some("NUMBER")), PHONE_TYPES),
    mapping("email", "EMAIL", Shape::Single(ValueType::Text, Some("USERID")), LOCATIONS),
    mapping("impp", "JABBERID", Shape::Single(ValueType::Jid, None), &[]),
    mapping("tz", "TZ", TEXT, &[]),
    mapping("geo", "GEO", Shape::Coordinates, &[]),
    mapping("title", "TITLE", TEXT, &[]),
    mapping("role", "ROLE", TEXT, &[]),
    mapping("org", "ORG", Shape::Single(ValueType::Text, Some("ORGNAME")), &[]),
    mapping("categories", "CATEGORIES", Shape::Keywords, &[]),
    mapping("note", "DESC", TEXT, &[]),
    mapping("url", "URL", Shape::Single(ValueType::Uri, None), &[]),
    mapping("key", "KEY", Shape::Single(ValueType::Text, Some("CRED")), &[]),
];

const fn mapping(name: &'static str, legacy: &'static str, shape: Shape, types: Pairs) -> Mapping {
    Mapping {
        name,
        legacy,
        shape,
        types,
    }
}

/// One field, independent of its format. Equal fields can differ in what only one format expresses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Field {
    mapping: &'static Mapping,
    values: Vec<String>,
    types: Vec<(&'static str, &'static str)>,
    is_preferred: bool,
}

/// The vCard4 property that a child of a vcard-temp document maps to, even if it is empty.
pub(crate) fn property_name(legacy: &Element) -> Option<&'static str> {
    legacy_mapping(legacy).map(|mapping| mapping.name)
}

fn legacy_mapping(element: &Element) -> Option<&'static Mapping> {
    // The API and LDAP templates also accept documents without a namespace.
    if ![ns::VCARD, ns::CLIENT, ""].contains(&element.namespace()) {
        return None;
    }
    // vcard-temp has two elements for notes. Most clients show DESC.
    let name = match element.name() {
        "NOTE" => "DESC",
        name => name,
    };
    MAPPINGS.iter().find(|mapping| mapping.legacy == name)
}

impl Field {
    /// Reads a child of a vcard-temp document. `None` if it is empty or has no mapping.
    pub(crate) fn from_legacy(element: &Element) -> Option<Self> {
        let mapping = legacy_mapping(element)?;
        let values = match mapping.shape {
            Shape::Single(_, child) => {
                let child = child.and_then(|name| named(element, name).next());
                vec![text(child.unwrap_or(element))]
            }
            Shape::Structured(parts) => parts.iter().map(|part| joined(element, part.1)).collect(),
            Shape::Coordinates => vec![joined(element, "LAT"), joined(element, "LON")],
            Shape::Keywords => texts(element, "KEYWORD"),
        };
        let has_flag = |name| named(element, name).next().is_some();
        let types = mapping.types.iter().filter(|(_, flag)| has_flag(*flag));
        Self::new(mapping, values, types.copied().collect(), has_flag("PREF"))
    }

    /// Reads a vCard4 property. `None` if it is empty or has no mapping.
    pub(crate) fn from_vcard4(property: &Element) -> Option<Self> {
        let mut mappings = MAPPINGS.iter();
        let mapping = mappings.find(|mapping| property.is(mapping.name, ns::VCARD4))?;
        let value = || property.children().find(|one| one.name() != "parameters");
        let values = match mapping.shape {
            Shape::Single(kind, _) => vec![kind.read(value()?)?],
            Shape::Structured(parts) => parts.iter().map(|part| joined(property, part.0)).collect(),
            Shape::Coordinates => {
                let uri = text(value()?);
                let mut numbers = uri.strip_prefix("geo:")?.split([',', ';']);
                vec![numbers.next()?.trim().into(), numbers.next()?.trim().into()]
            }
            Shape::Keywords => texts(property, "text"),
        };
        let parameter = |name: &str, value: &str| {
            let parameter = property.child("parameters", ns::VCARD4);
            let parameter = parameter.and_then(|all| all.child(name, ns::VCARD4));
            let mut values = parameter.into_iter().flat_map(Element::children);
            values.any(|one| text(one).eq_ignore_ascii_case(value))
        };
        let types = mapping.types.iter().copied();
        let types = types.filter(|(name, _)| parameter("type", name)).collect();
        Self::new(mapping, values, types, parameter("pref", "1"))
    }

    fn new(
        mapping: &'static Mapping,
        values: Vec<String>,
        mut types: Vec<(&'static str, &'static str)>,
        is_preferred: bool,
    ) -> Option<Self> {
        // The default type of a telephone number (RFC 6350 §6.4.1).
        if mapping.name == "tel" && types.iter().all(|one| LOCATIONS.contains(one)) {
            types.push(VOICE);
        }
        values
            .iter()
            .any(|value| !value.is_empty())
            .then_some(Self {
                mapping,
                values,
                types,
                is_preferred: is_preferred && !mapping.types.is_empty(),
            })
    }

    /// The name of the vCard4 property.
    pub(crate) fn name(&self) -> &'static str {
        self.mapping.name
    }

    /// Whether vcard-temp clients expect at most one such field.
    pub(crate) fn is_singular(&self) -> bool {
        matches!(self.name(), "fn" | "n" | "bday")
    }

    pub(crate) fn to_legacy(&self) -> Element {
        let empty = |name| Element::new(name, ns::VCARD);
        let leaf = |(name, value): (&'static str, &String)| empty(name).with_text(value);
        let flags = self.types.iter().map(|(_, flag)| *flag);
        let flags = flags
            .chain((self.name() == "email").then_some("INTERNET"))
            .chain(self.is_preferred.then_some("PREF"));
        let element = empty(self.mapping.legacy).with_children(flags.map(empty));
        let names = match self.mapping.shape {
            Shape::Single(_, None) => return element.with_text(self.values.concat()),
            Shape::Single(_, Some(child)) => vec![child],
            Shape::Structured(parts) => parts.iter().map(|part| part.1).collect(),
            Shape::Coordinates => vec!["LAT", "LON"],
            Shape::Keywords => vec!["KEYWORD"; self.values.len()],
        };
        let parts = names.into_iter().zip(&self.values);
        element.with_children(parts.filter(|(_, value)| !value.is_empty()).map(leaf))
    }

    pub(crate) fn to_vcard4(&self) -> Element {
        let values: Vec<Element> = match self.mapping.shape {
            Shape::Single(kind, _) => vec![kind.write(&self.values.concat())],
            Shape::Structured(parts) => {
                let parts = parts.iter().zip(&self.values);
                parts.map(|(part, value)| leaf(part.0, value)).collect()
            }
            Shape::Coordinates => vec![leaf("uri", &format!("geo:{}", self.values.join(",")))],
            Shape::Keywords => self.values.iter().map(|one| leaf("text", one)).collect(),
        };
        Element::new(self.name(), ns::VCARD4)
            .with_children(self.parameters())
            .with_children(values)
    }

    fn parameters(&self) -> Option<Element> {
        let new = |name| Element::new(name, ns::VCARD4);
        let mut parameters = Vec::new();
        if self.is_preferred {
            parameters.push(new("pref").with_child(leaf("integer", "1")));
        }
        if !self.types.is_empty() {
            let types = self.types.iter().map(|(name, _)| leaf("text", name));
            parameters.push(new("type").with_children(types));
        }
        (!parameters.is_empty()).then(|| new("parameters").with_children(parameters))
    }
}

impl ValueType {
    fn read(self, element: &Element) -> Option<String> {
        let value = text(element);
        let bare = match self {
            Self::Jid => value.strip_prefix("xmpp:")?,
            Self::Phone if element.name() == "uri" => value.strip_prefix("tel:").unwrap_or(&value),
            _ => &value,
        };
        Some(bare.trim().to_owned())
    }

    /// Values that are not valid as a date or a URI are written as text.
    fn write(self, value: &str) -> Element {
        let is_numeric = |text: &str| text.bytes().all(|c| c.is_ascii_digit() || c == b'-');
        match self {
            Self::Uri => leaf("uri", value),
            Self::Jid => leaf("uri", &format!("xmpp:{value}")),
            Self::Date if is_numeric(value) => leaf("date", value),
            Self::Phone if value.strip_prefix('+').is_some_and(is_numeric) => {
                leaf("uri", &format!("tel:{value}"))
            }
            Self::Text | Self::Date | Self::Phone => leaf("text", value),
        }
    }
}

fn leaf(name: &'static str, value: &str) -> Element {
    Element::new(name, ns::VCARD4).with_text(value)
}

fn named<'e>(parent: &'e Element, name: &'static str) -> impl Iterator<Item = &'e Element> {
    parent.children().filter(move |child| child.name() == name)
}

fn text(element: &Element) -> String {
    element.text().trim().to_owned()
}

fn texts(parent: &Element, name: &'static str) -> Vec<String> {
    let all = named(parent, name).map(text);
    all.filter(|value| !value.is_empty()).collect()
}

/// vCard4 can repeat a component, such as a second given name.
fn joined(parent: &Element, name: &'static str) -> String {
    texts(parent, name).join(" ")
}
