//! User avatars. They are stored once, in PEP (XEP-0084), and the vCard photo is a view of them
//! (XEP-0153, XEP-0398).

use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};
use hearth_state::pubsub::config::{AVATAR_DATA, AVATAR_METADATA};
use hearth_state::pubsub::{
    AccessModel, Address, Change, Host, Limits, Revision, Setting, Split, digest,
};
use hearth_state::vcards::{Command as Vcard, SplitVcard};
use hearth_state::{Command, State};
use hearth_xml::spans::ElementSpan;

use super::ProfileManager;
use super::photo::{self, Photo};
use super::vcard4;
use crate::chat::pubsub::{item_change, may_see_avatar};
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// The id of the metadata item that announces that a user has no avatar.
const NO_AVATAR: &str = "none";
/// The bytes that the item's XML adds to the image data.
const ITEM_OVERHEAD_BYTES: usize = 100;

impl ProfileManager {
    /// A user's current avatar, if any.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails.
    pub async fn avatar(
        &self,
        state: &State,
        user: &Localpart,
    ) -> Result<Option<Photo>, ServiceError> {
        let Some(item) = state.pubsub.avatar(user) else {
            return Ok(None);
        };
        let of = |name| state.pubsub.get(&Address::of_account(user, name));
        let shown = of(AVATAR_METADATA).and_then(|node| node.items().last());
        let both: Vec<_> = [item].into_iter().chain(shown).cloned().collect();
        let both = self.pubsub.read_payloads(both).await?;
        let [(_, data), (_, metadata)] = &both[..] else {
            return Ok(None); // removed concurrently
        };
        let info = ElementSpan::parse(metadata);
        let info = info.iter().flat_map(|root| &root.children);
        let mut info = info.filter(|info| info.attribute("id") == Some(&*item.id));
        let kind = info.find_map(|info| info.attribute("type").map(str::to_owned));
        Ok(ElementSpan::parse(data).map(|root| Photo {
            kind: kind.unwrap_or_else(|| "image/png".into()),
            data: root.content(data).to_owned(),
        }))
    }

    /// A user's vCard, or `None` if they have published neither a vCard nor an avatar. The avatar
    /// is included as its photo if `include_photo` is set.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails.
    pub async fn vcard(
        &self,
        state: &State,
        user: &Localpart,
        include_photo: bool,
    ) -> Result<Option<String>, ServiceError> {
        let stored = state.vcards.get(user).map(AsRef::as_ref);
        let photo = match include_photo {
            true => self.avatar(state, user).await?,
            false => None,
        };
        Ok(photo::insert(stored, photo.as_ref()))
    }

    /// The vCard as another user may see it. The fields and the photo each have an access model.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails.
    pub async fn vcard_for(
        &self,
        state: &State,
        user: &Localpart,
        reader: &BareJid,
    ) -> Result<Option<String>, ServiceError> {
        let include_photo = may_see_avatar(self.backend.domain(), state, user, reader);
        if vcard4::shows_legacy(state, self.backend.domain(), user, reader) {
            return self.vcard(state, user, include_photo).await;
        }
        let photo = self.avatar(state, user).await?.filter(|_| include_photo);
        Ok(photo::insert(None, photo.as_ref()))
    }

    /// Replaces the vCard of an account; `None` deletes it. Its photo is published as the avatar.
    /// Without a photo, the avatar is removed.
    ///
    /// # Errors
    /// [`hearth_state::Refusal::UserNotFound`], or the cluster is unavailable.
    pub(crate) async fn replace_vcard(
        &self,
        caller: &Caller,
        username: Localpart,
        vcard: Option<String>,
    ) -> Result<(), ServiceError> {
        let details = if vcard.is_some() {
            "set vCard"
        } else {
            "deleted vCard"
        };
        let text = AuditText::with_details(format!("edited user {username}"), details)
            .about_user(&username);
        let state = self.backend.read_for(caller).await?;
        let command = match vcard {
            // Deleting the vCard of a missing user is not an error.
            None if state.users.get(&username).is_none() => Vcard::Delete(username),
            vcard => {
                let item = self.stored_vcard4(&state, &username).await?;
                let mut split =
                    keep_directory_fields(&state, self.split_vcard(&state, username, vcard));
                vcard4::prune_item(&state, item.as_ref(), &mut split);
                Vcard::SetWithItems(split)
            }
        };
        self.backend
            .execute(Request::audited(caller, text, Command::Vcards(command)))
            .await
    }

    /// The bytes of `vcard` that count towards the size limit for users. A photo does not count if it
    /// is stored as the avatar, or if the stored vCard already contains it.
    pub fn counted_vcard_len(&self, state: &State, user: &Localpart, vcard: &str) -> usize {
        let split = self.split_vcard(state, user.clone(), Some(vcard.to_owned()));
        if let Some(rest) = split.vcard.rest.filter(|rest| rest.len() < vcard.len()) {
            return rest.len();
        }

        let picture = |vcard: &str| photo::extract(vcard)?.1.bytes();
        let stored = state.vcards.get(user).and_then(|stored| picture(stored));
        let unchanged = stored.filter(|stored| picture(vcard).as_ref() == Some(stored));
        let base64_len = unchanged.map_or(0, |bytes| bytes.len().div_ceil(3) * 4);
        vcard.len().saturating_sub(base64_len)
    }

    /// Removes a user's avatar, as an administrator. The rest of the vCard is kept.
    ///
    /// # Errors
    /// [`Refusal::UserNotFound`](hearth_state::Refusal::UserNotFound), or the cluster is
    /// unavailable.
    pub async fn remove_avatar(
        &self,
        caller: &Caller,
        username: Localpart,
    ) -> Result<(), ServiceError> {
        let text =
            AuditText::with_details(format!("edited user {username}"), "removed the picture")
                .about_user(&username);
        let state = self.backend.read_for(caller).await?;
        let vcard = state.vcards.get(&username);
        // A vCard stored in format 1 may still contain the photo.
        let vcard =
            vcard.map(|text| photo::extract(text).map_or(text.to_string(), |(rest, _)| rest));
        let split = self.split_vcard(&state, username, vcard);
        let command = Vcard::SetWithItems(keep_directory_fields(&state, split));
        self.backend
            .execute(Request::audited(caller, text, Command::Vcards(command)))
            .await
    }

    /// Splits a vCard into the part to store and the photo to publish as the avatar.
    pub(crate) fn split_vcard(
        &self,
        state: &State,
        username: Localpart,
        vcard: Option<String>,
    ) -> SplitVcard {
        let limits = self.pubsub.limits(&Host::Account(username.clone()));
        let vcard = split(state, &username, vcard, limits);
        SplitVcard { username, vcard }
    }

    /// Splits a vCard from the LDAP directory, and returns the SHA-1 of its photo. That photo
    /// replaces the user's avatar. Without a photo, an avatar that the user chose is kept, and one
    /// that came from the directory is removed.
    pub(crate) fn split_directory_vcard(
        &self,
        state: &State,
        user: &Localpart,
        vcard: String,
    ) -> (Split, Option<Arc<str>>) {
        let photo = photo::extract(&vcard).and_then(|(_, photo)| photo.bytes());
        let photo = photo.map(|picture| photo::digest(&picture).into());
        let limits = Limits {
            payload: u32::MAX,
            items: u32::MAX,
            bytes: u64::MAX,
            ..self.pubsub.limits(&Host::Account(user.clone()))
        };
        let mut split = split(state, user, Some(vcard), limits);
        let entry = state.users.get(user).and_then(|user| user.entry.as_ref());
        let former = entry.and_then(|entry| entry.photo.as_ref());
        let shows_former = former.is_some() && former == state.vcards.photo(user);
        if photo.is_none() && !shows_former {
            Arc::make_mut(&mut split.revision).changes.clear();
        }
        (split, photo)
    }
}

/// Extracts the photo from a vCard, unless it is too large to be published.
fn split(state: &State, user: &Localpart, vcard: Option<String>, limits: Limits) -> Split {
    let max_bytes = usize::try_from(limits.payload).unwrap_or(usize::MAX);
    // The current avatar is not published again. It can exceed the limit if it was imported.
    let is_current = |photo: &Photo| {
        let both = state.pubsub.avatar(user).zip(photo.bytes());
        both.is_some_and(|(avatar, bytes)| *avatar.id == *photo::digest(&bytes))
    };
    let fits =
        |photo: &Photo| photo.data.len() + ITEM_OVERHEAD_BYTES <= max_bytes || is_current(photo);
    let taken = vcard.as_deref().and_then(photo::extract);
    let taken = taken.filter(|(_, photo)| fits(photo));
    let (rest, photo) = match taken {
        Some((rest, photo)) => (Some(rest), Some(photo)),
        None => (vcard, None),
    };
    let revision = Revision {
        changes: avatar_changes(state, user, photo.as_ref()),
        session: 0,
        settings: vec![Setting::Access(AccessModel::Open)],
        limits,
    };
    Split {
        rest: rest.map(Into::into),
        expected: None,
        revision: revision.into(),
    }
}

/// A user whose vCard comes from the LDAP directory can still set a photo if the directory has
/// none. Clients serialize the other fields differently, so the stored text is kept if their values
/// are equal.
fn keep_directory_fields(state: &State, mut new: SplitVcard) -> SplitVcard {
    let entry = state.users.get(&new.username);
    let entry = entry.and_then(|user| user.entry.as_ref());
    let stored = state.vcards.get(&new.username);
    let stored = stored.filter(|_| entry.is_some_and(|entry| entry.has_vcard));
    if let (Some(stored), Some(rest)) = (stored, &new.vcard.rest)
        && photo::is_equal_except_photo(stored, rest)
    {
        new.vcard.expected = Some(digest(stored));
        new.vcard.rest = Some(Arc::clone(stored));
    }
    new
}

/// The PEP changes that set this avatar, or remove the current one.
fn avatar_changes(state: &State, user: &Localpart, photo: Option<&Photo>) -> Vec<Change> {
    let of = |name| state.pubsub.get(&Address::of_account(user, name));
    let (data, metadata) = (of(AVATAR_DATA), of(AVATAR_METADATA));
    let old = state.pubsub.avatar(user);
    let picture = photo.and_then(|photo| Some((photo, photo.bytes()?)));
    let Some((photo, bytes)) = picture else {
        return old.map_or_else(Vec::new, |old| {
            let none = photo::empty_metadata_payload();
            vec![
                item_change(metadata, AVATAR_METADATA, NO_AVATAR, Some(none)),
                item_change(data, AVATAR_DATA, &old.id, None),
            ]
        });
    };
    let id = photo::digest(&bytes);
    if old.is_some_and(|old| *old.id == *id) {
        return Vec::new();
    }
    let picture = photo::data_payload(photo);
    let info = photo::metadata_payload(photo, &id, bytes.len());
    vec![
        item_change(data, AVATAR_DATA, &id, Some(picture)),
        item_change(metadata, AVATAR_METADATA, &id, Some(info)),
    ]
}
