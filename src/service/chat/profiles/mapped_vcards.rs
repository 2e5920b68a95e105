//! Replaces a user's own vCard with the one from `ldap.vcard-mapping`, and restores it later.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_state::State;
use hearth_state::pubsub::config::AVATAR_DATA;
use hearth_state::pubsub::{Address, Revision, Setting, Split};
use hearth_state::users::{DirectoryUser, Entry, OwnPhoto};

use super::ProfileManager;
use super::photo::{self, Photo};
use crate::ServiceError;

impl ProfileManager {
    /// Fills in what a sync does to the vCard and the avatar of `directory_user`. `mapped` is `None` without a
    /// mapping.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails.
    pub(crate) async fn map_vcard(
        &self,
        directory_user: &mut DirectoryUser,
        mapped: Option<String>,
    ) -> Result<(), ServiceError> {
        let (state, user) = (self.backend.local(), &directory_user.username);
        let former = state.users.get(user).and_then(|user| user.entry.as_deref());
        let Some(mapped) = mapped else {
            let former = former.filter(|former| former.has_vcard);
            directory_user.vcard = former.map(|former| {
                Arc::new(Split {
                    rest: former.own_vcard.clone(),
                    expected: None,
                    revision: self.restore_photo(&state, user, former),
                })
            });
            return Ok(());
        };
        let (mut split, photo) = self.split_directory_vcard(&state, user, mapped);
        if former.is_none_or(|former| !former.has_vcard) {
            directory_user.entry.own_vcard = state.vcards.get(user).cloned();
        }
        let former_photo = former.and_then(|former| former.photo.as_ref());
        if photo.is_some() && state.vcards.photo(user) != former_photo {
            directory_user.entry.own_photo = self.own_photo(&state, user).await?;
        }
        if let Some(former) = former.filter(|_| photo.is_none()) {
            split.revision = self.restore_photo(&state, user, former);
        }
        (directory_user.vcard, directory_user.entry.photo) = (Some(split.into()), photo);
        Ok(())
    }

    async fn own_photo(
        &self,
        state: &State,
        user: &Localpart,
    ) -> Result<Option<Arc<OwnPhoto>>, ServiceError> {
        let node = state.pubsub.get(&Address::of_account(user, AVATAR_DATA));
        let access = node.map(|node| node.config.access);
        let both = self.avatar(state, user).await?.zip(access);
        Ok(both.map(|(Photo { kind, data }, access)| {
            Arc::new(OwnPhoto {
                media_type: kind,
                data,
                access,
            })
        }))
    }

    /// Replaces the directory's photo with the user's own, or with none. Any other avatar stays.
    fn restore_photo(&self, state: &State, user: &Localpart, former: &Entry) -> Arc<Revision> {
        let shows_former = former.photo.as_ref() == state.vcards.photo(user);
        let own = former.own_photo.as_deref().filter(|_| shows_former);
        let vcard = own.and_then(own_photo_vcard).unwrap_or_default();
        let mut revision = self.split_directory_vcard(state, user, vcard).0.revision;
        if let Some(own) = own {
            Arc::make_mut(&mut revision).settings = vec![Setting::Access(own.access)];
        }
        revision
    }
}

/// A vCard that contains only this photo.
fn own_photo_vcard(own: &OwnPhoto) -> Option<String> {
    let (kind, data) = (own.media_type.clone(), own.data.clone());
    photo::insert(None, Some(&Photo { kind, data }))
}
