//! Rosters: a user's contacts, including those from shared groups.
//!
//! ```text
//! effective    the stored contacts merged with the members of shared groups
//! version      the hash that tells a client whether its copy is current
//! visibility   who may see whose presence, by rosters, shared groups and privacy lists
//! ```

mod effective;
mod version;
pub mod visibility;

use std::collections::BTreeSet;
use std::sync::Arc;

pub use effective::{EffectiveContact, colleagues, contact, contacts, contacts_besides};
use hearth_base::jid::{BareJid, Localpart};
use hearth_state::groups::Viewer;
use hearth_state::rosters::{Command as Roster, Contact, Subscription, SubscriptionStanza};
use hearth_state::{Command, Refusal, State};
pub use version::version;

use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// The maximum length of a contact's JID, in characters.
pub(crate) const JID_MAX: usize = 1024;
/// The maximum length of a nickname or roster group name, in characters.
pub const NICKNAME_MAX: usize = 255;
/// How many roster groups a contact can be in.
pub(crate) const GROUPS_MAX: usize = 100;

/// The subscription that means "remove this contact".
pub const REMOVE: i64 = -1;

/// A roster item as submitted by a client.
#[derive(Clone, Debug, Default)]
pub struct Item {
    pub nickname: Option<String>,
    /// Personal roster groups, as opposed to shared groups.
    pub groups: Option<Vec<String>>,
    /// -1 remove, 0 none, 1 to, 2 from, 3 both.
    pub subscription: i64,
}

/// What an update does with a nickname or groups that it omits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OmittedFields {
    Keep,
    Clear,
}

/// Changes rosters and presence subscriptions.
pub struct RosterManager {
    backend: Arc<Backend>,
}

impl RosterManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// The account that the name of a contact stands for, if it has no `@`. Otherwise such a name is a domain, as it is if
    /// it ends with a dot or the roster already has that domain.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn account_named(
        &self,
        caller: &Caller,
        owner: &Localpart,
        text: &str,
    ) -> Result<Option<BareJid>, ServiceError> {
        let Some(name) = Localpart::parse(text).ok().filter(|_| !text.ends_with('.')) else {
            return Ok(None);
        };

        let state = self.backend.read_for(caller).await?;
        let is_stored_domain = BareJid::parse(text)
            .is_ok_and(|domain| state.rosters.contact(owner, &domain).is_some());
        let is_account = state.users.contains(&name) && !is_stored_domain;
        Ok(is_account.then(|| self.backend.jid(&name)))
    }

    /// Adds a contact to the roster of a user.
    ///
    /// # Errors
    /// Those of `POST /users/{username}/roster`.
    pub async fn add_contact(
        &self,
        caller: &Caller,
        owner: &Localpart,
        jid: Option<String>,
        item: Item,
    ) -> Result<(), ServiceError> {
        let new = new_contact(jid, item).map_err(Into::into);
        let (jid, contact) = self
            .backend
            .prefer_refusal(caller, new, |state| state.users.check_exists(owner))
            .await?;
        let summary = format!("added roster item for {owner}");
        let add = Roster::Add {
            owner: self.backend.jid(owner),
            contact: jid.clone(),
            entry: contact.clone(),
        };
        let text = self.audit_text(summary, owner, &jid, &contact.nickname, &contact.groups);
        self.backend
            .execute(Request::audited(caller, text, Command::Rosters(add)))
            .await
    }

    /// Updates a contact, or removes it if the subscription is [`REMOVE`]. A missing `item` is an
    /// error.
    ///
    /// # Errors
    /// Those of `PUT /users/{username}/roster/{rosterJid}`.
    pub async fn update_contact(
        &self,
        caller: &Caller,
        owner: &Localpart,
        contact: BareJid,
        item: Option<Item>,
        omitted: OmittedFields,
    ) -> Result<(), ServiceError> {
        let jid = self.backend.jid(owner);
        let change = item.ok_or(Invalid::Missing("roster item"));
        let change = change.and_then(|item| Change::new(&contact, item));
        let precheck = |state: &State| {
            state.users.check_exists(owner)?;
            is_contact(state, owner, &jid, &contact)
        };
        let change = self
            .backend
            .prefer_refusal(caller, change.map_err(Into::into), precheck);
        let Some(change) = change.await? else {
            return self.remove_contact(caller, owner, contact).await;
        };
        let groups = change.groups.as_deref().unwrap_or_default();
        let summary = format!("updated roster item for {owner}");
        let text = self.audit_text(summary, owner, &contact, &change.nickname, groups);
        let update = Roster::Update {
            owner: jid,
            contact,
            nickname: change.nickname,
            groups: change.groups,
            subscription: change.subscription,
            replace: omitted == OmittedFields::Clear,
        };
        self.backend
            .execute(Request::audited(caller, text, Command::Rosters(update)))
            .await
    }

    /// # Errors
    /// Those of `DELETE /users/{username}/roster/{rosterJid}`.
    pub async fn remove_contact(
        &self,
        caller: &Caller,
        owner: &Localpart,
        contact: BareJid,
    ) -> Result<(), ServiceError> {
        let text = AuditText::with_details(
            format!("deleted roster item from {owner}"),
            ["roster item:".into(), format!("jid = {contact}")],
        )
        .about_user(owner)
        .about_users([&contact], self.backend.domain());
        let owner = self.backend.jid(owner);
        let remove = Roster::Remove { owner, contact };
        self.backend
            .execute(Request::audited(caller, text, Command::Rosters(remove)))
            .await
    }
}

/// Roster changes made by the owner's XMPP clients. They are not audited.
impl RosterManager {
    /// Sets the nickname and groups of a contact, adding it if necessary (RFC 6121 §2.3, §2.4).
    ///
    /// # Errors
    /// A value is too long, the roster is full, or the cluster is unavailable.
    pub async fn set_contact(
        &self,
        owner: BareJid,
        contact: BareJid,
        nickname: Option<String>,
        names: Vec<String>,
    ) -> Result<(), ServiceError> {
        Invalid::check_length(&contact, JID_MAX, "jid", &contact)?;
        let raw = nickname.as_deref().unwrap_or_default();
        Invalid::check_length(raw, NICKNAME_MAX, "nickname", &contact)?;
        let set = Roster::Set {
            nickname: nickname.filter(|name| !name.is_empty()).map(Into::into),
            groups: groups(names, &contact)?,
            owner,
            contact,
        };
        self.backend
            .execute(Request::as_node(Command::Rosters(set)))
            .await
    }

    /// Removes a contact, and ends the subscriptions on both sides (RFC 6121 §2.5).
    ///
    /// # Errors
    /// There is no such contact, it comes from a shared group, or the cluster is unavailable.
    pub async fn drop_contact(&self, owner: BareJid, contact: BareJid) -> Result<(), ServiceError> {
        let remove = Roster::Remove { owner, contact };
        self.backend
            .execute(Request::as_node(Command::Rosters(remove)))
            .await
    }

    /// Processes a presence subscription stanza (RFC 6121 §3).
    ///
    /// # Errors
    /// A roster is full, the stanza is too large, or the cluster is unavailable.
    pub async fn change_subscription(
        &self,
        owner: BareJid,
        contact: BareJid,
        stanza: SubscriptionStanza,
        children: Option<Arc<str>>,
    ) -> Result<(), ServiceError> {
        let send = Roster::Send {
            owner,
            contact,
            stanza,
            children,
        };
        self.backend
            .execute(Request::as_node(Command::Rosters(send)))
            .await
    }

    /// Applies a subscription stanza from another domain to its recipient's roster.
    ///
    /// # Errors
    /// The recipient is unknown or has too many requests, or the cluster is unavailable.
    pub async fn receive_subscription(
        &self,
        inbound: hearth_state::rosters::InboundSubscription,
    ) -> Result<(), ServiceError> {
        let command = Command::Rosters(Roster::Receive(Box::new(inbound)));
        self.backend.execute(Request::as_node(command)).await
    }
}

fn is_contact(
    state: &State,
    name: &Localpart,
    owner: &BareJid,
    contact: &BareJid,
) -> Result<(), Refusal> {
    let is_stored = state.rosters.contact(name, contact).is_some();
    if is_stored || state.groups.sees(Viewer::user(owner), contact) {
        Ok(())
    } else {
        Err(Refusal::ContactNotFound(contact.clone()))
    }
}

fn new_contact(jid: Option<String>, item: Item) -> Result<(BareJid, Contact), Invalid> {
    let raw = jid.ok_or(Invalid::Missing("jid"))?;
    let jid = BareJid::parse(&raw).map_err(|_| Invalid::Jid(raw.clone()))?;
    Invalid::check_length(&jid, JID_MAX, "jid", &raw)?;
    let change = Change::new(&jid, item)?.ok_or(Invalid::Subscription(REMOVE))?;
    let contact = Contact {
        nickname: change.nickname,
        groups: change.groups.unwrap_or_default().into(),
        subscription: change.subscription,
        ..Contact::default()
    };
    Ok((jid, contact))
}

/// A validated change to a roster item.
struct Change {
    nickname: Option<Box<str>>,
    groups: Option<Vec<Box<str>>>,
    subscription: Subscription,
}

impl Change {
    /// `None` if the contact must be removed.
    fn new(contact: &BareJid, item: Item) -> Result<Option<Self>, Invalid> {
        let subscription = match item.subscription {
            REMOVE => return Ok(None),
            0 => Subscription::None,
            1 => Subscription::To,
            2 => Subscription::From,
            3 => Subscription::Both,
            other => return Err(Invalid::Subscription(other)),
        };
        let nickname = item.nickname.as_deref().unwrap_or_default();
        Invalid::check_length(nickname, NICKNAME_MAX, "nickname", contact)?;
        Ok(Some(Self {
            nickname: item.nickname.map(Into::into),
            groups: item
                .groups
                .map(|names| groups(names, contact))
                .transpose()?,
            subscription,
        }))
    }
}

/// Validates the roster groups of a contact, dropping duplicates and blank names.
fn groups(names: Vec<String>, contact: &BareJid) -> Result<Vec<Box<str>>, Invalid> {
    let mut seen = BTreeSet::new();
    let mut groups = Vec::new();
    for name in names {
        if !name.trim().is_empty() && seen.insert(name.clone()) {
            Invalid::check_xml_chars(&name, "The roster group")?;
            Invalid::check_length(&name, NICKNAME_MAX, "group", contact)?;
            groups.push(name.into());
        }
    }
    if groups.len() > GROUPS_MAX {
        return Err(Invalid::TooMany {
            what: "roster groups",
            max: GROUPS_MAX,
            of: contact.to_string(),
        });
    }
    Ok(groups)
}

impl RosterManager {
    /// A nickname is a personal detail of both users.
    fn audit_text(
        &self,
        summary: String,
        owner: &Localpart,
        contact: &BareJid,
        nickname: &Option<Box<str>>,
        groups: &[Box<str>],
    ) -> AuditText {
        let nickname = nickname.as_deref().unwrap_or_default();
        let groups = groups.join(", ");
        let details = [
            "roster item:".into(),
            format!("jid = {contact}"),
            format!("nickname = {nickname}"),
            format!("groupList = [{groups}]"),
        ];
        let account = contact.local_user(self.backend.domain());
        let account = account.filter(|name| self.backend.local().users.contains(name));
        let both: Vec<&Localpart> = [owner].into_iter().chain(&account).collect();
        AuditText::with_details(summary, details)
            .about_user(owner)
            .about_users([contact], self.backend.domain())
            .personal(&both, "nickname = ", nickname)
            .personal(&[owner], "groupList = [", &groups)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::groups::{Command as Group, Definition, Sharing, arbitrary};
    use hearth_state::testing::{World, domain};
    use proptest::prelude::*;

    use super::*;

    const USERS: [&str; 4] = ["ann", "bob", "cyd", "dan"];

    fn jid(name: &str) -> BareJid {
        BareJid::parse(&format!("{name}@example.org")).unwrap()
    }

    fn share(world: &mut World, name: &str, members: &[&str], sharing: Sharing) {
        let definition = Definition {
            shared: true,
            members: Some(members.iter().map(|name| jid(name)).collect()),
            sharing: Some(sharing),
            ..Definition::default()
        };
        let name = name.to_owned();
        let create = Group::Create { name, definition };
        world.apply(create).outcome.unwrap();
    }

    /// A line for each contact: `ann Both Crew`.
    fn listed(world: &World, owner: &str) -> Vec<String> {
        let owner = jid(owner);
        let line = |(
            jid,
            EffectiveContact {
                contact,
                shared_groups,
            },
        ): (BareJid, EffectiveContact)| {
            let name = jid.node().unwrap_or_default();
            format!(
                "{name} {:?} {}",
                contact.subscription,
                shared_groups.join(", ")
            )
        };
        contacts(&world.state, &domain(), &owner)
            .map(line)
            .collect()
    }

    #[test]
    fn a_contact_is_seen_one_way_or_both_ways() {
        let mut world = World::with_users(&USERS);
        let company = Sharing {
            display_name: Some("Example Inc.".into()),
            with_everybody: true,
            ..Sharing::default()
        };
        share(&mut world, "everyone", &["ann", "bob"], company);
        assert_eq!(listed(&world, "ann"), ["bob Both Example Inc."]);
        let both = ["ann To Example Inc.", "bob To Example Inc."];
        assert_eq!(listed(&world, "cyd"), both);

        // A group need not be shared to see another one.
        let join = Group::Join {
            jid: jid("ann"),
            groups: vec!["sales".into()],
        };
        world.apply(join).outcome.unwrap();
        let help = Sharing {
            with_groups: ["sales".into()].into(),
            ..Sharing::default()
        };
        share(&mut world, "help", &["cyd"], help);
        let now = ["bob Both Example Inc.", "cyd Both help"];
        assert_eq!(listed(&world, "ann"), now);
        let now = ["ann Both Example Inc.", "bob To Example Inc."];
        assert_eq!(listed(&world, "cyd"), now);
        assert_eq!(listed(&world, "dan"), both);

        // An explicitly added contact shows the effective subscription from shared groups.
        let entry = Contact::default();
        let (owner, contact) = (jid("bob"), jid("dan"));
        let add = Roster::Add {
            owner,
            contact,
            entry,
        };
        world.apply(add).outcome.unwrap();
        let now = ["ann Both Example Inc.", "dan From "];
        assert_eq!(listed(&world, "bob"), now);
    }

    proptest! {
        /// Two users' rosters never contradict each other, as long as neither has stored items.
        #[test]
        fn rosters_of_two_users_are_consistent(commands in proptest::collection::vec(arbitrary::command(), 0..30)) {
            let mut world = World::with_users(&USERS);
            for command in commands {
                world.apply(command);
            }
            let state = &world.state;
            for one in USERS.map(jid) {
                for (other, seen) in contacts(state, &domain(), &one) {
                    prop_assert_eq!(contact(state, &domain(), &one, &other), Some(seen.clone()));
                    prop_assert!(seen.contact.subscription.has_to());
                    let is_seen = seen.contact.subscription.has_from();
                    let is_listed = contact(state, &domain(), &other, &one).is_some();
                    prop_assert!(is_seen == is_listed || other.domain() != one.domain());
                }
            }
        }
    }
}
