//! Administration of shared bookmarks. [`crate::chat::profiles`] adds them to those of a user.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Jid};
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::federation::LinkId;
use hearth_state::rooms::Address;
use hearth_state::shared_bookmarks::{Bookmark, Command as BookmarkCommand};
use hearth_state::{Command, Refusal, State};

use crate::chat::archive::room_of;
use crate::chat::rooms::services::DEFAULT as DEFAULT_SERVICE;
use crate::common::backend::Request;
use crate::common::domains::{DomainOwner, check_link, owner};
use crate::common::group_names;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

pub const MAX_NAME_CHARS: usize = 255;

/// Parses the JID of a room, or the name of one in the default chat service.
///
/// # Errors
/// The text is neither.
pub fn parse_room(text: &str, own: &Domain) -> Result<Address, Invalid> {
    let jid = match text.contains('@') {
        true => Jid::parse(text),
        false => Jid::parse(&format!("{text}@{DEFAULT_SERVICE}.{own}")),
    };
    let jid = jid.ok().filter(|jid| jid.resource.is_none());
    jid.and_then(|jid| Address::of(&jid.bare))
        .ok_or_else(|| Invalid::Jid(text.to_owned()))
}

/// Why some of those who have a bookmark cannot join its room. A bookmark grants no access.
pub fn access_warning(
    state: &State,
    own: &Domain,
    jid: &BareJid,
    bookmark: &Bookmark,
) -> Option<String> {
    if bookmark.is_for_nobody() {
        return Some(
            "Nobody has this bookmark, because its groups and users have been deleted.".into(),
        );
    }
    if owner(state, own, jid.domain()) == DomainOwner::Remote {
        let link = LinkId::between(&BareJid::new(None, own).into(), &jid.clone().into());
        let why = check_link(state, own, &link, false).err()?;
        return Some(format!("The room cannot be reached, because {why}."));
    }
    let room = room_of(state, jid)?;
    if room.settings.required_password().is_some() {
        return Some("The room has a password, which users must enter themselves.".into());
    }
    if !room.settings.members_only {
        return None;
    }
    if bookmark.is_for_everyone {
        return Some("The room is members-only, so not everyone can join it.".into());
    }
    let admits = |affiliation: Option<Affiliation>| {
        affiliation.is_some_and(|one| one != Affiliation::Outcast)
    };
    let is_excluded =
        |user: &BareJid| !admits(room.affiliations.effective(user, state.groups.of(user)));
    let unaffiliated = bookmark
        .groups
        .iter()
        .filter(|name| !admits(room.affiliations.of(&Affiliate::Group(name.to_string()))));
    let members = unaffiliated
        .filter_map(|name| state.groups.get(name))
        .flat_map(|group| group.members().cloned());
    let users = bookmark
        .users
        .iter()
        .map(|name| BareJid::new(Some(name), own));
    members.chain(users).any(|user| is_excluded(&user)).then(|| {
        "The room is members-only, and some who have this bookmark are not members. Make their group a member of the room.".into()
    })
}

/// Validates a bookmark, except for the existence of its room, accounts and groups.
pub(crate) fn check_bookmark(
    state: &State,
    own: &Domain,
    room: &Address,
    bookmark: &Bookmark,
) -> Result<(), ServiceError> {
    if !matches!(
        owner(state, own, &room.service),
        DomainOwner::Rooms | DomainOwner::Component | DomainOwner::Remote
    ) {
        return Err(Refusal::RoomNotFound(room.jid().to_string()).into());
    }
    if bookmark.is_for_nobody() {
        return Err(Invalid::Request(Refusal::BookmarkForNobody.to_string()).into());
    }
    let name = bookmark.name.as_deref().unwrap_or_default();
    Invalid::check_length(name, MAX_NAME_CHARS, "The name", &room.jid())?;
    Ok(Invalid::check_xml_chars(name, "The name")?)
}

/// Validates a bookmark, and returns the command that stores it.
pub(crate) fn set_command(
    state: &State,
    own: &Domain,
    room: Address,
    mut bookmark: Bookmark,
) -> Result<(AuditText, Command), ServiceError> {
    bookmark.name.take_if(|name| name.trim().is_empty());
    check_bookmark(state, own, &room, &bookmark)?;

    let details = [
        format!("autojoin = {}", bookmark.autojoin),
        format!("everyone = {}", bookmark.is_for_everyone),
        format!(
            "groups = {}",
            Vec::from_iter(bookmark.groups.iter().cloned()).join(", ")
        ),
        format!(
            "users = {}",
            Vec::from_iter(bookmark.users.iter().map(|name| name.as_str())).join(", ")
        ),
    ];
    let text = AuditText::with_details(
        format!("set the shared bookmark for {}", room.jid()),
        details,
    )
    .about_room(&room);
    let command = Command::SharedBookmarks(BookmarkCommand::Set((room, Arc::new(bookmark))));
    Ok((text, command))
}

pub struct SharedBookmarkManager {
    backend: Arc<Backend>,
}

impl SharedBookmarkManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// Creates or replaces the bookmark of a room.
    ///
    /// # Errors
    /// It is invalid, something that it names does not exist, there are too many, or the cluster is unavailable.
    pub async fn set(
        &self,
        caller: &Caller,
        room: Address,
        mut bookmark: Bookmark,
    ) -> Result<(), ServiceError> {
        let state = group_names::state_for(&self.backend, caller, &bookmark.groups).await?;
        for typed in std::mem::take(&mut bookmark.groups) {
            let name = group_names::respell(&state, &typed)?;
            bookmark.groups.insert(name.into());
        }

        let (text, command) = set_command(&state, self.backend.domain(), room, bookmark)?;
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// # Errors
    /// The room has no shared bookmark, or the cluster is unavailable.
    pub async fn delete(&self, caller: &Caller, room: &Address) -> Result<(), ServiceError> {
        let text = AuditText::new(format!("deleted the shared bookmark for {}", room.jid()))
            .about_room(room);
        let command = Command::SharedBookmarks(BookmarkCommand::Delete(room.jid()));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }
}
