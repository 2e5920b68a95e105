//! User search (XEP-0055). COMPAT(openfire): the form matches that of Openfire's search plugin.

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_service::search::{Condition, Field, UserSearch, fields};
use hearth_service::users::lookup::SearchTerms;
use hearth_state::State;
use hearth_state::users::User;
use hearth_xml::Element;
use hearth_xml::forms::{Submitted, field_with_options, parse_bool};
use hearth_xml::ns;

use crate::foundations::disco_info::{identity, info};
use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::rsm::RsmRequest;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The service's name in service discovery.
pub(crate) const NAME: &str = "User Search";
/// The maximum number of users in one response.
const LISTED_MAX: usize = 100;
/// The maximum length of a search term, in bytes.
const MAX_TERM_BYTES: usize = 200;
/// The form field that holds the search term.
const TERM_FIELD: &str = "search";
const HELP: &str =
    "Enter any part of a name to search for users. An asterisk (*) matches all users.";

/// The search fields for clients without data forms, and the user fields that each one matches.
const LEGACY_FIELDS: [(&str, &[Field]); 4] = [
    ("first", &[Field::Name]),
    ("last", &[Field::Name]),
    ("nick", &[Field::Username, Field::Name]),
    ("email", &[Field::Email]),
];
/// The result fields for clients without data forms.
const LEGACY_COLUMNS: [(&str, Option<Field>); 4] = [
    ("first", Some(Field::Name)),
    ("last", None),
    ("nick", Some(Field::Username)),
    ("email", Some(Field::Email)),
];

pub(crate) fn service_info() -> Element {
    let identity = identity("directory", "user").with_attr("name", NAME);
    let features = [
        ns::DISCO_INFO,
        ns::DISCO_ITEMS,
        ns::PING,
        ns::SEARCH,
        ns::RSM,
    ];
    info([identity], &features)
}

impl IqRequest<'_> {
    pub(crate) async fn search(&self) -> IqResult {
        self.require_target(&[IqTarget::Search])?;
        let service = self.session.service();
        if !self.is_set {
            return Ok(Some(search_form(&service.local())));
        }
        let has_form = self.payload.child("x", ns::DATA).is_some();
        let conditions = match has_form {
            true => parse_form(self.payload)?,
            false => parse_legacy_fields(self.payload)?,
        };
        if conditions.is_empty() {
            let error = StanzaError::new(StanzaCondition::NotAcceptable);
            return Err(error.with_text("no search terms were given"));
        }
        let request = SearchRequest {
            search: UserSearch {
                by: self.session.jid.bare.clone(),
                conditions,
            },
            rsm: RsmRequest::of(self.payload)?,
            domain: service.domain().clone(),
            has_form,
        };
        let found = service
            .search
            .run(move |state| request.execute(state))
            .await;
        found?.map(Some)
    }
}

/// The search form, for clients with and without data forms.
fn search_form(state: &State) -> Element {
    let about = |name, text| Element::new(name, ns::DATA).with_text(text);
    let required = Element::new("required", ns::DATA);
    let switches = fields(state).into_iter().map(Field::as_str);
    let form = Element::new("x", ns::DATA)
        .with_attr("type", "form")
        .with_child(about("title", NAME))
        .with_child(about("instructions", HELP))
        .with_child(field_with_options(
            "FORM_TYPE",
            "hidden",
            "",
            &[ns::SEARCH],
            &[],
        ))
        .with_child(
            field_with_options(TERM_FIELD, "text-single", "Search", &[], &[]).with_child(required),
        )
        .with_children(switches.map(|name| field_with_options(name, "boolean", name, &["1"], &[])));
    Element::new("query", ns::SEARCH)
        .with_child(Element::new("instructions", ns::SEARCH).with_text(HELP))
        .with_children(LEGACY_FIELDS.map(|(name, _)| Element::new(name, ns::SEARCH)))
        .with_child(form)
}

/// Parses a submitted data form. Omitted fields take the form's default value.
fn parse_form(query: &Element) -> Result<Vec<Condition>, StanzaError> {
    let form = Submitted::within(query).ok_or(StanzaCondition::BadRequest)?;
    let mut fields = Vec::new();
    for field in Field::ALL {
        let value = form.first(field.as_str());
        if value.map_or(Ok(true), |value| parse_bool(&value))? {
            fields.push(field);
        }
    }
    let text = form.first(TERM_FIELD).into_iter();
    text.map(|text| condition(&fields, &text)).collect()
}

/// Parses the request of a client without data forms.
fn parse_legacy_fields(query: &Element) -> Result<Vec<Condition>, StanzaError> {
    let conditions = LEGACY_FIELDS.iter().filter_map(|(name, fields)| {
        let text = query.child(name, ns::SEARCH)?.text();
        (!text.trim().is_empty()).then(|| condition(fields, &text))
    });
    conditions.collect()
}

fn condition(fields: &[Field], text: &str) -> Result<Condition, StanzaError> {
    if text.len() > MAX_TERM_BYTES {
        let error = StanzaError::new(StanzaCondition::NotAcceptable);
        return Err(error.with_text(format!(
            "the search string is longer than {MAX_TERM_BYTES} bytes"
        )));
    }
    Ok(Condition {
        fields: fields.to_vec(),
        words: SearchTerms::new(&text.replace('*', " ")),
    })
}

/// A parsed search request.
struct SearchRequest {
    search: UserSearch,
    rsm: RsmRequest,
    domain: Domain,
    has_form: bool,
}

impl SearchRequest {
    fn execute(&self, state: &State) -> Result<Element, StanzaError> {
        let found = self.search.run(state);
        let found = found.map(|(name, user)| (name.clone(), user));
        let name = |id: &str| Localpart::parse(id).ok();
        let page = self.rsm.page(found, LISTED_MAX, name)?;
        let (searchable, search) = (fields(state), page.items.iter());
        let search = search.map(|(name, user)| (name, &***user));
        let query = Element::new("query", ns::SEARCH);
        let query = match self.has_form {
            true => query.with_child(self.table(&searchable, search)),
            false => {
                query.with_children(search.map(|(name, user)| self.item(&searchable, name, user)))
            }
        };
        let is_paged = self.rsm != RsmRequest::default() || page.is_partial();
        let set = is_paged.then(|| page.set(ToString::to_string));
        Ok(query.with_children(set))
    }

    fn jid(&self, name: &Localpart) -> BareJid {
        BareJid::new(Some(name), &self.domain)
    }

    fn table<'f>(
        &self,
        searchable: &[Field],
        search: impl Iterator<Item = (&'f Localpart, &'f User)>,
    ) -> Element {
        let columns = searchable.iter().map(|field| field.as_str());
        let columns = columns.map(|name| field_with_options(name, "text-single", name, &[], &[]));
        let columns = Element::new("reported", ns::DATA)
            .with_child(field_with_options("jid", "jid-single", "JID", &[], &[]))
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
                .with_children(searchable.iter().map(known))
        };
        Element::new("x", ns::DATA)
            .with_attr("type", "result")
            .with_child(field_with_options(
                "FORM_TYPE",
                "hidden",
                "",
                &[ns::SEARCH],
                &[],
            ))
            .with_child(columns)
            .with_children(search.map(row))
    }

    /// One result, for a client without data forms.
    fn item(&self, searchable: &[Field], name: &Localpart, user: &User) -> Element {
        let cells = LEGACY_COLUMNS.iter().map(|(column, field)| {
            let known = field.filter(|field| searchable.contains(field));
            let text = known.and_then(|field| field.of(name, user));
            Element::new(column, ns::SEARCH).with_text(text.unwrap_or_default())
        });
        Element::new("item", ns::SEARCH)
            .with_attr("jid", self.jid(name).as_str())
            .with_children(cells)
    }
}
