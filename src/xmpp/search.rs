//! User search (XEP-0055). COMPAT(openfire): the form matches that of Openfire's search plugin.

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_service::search::{Condition, Field, PeopleSearch, fields};
use hearth_service::users::lookup::Words;
use hearth_state::State;
use hearth_state::users::User;
use hearth_xml::Element;
use hearth_xml::forms::{Submitted, is_true, offer};
use hearth_xml::ns;

use super::iq::{Answer, Request, To};
use crate::caps::{identity, info};
use crate::rsm::Wanted;
use crate::stanza_error::{StanzaCondition, StanzaError};

/// The service's name in service discovery.
pub const NAME: &str = "User Search";
/// The maximum number of users in one response.
const LISTED_MAX: usize = 100;
/// The maximum length of a search term, in bytes.
const TEXT_MAX: usize = 200;
/// The form field that holds the search term.
const TEXT: &str = "search";
const HELP: &str = "Any part of a name finds somebody. An asterisk finds everybody.";

/// The search fields for clients without data forms, and the user fields that each one matches.
const SIMPLE: [(&str, &[Field]); 4] = [
    ("first", &[Field::Name]),
    ("last", &[Field::Name]),
    ("nick", &[Field::Username, Field::Name]),
    ("email", &[Field::Email]),
];
/// The result fields for clients without data forms.
const COLUMNS: [(&str, Option<Field>); 4] = [
    ("first", Some(Field::Name)),
    ("last", None),
    ("nick", Some(Field::Username)),
    ("email", Some(Field::Email)),
];

pub fn service_info() -> Element {
    let identity = identity("directory", "user").with_attr("name", NAME);
    let features = [
        ns::DISCO_INFO,
        ns::DISCO_ITEMS,
        ns::PING,
        ns::SEARCH,
        ns::PAGES,
    ];
    info([identity], &features)
}

impl Request<'_> {
    pub async fn search(&self) -> Answer {
        self.only_to(&[To::Search])?;
        let service = self.session.service();
        if !self.is_set {
            return Ok(Some(offered(&service.local())));
        }
        let has_form = self.payload.child("x", ns::DATA).is_some();
        let conditions = match has_form {
            true => filled_in(self.payload)?,
            false => simple(self.payload)?,
        };
        if conditions.is_empty() {
            let error = StanzaError::new(StanzaCondition::NotAcceptable);
            return Err(error.with_text("say what to search for"));
        }
        let asked = Asked {
            people: PeopleSearch {
                by: self.session.jid.bare.clone(),
                conditions,
            },
            part: Wanted::of(self.payload)?,
            domain: service.domain().clone(),
            has_form,
        };
        let found = service.run_search(move |state| asked.answer(state)).await;
        found?.map(Some)
    }
}

/// The search form, for clients with and without data forms.
fn offered(state: &State) -> Element {
    let about = |name, text| Element::new(name, ns::DATA).with_text(text);
    let required = Element::new("required", ns::DATA);
    let switches = fields(state).into_iter().map(Field::as_str);
    let form = Element::new("x", ns::DATA)
        .with_attr("type", "form")
        .with_child(about("title", NAME))
        .with_child(about("instructions", HELP))
        .with_child(offer("FORM_TYPE", "hidden", "", &[ns::SEARCH], &[]))
        .with_child(offer(TEXT, "text-single", "Search", &[], &[]).with_child(required))
        .with_children(switches.map(|name| offer(name, "boolean", name, &["1"], &[])));
    Element::new("query", ns::SEARCH)
        .with_child(Element::new("instructions", ns::SEARCH).with_text(HELP))
        .with_children(SIMPLE.map(|(name, _)| Element::new(name, ns::SEARCH)))
        .with_child(form)
}

/// Parses a submitted data form. Omitted fields take the form's default value.
fn filled_in(query: &Element) -> Result<Vec<Condition>, StanzaError> {
    let form = Submitted::within(query).ok_or(StanzaCondition::BadRequest)?;
    let mut fields = Vec::new();
    for field in Field::ALL {
        let value = form.first(field.as_str());
        if value.map_or(Ok(true), |value| is_true(&value))? {
            fields.push(field);
        }
    }
    let text = form.first(TEXT).into_iter();
    text.map(|text| condition(&fields, &text)).collect()
}

/// Parses the request of a client without data forms.
fn simple(query: &Element) -> Result<Vec<Condition>, StanzaError> {
    let given = SIMPLE.iter().filter_map(|(name, fields)| {
        let text = query.child(name, ns::SEARCH)?.text();
        (!text.trim().is_empty()).then(|| condition(fields, &text))
    });
    given.collect()
}

fn condition(fields: &[Field], text: &str) -> Result<Condition, StanzaError> {
    if text.len() > TEXT_MAX {
        let error = StanzaError::new(StanzaCondition::NotAcceptable);
        return Err(error.with_text(format!("a search has {TEXT_MAX} bytes at most")));
    }
    Ok(Condition {
        fields: fields.to_vec(),
        words: Words::new(&text.replace('*', " ")),
    })
}

/// A parsed search request.
struct Asked {
    people: PeopleSearch,
    part: Wanted,
    domain: Domain,
    has_form: bool,
}

impl Asked {
    fn answer(&self, state: &State) -> Result<Element, StanzaError> {
        let found = self.people.run(state);
        let found = found.map(|(name, user)| (name.clone(), user));
        let name = |id: &str| Localpart::parse(id).ok();
        let page = self.part.page(found, LISTED_MAX, name)?;
        let (open, people) = (fields(state), page.items.iter());
        let people = people.map(|(name, user)| (name, &***user));
        let query = Element::new("query", ns::SEARCH);
        let query = match self.has_form {
            true => query.with_child(self.table(&open, people)),
            false => query.with_children(people.map(|(name, user)| self.item(&open, name, user))),
        };
        let is_part = self.part != Wanted::default() || page.is_part();
        let set = is_part.then(|| page.set(ToString::to_string));
        Ok(query.with_children(set))
    }

    fn jid(&self, name: &Localpart) -> BareJid {
        BareJid::new(Some(name), &self.domain)
    }

    fn table<'f>(
        &self,
        open: &[Field],
        people: impl Iterator<Item = (&'f Localpart, &'f User)>,
    ) -> Element {
        let columns = open.iter().map(|field| field.as_str());
        let columns = columns.map(|name| offer(name, "text-single", name, &[], &[]));
        let columns = Element::new("reported", ns::DATA)
            .with_child(offer("jid", "jid-single", "JID", &[], &[]))
            .with_children(columns);
        let cell = |column: &str, text: &str| {
            let value = Element::new("value", ns::DATA).with_text(text);
            let cell = Element::new("field", ns::DATA).with_attr("var", column);
            cell.with_child(value)
        };
        let row = |(name, user): (&Localpart, &User)| {
            let known = |field: &Field| {
                let text = field.of(name, user).unwrap_or_default();
                cell(field.as_str(), text)
            };
            Element::new("item", ns::DATA)
                .with_child(cell("jid", self.jid(name).as_str()))
                .with_children(open.iter().map(known))
        };
        Element::new("x", ns::DATA)
            .with_attr("type", "result")
            .with_child(offer("FORM_TYPE", "hidden", "", &[ns::SEARCH], &[]))
            .with_child(columns)
            .with_children(people.map(row))
    }

    /// One result, for a client without data forms.
    fn item(&self, open: &[Field], name: &Localpart, user: &User) -> Element {
        let cells = COLUMNS.iter().map(|(column, field)| {
            let known = field.filter(|field| open.contains(field));
            let text = known.and_then(|field| field.of(name, user));
            Element::new(column, ns::SEARCH).with_text(text.unwrap_or_default())
        });
        Element::new("item", ns::SEARCH)
            .with_attr("jid", self.jid(name).as_str())
            .with_children(cells)
    }
}
