//! Applies the privacy lists of an account to its traffic with one peer.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Jid, Localpart};

use super::Lists;
use super::list::{Peer, StanzaKind};
use crate::groups::{Groups, SharedGroupLinks};
use crate::messages::Message;
use crate::rosters::{Contact, Rosters, Subscription};
use crate::sessions::Session;
use crate::{Context, Effect, Output, State};

/// The default filter allows everything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    lists: Option<Arc<Lists>>,
    /// Everything by which an item can match the peer.
    peers: Vec<Peer>,
}

impl Filter {
    /// A user's own resources are never filtered.
    pub(super) fn new(owner: &BareJid, lists: Option<&Arc<Lists>>, peer: &Jid) -> Self {
        let Some(lists) = lists.filter(|_| *owner != peer.bare) else {
            return Self::default();
        };
        let domain = BareJid::new(None, &peer.bare.to_domain());
        let jids = [peer.clone(), peer.bare.clone().into(), domain.into()];
        let peers = jids.into_iter().map(Peer::Jid).chain([Peer::Everyone]);
        Self {
            lists: Some(Arc::clone(lists)),
            peers: peers.collect(),
        }
    }

    fn uses_roster(&self) -> bool {
        self.lists.as_ref().is_some_and(|lists| lists.uses_roster())
    }

    /// Adds the groups and the subscription that the owner's clients see in the roster.
    fn add_roster_item(&mut self, contact: Option<&Arc<Contact>>, ties: &SharedGroupLinks) {
        let subscription = match contact {
            None if ties.group_names.is_empty() => Subscription::None,
            _ => {
                let stored = contact.map_or(Subscription::None, |one| one.subscription);
                let sees = stored.has_to() || !ties.group_names.is_empty();
                Subscription::of(sees, stored.has_from() || ties.is_seen)
            }
        };
        let own = contact
            .into_iter()
            .flat_map(|contact| contact.groups.iter());
        let own = own.map(|name| Arc::<str>::from(&**name));
        let groups = own.chain(ties.group_names.iter().cloned());
        self.peers.extend(groups.map(Peer::Group));
        self.peers.push(Peer::Subscription(subscription));
    }

    /// Whether the list of a session allows a stanza. Without a session, the default list decides.
    pub fn allows(&self, session: Option<&Session>, kind: StanzaKind) -> bool {
        let list = self.lists.as_ref().and_then(|all| all.effective(session));
        list.is_none_or(|list| list.allows(&self.peers, kind))
    }

    /// Removes the sessions whose lists deny a stanza.
    pub fn retain(&self, sessions: &mut Vec<Arc<Session>>, kind: StanzaKind) {
        sessions.retain(|session| self.allows(Some(session), kind));
    }

    /// Whether any of the owner's sessions allows a stanza; without sessions, the default list.
    pub fn any_allows(&self, sessions: &[Arc<Session>], kind: StanzaKind) -> bool {
        match sessions {
            [] => self.allows(None, kind),
            _ => sessions.iter().any(|one| self.allows(Some(one), kind)),
        }
    }
}

impl State {
    /// Allows everything if `owner` is not a user of `domain`.
    pub fn privacy_filter(&self, domain: &Domain, owner: &BareJid, peer: &Jid) -> Filter {
        let filter = |name| self.filter_of(&self.rosters, name, owner, peer);
        owner.local_name(domain).map(filter).unwrap_or_default()
    }

    fn filter_of(&self, rosters: &Rosters, name: &str, owner: &BareJid, peer: &Jid) -> Filter {
        let mut filter = Filter::new(owner, self.blocks.lists(name), peer);
        if filter.uses_roster() {
            let contact = rosters.contact(name, &peer.bare);
            filter.add_roster_item(contact, &self.groups.links(owner, &peer.bare));
        }
        filter
    }

    /// Whether the privacy list of a session allows a stanza from or to `peer`.
    pub fn session_allows(&self, session: &Session, peer: &Jid, kind: StanzaKind) -> bool {
        let filter = self.filter_of(&self.rosters, session.username(), &session.jid.bare, peer);
        filter.allows(Some(session), kind)
    }

    /// The same for a JID. If no session has it, the default list of its account decides.
    pub fn privacy_allows(&self, domain: &Domain, own: &Jid, peer: &Jid, kind: StanzaKind) -> bool {
        let filter = self.privacy_filter(domain, &own.bare, peer);
        filter.lists.is_none() || filter.allows(self.sessions.get(own).map(Arc::as_ref), kind)
    }

    /// The filter, and the sessions of its owner if they have lists.
    fn filter_with_sessions(
        &self,
        cx: &Context,
        rosters: &Rosters,
        owner: &BareJid,
        peer: &Jid,
    ) -> (Filter, Vec<Arc<Session>>) {
        let has_lists = |name: &Localpart| self.blocks.lists(name).is_some();
        let Some(name) = cx.username(owner).filter(has_lists) else {
            return (Filter::default(), Vec::new());
        };

        let sessions = self.sessions.of(&name).cloned().collect();
        (self.filter_of(rosters, &name, owner, peer), sessions)
    }

    /// Whether no session of `owner` accepts subscription requests from `peer`. The rosters are a parameter because the
    /// state lacks them while they execute a command.
    pub(crate) fn rejects_requests(
        &self,
        cx: &Context,
        rosters: &Rosters,
        owner: &BareJid,
        peer: &Jid,
    ) -> bool {
        let (filter, sessions) = self.filter_with_sessions(cx, rosters, owner, peer);
        !filter.any_allows(&sessions, StanzaKind::Other)
    }

    /// Whether any session of `owner` denies messages from `peer`. A room relays an invitation to all
    /// sessions under its own address, so one objection has to be enough.
    pub(crate) fn rejects_invitations(&self, cx: &Context, owner: &BareJid, peer: &Jid) -> bool {
        let (filter, sessions) = self.filter_with_sessions(cx, &self.rosters, owner, peer);
        let denies = |session: Option<&Session>| !filter.allows(session, StanzaKind::Message);
        sessions.iter().any(|one| denies(Some(one))) || sessions.is_empty() && denies(None)
    }
}

/// A message from a room or the server to an account that has privacy lists, in an entry before format 4. It visits the
/// collections that complete its filter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filtering {
    pub message: Arc<Message>,
    pub filter: Filter,
    contact: Option<Arc<Contact>>,
}

impl Filtering {
    pub(super) fn start(message: Arc<Message>, filter: Filter) -> Output {
        let filtering = Box::new(Self {
            message,
            filter,
            contact: None,
        });
        Output::with_effect(match filtering.filter.uses_roster() {
            true => Effect::FilterNeedsContact(filtering),
            false => Effect::FilterReady(filtering),
        })
    }

    pub(crate) fn add_contact(mut self: Box<Self>, cx: &Context, rosters: &Rosters) -> Output {
        let owner = cx.username(&self.message.to.bare);
        self.contact =
            owner.and_then(|name| rosters.contact(&name, &self.message.from.bare).cloned());
        Output::with_effect(Effect::FilterNeedsGroups(self))
    }

    pub(crate) fn add_groups(mut self: Box<Self>, groups: &Groups) -> Output {
        let ties = groups.links(&self.message.to.bare, &self.message.from.bare);
        self.filter.add_roster_item(self.contact.as_ref(), &ties);
        Output::with_effect(Effect::FilterReady(self))
    }
}
