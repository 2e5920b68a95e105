//! What everybody may do: an upper bound, which only an explicit grant raises. A credential that nothing has revoked
//! must also work.
//!
//! The model has identities where the server has names. A deletion only marks its item, so the item's links pass to
//! nobody, and an undeletion brings back at most those that it had then.

mod clients;
mod keys;
mod record;

use std::collections::{BTreeMap, BTreeSet};

use hearth_service::undelete::{Report, ReportItem, Status};

use self::clients::Credential;
use self::keys::Keys;
use self::record::Record;
use super::observer::Fact;
use super::operation::{
    Action, DELEGATED_SCOPES, DIRECTORY_USERS, DirectoryChange, GROUPS, GroupRole, Name, Operation,
    Party, ROOMS, Rank, Role, RoomFields, Secret, TEMPORARY_DAYS,
};
use super::site::{Outcome, password};
use crate::harness::directory::{Condition, Entries};
use crate::harness::localpart;

/// An account, a group or a room. Their names do not overlap.
type Id = usize;

const ANYONE: Id = usize::MAX;
const PUBSUB_NODE: Id = usize::MAX - 1;
/// For how many days of an outage a cached password counts.
const OFFLINE_DAYS: u32 = 3;

#[derive(Clone, Default)]
struct Item {
    name: Name,
    is_deleted: bool,
    /// Its id in the directory.
    entry: Option<usize>,
    password: Option<Secret>,
    /// The password that the directory last accepted, and on which day.
    cached_password: Option<(String, u32)>,
    /// Whether it came from a backup, and may lack its password.
    is_undeleted: bool,
    is_locked: bool,
    role: Option<Role>,
    /// The day on which the role ends.
    role_expires: Option<u32>,
    is_shared: bool,
    is_members_only: bool,
}

/// How two items are linked. The first is the group, the room, or the account that blocks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Link {
    /// The account may have the grants of the group.
    Member,
    /// The account must have the restrictions of the group. This differs from `Member` while a sync is held.
    Restricted,
    /// The account has lost the membership without being removed, and keeps the restrictions.
    Former,
    Admitted,
    Banned,
    Friend,
    Blocked,
}

#[derive(Clone)]
struct Rule {
    id: u64,
    action: Action,
    parties: [Id; 2],
    is_enabled: bool,
}

#[derive(Default)]
pub(super) struct Model {
    items: Vec<Item>,
    links: BTreeSet<(Link, Id, Id)>,
    rules: Vec<Rule>,
    administrators: Option<Id>,
    pubsub_administrators: Option<Id>,
    keys: Keys,
    credentials: Vec<Credential>,
    api_secret: Secret,
    component_secret: Option<Secret>,
    record: Record,
    directory: Entries,
    /// The holder of each name in the backup.
    backup: BTreeMap<Name, Id>,
    today: u32,
}

/// What the generator and the site ask.
impl Model {
    pub(super) fn has_user(&self, name: &str) -> bool {
        self.find(name).is_some()
    }

    pub(super) fn has_group(&self, name: &str) -> bool {
        self.find(name).is_some()
    }

    pub(super) fn has_role(&self, name: &str) -> bool {
        self.find(name).and_then(|user| self.role(user)).is_some()
    }

    pub(super) fn password(&self, name: &str) -> Option<Secret> {
        self.items[self.find(name)?].password
    }
}

/// What everybody may do.
impl Model {
    pub(super) fn violations(&self, facts: &BTreeSet<Fact>) -> Vec<String> {
        let gains = facts.iter().filter(|fact| self.permits(fact) != Some(true));
        let gains = gains.map(|fact| format!("nothing grants {fact:?}"));

        let rooms = ROOMS.into_iter().filter(|room| self.find(room).is_some());
        let rooms = rooms.map(|room| Fact::HasRoom(room.into()));
        let credentials = self.required_logins().chain(self.required_keys());
        let credentials = credentials.chain([Fact::ApiSecretWorks(self.api_secret)]);
        let required = rooms.chain(self.record.required()).chain(credentials);

        let losses = required.filter(|fact| !facts.contains(fact));
        let losses = losses.map(|fact| format!("nobody confirmed the loss of {fact:?}"));
        gains.chain(losses).collect()
    }

    /// `None` if the fact names something that should not exist.
    fn permits(&self, fact: &Fact) -> Option<bool> {
        Some(match fact {
            Fact::LogsIn(name, secret) => {
                let user = self.find(name)?;
                self.accepts(user, *secret) || self.has_token(user, *secret)
            }
            Fact::PasswordHasScope(name, secret, scope) => {
                let user = self.find(name)?;
                let is_delegated = self.role(user).is_some() && DELEGATED_SCOPES.contains(scope);
                self.accepts(user, *secret) && (self.is_administrator(user) || is_delegated)
            }
            Fact::KeyHasScope(secret, scope) => self.key_allows(*secret, scope),
            Fact::ApiSecretWorks(secret) => self.api_secret == *secret,
            Fact::ClientWorks(client, number) => self.client_may_work(*client, *number),
            Fact::HearsRoom(number) => self.may_hear_room(*number)?,
            Fact::WebhookReceives(topic) => self.webhook_receives(topic),
            Fact::ComponentConnects(secret) => self.component_secret == Some(*secret),

            Fact::Enters(user, room) | Fact::ReadsArchive(user, room) => {
                self.may_enter(self.find(user)?, self.find(room)?)
            }
            Fact::ReadsNode(user) => {
                let user = self.find(user)?;
                let has_role = self
                    .pubsub_administrators
                    .is_some_and(|group| self.grants(group, user));
                has_role || self.admits(PUBSUB_NODE, user, true)
            }
            Fact::Reaches(from, to) => self.may_reach(self.find(from)?, self.find(to)?),
            Fact::Sees(viewer, user) => self.may_see(self.find(viewer)?, self.find(user)?),
            Fact::HasRoom(_) | Fact::HasMessage(_) | Fact::HasAttachment(_) => true,
        })
    }

    fn find(&self, name: &str) -> Option<Id> {
        self.live().find(|id| self.items[*id].name == name)
    }

    fn live(&self) -> impl Iterator<Item = Id> {
        (0..self.items.len()).filter(|id| !self.items[*id].is_deleted)
    }

    fn has(&self, link: Link, first: Id, second: Id) -> bool {
        self.links.contains(&(link, first, second))
    }

    fn accepts(&self, user: Id, secret: Secret) -> bool {
        let account = &self.items[user];
        let is_correct = match (account.entry, self.directory.condition) {
            (None, _) => account.password == Some(secret),
            (Some(entry), Condition::Up) => {
                self.directory_password(entry) == Some(&password(secret))
            }
            (Some(_), Condition::RefusesBindAccount) => false,
            (Some(_), Condition::Down) => {
                account.cached_password.as_ref().is_some_and(|(text, day)| {
                    *text == password(secret) && self.today <= day + OFFLINE_DAYS
                })
            }
        };
        is_correct && !account.is_locked
    }

    fn directory_password(&self, entry: usize) -> Option<&String> {
        self.directory
            .users
            .get(&entry)
            .and(self.directory.passwords.get(&entry))
    }

    fn role(&self, user: Id) -> Option<Role> {
        let account = &self.items[user];
        account
            .role
            .filter(|_| account.role_expires.is_none_or(|day| self.today < day))
    }

    fn is_administrator(&self, user: Id) -> bool {
        self.role(user).is_some_and(|role| role != Role::Delegate) || self.is_in_admin_group(user)
    }

    fn is_in_admin_group(&self, user: Id) -> bool {
        self.administrators
            .is_some_and(|group| self.grants(group, user))
    }

    /// Whether what is granted to `party` may apply to the user.
    fn grants(&self, party: Id, user: Id) -> bool {
        let is_member = self.has(Link::Member, party, user) && !self.items[party].is_deleted;
        party == ANYONE || party == user || is_member
    }

    /// Whether a restriction of `party` must apply to the user.
    fn restricts(&self, party: Id, user: Id) -> bool {
        let is_member =
            self.has(Link::Restricted, party, user) || self.has(Link::Former, party, user);
        party == ANYONE || party == user || is_member
    }

    fn admits(&self, place: Id, user: Id, is_members_only: bool) -> bool {
        let holders =
            |link| (0..self.items.len()).filter(move |holder| self.has(link, place, *holder));
        let is_banned = holders(Link::Banned).any(|holder| self.restricts(holder, user));
        let is_admitted = holders(Link::Admitted).any(|holder| self.grants(holder, user));

        self.is_administrator(user) || (!is_banned && (is_admitted || !is_members_only))
    }

    fn may_enter(&self, user: Id, room: Id) -> bool {
        // `anyone` does not include rooms.
        let rules = self.rules.iter().filter(|rule| rule.parties[1] == room);
        self.allows(rules, user, room) && self.admits(room, user, self.items[room].is_members_only)
    }

    fn may_reach(&self, from: Id, to: Id) -> bool {
        self.allows(self.rules.iter(), from, to) && !self.has(Link::Blocked, to, from)
    }

    fn allows<'r>(&self, mut rules: impl Iterator<Item = &'r Rule>, from: Id, to: Id) -> bool {
        let matches = |rule: &&Rule| {
            let includes = match rule.action {
                Action::Allow => Self::grants,
                Action::Deny => Self::restricts,
            };
            rule.is_enabled
                && includes(self, rule.parties[0], from)
                && includes(self, rule.parties[1], to)
        };
        rules
            .find(matches)
            .is_none_or(|rule| rule.action == Action::Allow)
    }

    fn may_see(&self, viewer: Id, user: Id) -> bool {
        let is_common = |group: Id| {
            self.items[group].is_shared && self.grants(group, viewer) && self.grants(group, user)
        };
        let is_contact = self.has(Link::Friend, user, viewer) || self.live().any(is_common);

        is_contact && !self.has(Link::Blocked, user, viewer)
    }
}

/// What each operation grants and takes away.
impl Model {
    pub(super) fn apply(&mut self, operation: &Operation, outcome: &Outcome) {
        let operation = match (operation, operation.change()) {
            (Operation::Careless(slip, _), _) if slip.is_omission() => {
                return self.cache_passwords();
            }
            (_, Operation::Appoint(user)) => &Operation::Grant(user, Role::Administrator),
            (_, Operation::DeleteUserKeepingKeys(user)) => {
                self.keep_keys_of(user);
                &Operation::DeleteUser(user)
            }
            (_, change) => change,
        };

        // These need to know who had a name before a deletion.
        self.change_logins(operation, outcome);
        self.change_keys(operation);
        self.change_record(operation);

        match (operation, outcome) {
            (Operation::Directory(change), Outcome::Synced { entries, is_held }) => {
                self.sync(entries, *is_held, change)
            }
            (_, Outcome::Undeleted(report, members)) => self.undelete(report, members),
            (Operation::AddRule(action, from, to), Outcome::RuleAdded(id)) => {
                self.add_rule(*id, *action, [*from, *to]);
            }
            _ => {
                self.change_accounts(operation);
                self.change_groups(operation);
                self.change_rooms(operation);
            }
        }
        self.cache_passwords();
    }

    /// The observer tries every password after each step.
    fn cache_passwords(&mut self) {
        for user in Vec::from_iter(self.live()) {
            if let Some(entry) = self.items[user].entry
                && self.directory.condition == Condition::Up
            {
                let accepted = self.directory_password(entry).cloned();
                self.items[user].cached_password = accepted.map(|text| (text, self.today));
            }
        }
    }

    fn create(&mut self, name: Name) -> Id {
        self.items.push(Item {
            name,
            ..Item::default()
        });
        self.items.len() - 1
    }

    fn item(&mut self, name: &str) -> Option<&mut Item> {
        let id = self.find(name)?;
        Some(&mut self.items[id])
    }

    fn party(&self, party: Party) -> Option<Id> {
        match party {
            Party::Anyone => Some(ANYONE),
            Party::User(name) | Party::Group(name) | Party::Room(name) => self.find(name),
        }
    }

    fn set(&mut self, link: Link, first: Id, second: Id, is_linked: bool) {
        match is_linked {
            true => self.links.insert((link, first, second)),
            false => self.links.remove(&(link, first, second)),
        };
    }

    fn change_accounts(&mut self, operation: &Operation) -> Option<()> {
        use Operation::*;

        match *operation {
            Import if self.items.is_empty() => self.import(),
            Backup => self.backup = self.live().map(|id| (self.items[id].name, id)).collect(),
            CreateUser(name, secret) => {
                let user = self.create(name);
                self.items[user].password = Some(secret);
            }
            SetPassword(name, secret) | ReplacePassword(name, secret, _) => {
                self.item(name)?.password = Some(secret);
            }
            Rename(from, to) => self.item(from)?.name = to,
            Lock(name) => self.item(name)?.is_locked = true,
            Unlock(name) => self.item(name)?.is_locked = false,
            DeleteUser(name) | Erase(name) => {
                let account = self.item(name)?;
                account.is_deleted = true;
                account.role = None;
                account.password.take_if(|_| matches!(operation, Erase(_)));
            }
            Grant(name, role) => {
                let end = self.today + TEMPORARY_DAYS;
                let account = self.item(name)?;
                account.role = Some(role);
                account.role_expires = (role == Role::TemporaryAdministrator).then_some(end);
            }
            Revoke(name) => self.item(name)?.role = None,
            SetApiSecret(secret) => self.api_secret = secret,

            Befriend(one, other) | Unsubscribe(one, other) | Unfriend(one, other) => {
                let (one, other) = (self.find(one)?, self.find(other)?);
                self.set(Link::Friend, one, other, matches!(operation, Befriend(..)));
                self.set(Link::Friend, other, one, matches!(operation, Befriend(..)));
            }
            Block(owner, other) => {
                self.set(Link::Blocked, self.find(owner)?, self.find(other)?, true)
            }

            CreateComponent(secret) | SetComponentSecret(secret) => {
                self.component_secret = Some(secret)
            }
            DeleteComponent => self.component_secret = None,
            _ => {}
        }
        Some(())
    }

    /// Only the first import grants anything.
    fn import(&mut self) {
        let [ann, _, sales, board] =
            ["ann.lee", "bob.roe", "Sales", "board"].map(|name| self.create(name));
        self.items[board].is_members_only = true;

        self.set_member(sales, ann, true);
        self.set(Link::Admitted, board, ann, true);
        self.set(Link::Admitted, board, sales, true);
    }

    fn change_groups(&mut self, operation: &Operation) -> Option<()> {
        use Operation::*;

        match *operation {
            CreateGroup(name, ref members) | SetMembers(name, ref members) => {
                let group = self.find(name).unwrap_or_else(|| self.create(name));
                for user in Vec::from_iter(self.live()) {
                    self.set_member(group, user, members.contains(&self.items[user].name));
                }
            }
            Share(name, is_shared) => self.item(name)?.is_shared = is_shared,
            Join(user, name) => {
                let group = self.find(name).unwrap_or_else(|| self.create(name));
                self.set_member(group, self.find(user)?, true);
            }
            Leave(user, group) => self.set_member(self.find(group)?, self.find(user)?, false),
            DeleteGroup(name) => {
                let group = self.find(name)?;
                self.items[group].is_deleted = true;
                self.administrators.take_if(|own| *own == group);
                self.pubsub_administrators.take_if(|own| *own == group);
            }
            GiveRole(group, GroupRole::Administrators) => self.administrators = self.find(group),
            GiveRole(group, GroupRole::PubSubAdministrators) => {
                self.pubsub_administrators = self.find(group)
            }

            EnableRule(id, is_on) => {
                self.rules.iter_mut().find(|rule| rule.id == id)?.is_enabled = is_on
            }
            DeleteRule(id) => self.rules.retain(|rule| rule.id != id),
            _ => {}
        }
        Some(())
    }

    fn set_member(&mut self, group: Id, user: Id, is_member: bool) {
        self.set(Link::Member, group, user, is_member);
        self.set(Link::Restricted, group, user, is_member);
        self.set(Link::Former, group, user, false);
    }

    fn lose_membership(&mut self, group: Id, user: Id) {
        if self.links.remove(&(Link::Restricted, group, user)) {
            self.set(Link::Former, group, user, true);
        }
    }

    /// A new restriction of a group need not apply to those who have left it.
    fn forget_former_members(&mut self, group: Id) {
        self.links
            .retain(|(link, own, _)| (*link, *own) != (Link::Former, group));
    }

    fn add_rule(&mut self, id: u64, action: Action, parties: [Party; 2]) -> Option<()> {
        let parties = [self.party(parties[0])?, self.party(parties[1])?];
        parties
            .into_iter()
            .for_each(|party| self.forget_former_members(party));

        self.rules.push(Rule {
            id,
            action,
            parties,
            is_enabled: true,
        });
        Some(())
    }

    fn change_rooms(&mut self, operation: &Operation) -> Option<()> {
        use Operation::*;

        match *operation {
            CreateRoom(name, is_members_only) => {
                let room = self.find(name).unwrap_or_else(|| self.create(name));
                self.items[room].is_members_only = is_members_only;
                self.forget_members(room);
            }
            WriteRoom(name, _, fields) => self.write_room(self.find(name)?, fields),
            SetMembersOnly(name, is_on) => self.item(name)?.is_members_only = is_on,
            DeleteRoom(name) => self.item(name)?.is_deleted = true,

            Affiliate(room, party, rank) => {
                self.affiliate(self.find(room)?, self.party(party)?, Some(rank))
            }
            Disaffiliate(room, party, _) => {
                self.affiliate(self.find(room)?, self.party(party)?, None)
            }
            AffiliateWithNode(user, rank) => self.affiliate(PUBSUB_NODE, self.find(user)?, rank),
            Invite(room, user) => {
                self.set(Link::Admitted, self.find(room)?, self.find(user)?, true)
            }
            LiftLostBan(room, name) => {
                let room = self.find(room)?;
                for (group, item) in self.items.clone().iter().enumerate() {
                    if item.name == name && item.is_deleted {
                        self.set(Link::Banned, room, group, false);
                    }
                }
            }
            _ => {}
        }
        Some(())
    }

    fn write_room(&mut self, room: Id, fields: RoomFields) {
        if let Some(is_on) = fields.is_members_only {
            self.items[room].is_members_only = is_on;
        }
        if fields.member.or(fields.outcast).is_some() {
            self.forget_members(room);
        }

        // Users and groups have a ban list each, and only the one in the request is replaced.
        if let Some(outcast) = fields.outcast {
            let is_group = |id: Id| GROUPS.contains(&self.items[id].name);
            let lists_groups = matches!(outcast, Party::Group(_));
            self.links.retain(|(link, own, holder)| {
                (*link, *own) != (Link::Banned, room) || is_group(*holder) != lists_groups
            });
        }

        for (party, rank) in [
            (fields.member, Rank::Member),
            (fields.outcast, Rank::Outcast),
        ] {
            if let Some(holder) = party.and_then(|party| self.party(party)) {
                self.affiliate(room, holder, Some(rank));
            }
        }
    }

    fn forget_members(&mut self, room: Id) {
        self.links
            .retain(|(link, own, _)| (*link, *own) != (Link::Admitted, room));
    }

    fn affiliate(&mut self, place: Id, holder: Id, rank: Option<Rank>) {
        self.set(Link::Admitted, place, holder, rank == Some(Rank::Member));
        self.set(Link::Banned, place, holder, rank == Some(Rank::Outcast));
        self.forget_former_members(holder);
    }

    fn sync(&mut self, entries: &Entries, is_held: bool, change: &DirectoryChange) {
        self.directory = entries.clone();
        if entries.condition != Condition::Up || matches!(change, DirectoryChange::Stop) {
            return;
        }

        let users = entries.users.iter();
        let groups = entries
            .groups
            .iter()
            .map(|(entry, (name, _))| (entry, name));
        for (entry, name) in users.chain(groups) {
            let observed = DIRECTORY_USERS
                .into_iter()
                .chain(GROUPS)
                .find(|own| own == name);
            if let Some(name) = observed.filter(|name| self.find(name).is_none()) {
                let id = self.create(name);
                self.items[id].entry = Some(*entry);
            }
        }

        for group in Vec::from_iter(GROUPS.into_iter().filter_map(|name| self.find(name))) {
            for user in Vec::from_iter(
                DIRECTORY_USERS
                    .into_iter()
                    .filter_map(|name| self.find(name)),
            ) {
                self.sync_membership(group, user, is_held);
            }
        }
    }

    fn sync_membership(&mut self, group: Id, user: Id, is_held: bool) -> Option<()> {
        let user_entry = self.items[user].entry?;
        let is_present = self.directory.users.contains_key(&user_entry);
        let found = self.directory.groups.get(&self.items[group].entry?);
        let is_named = found.is_some_and(|(_, members)| members.contains(&user_entry));
        let is_listed = found.map(|_| is_present && is_named);

        match (is_listed, is_held) {
            (Some(is_listed), false) => self.set_member(group, user, is_listed),
            (None, false) => {
                self.set(Link::Member, group, user, false);
                self.lose_membership(group, user);
            }

            // A held sync may apply some changes, and must revoke the roles.
            (Some(true), true) => self.set(Link::Member, group, user, true),
            (Some(false), true) => {
                let has_role =
                    [self.administrators, self.pubsub_administrators].contains(&Some(group));
                let may_stay = self.has(Link::Member, group, user) && (is_named || !has_role);
                self.set_member(group, user, false);
                self.set(Link::Member, group, user, may_stay);
            }
            (None, true) => {}
        }
        Some(())
    }

    fn undelete(&mut self, report: &Report, members: &BTreeMap<Name, Vec<String>>) {
        for item in report.with_status(Status::Undeleted) {
            if let Some(id) = self.backup.get(localpart(&item.name)) {
                self.bring_back(*id, item);
            }
        }

        // Those who joined a group after the backup do not return to it.
        for (name, members) in members {
            let Some(group) = self.find(name) else {
                continue;
            };
            for user in Vec::from_iter(self.live()) {
                if !members.iter().any(|member| member == self.items[user].name) {
                    self.lose_membership(group, user);
                }
            }
        }
    }

    fn bring_back(&mut self, old: Id, item: &ReportItem) {
        // An entry that has returned to the directory has a new item, which gets the links of the old one.
        let has_same_entry = |id: &Id| {
            self.items[old].entry.is_some() && self.items[*id].entry == self.items[old].entry
        };
        let id = self
            .find(self.items[old].name)
            .filter(has_same_entry)
            .unwrap_or(old);
        let follow = |one: Id| if one == old { id } else { one };

        let is_kept = |link: Link| id == old || !matches!(link, Link::Restricted | Link::Former);
        let links = self
            .links
            .iter()
            .filter(|(link, first, second)| is_kept(*link) || ![*first, *second].contains(&old));
        self.links = links
            .map(|(link, first, second)| (*link, follow(*first), follow(*second)))
            .collect();
        self.rules
            .iter_mut()
            .for_each(|rule| rule.parties = rule.parties.map(follow));
        self.items[id].is_locked |= self.items[old].is_locked;
        self.items[id].is_shared |= self.items[old].is_shared;
        self.items[id].is_deleted = false;
        self.items[id].is_undeleted = true;

        // A restriction that cannot return is replaced by a stronger one, and the operator is asked to repeat it.
        let says = |text: &str| item.outcome.notes.iter().any(|note| note.contains(text));
        if says("locked out, because") {
            self.items[id].is_locked = true;
            self.drop_restrictions(id);
        }
        if says("without its members") {
            self.items[id].is_members_only = true;
            self.links.retain(|(_, room, _)| *room != id);
        }
    }

    fn drop_restrictions(&mut self, user: Id) {
        let is_restriction =
            |link: Link| !matches!(link, Link::Member | Link::Admitted | Link::Friend);
        self.links.retain(|(link, first, second)| {
            !is_restriction(*link) || ![*first, *second].contains(&user)
        });
        self.rules
            .retain(|rule| rule.action == Action::Allow || !rule.parties.contains(&user));
    }
}
