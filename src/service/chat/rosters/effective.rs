//! A user's roster as clients see it: the stored contacts merged with the members of shared groups.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain};
use hearth_state::State;
use hearth_state::groups::{Group, Viewer};
use hearth_state::rosters::{Contact, Subscription};
use hearth_state::users::User;

/// An effective roster item: the stored contact merged with shared groups.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EffectiveContact {
    /// The contact, with its effective subscription.
    pub contact: Contact,
    /// The display names of the shared groups that put it in the roster.
    pub shared_groups: Vec<Arc<str>>,
}

/// All contacts of a user, by JID.
pub fn contacts<'s>(
    state: &'s State,
    domain: &'s Domain,
    owner: &'s BareJid,
) -> impl Iterator<Item = (BareJid, EffectiveContact)> + 's {
    contacts_besides(state, domain, owner, None)
}

/// Like [`contacts`], without those that are in the roster only as [`colleagues`] in the shared group `skipped`.
pub fn contacts_besides<'s>(
    state: &'s State,
    domain: &'s Domain,
    owner: &'s BareJid,
    skipped: Option<&str>,
) -> impl Iterator<Item = (BareJid, EffectiveContact)> + use<'s> {
    // One pass over the sorted members of each group, which is several times faster than looking each one up.
    let groups = state.groups.seen_by(Viewer::user(owner));
    let stored = || state.rosters.of_jid(domain, owner);
    let is_skipped = |name: &str| Some(name) == skipped;
    let mut listings: Vec<_> = stored()
        .map(|(jid, contact)| (jid, Listing::Stored(contact)))
        .collect();
    for (name, group) in &groups {
        let listing = Listing::Group {
            title: group.display_name(name),
            has_owner: group.role(owner).is_some(),
        };
        let listed = |jid| (jid != owner).then_some((jid, listing));
        if is_skipped(name) {
            let others = groups.iter().filter(|(name, _)| !is_skipped(name));
            let others = others
                .flat_map(|(_, other)| other.members())
                .chain(stored().map(|(jid, _)| jid));
            listings.extend(
                others
                    .filter(|jid| group.role(jid).is_some())
                    .filter_map(listed),
            );
        } else {
            listings.extend(group.members().filter_map(listed));
        }
    }
    listings.sort_by_key(|(jid, _)| *jid);
    let mut listings = listings.into_iter().peekable();
    let next = move || {
        let jid = listings.peek()?.0;
        let mut sources = Sources::default();
        while let Some((_, listing)) = listings.next_if(|(other, _)| *other == jid) {
            sources.add(listing);
        }
        Some(
            sources
                .merge(state, domain, owner, jid)
                .map(|seen| (jid.clone(), seen)),
        )
    };
    std::iter::from_fn(next).flatten()
}

/// The members of a shared group, as each is in the roster of any other that has no further reason to list it.
pub fn colleagues<'s>(
    state: &'s State,
    domain: &'s Domain,
    (name, group): (&'s Arc<str>, &'s Group),
) -> impl Iterator<Item = (&'s BareJid, EffectiveContact)> {
    group.members().filter_map(move |jid| {
        let mut sources = Sources::default();
        sources.add(Listing::Group {
            title: group.display_name(name),
            has_owner: true,
        });
        Some((jid, sources.merge(state, domain, jid, jid)?))
    })
}

/// Why a JID may be in a roster.
#[derive(Clone, Copy)]
enum Listing<'s> {
    Stored(&'s Contact),
    Group {
        title: &'s Arc<str>,
        has_owner: bool,
    },
}

/// What a roster item is made of.
#[derive(Default)]
struct Sources<'s> {
    stored: Option<&'s Contact>,
    shared_groups: Vec<Arc<str>>,
    /// True only if the owner and the contact are members of one shared group.
    is_colleague: bool,
}

impl<'s> Sources<'s> {
    fn add(&mut self, listing: Listing<'s>) {
        match listing {
            Listing::Stored(contact) => self.stored = Some(contact),
            Listing::Group { title, has_owner } => {
                self.is_colleague |= has_owner;
                if !self.shared_groups.contains(title) {
                    self.shared_groups.push(Arc::clone(title));
                }
            }
        }
    }

    fn merge(
        self,
        state: &State,
        domain: &Domain,
        owner: &BareJid,
        contact: &BareJid,
    ) -> Option<EffectiveContact> {
        let Self {
            stored,
            shared_groups,
            is_colleague,
        } = self;
        let local = contact.local_name(domain);
        let account = local.and_then(|name| state.users.get(name));
        let nickname = match shared_groups.is_empty() {
            true => None,
            false => default_nickname(contact, local, account),
        };
        let stored = match stored {
            Some(stored) => stored.clone(),
            None => nickname.is_some().then(Contact::default)?,
        };
        let viewer = Viewer {
            jid: contact,
            is_user: account.is_some(),
        };
        let sees = stored.subscription.has_to() || !shared_groups.is_empty();
        let is_seen =
            is_colleague || stored.subscription.has_from() || state.groups.sees(viewer, owner);
        let contact = Contact {
            nickname: stored.nickname.or(nickname),
            groups: stored.groups,
            subscription: Subscription::of(sees, is_seen),
            pending_out: stored.pending_out && !sees,
            pre_approved: stored.pre_approved && !is_seen,
        };
        Some(EffectiveContact {
            contact,
            shared_groups,
        })
    }
}

/// One item of a user's roster, if it exists. Someone who only sees the user through a shared group
/// has no item.
pub fn contact(
    state: &State,
    domain: &Domain,
    owner: &BareJid,
    contact: &BareJid,
) -> Option<EffectiveContact> {
    let stored = owner
        .local_name(domain)
        .and_then(|name| state.rosters.contact(name, contact));
    let sources = Sources {
        stored: stored.map(|stored| &**stored),
        shared_groups: state
            .groups
            .roster_group_names(Viewer::user(owner), contact),
        is_colleague: false,
    };
    sources.merge(state, domain, owner, contact)
}

/// The default nickname of a contact from a shared group, used unless the owner chose another. A
/// local JID without an account has none, and is not listed.
fn default_nickname(
    contact: &BareJid,
    local: Option<&str>,
    account: Option<&Arc<User>>,
) -> Option<Box<str>> {
    let Some(name) = local else {
        return Some(contact.as_str().into());
    };
    let chosen = account?.name.clone();
    Some(chosen.unwrap_or_else(|| name.into()))
}
