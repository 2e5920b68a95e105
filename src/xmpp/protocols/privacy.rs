//! Requests that read and change privacy lists (XEP-0016 §2.3 to §2.8).

use hearth_service::privacy::unknown_group;
use hearth_service::privacy::xml::{self, ParseError};
use hearth_state::State;
use hearth_state::blocks::Change;
use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

impl IqRequest<'_> {
    pub(crate) async fn privacy(&self) -> IqResult {
        self.require_target(&[IqTarget::Account, IqTarget::Server])?;
        let state = self.session.service().local();
        let mut children = self.payload.children();
        match (self.is_set, children.next(), children.next()) {
            (false, None, _) => Ok(Some(self.privacy_list_names(&state))),
            (false, Some(list), None) if list.is("list", ns::PRIVACY) => {
                self.privacy_list(&state, list)
            }
            // The XEP does not define this, but slixmpp requests the active or default list this
            // way.
            (false, Some(child), None) if matches!(child.name(), "active" | "default") => {
                Ok(Some(self.privacy_list_names(&state)))
            }
            (true, Some(child), None) => {
                let change = self.privacy_change(&state, child)?;
                let (session, service) = (self.session, self.session.service());
                let changed =
                    service
                        .privacy
                        .change_privacy(session.jid.clone(), session.serial, change);
                changed.await?;
                Ok(None)
            }
            _ => Err(bad_request(
                "a request can name only one <list/>, or set one <active/> or <default/>",
            )),
        }
    }

    fn privacy_list_names(&self, state: &State) -> Element {
        let Some(lists) = state.blocks.lists(&self.session.user) else {
            return xml::query([]);
        };
        let session = state.sessions.get(&self.session.jid);
        let active = session.and_then(|session| session.privacy_list.as_ref());
        let active = active.map(|name| xml::reference("active", name));
        let default = lists.default_name();
        let default = default.map(|name| xml::reference("default", name));
        let names = lists.iter().map(|(name, _)| xml::reference("list", name));
        xml::query(active.into_iter().chain(default).chain(names))
    }

    fn privacy_list(&self, state: &State, requested: &Element) -> IqResult {
        let name = xml::parse_name(requested.attr("name"))?;
        let lists = state.blocks.lists(&self.session.user);
        let list = lists.and_then(|lists| lists.get(&name));
        let list = list.ok_or(StanzaCondition::ItemNotFound)?;
        Ok(Some(xml::query([xml::list(&name, list)])))
    }

    fn privacy_change(&self, state: &State, child: &Element) -> Result<Change, StanzaError> {
        // Some clients decline a list with an empty name.
        let name = child.attr("name").filter(|name| !name.is_empty());
        let optional_name = || name.map(|name| xml::parse_name(Some(name))).transpose();
        match (child.name(), child.namespace()) {
            ("active", ns::PRIVACY) => Ok(Change::Activate(optional_name()?)),
            ("default", ns::PRIVACY) => Ok(Change::SetDefault(optional_name()?)),
            ("list", ns::PRIVACY) => {
                let (name, list) = (xml::parse_name(name)?, xml::parse_list(child)?);
                let owner = (&self.session.user, &self.session.jid.bare);
                if let Some(group) = unknown_group(state, owner, &name, &list) {
                    let error = StanzaError::new(StanzaCondition::ItemNotFound);
                    return Err(error.with_text(format!("your roster has no group {group}")));
                }
                Ok(Change::Put(name, list))
            }
            _ => Err(bad_request("expected <list/>, <active/> or <default/>")),
        }
    }
}

fn bad_request(text: &str) -> StanzaError {
    StanzaError::new(StanzaCondition::BadRequest).with_text(text.to_owned())
}

impl From<ParseError> for StanzaError {
    fn from(error: ParseError) -> Self {
        let condition = match error {
            ParseError::Jid => StanzaCondition::JidMalformed,
            _ => StanzaCondition::BadRequest,
        };
        Self::new(condition).with_text(error.to_string())
    }
}
