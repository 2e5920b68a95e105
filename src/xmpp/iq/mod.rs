//! Dispatches IQ requests to their handlers (RFC 6120 §8.2.3).
//!
//! Every request gets a prompt response, which is an error if no handler exists, because clients
//! may block until it arrives.
//!
//! ```text
//! server_info   ping, software version and entity time
//! ```
//!
//! The other handlers are in the module of their protocol. The crate documentation says how to add
//! one.

mod server_info;

use hearth_base::jid::{BareJid, Jid};
use hearth_service::ServiceError;
use hearth_service::pubsub::access::{is_pep_enabled, service as pubsub_service};
use hearth_service::rosters::visibility::may_see_account;
use hearth_service::search::user_search_service;
use hearth_state::Refusal;
use hearth_state::blocks::StanzaKind;
use hearth_state::pubsub::Host;
use hearth_state::quotas::{Quota, QuotaExceeded};
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText, result};

use super::blocking::check_recipient;
use super::delivery::outbox::Outgoing;
pub use super::mam::ArchiveRequest;
use super::pubsub;
use super::session::Session;
pub use super::vcard::vcard_of;
use crate::stanza_error::{StanzaCondition, StanzaError};

/// The result of an IQ handler: the payload of the response, if any.
pub type IqResult = Result<Option<Element>, StanzaError>;

/// An IQ request, as passed to a handler.
pub struct IqRequest<'r> {
    pub session: &'r Session,
    pub is_set: bool,
    /// The stanza's only child element.
    pub payload: &'r Element,
    pub to: IqTarget,
}

/// The recipient of a request.
#[derive(Debug, PartialEq, Eq)]
pub enum IqTarget {
    Server,
    /// The client's own account.
    Account,
    /// Another account, which need not exist.
    Other(BareJid),
    /// The PubSub service.
    PubSub,
    /// The HTTP file upload service.
    Upload,
    /// The user search service.
    Search,
}

/// The requests that the PubSub service handles.
const PUBSUB_REQUESTS: [(&str, &str); 5] = [
    ("ping", ns::PING),
    ("query", ns::DISCO_INFO),
    ("query", ns::DISCO_ITEMS),
    ("pubsub", ns::PUBSUB),
    ("pubsub", ns::PUBSUB_OWNER),
];
/// The requests that the upload service handles.
const UPLOAD_REQUESTS: [(&str, &str); 4] = [
    ("ping", ns::PING),
    ("query", ns::DISCO_INFO),
    ("query", ns::DISCO_ITEMS),
    ("request", ns::UPLOAD),
];
/// The requests that the search service handles.
const SEARCH_REQUESTS: [(&str, &str); 4] = [
    ("ping", ns::PING),
    ("query", ns::DISCO_INFO),
    ("query", ns::DISCO_ITEMS),
    ("query", ns::SEARCH),
];

/// Handles an IQ stanza, or forwards it to another client. Results and errors get no response. The
/// only results that the server reads are those of its capability queries.
pub async fn handle_iq(session: &Session, stanza: &Element, to: Option<Jid>) -> Option<Element> {
    if let Some(to) = to.as_ref().filter(|to| is_client(session, to)) {
        return forward(session, stanza, to);
    }
    if matches!(stanza.attr("type"), Some("result" | "error")) {
        session.handle_caps_result(stanza);
        return None;
    }
    let outcome = respond(session, stanza, to).await;
    if stanza.attr("type") == Some("set") {
        session.server.wait_until_dispatched().await;
    }
    match outcome {
        Ok(payload) => result_response(session, stanza, payload),
        Err(error) => error.reply_to(stanza),
    }
}

/// Builds the result of a request. A MAM result is queued in the outbox instead, because it must
/// follow the messages of its page.
pub fn result_response(
    session: &Session,
    stanza: &Element,
    payload: Option<Element>,
) -> Option<Element> {
    let is_page = payload.as_ref().is_some_and(|one| one.is("fin", ns::MAM));
    let reply = result(stanza).with_children(payload);
    if !is_page {
        return Some(reply);
    }
    let reply = StanzaText::addressed(&reply);
    session.client.outbox.push(Outgoing::new(reply.into()));
    None
}

/// Whether this is the full JID of a client of this server.
fn is_client(session: &Session, to: &Jid) -> bool {
    to.resource.is_some() && to.bare.local_user(session.service().domain()).is_some()
}

fn forward(session: &Session, stanza: &Element, to: &Jid) -> Option<Element> {
    let from = session.jid.to_string();
    let forwarded = stanza.clone().with_attr("from", from);
    let state = session.service().local();
    let is_request = matches!(stanza.attr("type"), Some("get" | "set"));
    // Last activity is only available to those who may see the user's presence (XEP-0012 §4).
    let is_about_activity = is_request && stanza.child("query", ns::LAST_ACTIVITY).is_some();
    if is_about_activity && !may_see_account(&state, &session.jid.bare, &to.bare) {
        return StanzaError::new(StanzaCondition::Forbidden).reply_to(stanza);
    }
    if is_request && let Err(error) = check_recipient(session, to) {
        return error.reply_to(stanza);
    }
    let is_allowed = state.privacy_allows(to, &session.jid, StanzaKind::Iq);
    if is_allowed && session.server.deliver_to(&state, to, &forwarded) {
        return None;
    }
    StanzaError::new(StanzaCondition::ServiceUnavailable).reply_to(stanza)
}

async fn respond(session: &Session, stanza: &Element, to: Option<Jid>) -> IqResult {
    let is_set = match stanza.attr("type") {
        Some("set") => true,
        Some("get") => false,
        _ => return Err(StanzaCondition::BadRequest.into()),
    };
    let mut children = stanza.children();
    let (Some(payload), None, Some(_)) = (children.next(), children.next(), stanza.attr("id"))
    else {
        return Err(StanzaCondition::BadRequest.into());
    };
    let request = IqRequest {
        session,
        is_set,
        payload,
        to: addressee(session, stanza, to)?,
    };
    request.dispatch().await
}

fn addressee(
    session: &Session,
    stanza: &Element,
    to: Option<Jid>,
) -> Result<IqTarget, StanzaError> {
    if stanza.attr("to").is_none() {
        return Ok(IqTarget::Account);
    }
    let to = to.ok_or(StanzaCondition::JidMalformed)?;
    if to.domain() != session.service().domain().as_str() {
        let service = service_at(session, &to);
        return service.ok_or_else(|| StanzaCondition::RemoteServerNotFound.into());
    }
    match (to.node(), &to.resource) {
        (None, None) => Ok(IqTarget::Server),
        (Some(_), None) if to.bare == session.jid.bare => Ok(IqTarget::Account),
        (Some(_), None) => {
            // The server answers on behalf of the account, so its default list applies.
            let state = session.service().local();
            match state.privacy_allows(&to, &session.jid, StanzaKind::Iq) {
                true => Ok(IqTarget::Other(to.bare)),
                false => Err(StanzaCondition::ServiceUnavailable.into()),
            }
        }
        (_, Some(_)) => Err(StanzaCondition::ServiceUnavailable.into()),
    }
}

/// The service at this JID.
fn service_at(session: &Session, to: &Jid) -> Option<IqTarget> {
    let (state, domain) = (session.service().local(), session.service().domain());
    let services = [
        (pubsub_service(&state, domain), IqTarget::PubSub),
        (session.server.file_service(), IqTarget::Upload),
        (
            super::http_upload::openfire_alias(session),
            IqTarget::Upload,
        ),
        (user_search_service(&state, domain), IqTarget::Search),
    ];
    let is_match = |service: Option<BareJid>| service.map(Jid::from).as_ref() == Some(to);
    let mut services = services.into_iter();
    services.find_map(|(service, to)| is_match(service).then_some(to))
}

impl IqRequest<'_> {
    async fn dispatch(&self) -> IqResult {
        let name = (self.payload.name(), self.payload.namespace());
        let is_known = match self.to {
            IqTarget::PubSub => PUBSUB_REQUESTS.contains(&name),
            IqTarget::Upload => UPLOAD_REQUESTS.contains(&name),
            IqTarget::Search => SEARCH_REQUESTS.contains(&name),
            _ => true,
        };
        if !is_known {
            return unknown();
        }
        match name {
            ("ping", ns::PING) => self.ping(),
            ("query", ns::VERSION) => self.version(),
            ("time", ns::TIME) => self.time(),
            ("query", ns::LAST_ACTIVITY) => self.last_activity(),
            ("query", ns::DISCO_INFO) => self.disco_info(),
            ("query", ns::DISCO_ITEMS) => self.disco_items(),
            ("session", ns::SESSION) if self.is_set => Ok(None),
            ("vCard", ns::VCARD) => self.vcard().await,
            ("vcard", ns::VCARD4) => match self.host() {
                Some(host) => {
                    pubsub::handle_vcard4_iq(self.session, host, self.payload, self.is_set).await
                }
                None => unknown(),
            },
            ("query", ns::PRIVATE) => self.private().await,
            ("query", ns::MAM) => self.archive().await,
            ("metadata", ns::MAM) => self.archive_metadata().await,
            ("prefs", ns::MAM) => self.archive_preferences(),
            ("query", ns::ROSTER) => self.roster().await,
            ("sharedgroup", ns::SHARED_GROUPS) => self.shared_groups(),
            ("query", ns::PRIVACY) => self.privacy().await,
            ("blocklist", ns::BLOCKING) => self.blocklist(),
            ("block", ns::BLOCKING) => self.block().await,
            ("unblock", ns::BLOCKING) => self.unblock().await,
            ("enable", ns::CARBONS) => self.carbons(true).await,
            ("disable", ns::CARBONS) => self.carbons(false).await,
            ("query", ns::REGISTER) => self.register().await,
            ("command", ns::COMMANDS) => self.command().await,
            ("request", ns::UPLOAD) => self.slot(),
            ("query", ns::SEARCH) => self.search().await,
            ("services", ns::EXTDISCO) => self.relays(),
            ("credentials", ns::EXTDISCO) => self.relay_login(),
            ("pubsub", ns::PUBSUB | ns::PUBSUB_OWNER) => match self.host() {
                Some(host) => {
                    pubsub::handle_iq(self.session, host, self.payload, self.is_set).await
                }
                None => unknown(),
            },
            _ => unknown(),
        }
    }

    /// The PubSub host that the request addresses: the service or a PEP account.
    pub fn host(&self) -> Option<Host> {
        let service = self.session.service();
        let name = match &self.to {
            IqTarget::PubSub => return Some(Host::Service),
            IqTarget::Account => Some(self.session.user.clone()),
            IqTarget::Other(other) => other.local_user(service.domain()),
            IqTarget::Server | IqTarget::Upload | IqTarget::Search => None,
        };
        let name = name.filter(|_| is_pep_enabled(&service.local()));
        name.map(Host::Account)
    }

    /// Enables or disables message carbons (XEP-0280).
    async fn carbons(&self, is_enabled: bool) -> IqResult {
        self.require_target(&[IqTarget::Account])?;
        if !self.is_set {
            return Err(StanzaCondition::BadRequest.into());
        }
        let (jid, serial) = (self.session.jid.clone(), self.session.serial);
        self.session
            .service()
            .set_carbons(jid, serial, is_enabled)
            .await?;
        Ok(None)
    }

    /// Rejects a `set` on a read-only resource.
    pub fn require_get(&self) -> Result<(), StanzaError> {
        match self.is_set {
            true => Err(StanzaCondition::NotAllowed.into()),
            false => Ok(()),
        }
    }

    /// Rejects a request that is not addressed to one of these recipients.
    pub fn require_target(&self, to: &[IqTarget]) -> Result<(), StanzaError> {
        match to.contains(&self.to) {
            true => Ok(()),
            false => Err(StanzaCondition::ServiceUnavailable.into()),
        }
    }
}

fn unknown() -> IqResult {
    Err(StanzaCondition::ServiceUnavailable.into())
}

/// Maps a service error to a stanza error.
impl From<ServiceError> for StanzaError {
    fn from(error: ServiceError) -> Self {
        let condition = match &error {
            ServiceError::Refused(refusal) => return refusal_error(refusal),
            ServiceError::Invalid(invalid) => {
                let error = Self::new(StanzaCondition::NotAcceptable);
                return error.with_text(invalid.to_string());
            }
            ServiceError::OverBudget(over) => {
                return Self::new(StanzaCondition::PolicyViolation).with_text(over.to_string());
            }
            ServiceError::TooLarge => StanzaCondition::PolicyViolation,
            ServiceError::Unavailable(_)
            | ServiceError::Temporary(_)
            | ServiceError::Overloaded => StanzaCondition::ResourceConstraint,
            ServiceError::Internal(reason) => {
                tracing::error!(%reason, "an XMPP request failed");
                StanzaCondition::InternalServerError
            }
        };
        condition.into()
    }
}

/// Waiting helps only with the daily quota. The others need data to be deleted.
fn over_quota(exceeded: &QuotaExceeded) -> StanzaError {
    let error = match exceeded.quota {
        Quota::MessageBytes => StanzaError::new(StanzaCondition::ResourceConstraint),
        _ => StanzaError::new(StanzaCondition::PolicyViolation),
    };
    error.with_text(exceeded.to_string())
}

fn refusal_error(refusal: &Refusal) -> StanzaError {
    let condition = match refusal {
        Refusal::PubSub(fault) => return (*fault).into(),
        Refusal::UserNotFound(_) | Refusal::SessionNotFound(_) | Refusal::ContactNotFound(_) => {
            StanzaCondition::ItemNotFound
        }
        Refusal::QuotaExceeded(exceeded) => return over_quota(exceeded),
        Refusal::PrivacyListNotFound(_) => StanzaCondition::ItemNotFound,
        Refusal::UserExists(_) | Refusal::PrivacyListInUse(_) => StanzaCondition::Conflict,
        Refusal::TooMany(_) | Refusal::RosterFull(_) => StanzaCondition::ResourceConstraint,
        // MUC errors: XEP-0045 §7.2, §8 and §9.
        Refusal::RoomNotFound(_) | Refusal::ServiceNotFound(_) => StanzaCondition::ItemNotFound,
        Refusal::Banned | Refusal::NoVoice | Refusal::NotPrivileged => StanzaCondition::Forbidden,
        Refusal::MembersOnly => StanzaCondition::RegistrationRequired,
        Refusal::WrongPassword => StanzaCondition::NotAuthorized,
        Refusal::NicknameTaken(_) | Refusal::OwnBan | Refusal::LastOwner => {
            StanzaCondition::Conflict
        }
        Refusal::RoomFull => StanzaCondition::ServiceUnavailable,
        Refusal::NotAnOccupant | Refusal::NicknameFixed => StanzaCondition::NotAcceptable,
        _ => StanzaCondition::NotAllowed,
    };
    StanzaError::new(condition).with_text(refusal.to_string())
}
