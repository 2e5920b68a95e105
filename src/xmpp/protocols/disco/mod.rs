//! Service discovery (XEP-0030) for the server, its services and accounts. Only features that work
//! are advertised.
//!
//! ```text
//! contact_addresses   the server's contact addresses (XEP-0157)
//! server              the server's own features and capabilities
//! ```

mod contact_addresses;
mod server;

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain};
use hearth_service::domains::{pubsub_service, user_search_service};
use hearth_service::pubsub::access::is_pep_enabled;
use hearth_service::rosters::visibility::{is_blocked, is_granted};
use hearth_state::State;
use hearth_state::pubsub::Address;
use hearth_state::services::MucService;
use hearth_xml::Element;
use hearth_xml::ns;
use server::CAPS_NODE;
pub(crate) use server::{server_caps, server_info};

use crate::foundations::caps;
use crate::foundations::disco_info::{identity, info};
use crate::foundations::iq::{IqResult, IqTarget, PublicRequest};
use crate::foundations::stanza_error::StanzaCondition;
use crate::protocols::{http_upload, pubsub, search};

/// The features of an account.
const ACCOUNT_FEATURES: &[&str] = &[
    ns::DISCO_INFO,
    ns::DISCO_ITEMS,
    ns::PING,
    ns::VCARD,
    ns::PRIVATE,
    ns::MAM,
    ns::MAM_EXTENDED,
    ns::FULL_TEXT,
    ns::RSM,
    ns::STANZA_ID,
];
/// The additional features of an account with PEP: legacy protocols expose the same bookmarks
/// (XEP-0402 §6, XEP-0411) and the same avatar (XEP-0398).
const PEP_COMPAT_FEATURES: &[&str] = &[
    ns::PUBSUB,
    "urn:xmpp:bookmarks:1#compat",
    "urn:xmpp:bookmarks:1#compat-pep",
    "urn:xmpp:bookmarks-conversion:0",
    "urn:xmpp:pep-vcard-conversion:0",
];

/// The features of the PubSub service.
const PUBSUB_SERVICE_FEATURES: &[&str] = &[ns::DISCO_INFO, ns::DISCO_ITEMS, ns::PING, ns::PUBSUB];
const SERVICE_NAME: &str = "Publish-Subscribe";

fn account_info(state: &State) -> Element {
    let mut identities = vec![identity("account", "registered")];
    let mut features = ACCOUNT_FEATURES.to_vec();
    features.extend(crate::protocols::retraction::FEATURES);
    features.push(ns::PUSH);
    if is_pep_enabled(state) {
        identities.push(identity("pubsub", "pep"));
        let all = [PEP_COMPAT_FEATURES, pubsub::FEATURES, pubsub::PEP_FEATURES];
        features.extend(all.into_iter().flatten());
        features.push(ns::VCARD4);
    }
    info(identities, &features)
}

fn item(jid: &BareJid, name: &'static str) -> Element {
    Element::new("item", ns::DISCO_ITEMS)
        .with_attr("jid", jid.as_str())
        .with_attr("name", name)
}

/// The items of the components that are connected. Clients wait for each item to describe itself.
fn components(state: &State) -> impl Iterator<Item = Element> {
    let domains = state.components.iter().map(|(domain, _)| domain);
    let connected = domains.filter(|domain| state.component_connection(domain).is_some());
    connected.map(|domain| Element::new("item", ns::DISCO_ITEMS).with_attr("jid", domain.as_str()))
}

impl PublicRequest<'_> {
    pub(crate) fn disco_info(&self) -> IqResult {
        self.require_get()?;
        let state = self.sender.service().local();
        let Some(node) = self.payload.attr("node") else {
            return match &self.to {
                IqTarget::Server => Ok(Some(server_info(&state))),
                IqTarget::Account if self.sender.jid.bare.is_guest() => {
                    Ok(Some(crate::protocols::guests::account_info()))
                }
                IqTarget::Account => Ok(Some(account_info(&state))),
                IqTarget::PubSub => {
                    let features = [PUBSUB_SERVICE_FEATURES, pubsub::FEATURES].concat();
                    let identity = identity("pubsub", "service").with_attr("name", SERVICE_NAME);
                    Ok(Some(info([identity], &features)))
                }
                IqTarget::Upload => Ok(Some(http_upload::service_info(&state))),
                IqTarget::Search => Ok(Some(search::service_info())),
                IqTarget::Other(_) if self.is_hidden_account(&state) => {
                    Err(StanzaCondition::ServiceUnavailable.into())
                }
                IqTarget::Other(_) => Ok(Some(account_info(&state))),
            };
        };
        let address = self.host().map(|host| Address::new(host, node));
        let address = address.filter(|address| state.pubsub.get(address).is_some());
        match address.map(|address| pubsub::node_info(self.sender, &state, &address)) {
            Some(Ok(info)) => return Ok(Some(info)),
            _ if self.is_hidden_account(&state) => {
                return Err(StanzaCondition::ServiceUnavailable.into());
            }
            Some(Err(error)) => return Err(error),
            None => {}
        }
        if self.to == IqTarget::Server {
            let info = server_info(&state);
            if node == format!("{}#{}", CAPS_NODE, caps::version(&info)) {
                return Ok(Some(info.with_attr("node", node)));
            }
        }
        match self.to {
            IqTarget::Server | IqTarget::Account if self.is_by_admin() => {
                crate::protocols::adhoc::info(node).map(Some)
            }
            _ => Err(StanzaCondition::ItemNotFound.into()),
        }
    }

    /// Whether the request addresses an account whose existence must be hidden from the client
    /// (§8).
    fn is_hidden_account(&self, state: &State) -> bool {
        let IqTarget::Other(other) = &self.to else {
            return false;
        };
        let (domain, own) = (self.sender.service().domain(), &self.sender.jid.bare);
        !is_pep_enabled(state)
            || !is_granted(state, domain, own, other)
            || is_blocked(state, domain, own, other)
    }

    pub(crate) fn disco_items(&self) -> IqResult {
        self.require_get()?;
        let state = self.sender.service().local();
        let query = Element::new("query", ns::DISCO_ITEMS);
        match (&self.to, self.payload.attr("node")) {
            (IqTarget::Server, None) if self.sender.jid.bare.is_guest() => {
                Ok(Some(query.with_children(self.chat_services(&state))))
            }
            (IqTarget::Server, None) if self.sender.is_foreign() => {
                let services = self.chat_services(&state).into_iter();
                let component = state.components.get(self.sender.jid.domain());
                let upload = component
                    .filter(|one| one.may_upload)
                    .and_then(|_| self.upload_service());
                Ok(Some(query.with_children(
                    services.chain(self.pubsub_service(&state)).chain(upload),
                )))
            }
            (IqTarget::Server, None) => {
                let services = self.chat_services(&state).into_iter();
                let services = services
                    .chain(self.pubsub_service(&state))
                    .chain(self.upload_service())
                    .chain(self.search_service(&state))
                    .chain(components(&state));
                Ok(Some(query.with_children(services)))
            }
            (IqTarget::Server | IqTarget::Account, Some(ns::COMMANDS)) => {
                let query = query.with_attr("node", ns::COMMANDS);
                let address = match self.to {
                    IqTarget::Server => BareJid::new(None, self.sender.service().domain()),
                    _ => self.sender.jid.bare.clone(),
                };
                let items = self
                    .is_by_admin()
                    .then(|| crate::protocols::adhoc::items(&address));
                Ok(Some(query.with_children(items.into_iter().flatten())))
            }
            (_, node) => match self.host() {
                Some(host) => match pubsub::items(self.sender, &state, &host, self.payload) {
                    Err(_) if self.is_hidden_account(&state) => {
                        Ok(Some(query.with_optional_attr("node", node)))
                    }
                    items => items.map(Some),
                },
                None if node.is_none() || matches!(self.to, IqTarget::Other(_)) => {
                    Ok(Some(query.with_optional_attr("node", node)))
                }
                None => Err(StanzaCondition::ItemNotFound.into()),
            },
        }
    }

    /// The items of the MUC services that are not hidden.
    fn chat_services(&self, state: &State) -> Vec<Element> {
        let public = state.services.iter().filter(|(_, service)| !service.hidden);
        let item = |(domain, service): (&Domain, &Arc<MucService>)| {
            let name = service.description.as_ref().unwrap_or(&service.name);
            Element::new("item", ns::DISCO_ITEMS)
                .with_attr("jid", domain.to_string())
                .with_attr("name", name.clone())
        };
        public.map(item).collect()
    }

    fn pubsub_service(&self, state: &State) -> Option<Element> {
        let jid = pubsub_service(state, self.sender.service().domain())?;
        Some(item(&jid, SERVICE_NAME))
    }

    fn upload_service(&self) -> Option<Element> {
        let jid = http_upload::file_service(&self.sender.server)?;
        Some(item(&jid, http_upload::NAME))
    }

    fn search_service(&self, state: &State) -> Option<Element> {
        let jid = user_search_service(state, self.sender.service().domain())?;
        Some(item(&jid, search::NAME))
    }

    fn is_by_admin(&self) -> bool {
        self.session
            .and_then(crate::protocols::adhoc::administrator)
            .is_some()
    }
}
