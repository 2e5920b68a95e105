//! Converts rooms between the API and the state.

use std::borrow::Cow;
use std::collections::BTreeSet;

use hearth_base::clock::Timestamp;
use hearth_service::rooms::{Affiliates, RoomForm};
use hearth_state::State;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{Password, Room, SettingsPatch};

use crate::entities::{ChatRoom, Date};

pub(crate) fn form(room: ChatRoom) -> RoomForm {
    let text = |text: Option<Cow<str>>| text.map(Cow::into_owned);
    let texts = |texts: Option<Vec<Cow<str>>>| {
        texts.map(|texts| Vec::from_iter(texts.into_iter().map(Cow::into_owned)))
    };
    let listed = |users, groups| Affiliates {
        users: texts(users),
        groups: texts(groups),
    };
    RoomForm {
        name: text(room.room_name),
        switches: SettingsPatch {
            persistent: room.persistent,
            public: room.public_room,
            registration_enabled: room.registration_enabled,
            can_anyone_discover_jid: room.can_anyone_discover_jid,
            can_occupants_change_subject: room.can_occupants_change_subject,
            can_occupants_invite: room.can_occupants_invite,
            can_change_nickname: room.can_change_nickname,
            log_enabled: room.log_enabled,
            login_restricted_to_nickname: room.login_restricted_to_nickname,
            members_only: room.members_only,
            moderated: room.moderated,
            // The form has these in fields of its own. They are listed, so that a new switch does not compile without its field.
            natural_name: None,
            description: None,
            password: None,
            max_users: None,
            broadcast: None,
            allow_pm: None,
        },
        natural_name: text(room.natural_name),
        description: text(room.description),
        password: room
            .password
            .map(|password| Password::new(password.into_exposed())),
        max_users: room.max_users,
        broadcast: texts(room.broadcast_presence_roles),
        allow_pm: text(room.allow_pm),
        subject: text(room.subject),
        created: room.creation_date.map(|date| Timestamp(date.0)),
        modified: room.modification_date.map(|date| Timestamp(date.0)),
        owners: listed(room.owners, room.owner_groups),
        admins: listed(room.admins, room.admin_groups),
        members: listed(room.members, room.member_groups),
        outcasts: listed(room.outcasts, room.outcast_groups),
    }
}

/// The users and the groups with one affiliation.
type Listed<'r> = (Vec<Cow<'r, str>>, Vec<Cow<'r, str>>);

/// The users and groups of each affiliation, in the order of [`Affiliation::ALL`].
fn listed(room: &Room) -> [Listed<'_>; 4] {
    let mut lists: [Listed; 4] = Default::default();
    for (affiliate, affiliation) in room.affiliations.in_order() {
        let index = Affiliation::ALL.iter().position(|one| *one == affiliation);
        let Some((users, groups)) = index.and_then(|index| lists.get_mut(index)) else {
            continue;
        };
        match affiliate {
            Affiliate::User(jid) => users.push(jid.as_str().into()),
            Affiliate::Group(name) => groups.push(name.into()),
        }
    }
    lists
}

/// Adds the members of the groups to the users.
fn expand_groups<'r>(state: &'r State, (users, groups): &mut Listed<'r>) {
    let mut seen: BTreeSet<Cow<str>> = users.iter().cloned().collect();
    let members = groups
        .iter()
        .filter_map(|name| state.groups.get(name))
        .flat_map(|group| group.members());
    let members = members.map(|jid| Cow::Borrowed(jid.as_str()));
    users.extend(members.filter(|jid| seen.insert(jid.clone())));
}

/// A room as the API shows it.
pub(crate) fn entity<'r>(
    state: &'r State,
    name: &'r str,
    room: &'r Room,
    expand: bool,
) -> ChatRoom<'r> {
    let settings = &room.settings;
    let mut lists = listed(room);
    if expand {
        lists.iter_mut().for_each(|list| expand_groups(state, list));
    }
    let [
        (owners, owner_groups),
        (admins, admin_groups),
        (members, member_groups),
        (outcasts, outcast_groups),
    ] = lists;
    ChatRoom {
        room_name: Some(name.into()),
        natural_name: settings.natural_name.as_deref().map(Cow::Borrowed),
        description: settings.description.as_deref().map(Cow::Borrowed),
        // COMPAT(openfire): readable, since clients write back what they read.
        password: settings
            .password
            .as_ref()
            .map(|password| password.expose().into()),
        subject: room
            .subject
            .as_ref()
            .map(|subject| Cow::Borrowed(&*subject.text)),
        creation_date: Some(Date(room.created.millis())),
        modification_date: Some(Date(room.modified.millis())),
        max_users: Some(i32::try_from(settings.max_users).unwrap_or(i32::MAX)),
        persistent: Some(settings.persistent),
        public_room: Some(settings.public),
        registration_enabled: Some(settings.registration_enabled),
        can_anyone_discover_jid: Some(settings.can_anyone_discover_jid),
        can_occupants_change_subject: Some(settings.can_occupants_change_subject),
        can_occupants_invite: Some(settings.can_occupants_invite),
        can_change_nickname: Some(settings.can_change_nickname),
        log_enabled: Some(settings.log_enabled),
        login_restricted_to_nickname: Some(settings.login_restricted_to_nickname),
        members_only: Some(settings.members_only),
        moderated: Some(settings.moderated),
        broadcast_presence_roles: Some(
            settings
                .broadcast
                .iter()
                .map(|role| role.as_str().into())
                .collect(),
        ),
        owners: Some(owners),
        admins: Some(admins),
        members: Some(members),
        outcasts: Some(outcasts),
        owner_groups: Some(owner_groups),
        admin_groups: Some(admin_groups),
        member_groups: Some(member_groups),
        outcast_groups: Some(outcast_groups),
        allow_pm: Some(settings.allow_pm.as_str().into()),
    }
}
