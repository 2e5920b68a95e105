//! Keyword search for rooms (XEP-0433, Extended Channel Search).

use std::cmp::Reverse;

use hearth_base::jid::Jid;
use hearth_service::search::RoomSearch;
use hearth_service::users::lookup::SearchTerms;
use hearth_state::State;
use hearth_state::rooms::Room;
use hearth_xml::Element;
use hearth_xml::forms::{Submitted, field_with_options, parse_bool};
use hearth_xml::ns;

use super::is_open;
use crate::foundations::iq::IqResult;
use crate::foundations::rsm::RsmRequest;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError, StanzaErrorType};

/// The maximum number of rooms in one response.
const MAX_RESULTS: usize = 100;
/// The maximum length of a search string, in bytes.
const TEXT_MAX: usize = 200;
/// How long a client should wait when too many searches are running, in seconds.
const RETRY_AFTER: u32 = 30;

/// The fields of the form.
const TEXT: &str = "q";
const ALL: &str = "all";
const IN_NAME: &str = "sinname";
const IN_DESCRIPTION: &str = "sindescription";
const IN_ADDRESS: &str = "sinaddress";
const TYPES: &str = "types";
const ORDER: &str = "key";
/// The sort keys, and the only supported service type.
const BY_OCCUPANTS: &str = "{urn:xmpp:channel-search:0:order}nusers";
const BY_ADDRESS: &str = "{urn:xmpp:channel-search:0:order}address";
const MUC: &str = "xep-0045";

/// A room's sort key: occupant count, descending (0 when sorting by address), then name.
type RoomSortKey<'p> = (Reverse<usize>, &'p str);

/// A parsed search form.
struct SearchQuery {
    rooms: RoomSearch,
    is_by_occupants: bool,
    /// False if the client asked only for service types other than MUC.
    wants_muc: bool,
}

/// Returns the search form, or the results for a submitted form.
pub(crate) async fn handle_iq(sender: &Sender, to: &Jid, request: &Element) -> IqResult {
    if to.bare.has_node() {
        return Err(StanzaCondition::ServiceUnavailable.into());
    }
    if request.child("x", ns::DATA).is_none() {
        return Ok(Some(form()));
    }
    let form = Submitted::within(request).ok_or(StanzaCondition::BadRequest)?;
    let (query, wanted) = (parse_form(form)?, RsmRequest::of(request)?);
    let service = to.domain().to_owned();
    let search = move |state: &State| query.page(state, &service, &wanted);
    let found = sender.service().search.run(search).await;
    found
        .map_err(|error| with_retry_after(error.into()))?
        .map(Some)
}

/// Adds `retry-after` to a resource-constraint error.
fn with_retry_after(error: StanzaError) -> StanzaError {
    match error.condition {
        StanzaCondition::ResourceConstraint => {
            let limit = Element::new("rate-limit", ns::ROOM_SEARCH_ERRORS);
            error.with_detail(limit.with_attr("retry-after", RETRY_AFTER.to_string()))
        }
        _ => error,
    }
}

fn form() -> Element {
    let switch = |name, label| field_with_options(name, "boolean", label, &[], &[]);
    let fields = [
        field_with_options("FORM_TYPE", "hidden", "", &[ns::ROOM_SEARCH_FORM], &[]),
        field_with_options(TEXT, "text-single", "Search terms", &[], &[]),
        switch(ALL, "List all rooms"),
        switch(IN_NAME, "Search in names only"),
        switch(IN_DESCRIPTION, "Search in descriptions only"),
        switch(IN_ADDRESS, "Search in addresses only"),
        field_with_options(TYPES, "list-multi", "Service types", &[MUC], &[MUC]),
        field_with_options(
            ORDER,
            "list-single",
            "Sort order",
            &[BY_OCCUPANTS],
            &[BY_OCCUPANTS, BY_ADDRESS],
        ),
    ];
    let form = Element::new("x", ns::DATA).with_attr("type", "form");
    Element::new("search", ns::ROOM_SEARCH).with_child(form.with_children(fields))
}

/// Parses a search form. If no fields to search in are selected, all are searched.
fn parse_form(form: Submitted) -> Result<SearchQuery, StanzaError> {
    let has = |name| {
        form.first(name)
            .map_or(Ok(false), |value| parse_bool(&value))
    };
    let (text, wants_all) = (form.first(TEXT), has(ALL)?);
    match &text {
        Some(_) if wants_all => return Err(conflict()),
        None if !wants_all => {
            let error = search_error(StanzaCondition::BadRequest, "no-search-conditions");
            let error = error.with_type(StanzaErrorType::Cancel);
            return Err(error.with_text("no search terms were given"));
        }
        Some(text) if text.len() > TEXT_MAX => {
            let error = search_error(StanzaCondition::BadRequest, "invalid-search-terms");
            return Err(
                error.with_text(format!("the search string is longer than {TEXT_MAX} bytes"))
            );
        }
        _ => {}
    }
    let is_by_occupants = match form.first(ORDER).as_deref() {
        None | Some(BY_OCCUPANTS) => true,
        Some(BY_ADDRESS) => false,
        Some(_) => {
            let error = search_error(StanzaCondition::FeatureNotImplemented, "invalid-sort-key");
            return Err(error.with_type(StanzaErrorType::Modify));
        }
    };
    let types = form.all(TYPES);
    let chosen = [has(IN_NAME)?, has(IN_DESCRIPTION)?, has(IN_ADDRESS)?];
    let [in_name, in_description, in_address] = match chosen {
        [false, false, false] => [true; 3],
        chosen => chosen,
    };
    Ok(SearchQuery {
        rooms: RoomSearch {
            words: SearchTerms::new(&text.unwrap_or_default()),
            in_name,
            in_description,
            in_address,
        },
        is_by_occupants,
        wants_muc: types.is_empty() || types.iter().any(|one| one == MUC),
    })
}

fn search_error(condition: StanzaCondition, detail: &'static str) -> StanzaError {
    StanzaError::new(condition).with_detail(Element::new(detail, ns::ROOM_SEARCH_ERRORS))
}

/// The error for a form that sets both `q` and `all`.
fn conflict() -> StanzaError {
    let names = [ALL, TEXT].map(|name| Element::new("var", ns::ROOM_SEARCH_ERRORS).with_text(name));
    let detail = Element::new("conflicting-fields", ns::ROOM_SEARCH_ERRORS).with_children(names);
    StanzaError::new(StanzaCondition::BadRequest)
        .with_detail(detail)
        .with_text("the fields q and all cannot be combined")
}

impl SearchQuery {
    fn page(
        &self,
        state: &State,
        service: &str,
        wanted: &RsmRequest,
    ) -> Result<Element, StanzaError> {
        let found = self.wants_muc.then(|| self.rooms.run(state, service));
        let found = found.into_iter().flatten().map(|(name, room)| {
            let rank = match self.is_by_occupants {
                true => room.iter().count(),
                false => 0,
            };
            ((Reverse(rank), name.as_str()), room)
        });
        let page = wanted.page(found, MAX_RESULTS, parse_sort_key)?;
        let items = page.items.iter();
        let items = items.map(|((_, name), room)| item(&format!("{name}@{service}"), name, room));
        Ok(Element::new("result", ns::ROOM_SEARCH)
            .with_children(items)
            .with_child(page.set(|(rank, name)| format!("{} {name}", rank.0))))
    }
}

/// Parses a result set id, as written by [`SearchQuery::page`].
fn parse_sort_key(id: &str) -> Option<RoomSortKey<'_>> {
    let (rank, name) = id.split_once(' ')?;
    Some((Reverse(rank.parse().ok()?), name))
}

fn item(address: &str, name: &str, room: &Room) -> Element {
    let settings = &room.settings;
    let text = |name, text: &str| Element::new(name, ns::ROOM_SEARCH).with_text(text);
    // COMPAT(openfire): the XEP has longer names for these two, which clients do not know.
    let anonymity = match settings.can_anyone_discover_jid {
        true => "none",
        false => "semi",
    };
    let description = settings.description.as_deref();
    let is_open = is_open(room).then(|| Element::new("is-open", ns::ROOM_SEARCH));
    Element::new("item", ns::ROOM_SEARCH)
        .with_attr("address", address)
        .with_child(text(
            "name",
            settings.natural_name.as_deref().unwrap_or(name),
        ))
        .with_children(description.map(|about| text("description", about)))
        .with_child(text("nusers", &room.iter().count().to_string()))
        .with_child(text("service-type", MUC))
        .with_child(text("anonymity-mode", anonymity))
        .with_children(is_open)
}
