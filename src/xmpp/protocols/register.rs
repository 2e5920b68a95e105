//! In-band registration and password change (XEP-0077). Disabled unless an administrator sets
//! Openfire's properties for it.

use hearth_base::addresses::ClientAddress;
use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_service::properties::{PASSWORD_CHANGE, REGISTRATION};
use hearth_service::users::Account;
use hearth_service::{Caller, Service};
use hearth_state::{Authority, State};
use hearth_xml::ns;
use hearth_xml::{Element, result};

use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::session::VIA;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// Whether registration or password change is enabled.
pub(crate) fn is_enabled(state: &State) -> bool {
    REGISTRATION.get(state) || PASSWORD_CHANGE.get(state)
}

/// The stream feature offered before authentication.
pub(crate) fn stream_feature(state: &State) -> Option<Element> {
    REGISTRATION
        .get(state)
        .then(|| Element::new("register", ns::REGISTER_FEATURE))
}

/// Handles a registration request from an unauthenticated client. `None` if the stanza is something
/// else.
pub(crate) async fn handle_pre_auth(
    service: &Service,
    address: ClientAddress,
    stanza: &Element,
) -> Option<Element> {
    let query = stanza.child("query", ns::REGISTER)?;
    if !stanza.is("iq", ns::CLIENT) || !REGISTRATION.get(&service.local()) {
        return None;
    }
    let created = match stanza.attr("type") {
        Some("get") => return Some(result(stanza).with_child(registration_form())),
        Some("set") => create(service, address, query).await,
        _ => Err(StanzaCondition::BadRequest.into()),
    };
    match created {
        Ok(()) => Some(result(stanza)),
        Err(error) => error.reply_to(stanza),
    }
}

fn registration_form() -> Element {
    let empty = |name| Element::new(name, ns::REGISTER);
    let text = "Choose a username and password to register with this server.";
    empty("query")
        .with_child(empty("instructions").with_text(text))
        .with_children(["username", "password"].map(empty))
}

async fn create(
    service: &Service,
    address: ClientAddress,
    query: &Element,
) -> Result<(), StanzaError> {
    let (username, password) = credentials(query)?;
    let caller = Caller {
        authority: Authority::Anonymous,
        ..Caller::new(&username, address, VIA)
    };
    let account = Account {
        username: Some(username),
        password: Some(password),
        email: text(query, "email"),
        name: text(query, "name"),
        properties: None,
    };
    Ok(service.users.create_users(&caller, vec![account]).await?)
}

fn text(query: &Element, name: &str) -> Option<String> {
    let text = query.child(name, ns::REGISTER)?.text().into_owned();
    Some(text).filter(|text| !text.is_empty())
}

fn credentials(query: &Element) -> Result<(String, Secret), StanzaError> {
    let submitted = text(query, "username").zip(text(query, "password"));
    let missing = || {
        let error = StanzaError::new(StanzaCondition::NotAcceptable);
        error.with_text("a username and a password are required")
    };
    let (username, password) = submitted.ok_or_else(missing)?;
    Ok((username, Secret::new(password)))
}

impl IqRequest<'_> {
    pub(crate) async fn register(&self) -> IqResult {
        self.require_target(&[IqTarget::Server, IqTarget::Account])?;
        let state = self.session.service().local();
        if !is_enabled(&state) {
            return Err(StanzaCondition::ServiceUnavailable.into());
        }
        let is_removal = self.payload.child("remove", ns::REGISTER).is_some();
        match (self.is_set, is_removal) {
            (false, _) => Ok(Some(self.registered())),
            (true, _) if !self.session.has_full_credentials() => {
                let error = StanzaError::new(StanzaCondition::NotAllowed);
                Err(error.with_text("log in with the account's password to change or delete it"))
            }
            (true, true) if REGISTRATION.get(&state) => self.remove().await,
            (true, false) if PASSWORD_CHANGE.get(&state) => self.change_password().await,
            _ => Err(StanzaCondition::NotAllowed.into()),
        }
    }

    fn registered(&self) -> Element {
        let empty = |name| Element::new(name, ns::REGISTER);
        empty("query")
            .with_child(empty("registered"))
            .with_child(empty("username").with_text(&*self.session.user))
            .with_child(empty("password"))
    }

    /// Users can only change their own password.
    async fn change_password(&self) -> IqResult {
        let (username, password) = credentials(self.payload)?;
        let session = self.session;
        if !Localpart::parse(&username).is_ok_and(|name| name == session.user) {
            return Err(StanzaCondition::Forbidden.into());
        }
        let account = Account {
            password: Some(password),
            ..Account::default()
        };
        let service = session.service();
        service
            .users
            .update_user(&session.caller(), session.user.clone(), account)
            .await?;
        Ok(None)
    }

    async fn remove(&self) -> IqResult {
        let (session, service) = (self.session, self.session.service());
        service
            .users
            .delete_user(&session.caller(), session.user.clone())
            .await?;
        Ok(None)
    }
}
