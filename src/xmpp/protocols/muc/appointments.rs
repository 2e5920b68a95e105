//! The owner and admin fields of the room configuration form (XEP-0045 §10.2).

use std::collections::BTreeMap;

use hearth_base::jid::BareJid;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{Change, ModerationAction, Room};
use hearth_xml::Element;
use hearth_xml::forms::{Submitted, field_with_options};

use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The higher affiliation comes last, so it wins for a user who is listed in both.
const FIELDS: [(&str, &str, Affiliation); 2] = [
    (
        "muc#roomconfig_roomadmins",
        "Room admins",
        Affiliation::Admin,
    ),
    (
        "muc#roomconfig_roomowners",
        "Room owners",
        Affiliation::Owner,
    ),
];

/// The fields, with the current admins and owners. Groups are not listed.
pub(crate) fn fields(room: &Room) -> impl Iterator<Item = Element> {
    FIELDS.iter().map(|(name, label, rank)| {
        let users: Vec<&str> = users(room, *rank).map(BareJid::as_str).collect();
        field_with_options(name, "jid-multi", label, &users, &[])
    })
}

fn users(room: &Room, rank: Affiliation) -> impl Iterator<Item = &BareJid> {
    let all = room.affiliations.list(rank).into_iter();
    all.filter_map(|affiliate| match affiliate {
        Affiliate::User(user) => Some(user),
        Affiliate::Group(_) => None,
    })
}

fn is_owned_by_group(room: &Room) -> bool {
    users(room, Affiliation::Owner).count() < room.affiliations.owners()
}

/// The affiliation changes in a submitted form. An admin or owner who is no longer listed becomes a
/// member.
pub(crate) fn changes(room: &Room, form: Submitted) -> Result<Vec<Change>, StanzaError> {
    let is_present = |name: &str| form.names().any(|one| one == name);
    let present = FIELDS.iter().filter(|(name, ..)| is_present(name));
    let mut ranks = BTreeMap::new();
    for (_, _, rank) in present.clone() {
        let members = users(room, *rank).map(|user| (user.clone(), Affiliation::Member));
        ranks.extend(members);
    }
    for (name, _, rank) in present {
        let named = form.all(name);
        if named.is_empty() && *rank == Affiliation::Owner && !is_owned_by_group(room) {
            return Err(StanzaCondition::Conflict.into());
        }
        for jid in named {
            let user = BareJid::parse(jid.trim()).map_err(|_| StanzaCondition::JidMalformed)?;
            ranks.insert(user, *rank);
        }
    }
    let has_rank = |user: &BareJid| room.affiliations.of(&Affiliate::User(user.clone()));
    let changed = ranks
        .into_iter()
        .filter(|(user, rank)| has_rank(user) != Some(*rank));
    let change = |(user, rank)| Change {
        action: ModerationAction::Affiliation(user, Some(rank)),
        reason: None,
    };
    Ok(changed.map(change).collect())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::panic)]
mod tests {
    use hearth_base::clock::Timestamp;

    use super::*;

    fn jid(name: &str) -> BareJid {
        BareJid::parse(&format!("{name}@example.org")).unwrap()
    }

    #[test]
    fn an_unlisted_admin_or_owner_becomes_a_member() {
        let mut room = Room::new(Timestamp(0), 1);
        for (name, rank) in [
            ("ann", Affiliation::Owner),
            ("bob", Affiliation::Owner),
            ("cid", Affiliation::Admin),
        ] {
            room.affiliations.grant(Affiliate::User(jid(name)), rank);
        }
        let changed = |field: &str, names: &[&str]| {
            let values = names
                .iter()
                .map(|name| format!("<value>{}</value>", jid(name)));
            let values: String = values.collect();
            let form = format!(
                "<q><x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_room{field}'>{values}</field></x></q>"
            );
            let form = Element::stored(&form).unwrap();
            let changes = changes(&room, Submitted::within(&form).unwrap()).ok()?;
            let ranks = changes.into_iter().map(|change| match change.action {
                ModerationAction::Affiliation(user, rank) => (user, rank.unwrap()),
                other => panic!("{other:?}"),
            });
            Some(ranks.collect::<Vec<_>>())
        };
        let expected = vec![
            (jid("bob"), Affiliation::Member),
            (jid("dee"), Affiliation::Owner),
        ];
        assert_eq!(changed("owners", &["ann", "dee"]), Some(expected));
        let expected = vec![(jid("cid"), Affiliation::Member)];
        assert_eq!(changed("admins", &[]), Some(expected));
        assert_eq!(changed("other", &["dee"]), Some(Vec::new()));
        assert_eq!(changed("owners", &[]), None, "a room must have an owner");
    }
}
