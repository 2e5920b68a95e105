//! Subscriptions and affiliations of PubSub nodes (XEP-0060 §5.6, §5.7, §6.1, §6.2, §8.6 to §8.9).

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use hearth_service::pubsub::access::has_contact_access;
use hearth_service::pubsub::names::{AFFILIATIONS, SUBSCRIPTIONS, from_name, name};
use hearth_service::rosters::visibility::is_granted;
use hearth_state::pubsub::{
    Address, Affiliation, AffiliationChanges, Command, Fault, Host, Node, Subscription,
    SubscriptionChanges, SubscriptionRequest, Unsubscription,
};
use hearth_state::{Refusal, Reply};
use hearth_xml::forms::{Submitted, field_with_options, parse_bool};
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText};

use super::{NodeRequest, errors};
use crate::foundations::iq::IqResult;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The fields of the subscription authorization form.
const NODE: &str = "pubsub#node";
const SUBSCRIBER: &str = "pubsub#subscriber_jid";
const ALLOW: &str = "pubsub#allow";

fn value<T: Copy>(all: &[(&str, T)], name: Option<&str>) -> Result<T, StanzaError> {
    let found = name.and_then(|name| from_name(all, name));
    found.ok_or_else(|| StanzaCondition::NotAcceptable.into())
}

/// A `<subscription/>` element with a JID's subscription state.
pub(crate) fn subscription(
    namespace: &'static str,
    node: &str,
    jid: &Jid,
    how: Option<Subscription>,
) -> Element {
    Element::new("subscription", namespace)
        .with_attr("node", node)
        .with_attr("jid", jid.to_string())
        .with_attr("subscription", name(&SUBSCRIPTIONS, &how))
}

fn affiliation(namespace: &'static str, what: Affiliation) -> Element {
    let name = name(&AFFILIATIONS, &Some(what));
    Element::new("affiliation", namespace).with_attr("affiliation", name)
}

/// The authorization request that owners receive for a pending subscription.
fn authorization_request(node: &str, jid: &Jid) -> Element {
    let (title, jid) = ("Somebody wants to subscribe to a node", jid.to_string());
    let form = Element::new("x", ns::DATA)
        .with_attr("type", "form")
        .with_child(Element::new("title", ns::DATA).with_text(title))
        .with_children([
            field_with_options("FORM_TYPE", "hidden", "", &[ns::PUBSUB_APPROVAL], &[]),
            field_with_options(NODE, "text-single", "Node", &[node], &[]),
            field_with_options(SUBSCRIBER, "jid-single", "User", &[&jid], &[]),
            field_with_options(
                ALLOW,
                "boolean",
                "Allow this JID to subscribe?",
                &["0"],
                &[],
            ),
        ]);
    Element::new("message", ns::CLIENT).with_child(form)
}

/// Executes an owner's decision on a pending subscription. Returns false if the message is not an
/// authorization form.
pub(crate) async fn handle_authorization(
    sender: &Sender,
    host: Host,
    message: &Element,
) -> Result<bool, StanzaError> {
    let form = Submitted::within(message);
    let is_authorization =
        |form: &Submitted| form.first("FORM_TYPE").as_deref() == Some(ns::PUBSUB_APPROVAL);
    let Some(form) = form.filter(is_authorization) else {
        return Ok(false);
    };
    let field = |name| form.first(name).ok_or(StanzaCondition::BadRequest);
    let address = Address::new(host, &field(NODE)?);
    let jid = Jid::parse(&field(SUBSCRIBER)?).map_err(|_| StanzaCondition::JidMalformed)?;
    let subscription = parse_bool(&field(ALLOW)?)?.then_some(Subscription::Subscribed);
    let service = sender.service();
    let state = service.local();
    let node = state.pubsub.get(&address).ok_or(Fault::NoNode)?;
    // Another owner may already have decided, possibly differently.
    if node.subscription(&jid) != Some(Subscription::Pending) {
        return Err(StanzaCondition::Conflict.into());
    }
    let changes = SubscriptionChanges {
        by: Some(sender.actor()),
        changes: vec![(jid, subscription)],
        limits: service.pubsub.limits(&address.host),
        address,
    };
    let command = Command::SetSubscriptions(changes);
    service.pubsub.execute(command).await?;
    Ok(true)
}

/// Requests about the client's own subscriptions and affiliations.
impl NodeRequest<'_> {
    /// The JID to subscribe: the user's bare JID, or one of their full JIDs.
    fn subscriber(&self) -> Result<Jid, StanzaError> {
        let bad = |detail| move || errors::error(StanzaCondition::BadRequest, detail);
        let jid = self.operation.attr("jid").ok_or_else(bad("jid-required"))?;
        Jid::parse(jid).ok().ok_or_else(bad("invalid-jid"))
    }

    pub(crate) async fn subscribe(&self) -> IqResult {
        let (address, jid) = (self.address()?, self.subscriber()?);
        if jid.bare != self.sender.jid.bare {
            return Err(errors::error(StanzaCondition::BadRequest, "invalid-jid"));
        }
        self.check_visible(&address)?;
        let node = self.state.pubsub.get(&address).ok_or(Fault::NoNode)?;
        let service = self.sender.service();
        let authorization_request = StanzaText::new(authorization_request(&address.node, &jid));
        let requester = &self.sender.jid.bare;
        // A subscription is stored, and every account has open nodes.
        if let (true, Host::Account(owner)) = (self.sender.is_foreign(), &self.host)
            && !is_granted(
                &self.state,
                service.domain(),
                requester,
                &service.jid(owner),
            )
        {
            return Err(Fault::PresenceRequired.into());
        }
        let request = SubscriptionRequest {
            by: self.sender.actor(),
            jid: jid.clone(),
            has_roster_access: has_contact_access(
                &self.state,
                service.domain(),
                (&address, node),
                requester,
            ),
            approval_request: authorization_request.as_str().into(),
            limits: service.pubsub.limits(&address.host),
            address: address.clone(),
        };
        service.pubsub.execute(Command::Subscribe(request)).await?;
        let state = service.local();
        let node = state.pubsub.get(&address).ok_or(Fault::NoNode)?;
        let how = node.subscription(&jid);
        self.result(subscription(ns::PUBSUB, &address.node, &jid, how))
    }

    pub(crate) async fn unsubscribe(&self) -> IqResult {
        let request = Unsubscription {
            address: self.address()?,
            by: self.sender.actor(),
            jid: self.subscriber()?,
        };
        self.check_visible(&request.address)?;
        let command = Command::Unsubscribe(request);
        self.sender.service().pubsub.execute(command).await?;
        Ok(None)
    }

    /// The nodes in which the client may have a subscription or affiliation, limited to the
    /// requested node if there is one.
    fn own_nodes(&self) -> Vec<(&Arc<str>, &Arc<Node>)> {
        let own = &self.sender.jid.bare;
        let all = &self.state.pubsub;
        let is_own = self.host.is_account_of(own, self.sender.service().domain());
        let mut nodes: Vec<_> = match is_own {
            true => all.after(&self.host, "").collect(),
            false => {
                let named = all.referring_to(own);
                let named = named.filter(|(address, _)| address.host == self.host);
                named.map(|(address, node)| (&address.node, node)).collect()
            }
        };
        if let Some(name) = self.operation.attr("node") {
            nodes.retain(|(node, _)| ***node == *name);
        }
        nodes
    }

    /// The client's subscriptions.
    pub(crate) fn own_subscriptions(&self) -> IqResult {
        let own = &self.sender.jid.bare;
        let nodes = self.own_nodes().into_iter();
        let all = nodes.flat_map(|(name, node)| {
            let own = node.subscriptions_of(own);
            own.map(|(jid, how)| subscription(ns::PUBSUB, name, &jid, Some(how)))
        });
        self.result(Element::new("subscriptions", ns::PUBSUB).with_children(all))
    }

    /// The client's affiliations.
    pub(crate) fn own_affiliations(&self) -> IqResult {
        let own = &self.sender.jid.bare;
        let domain = self.sender.service().domain();
        let nodes = self.own_nodes().into_iter();
        let all = nodes.filter_map(|(name, node)| {
            let what = node.affiliation(&self.host, own, domain)?;
            Some(affiliation(ns::PUBSUB, what).with_attr("node", &**name))
        });
        self.result(Element::new("affiliations", ns::PUBSUB).with_children(all))
    }
}

/// Requests by node owners.
impl NodeRequest<'_> {
    pub(crate) fn subscriptions(&self) -> IqResult {
        let address = self.address()?;
        let node = self.owned(&address)?;
        let all = node.subscriptions();
        let all =
            all.map(|(jid, how)| subscription(ns::PUBSUB_OWNER, &address.node, &jid, Some(how)));
        let list = Element::new("subscriptions", ns::PUBSUB_OWNER);
        self.result(list.with_attr("node", self.name()?).with_children(all))
    }

    pub(crate) async fn set_subscriptions(&self) -> IqResult {
        let address = self.address()?;
        self.check_visible(&address)?;
        let domain = self.sender.service().domain();
        let change = |one: &Element| {
            let jid = one.attr("jid").and_then(|jid| Jid::parse(jid).ok());
            let jid = jid.ok_or(StanzaCondition::BadRequest)?;
            let how = value(&SUBSCRIPTIONS, one.attr("subscription"))?;
            match jid.bare.local_user(domain) {
                Some(_) if how != Some(Subscription::Pending) => Ok((jid, how)),
                _ => Err(StanzaError::from(StanzaCondition::NotAcceptable)),
            }
        };
        let changes: Result<Vec<_>, _> = self.operation.children().map(change).collect();
        let service = self.sender.service();
        let changes = SubscriptionChanges {
            by: self.owner(),
            changes: changes?,
            limits: service.pubsub.limits(&address.host),
            address,
        };
        let command = Command::SetSubscriptions(changes);
        service.pubsub.execute(command).await?;
        Ok(None)
    }

    pub(crate) fn affiliations(&self) -> IqResult {
        let address = self.address()?;
        let node = self.owned(&address)?;
        let account = match &self.host {
            Host::Service => None,
            host => host.jid(self.sender.service().domain()),
        };
        let account = account.as_ref().map(|jid| (jid, Affiliation::Owner));
        let all = account.into_iter().chain(node.affiliations());
        let all = all
            .map(|(jid, what)| affiliation(ns::PUBSUB_OWNER, what).with_attr("jid", jid.as_str()));
        let list = Element::new("affiliations", ns::PUBSUB_OWNER);
        self.result(list.with_attr("node", self.name()?).with_children(all))
    }

    pub(crate) async fn set_affiliations(&self) -> IqResult {
        let address = self.address()?;
        self.check_visible(&address)?;
        let change = |one: &Element| {
            let jid = one.attr("jid").and_then(|jid| BareJid::parse(jid).ok());
            let jid = jid.ok_or(StanzaCondition::BadRequest)?;
            Ok((jid, value(&AFFILIATIONS, one.attr("affiliation"))?))
        };
        let changes: Result<Vec<_>, StanzaError> = self.operation.children().map(change).collect();
        let changes = changes?;
        let jids: BTreeSet<&BareJid> = changes.iter().map(|(jid, _)| jid).collect();
        if jids.len() < changes.len() {
            return Err(StanzaCondition::BadRequest.into()); // duplicate JIDs are ambiguous
        }
        let jids: Vec<BareJid> = changes.iter().map(|(jid, _)| jid.clone()).collect();
        let command = Command::SetAffiliations(AffiliationChanges {
            address,
            by: self.owner(),
            changes,
        });
        let reply = self.sender.service().pubsub.execute(command).await?;
        let Reply::Each(refusals) = reply else {
            return Ok(None);
        };
        let refused = jids.iter().zip(refusals);
        let refused = refused.filter_map(|(jid, refusal)| Some((jid, refusal?)));
        self.report_rejected(refused.collect())
    }

    /// Reports the JIDs whose affiliation was not changed (§8.9.2.4). The other changes have been
    /// applied.
    fn report_rejected(&self, refused: Vec<(&BareJid, Refusal)>) -> IqResult {
        let Some((_, first)) = refused.first() else {
            return Ok(None);
        };
        let error = StanzaError::new(StanzaCondition::NotAcceptable).with_text(first.to_string());
        let list = Element::new("affiliations", ns::PUBSUB_OWNER).with_attr("node", self.name()?);
        let list = list.with_children(refused.iter().map(|(jid, _)| {
            let owner = affiliation(ns::PUBSUB_OWNER, Affiliation::Owner);
            owner.with_attr("jid", jid.as_str())
        }));
        let request = Element::new("pubsub", ns::PUBSUB_OWNER).with_child(list);
        Err(error.with_request(request))
    }
}
