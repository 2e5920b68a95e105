//! Lists the items of each kind of line, and looks them up in the state.
//!
//! Invalid names are passed over, because the import refuses them later with a reason.

use std::collections::HashSet;

use hearth_base::groupjid;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart};
use hearth_base::userref::{Reference, reference, user_reference};
use hearth_state::affiliations::{Affiliate, Affiliation, Affiliations};
use hearth_state::communication_rules::{Party, Rule};
use hearth_state::groups::{Role, Sharing};
use hearth_state::properties::{ADMINS, canonical_key};
use hearth_state::pubsub::{self, Host};
use hearth_state::services::domain_of;
use hearth_state::{State, rosters};

use super::item::{Holder, Id, Item, Key, Kind};
use super::line::{
    Account, AccountExtras, Affiliated, Blocks, Contact, Document, Group, GroupSharing,
    ImportedBookmark, ImportedRules, Line, Node, Property, Room, Roster,
};
use super::properties::{entries, is_permission_list};
use super::{Importer, check, privacy};
use crate::chat::communication_rules::{action_name, party_name};
use crate::chat::profiles::BOOKMARK_LIST;
use crate::chat::shared_bookmarks::parse_room;

pub(super) struct Inventory<'a> {
    pub importer: &'a Importer,
    pub state: &'a State,
    pub replaces: bool,
    /// Is called for each item, and returns whether it stays in its line.
    pub visit: &'a mut dyn FnMut(&Item) -> bool,
}

/// A rule stays the same item when its group goes missing or arrives.
fn rule_name(rule: &Rule, own: &Domain) -> String {
    let [from, to] = rule.parties().map(|party| match party {
        Party::MissingGroup(name) => party_name(&Party::Group(name.clone()), own),
        party => party_name(party, own),
    });
    format!("{} {from} to {to}", action_name(rule.action))
}

pub(super) fn rule_key(rule: &Rule, own: &Domain) -> Key {
    Kind::Rule.named(&rule_name(rule, own)).key()
}

pub(super) fn node_name(address: &pubsub::Address) -> String {
    match &address.host {
        Host::Account(user) => format!("{user}: {}", address.node),
        Host::Room(room) => format!("{}: {}", room.jid(), address.node),
        Host::Service => format!("@pubsub: {}", address.node),
    }
}

pub(super) fn affiliate_name(affiliate: &Affiliate) -> String {
    match affiliate {
        Affiliate::User(jid) => jid.to_string(),
        Affiliate::Group(name) => format!("group {name}"),
    }
}

/// Whether the stored contact has every subscription and pending step that the imported one has.
fn has_subscription(old: &rosters::Contact, new: &Contact) -> bool {
    let has_to = old.subscription.has_to();
    let has_from = old.subscription.has_from();
    (has_to || !new.subscription.has_to())
        && (has_from || !new.subscription.has_from())
        && (has_to || old.pending_out || !new.asked)
        && (has_from || old.pre_approved || !new.approved)
}

/// Overwriting a room must not give back the access that a ban has taken from somebody whom the dump does not list.
fn keep_bans(room: &mut Room, old: &Affiliations, own: &Domain) {
    let listed: HashSet<String> = room
        .affiliations
        .iter()
        .map(|one| one.jid.clone())
        .collect();

    let banned = old.list(Affiliation::Outcast).into_iter();
    let unlisted = banned
        .map(|outcast| outcast.jid(own))
        .filter(|jid| !listed.contains(jid));

    room.affiliations.extend(unlisted.map(|jid| Affiliated {
        jid,
        affiliation: Affiliation::Outcast,
        nickname: None,
    }));
}

impl<'a> Inventory<'a> {
    /// Visits the items of a line, and takes out those that are not to stay. Returns whether the line
    /// itself stays.
    pub(super) fn retain(&mut self, line: &mut Line) -> bool {
        self.retain_valid(line).unwrap_or(true)
    }

    fn retain_valid(&mut self, line: &mut Line) -> Option<bool> {
        let state = self.state;
        let own = self.domain();
        match line {
            Line::User(account) => self.account(account),
            Line::AccountExtras(extras) => self.account_extras(extras),
            Line::Vcard(document) => self.vcard(document),
            Line::Private(document) => self.private(document),
            Line::Blocks(blocks) => self.blocks(blocks),
            Line::Roster(roster) => self.roster(roster),
            Line::Node(node) => self.node(node),
            Line::Group(group) => Some(self.group(group)),
            Line::GroupSharing(group) => Some(self.group_sharing(group)),
            Line::Room(room) => self.room(room),
            Line::SharedBookmark(bookmark) => self.bookmark(bookmark),
            Line::CommunicationRules(list) => Some(self.rules(list)),
            Line::Property(property) => Some(self.property(property)),
            Line::Directory(directory) => {
                directory.settings.retain_mut(|one| self.property(one));
                Some(true)
            }
            Line::Seen(seen) => {
                let user = Localpart::parse(&seen.username).ok()?;
                let is_present = state.sessions.last_seen(&user).is_some();
                Some(self.keeps_for(&user, Kind::LastSeen.named(&user), is_present))
            }
            Line::Service(service) => {
                let domain = domain_of(&service.name, own)?;
                let is_present = state.services.get(&domain).is_some();
                Some(self.keeps(&Item::new(Kind::Service.named(&domain), is_present)))
            }
            Line::RoomVcard(vcard) => {
                let address = check::address(&vcard.room, own).ok()?;
                let is_present = state.pubsub.vcard_of(&address).is_some();
                let room = address.jid();
                let item = Item::new(Kind::RoomVcard.named(&room), is_present);
                Some(self.keeps(&item.needing([Holder::Room(address)])))
            }
            Line::Retired(name) => {
                let address = check::address(name, own).ok()?;
                let is_present = state.rooms.is_retired(&address);
                let room = address.jid();
                Some(self.keeps(&Item::new(Kind::RetiredName.named(&room), is_present)))
            }
            Line::Component(component) => {
                let domain = domain_of(&component.name, own)?;
                let is_present = state.components.get(&domain).is_some();
                Some(self.keeps(&Item::new(Kind::Component.named(&domain), is_present)))
            }
            Line::RemoteDomain(remote) => {
                let (domain, _) = check::remote_domain(remote).ok()?;
                let is_present = state.federation.rule(&domain).is_some();
                Some(self.keeps(&Item::new(Kind::FederationRule.named(&domain), is_present)))
            }
            // The receipt for messages is their position in the import.
            Line::Message(_) | Line::Begin(_) | Line::End(_) => Some(true),
        }
    }

    fn domain(&self) -> &'a Domain {
        self.importer.backend.domain()
    }

    fn keeps(&mut self, item: &Item) -> bool {
        (self.visit)(item)
    }

    fn keeps_for(&mut self, user: &Localpart, id: Id, is_present: bool) -> bool {
        self.keeps(&Item::new(id, is_present).needing([Holder::User(user.clone())]))
    }

    fn local_user(&self, jid: &BareJid) -> Option<Holder> {
        jid.local_user(self.domain()).map(Holder::User)
    }

    fn account(&mut self, account: &mut Account) -> Option<bool> {
        let user = Localpart::parse(&account.username).ok()?;
        let exists = self.state.users.contains(&user);
        let item = Item::new(Kind::Account.named(&user), exists);
        if !self.keeps(&item.created(account.created)) {
            return Some(false);
        }

        // A new account always gets its lockout.
        if exists {
            account.locked = account.locked && self.keeps_lockout(&user);
        }
        Some(true)
    }

    fn keeps_lockout(&mut self, user: &Localpart) -> bool {
        let is_locked = self.state.lockouts.contains(user);
        self.keeps_for(user, Kind::Lockout.named(user), is_locked)
    }

    fn account_extras(&mut self, extras: &mut AccountExtras) -> Option<bool> {
        let user = Localpart::parse(&extras.username).ok()?;
        extras.locked = extras.locked && self.keeps_lockout(&user);

        let old = self.state.users.get(&user);
        let has_properties = old.is_some_and(|old| !old.properties.is_empty());
        let id = Kind::AccountProperties.named(&user);
        if !extras.properties.is_empty() && !self.keeps_for(&user, id, has_properties) {
            extras.properties.clear();
        }
        Some(extras.locked || !extras.properties.is_empty())
    }

    fn vcard(&mut self, document: &mut Document) -> Option<bool> {
        let user = Localpart::parse(&document.username).ok()?;
        let state = self.state;
        let profiles = &self.importer.profiles;

        let xml = document.xml.clone();
        let split = profiles.split_vcard(state, user.clone(), Some(xml)).vcard;
        let has_avatar = state.pubsub.avatar(&user).is_some();

        // Of a vCard that has nothing but a photo, only the avatar is stored.
        let is_present = state.vcards.get(&user).is_some() || (has_avatar && split.rest.is_none());
        if !self.keeps_for(&user, Kind::Vcard.named(&user), is_present) {
            return Some(false);
        }

        // A moderator can remove the photo and leave the other fields.
        if let Some(without_photo) = split.rest.filter(|rest| **rest != *document.xml)
            && (has_avatar || !split.revision.changes.is_empty())
        {
            let avatar = Item::new(Kind::Avatar.named(&user), has_avatar).inside(is_present);
            if !self.keeps(&avatar.needing([Holder::User(user.clone())])) {
                document.xml = without_photo.to_string();
            }
        }
        Some(true)
    }

    fn private(&mut self, document: &Document) -> Option<bool> {
        let (user, key, element) = check::private(document.clone()).ok()?;
        let state = self.state;
        let profiles = &self.importer.profiles;

        // Room bookmarks are stored as items of a PEP node.
        let is_present = if key == BOOKMARK_LIST {
            let split = profiles.split_bookmarks(state, &user, &element).element;
            let has_rest = split.rest.is_none() || state.private.get(&user, &key).is_some();
            has_rest && split.revision.changes.is_empty()
        } else {
            state.private.get(&user, &key).is_some()
        };
        Some(self.keeps_for(&user, Kind::PrivateElement.within(&user, &key), is_present))
    }

    /// The lists of an account are imported as a whole, so they stay only if all their items do.
    fn blocks(&mut self, blocks: &Blocks) -> Option<bool> {
        let user = Localpart::parse(&blocks.username).ok()?;
        let new = privacy::parse(blocks).ok()?;
        let old = self.state.blocks.lists(&user);
        let blocked = old.map(|old| old.blocked()).unwrap_or_default();

        let keeps_blocks = new.blocked().into_iter().all(|jid| {
            let name = jid.to_string();
            self.keeps_for(
                &user,
                Kind::Block.within(&user, &name),
                blocked.contains(jid),
            )
        });
        if !keeps_blocks || new.is_only_blocklist() {
            return Some(keeps_blocks);
        }

        Some(new.iter().all(|(name, _)| {
            let is_present = old.is_some_and(|old| old.get(name).is_some());
            self.keeps_for(&user, Kind::PrivacyList.within(&user, name), is_present)
        }))
    }

    fn roster(&mut self, roster: &mut Roster) -> Option<bool> {
        let user = Localpart::parse(&roster.username).ok()?;
        let has_account = self.state.users.contains(&user);
        if !self.keeps_for(&user, Kind::Roster.named(&user), has_account) {
            return Some(false);
        }
        if !has_account || (roster.contacts.is_empty() && roster.requests.is_empty()) {
            return Some(true);
        }

        let stored = &self.state.rosters;
        roster
            .contacts
            .retain_mut(|contact| self.contact(&user, contact).unwrap_or(true));
        roster.requests.retain(|(from, _)| {
            let Ok(from) = Jid::parse(from).map(Jid::into_bare) else {
                return true;
            };
            let is_approved = stored
                .contact(&user, &from)
                .is_some_and(|old| old.subscription.has_from());
            let is_present = is_approved || stored.request(&user, &from).is_some();
            self.keeps_in_roster(Kind::Request, &user, &from, is_present)
        });
        Some(!roster.contacts.is_empty() || !roster.requests.is_empty())
    }

    fn contact(&mut self, user: &Localpart, contact: &mut Contact) -> Option<bool> {
        let jid = Jid::parse(&contact.jid).ok()?.into_bare();
        let old = self.state.rosters.contact(user, &jid);
        if !self.keeps_in_roster(Kind::Contact, user, &jid, old.is_some()) {
            return Some(false);
        }

        // A cancelled subscription leaves the contact in the roster.
        if let Some(old) = old
            && !self.keeps_in_roster(
                Kind::Subscription,
                user,
                &jid,
                has_subscription(old, contact),
            )
        {
            contact.subscription = old.subscription;
            contact.asked = old.pending_out;
            contact.approved = old.pre_approved;
        }
        Some(true)
    }

    fn keeps_in_roster(
        &mut self,
        kind: Kind,
        user: &Localpart,
        jid: &BareJid,
        is_present: bool,
    ) -> bool {
        let mut item = Item::new(kind.within(user, jid), is_present)
            .needing([Holder::User(user.clone())])
            .mentioning(self.local_user(jid));

        // An empty roster can have been imported and emptied, so it does not count as absent.
        if self.state.rosters.of(user).next().is_some() {
            item = item.inside(true);
        }
        self.keeps(&item)
    }

    fn node(&mut self, node: &mut Node) -> Option<bool> {
        let user = node.username.as_deref().map(Localpart::parse);
        let user = user.transpose().ok()?;
        let owner = user.clone().map(Holder::User);
        let address = pubsub::Address::new(user.map_or(Host::Service, Host::Account), &node.name);
        let name = node_name(&address);
        let old = self.state.pubsub.get(&address);

        let item = Item::new(Kind::Node.named(&name), old.is_some());
        if !self.keeps(&item.needing(owner.clone()).created(node.created)) {
            return Some(false);
        }

        node.items.retain(|one| {
            let is_present = old.is_some_and(|old| old.item(&one.id).is_some());
            let item = Item::new(Kind::NodeItem.within(&name, &one.id), is_present);

            // The items of a node span several lines, so an existing node may lack some.
            let item = if old.is_none() {
                item.inside(false)
            } else {
                item
            };
            self.keeps(&item.needing(owner.clone()).created(one.at))
        });

        // Only local users can be affiliated or subscribed.
        let own = self.domain();
        let mut keeps =
            |kind: Kind, text: &str, is_present: &dyn Fn(&pubsub::Node, &Jid) -> bool| {
                let jid = Jid::parse(text).ok()?;
                let user = self.local_user(&jid.bare)?;
                let entity = jid.to_string();
                let is_present = old.is_some_and(|old| is_present(old, &jid));
                let item = Item::new(kind.within(&name, &entity), is_present).inside(old.is_some());
                Some(self.keeps(&item.needing(owner.clone()).needing([user])))
            };
        node.affiliations.retain(|(jid, _)| {
            let is_present = |old: &pubsub::Node, jid: &Jid| {
                old.affiliation(&address.host, &jid.bare, own).is_some()
            };
            keeps(Kind::NodeAffiliation, jid, &is_present).unwrap_or(true)
        });
        node.subscriptions.retain(|(jid, _)| {
            let is_present = |old: &pubsub::Node, jid: &Jid| old.subscription(jid).is_some();
            keeps(Kind::NodeSubscription, jid, &is_present).unwrap_or(true)
        });
        Some(true)
    }

    fn group(&mut self, group: &mut Group) -> bool {
        let name = group.name.as_str();
        let old = self.state.groups.get(name);
        if !self.keeps(&Item::new(Kind::Group.named(name), old.is_some())) {
            return false;
        }

        let own = self.domain();
        let mut keeps = |kind: Kind, text: &str| {
            let Ok(jid) = user_reference(text, own) else {
                return true;
            };
            let role = old.and_then(|old| old.role(&jid));
            let is_present = match (kind, role) {
                (Kind::GroupAdmin, None) => return true,
                (Kind::GroupAdmin, Some(role)) => role == Role::Admin,
                (_, role) => role.is_some(),
            };
            let item = Item::new(kind.within(name, &jid), is_present).inside(old.is_some());
            let user = self.local_user(&jid);
            self.keeps(&item.needing(user))
        };
        group.members.retain(|user| keeps(Kind::Member, user));
        group.admins.retain(|user| keeps(Kind::Member, user));
        let demoted = group
            .admins
            .extract_if(.., |user| !keeps(Kind::GroupAdmin, user));
        group.members.extend(demoted);

        group.sharing.with_groups.retain(|other| {
            let is_present = old.is_some_and(|old| old.sharing.with_groups.contains(other));
            let item = Item::new(Kind::Audience.within(name, other), is_present);
            let audience = Some(Holder::Group(other.to_string()));
            self.keeps(&item.inside(old.is_some()).mentioning(audience))
        });
        true
    }

    fn group_sharing(&mut self, group: &mut GroupSharing) -> bool {
        let name = group.name.as_str();
        let old = self.state.groups.get(name);
        let holder = Holder::Group(name.to_owned());
        let is_present = old.is_some_and(|old| {
            let is_configured = old.shared || old.sharing != Sharing::default();
            is_configured || (!group.shared && group.sharing == Sharing::default())
        });
        let item = Item::new(Kind::Sharing.named(name), is_present);
        if !self.keeps(&item.needing([holder.clone()])) {
            return false;
        }

        group.sharing.with_groups.retain(|other| {
            let has_audience = old.is_some_and(|old| old.sharing.with_groups.contains(other));
            let item = Item::new(Kind::Audience.within(name, other), has_audience);
            let needs = [holder.clone(), Holder::Group(other.to_string())];
            self.keeps(&item.inside(is_present).needing(needs))
        });
        true
    }

    fn room(&mut self, room: &mut Room) -> Option<bool> {
        let address = check::address(&room.name, self.domain()).ok()?;
        let name = address.jid();
        let old = self.state.rooms.get(&address.service, &address.room);
        let item = Item::new(Kind::Room.named(&name), old.is_some())
            .logged_as(Kind::Room.named(&address.room))
            .mentioning(Some(Holder::Service(address.service.clone())))
            .created(room.created);
        if !self.keeps(&item) {
            return Some(false);
        }

        room.affiliations.retain_mut(|one: &mut Affiliated| {
            let Ok(jid) = Jid::parse(&one.jid) else {
                return true;
            };
            let (affiliate, holder) = match groupjid::decode(&jid) {
                Some(group) => (Affiliate::Group(group.clone()), Some(Holder::Group(group))),
                None => (
                    Affiliate::User(jid.bare.clone()),
                    self.local_user(&jid.bare),
                ),
            };
            let rank = old.and_then(|old| old.affiliations.of(&affiliate));
            let who = affiliate_name(&affiliate);
            let item = Item::new(Kind::Affiliation.within(&name, &who), rank.is_some())
                .logged_as(logged_affiliation(&address.room, &who))
                .inside(old.is_some())
                .needing(holder.clone());
            if !self.keeps(&item) {
                return false;
            }

            // Somebody who was demoted or banned keeps their present affiliation.
            if let Some(rank) = rank {
                let who = format!("{who} as {}", one.affiliation.as_str());
                let item = Item::new(Kind::Rank.within(&name, &who), rank == one.affiliation);
                if !self.keeps(&item.inside(true).needing(holder)) {
                    one.affiliation = rank;
                }
            }
            true
        });

        if let Some(old) = old.filter(|_| self.replaces) {
            keep_bans(room, &old.affiliations, self.domain());
        }
        Some(true)
    }

    fn bookmark(&mut self, bookmark: &mut ImportedBookmark) -> Option<bool> {
        let address = parse_room(&bookmark.room, self.domain()).ok()?;
        let name = address.jid();
        let old = self.state.shared_bookmarks.get(&name);
        let is_local = self.state.services.get(&address.service).is_some();
        let room = Some(Holder::Room(address));
        let item = Item::new(Kind::Bookmark.named(&name), old.is_some())
            .needing(room.clone().filter(|_| is_local))
            .mentioning(room);
        if !self.keeps(&item) {
            return Some(false);
        }

        bookmark.groups.retain(|group| {
            let is_present = old.is_some_and(|old| old.groups.contains(group.as_str()));
            let item = Item::new(Kind::BookmarkGroup.within(&name, group), is_present);
            let item = item.needing([Holder::Group(group.clone())]);
            self.keeps(&item.inside(old.is_some()))
        });
        bookmark.users.retain(|user| {
            let Ok(user) = Localpart::parse(user) else {
                return true;
            };
            let is_present = old.is_some_and(|old| old.users.contains(&user));
            let item = Item::new(Kind::BookmarkUser.within(&name, &user), is_present);
            let item = item.needing([Holder::User(user.clone())]);
            self.keeps(&item.inside(old.is_some()))
        });
        Some(true)
    }

    fn rules(&mut self, list: &mut ImportedRules) -> bool {
        let own = self.domain();
        let stored = self.state.communication_rules.list().iter();
        let stored: HashSet<String> = stored.map(|(_, rule)| rule_name(rule, own)).collect();

        list.rules.retain(|line| {
            let Ok(rule) = check::communication_rule(line, own) else {
                return true;
            };
            let name = rule_name(&rule, own);
            let users = rule.parties().into_iter().filter_map(|party| match party {
                Party::User(jid) => jid.local_user(own).map(Holder::User),
                _ => None,
            });
            let item = Item::new(Kind::Rule.named(&name), stored.contains(&name));
            self.keeps(&item.needing(users))
        });
        !list.rules.is_empty()
    }

    fn property(&mut self, property: &mut Property) -> bool {
        if check::withheld_property(&property.key, &property.value).is_some() {
            return true;
        }

        let key = canonical_key(&property.key);
        let properties = &self.state.properties;
        let is_initial = key == ADMINS && properties.has_initial_admins();
        let old = properties.value(key).filter(|_| !is_initial);
        if property.replaces {
            // Once its value has been replaced in turn, only an import that overwrites sets it again.
            let value = || properties.stored_form(key, property.value.trim().to_owned());
            let is_present = old.is_some_and(|old| self.replaces || old == value());
            return self.keeps(&Item::new(Kind::Value.named(key), is_present));
        }
        if !is_permission_list(key) {
            return self.keeps(&Item::new(Kind::Property.named(key), old.is_some()));
        }

        let stored: HashSet<&str> = entries(old.unwrap_or_default()).collect();
        let all: Vec<&str> = entries(&property.value).collect();
        let mut kept = all.clone();
        kept.retain(|entry| {
            let holder = match reference(entry) {
                Ok(Reference::Jid(jid)) => self.local_user(&jid),
                Ok(Reference::Group(name)) => Some(Holder::Group(name)),
                _ => None,
            };
            let item = Item::new(Kind::Permission.within(key, entry), stored.contains(entry));
            self.keeps(&item.logged_as(Kind::Property.named(key)).needing(holder))
        });
        if all.is_empty() {
            return self.keeps(&Item::new(Kind::Property.named(key), old.is_some()));
        }

        // An empty list would replace the cluster's administrators with nobody.
        let has_entries = !kept.is_empty();
        if kept.len() < all.len() {
            property.value = kept.join(",");
        }
        has_entries
    }
}

/// The audit log omits the service of the room, and has the affiliate as the caller named them.
pub(super) fn logged_affiliation<'t>(room: &'t str, affiliate: &'t str) -> Id<'t> {
    let name = affiliate.strip_prefix("group ").unwrap_or(affiliate);
    let name = name.split('@').next().unwrap_or(name);
    Kind::Affiliation.within(room, name)
}
