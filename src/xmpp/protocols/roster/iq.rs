//! Roster get and roster set (RFC 6121 §2).

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use hearth_base::jid::BareJid;
use hearth_service::rosters::version;
use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::connection::output;
use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::roster;

impl IqRequest<'_> {
    pub(crate) async fn roster(&self) -> IqResult {
        if self.to != IqTarget::Account {
            return Err(StanzaCondition::Forbidden.into());
        }
        match self.is_set {
            true => self.set_roster_item().await,
            false => output::build_when_room(|| self.get_roster()).await,
        }
    }

    /// The whole roster, or nothing if the client's version is current (§2.6).
    fn get_roster(&self) -> Option<Element> {
        let session = self.session;
        // Enable pushes before reading the roster, so that no change is missed.
        session.client.has_roster.store(true, Ordering::SeqCst);
        let state = session
            .client
            .outbox
            .read_roster(|| session.service().local());
        let (domain, owner) = (session.service().domain(), &session.jid.bare);
        let list = || roster::list(&session.server.rosters, &state, domain, owner);
        let Some(known) = self.payload.attr("ver") else {
            return Some(list());
        };
        let version = version(&state, domain, owner, usize::MAX).unwrap_or_default();
        (known != version).then(|| list().with_attr("ver", version))
    }

    /// Adds, updates or removes one roster item (§2.3 to §2.5).
    async fn set_roster_item(&self) -> IqResult {
        let mut items = self.payload.children();
        let (Some(item), None) = (items.next(), items.next()) else {
            return Err(StanzaCondition::BadRequest.into());
        };
        let jid = item.attr("jid").filter(|_| item.is("item", ns::ROSTER));
        let jid = jid.ok_or(StanzaCondition::BadRequest)?;
        let contact = BareJid::parse(jid).map_err(|_| StanzaCondition::JidMalformed)?;
        let (service, owner) = (self.session.service(), self.session.jid.bare.clone());
        if item.attr("subscription") == Some("remove") {
            service.rosters.drop_contact(owner, contact).await?;
            return Ok(None);
        }
        let nickname = item.attr("name").map(str::to_owned);
        let groups = groups(item)?;
        let set = service
            .rosters
            .set_contact(owner, contact, nickname, groups);
        set.await?;
        Ok(None)
    }
}

/// The groups of a roster item. Empty and duplicate names are rejected (§2.3.3).
fn groups(item: &Element) -> Result<Vec<String>, StanzaError> {
    let groups = item
        .children()
        .filter(|child| child.is("group", ns::ROSTER));
    let groups: Vec<_> = groups.map(|group| group.text().into_owned()).collect();
    if groups.iter().any(String::is_empty) {
        return Err(StanzaCondition::NotAcceptable.into());
    }
    let distinct: BTreeSet<_> = groups.iter().collect();
    match distinct.len() == groups.len() {
        true => Ok(groups),
        false => Err(StanzaCondition::BadRequest.into()),
    }
}
