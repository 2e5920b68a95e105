//! Dispatches IQ requests to their handlers (RFC 6120 §8.2.3).
//!
//! Every request gets a prompt response, which is an error if no handler exists, because clients
//! may block until it arrives.

use hearth_base::jid::Jid;
use hearth_service::domains::DomainOwner;
use hearth_service::rosters::visibility::may_see_account;
use hearth_state::blocks::StanzaKind;
use hearth_xml::{Element, ns};

use crate::foundations::iq::{IqRequest, IqResult, IqTarget, PublicRequest, result_response};
use crate::foundations::sender::Sender;
use crate::foundations::session::Session;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::blocking::check_recipient;
use crate::protocols::pubsub;
use crate::protocols::vcard::vcard_of;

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

/// Handles an IQ stanza, or forwards it. `session` is the sender's, if that is a local client.
///
/// Results and errors get no response. The only results that the server reads here are those of its
/// capability queries.
pub(crate) async fn handle_iq(
    (sender, session): (&Sender, Option<&Session>),
    stanza: &Element,
    to: Option<Jid>,
    owner: DomainOwner,
) -> Option<Element> {
    if let Some(to) = to.as_ref().filter(|to| is_forwarded(to, owner)) {
        return forward(sender, stanza, to, owner);
    }
    if matches!(stanza.attr("type"), Some("result" | "error")) {
        session?.handle_caps_result(stanza);
        return None;
    }

    let outcome = respond((sender, session), stanza, to, owner).await;
    if stanza.attr("type") == Some("set") {
        // The response must not overtake the events of the change that the request has made.
        sender.server.node.wait_until_dispatched().await;
    }

    match outcome {
        Ok(payload) => result_response(sender, stanza, payload),
        Err(error) => error.reply_to(stanza),
    }
}

/// Whether somebody other than this server answers the requests to a JID.
fn is_forwarded(to: &Jid, owner: DomainOwner) -> bool {
    match owner {
        DomainOwner::Accounts => to.resource.is_some() && to.bare.has_node(),
        DomainOwner::Component | DomainOwner::Remote => true,
        _ => false,
    }
}

fn forward(sender: &Sender, stanza: &Element, to: &Jid, owner: DomainOwner) -> Option<Element> {
    let from = sender.jid.to_string();
    let forwarded = stanza.clone().with_attr("from", from);
    let state = sender.service().local();
    let is_request = matches!(stanza.attr("type"), Some("get" | "set"));

    // Last activity is only available to those who may see the user's presence (XEP-0012 §4).
    let is_about_activity = is_request && stanza.child("query", ns::LAST_ACTIVITY).is_some();
    if is_about_activity
        && owner == DomainOwner::Accounts
        && !may_see_account(
            &state,
            sender.service().domain(),
            &sender.jid.bare,
            &to.bare,
        )
    {
        return StanzaError::new(StanzaCondition::Forbidden).reply_to(stanza);
    }
    if is_request && let Err(error) = check_recipient(sender, to) {
        return error.reply_to(stanza);
    }

    let is_allowed =
        state.privacy_allows(sender.service().domain(), to, &sender.jid, StanzaKind::Iq);
    let routed = match is_allowed {
        true => sender.server.router.route(&state, to, &forwarded),
        false => Err(StanzaCondition::ServiceUnavailable.into()),
    };
    routed.err()?.reply_to(stanza)
}

async fn respond(
    (sender, session): (&Sender, Option<&Session>),
    stanza: &Element,
    to: Option<Jid>,
    owner: DomainOwner,
) -> IqResult {
    let is_set = match stanza.attr("type") {
        Some("set") => true,
        Some("get") => false,
        _ => return Err(StanzaCondition::BadRequest.into()),
    };

    // A request has an id and exactly one child (RFC 6120 §8.2.3).
    let mut children = stanza.children();
    let (Some(payload), None) = (children.next(), children.next()) else {
        return Err(StanzaCondition::BadRequest.into());
    };
    if stanza.attr("id").is_none() {
        return Err(StanzaCondition::BadRequest.into());
    }

    let public = PublicRequest {
        sender,
        session,
        is_set,
        payload,
        to: addressee(sender, stanza, to, owner)?,
    };
    if !public.is_known_to_target() {
        return unknown();
    }

    match session {
        Some(session) => IqRequest { session, public }.dispatch().await,
        None => public.dispatch().await,
    }
}

fn addressee(
    sender: &Sender,
    stanza: &Element,
    to: Option<Jid>,
    owner: DomainOwner,
) -> Result<IqTarget, StanzaError> {
    if stanza.attr("to").is_none() {
        return Ok(IqTarget::Account);
    }

    let to = to.ok_or(StanzaCondition::JidMalformed)?;
    match (to.bare.has_node(), &to.resource) {
        (false, None) => match owner {
            DomainOwner::Accounts => Ok(IqTarget::Server),
            DomainOwner::PubSub => Ok(IqTarget::PubSub),
            DomainOwner::Upload
                if crate::protocols::http_upload::file_service(&sender.server).is_some() =>
            {
                Ok(IqTarget::Upload)
            }
            DomainOwner::Search => Ok(IqTarget::Search),
            _ => Err(StanzaCondition::ServiceUnavailable.into()),
        },
        _ if owner != DomainOwner::Accounts => Err(StanzaCondition::ServiceUnavailable.into()),
        (true, None) if to.bare == sender.jid.bare => Ok(IqTarget::Account),
        (true, None) => {
            // The server answers on behalf of the account, so its default list applies.
            let state = sender.service().local();
            match state.privacy_allows(sender.service().domain(), &to, &sender.jid, StanzaKind::Iq)
            {
                true => Ok(IqTarget::Other(to.bare)),
                false => Err(StanzaCondition::ServiceUnavailable.into()),
            }
        }
        (_, Some(_)) => Err(StanzaCondition::ServiceUnavailable.into()),
    }
}

impl PublicRequest<'_> {
    fn name(&self) -> (&str, &str) {
        (self.payload.name(), self.payload.namespace())
    }

    fn is_known_to_target(&self) -> bool {
        match self.to {
            IqTarget::PubSub => PUBSUB_REQUESTS.contains(&self.name()),
            IqTarget::Upload => UPLOAD_REQUESTS.contains(&self.name()),
            IqTarget::Search => SEARCH_REQUESTS.contains(&self.name()),
            _ => true,
        }
    }

    /// The requests that need no session. `foreign/access.rs` says which of them other domains may send.
    async fn dispatch(&self) -> IqResult {
        let host = || self.host().ok_or(StanzaCondition::ServiceUnavailable);
        match (self.name(), &self.to) {
            (("ping", ns::PING), _) => self.ping(),
            (("query", ns::VERSION), _) => self.version(),
            (("time", ns::TIME), _) => self.time(),
            (("request", ns::UPLOAD), _) => self.slot(),
            (("query", ns::LAST_ACTIVITY), _) => self.last_activity(),
            (("query", ns::DISCO_INFO), _) => self.disco_info(),
            (("query", ns::DISCO_ITEMS), _) => self.disco_items(),
            (("vCard", ns::VCARD), IqTarget::Other(owner)) if !self.is_set => {
                vcard_of(self.sender, &self.sender.service().local(), owner).await
            }
            (("vcard", ns::VCARD4), _) => pubsub::handle_vcard4_iq(self, host()?).await,
            (("pubsub", ns::PUBSUB | ns::PUBSUB_OWNER), _) => {
                pubsub::handle_iq(self, host()?).await
            }
            _ => unknown(),
        }
    }
}

impl IqRequest<'_> {
    async fn dispatch(&self) -> IqResult {
        match self.name() {
            ("session", ns::SESSION) if self.is_set => Ok(None),
            ("vCard", ns::VCARD) => self.vcard().await,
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
            ("query", ns::SEARCH) => self.search().await,
            ("services", ns::EXTDISCO) => self.relays(),
            ("credentials", ns::EXTDISCO) => self.relay_login(),
            ("enable", ns::PUSH) => self.enable_push().await,
            ("disable", ns::PUSH) => self.disable_push().await,
            _ => self.public.dispatch().await,
        }
    }
}

fn unknown() -> IqResult {
    Err(StanzaCondition::ServiceUnavailable.into())
}
