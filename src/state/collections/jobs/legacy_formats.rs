//! How the jobs of format 3 follow their owner: by the name in the audit log.

use crate::issuer::{DELETED, Issuer};
use crate::{Authority, Effect};

/// The issuer after its API key or account was deleted or renamed. `None` if `effect` does not
/// concern it.
pub(super) fn issuer_after(issuer: &Issuer, effect: &Effect) -> Option<Issuer> {
    let deleted = |name: &str| [name, DELETED].concat();
    let (name, authority) = match (effect, &issuer.authority) {
        (Effect::KeyDeleted(key), Authority::Key(own)) if key == own => {
            (deleted(&issuer.name), Authority::Key(deleted(own)))
        }
        (Effect::UserDeleted(user), authority) if **user == *issuer.name => {
            (deleted(user), authority.clone())
        }
        (Effect::UserRenamed { from, to }, authority) if **from == *issuer.name => {
            let authority = match authority {
                Authority::DelegatedAdmin(_) => Authority::DelegatedAdmin(to.clone()),
                other => other.clone(),
            };
            (to.to_string(), authority)
        }
        _ => return None,
    };
    Some(Issuer { name, authority })
}

/// Format 3 keeps the authority of a deleted account, which a later account of that name would share.
pub(super) fn migrated(issuer: &Issuer) -> Option<Issuer> {
    let is_deleted = issuer.authority.account().is_some() && issuer.name.ends_with(DELETED);
    is_deleted.then(|| issuer.deleted())
}
