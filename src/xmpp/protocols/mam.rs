//! Message archive management (MAM, XEP-0313) for users and rooms.
//!
//! The messages of a page are sent first, followed by the IQ result with the pagination cursors.

use std::sync::Arc;

use chrono::DateTime;
use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Jid};
use hearth_service::archive::{ArchiveError, ArchiveIds, Owner, PAGE_MAX, Page, Query, TextFilter};
use hearth_service::{Invalid, Service};
use hearth_state::messages::Archived;
use hearth_xml::forms::Submitted;
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText};

use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::rsm::{self, RsmRequest};
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The page size if the client requests none.
const DEFAULT_PAGE_SIZE: usize = 50;
/// The fields of a query, and their types.
const FIELDS: [(&str, &str); 7] = [
    ("with", "jid-single"),
    ("start", "text-single"),
    ("end", "text-single"),
    ("before-id", "text-single"),
    ("after-id", "text-single"),
    (IDS, "list-multi"),
    (TEXT, "text-single"),
];
/// Full-text search (XEP-0431).
const TEXT: &str = "{urn:xmpp:fulltext:0}fulltext";
const IDS: &str = "ids";
const FORM_TYPE: &str = "FORM_TYPE";

impl IqRequest<'_> {
    /// Handles a query, or a request for the query form.
    pub(crate) async fn archive(&self) -> IqResult {
        self.require_own_archive()?;
        self.own_archive().handle(self.is_set).await
    }

    /// The oldest and the newest message.
    pub(crate) async fn archive_metadata(&self) -> IqResult {
        self.require_own_archive()?;
        self.require_get()?;
        self.own_archive().metadata().await
    }

    /// Archiving preferences (XEP-0441): everything is archived, and that cannot be changed.
    pub(crate) fn archive_preferences(&self) -> IqResult {
        self.require_own_archive()?;
        let (policy, opposite) = match self.session.service().local().messages.archives_chats() {
            true => ("always", "never"),
            false => ("never", "always"),
        };
        let exceptions = self.payload.child(opposite, ns::MAM);
        let has_exceptions = exceptions.is_some_and(|list| list.children().next().is_some());
        if self.is_set && (self.payload.attr("default") != Some(policy) || has_exceptions) {
            return Err(StanzaCondition::NotAllowed.into());
        }
        let lists = ["always", "never"].map(|name| Element::new(name, ns::MAM));
        let preferences = Element::new("prefs", ns::MAM).with_attr("default", policy);
        Ok(Some(preferences.with_children(lists)))
    }

    fn require_own_archive(&self) -> Result<(), StanzaError> {
        match self.to {
            IqTarget::Account => Ok(()),
            IqTarget::Other(_) => Err(StanzaCondition::Forbidden.into()),
            IqTarget::Server | IqTarget::PubSub | IqTarget::Upload | IqTarget::Search => {
                Err(StanzaCondition::ServiceUnavailable.into())
            }
        }
    }

    fn own_archive(&self) -> ArchiveRequest<'_> {
        ArchiveRequest {
            sender: self.session,
            payload: self.payload,
            owner: Owner::User(self.session.user.clone()),
            address: &self.session.jid.bare,
            shows_senders: true,
        }
    }
}

/// A request to an archive that the client may read.
pub(crate) struct ArchiveRequest<'r> {
    pub sender: &'r Sender,
    pub payload: &'r Element,
    pub owner: Owner,
    /// The JID of the archive, which the results come from.
    pub address: &'r BareJid,
    /// Whether the client may see the real JIDs of a room's occupants.
    pub shows_senders: bool,
}

impl ArchiveRequest<'_> {
    pub(crate) async fn handle(self, is_set: bool) -> IqResult {
        if !is_set {
            return Ok(Some(Element::new("query", ns::MAM).with_child(form())));
        }
        let service = self.sender.service();
        let state = service.local();
        let ids = service.archive.ids(&state);
        let query = query(self.payload, &ids)?;
        let is_hidden = |with: &Jid| with.bare != *self.address && !self.shows_senders;
        if query.with.as_ref().is_some_and(is_hidden) {
            return Err(StanzaCondition::Forbidden.into());
        }
        let mut page = service.archive.page(self.owner.clone(), query).await??;
        // RSM can continue only from a message of the page.
        if page.messages.is_empty() && page.resume.is_some() {
            return Err(ArchiveError::TooMany.into());
        }
        // Read the state again: a message may have arrived since, and switched the archive to
        // opaque ids.
        let state = service.local();
        let ids = service.archive.ids(&state);
        let fin = fin(&page, &ids);
        if self.payload.child("flip-page", ns::MAM).is_some() {
            page.messages.reverse();
        }
        for (id, archived) in page.messages {
            let message = self.result(ids.of(id), &archived);
            let outgoing = Outgoing::to_client(Arc::new(message));
            self.sender.send(outgoing);
        }
        Ok(Some(fin))
    }

    pub(crate) async fn metadata(self) -> IqResult {
        metadata(self.sender.service(), self.owner).await.map(Some)
    }

    fn result(&self, id: String, archived: &Archived) -> StanzaText {
        let message = &archived.message;
        let (from, to) = (message.from.to_string(), message.to.to_string());
        let publisher = archived.publisher.as_ref();
        let occupant_id = publisher.map(|by| {
            crate::protocols::muc::occupant_id_of(self.sender.service(), self.address, &by.bare)
        });
        let real_jid = publisher
            .filter(|_| self.shows_senders)
            .map(real_jid_element);
        let more: Vec<Element> = occupant_id.into_iter().chain(real_jid).collect();
        // A room message has no `to`, because each occupant received it under their own JID.
        let to = matches!(self.owner, Owner::User(_)).then_some(&*to);
        let original = StanzaText::archived(&message.stanza, &from, to, &more);
        let delay = Element::new("delay", ns::DELAY).with_attr("stamp", archived.at.to_stamp());
        let forwarded = Element::new("forwarded", ns::FORWARD)
            .with_child(delay)
            .with_serialized(original.to_document());
        let result = Element::new("result", ns::MAM)
            .with_attr("id", id)
            .with_optional_attr("queryid", self.payload.attr("queryid"))
            .with_child(forwarded);
        let from = self.address.to_string();
        let message = Element::new("message", ns::CLIENT).with_attr("from", from);
        StanzaText::new(message.with_child(result))
    }
}

impl From<ArchiveError> for StanzaError {
    fn from(error: ArchiveError) -> Self {
        let condition = match &error {
            ArchiveError::Unknown => StanzaCondition::ItemNotFound,
            ArchiveError::TooMany => StanzaCondition::PolicyViolation,
            ArchiveError::IndexNotReady => StanzaCondition::ResourceConstraint,
            ArchiveError::Damaged(reason) => {
                tracing::error!(%reason, "cannot read a message archive");
                return StanzaCondition::InternalServerError.into();
            }
        };
        Self::new(condition).with_text(error.to_string())
    }
}

/// The oldest and the newest message of an archive.
pub(crate) async fn metadata(service: &Service, owner: Owner) -> Result<Element, StanzaError> {
    let ends = service.archive.bounds(owner).await??;
    let state = service.local();
    let ids = service.archive.ids(&state);
    let end = |name, (id, at): (u64, Timestamp)| {
        Element::new(name, ns::MAM)
            .with_attr("id", ids.of(id))
            .with_attr("timestamp", at.to_stamp())
    };
    let ends = ends.map(|(first, last)| [end("start", first), end("end", last)]);
    let metadata = Element::new("metadata", ns::MAM);
    Ok(metadata.with_children(ends.into_iter().flatten()))
}

/// The `<fin/>` that follows the last message of a page.
fn fin(page: &Page, ids: &ArchiveIds) -> Element {
    let id = |message: Option<&(u64, Archived)>| message.map(|(id, _)| ids.of(*id));
    let ends = id(page.messages.first()).zip(id(page.messages.last()));
    let count = page.count.map(|count| count.to_string());
    let count = count.map(|count| Element::new("count", ns::RSM).with_text(count));
    let complete = page.is_complete.then_some("true");
    Element::new("fin", ns::MAM)
        .with_optional_attr("complete", complete)
        .with_child(rsm::ends(ends).with_children(count))
}

fn form() -> Element {
    let field = |name, kind| {
        Element::new("field", ns::DATA)
            .with_attr("var", name)
            .with_attr("type", kind)
    };
    let value = Element::new("value", ns::DATA).with_text(ns::MAM);
    let fields = FIELDS.map(|(name, kind)| {
        // Any value is allowed, not only those of a list.
        let open = (name == IDS).then(|| {
            Element::new("validate", ns::VALIDATE)
                .with_attr("datatype", "xs:string")
                .with_child(Element::new("open", ns::VALIDATE))
        });
        field(name, kind).with_children(open)
    });
    Element::new("x", ns::DATA)
        .with_attr("type", "form")
        .with_child(field(FORM_TYPE, "hidden").with_child(value))
        .with_children(fields)
}

/// Parses a query, including its form and its RSM element.
fn query(element: &Element, known: &ArchiveIds) -> Result<Query, StanzaError> {
    let mut query = Query::default();
    if let Some(form) = Submitted::within(element) {
        apply_form(&mut query, form, known)?;
    }
    let rsm = RsmRequest::of(element)?;
    query.limit = rsm.max.unwrap_or(DEFAULT_PAGE_SIZE).min(PAGE_MAX);
    query.from_end = rsm.from_end;
    let (after, before) = (rsm.after, rsm.before);
    query
        .after
        .extend(after.map(|after| id(&after, known)).transpose()?);
    query
        .before
        .extend(before.map(|before| id(&before, known)).transpose()?);
    Ok(query)
}

fn apply_form(query: &mut Query, form: Submitted, known: &ArchiveIds) -> Result<(), StanzaError> {
    let is_known = |name: &str| name == FORM_TYPE || FIELDS.iter().any(|(known, _)| *known == name);
    if !form.names().all(is_known) {
        return Err(StanzaCondition::FeatureNotImplemented.into());
    }
    if form.first(FORM_TYPE).is_none_or(|kind| kind != ns::MAM) {
        return Err(StanzaCondition::BadRequest.into());
    }
    if let Some(with) = form.first("with") {
        let with = Jid::parse(&with).map_err(|_| StanzaCondition::JidMalformed)?;
        query.with = Some(with);
    }
    if let Some(text) = form.first(TEXT) {
        let bad = |error: Invalid| {
            StanzaError::new(StanzaCondition::BadRequest).with_text(error.to_string())
        };
        query.text = TextFilter::parse(&text).map_err(bad)?;
    }
    let time = |name| form.first(name).map(|text| time(&text)).transpose();
    (query.start, query.end) = (time("start")?, time("end")?);
    let ids = |name| form.all(name).iter().map(|text| id(text, known)).collect();
    let all: Result<Vec<u64>, StanzaError> = ids(IDS);
    (query.ids, query.after, query.before) = (all?, ids("after-id")?, ids("before-id")?);
    if query.ids.len() > PAGE_MAX {
        return Err(StanzaCondition::PolicyViolation.into());
    }
    Ok(())
}

/// Parses an XEP-0082 date and time.
fn time(text: &str) -> Result<Timestamp, StanzaError> {
    let time = DateTime::parse_from_rfc3339(text.trim());
    let time = time.map_err(|_| StanzaCondition::BadRequest)?;
    Ok(Timestamp(time.timestamp_millis()))
}

/// Resolves an archive id from the client to the message's number.
fn id(text: &str, known: &ArchiveIds) -> Result<u64, StanzaError> {
    let number = known.number(text);
    number.ok_or_else(|| ArchiveError::Unknown.into())
}

/// The element that names the real sender of an archived message (XEP-0313 §6.1.2).
fn real_jid_element(jid: &Jid) -> Element {
    let item = Element::new("item", ns::MUC_USER).with_attr("jid", jid.to_string());
    Element::new("x", ns::MUC_USER).with_child(item)
}
