//! Shortens the input that refusals quote. Outcomes are remembered, so a refusal must cost little.

use crate::{Outcome, Refusal, Reply};

/// The longest quote, in bytes. A longer one ends in [`ELLIPSIS`].
const MAX_QUOTE_BYTES: usize = 200;
const MAX_QUOTES: usize = 20;
/// What a refusal takes without its quotes.
const REFUSAL_BYTES: usize = 96;
const ELLIPSIS: &str = "...";

/// As much of this input as an error repeats.
pub fn quote(text: &str) -> String {
    if text.len() <= MAX_QUOTE_BYTES {
        return text.to_owned();
    }

    let end = text.floor_char_boundary(MAX_QUOTE_BYTES - ELLIPSIS.len());
    [&text[..end], ELLIPSIS].concat()
}

impl Refusal {
    /// Every variant is listed, so that a new one cannot be forgotten.
    fn quotes(&mut self) -> &mut [String] {
        use Refusal::*;
        match self {
            KeyNotFound(text)
            | KeyExists(text)
            | UserNotFound(text)
            | UserExists(text)
            | UserLocked(text)
            | PropertyNotFound(text)
            | GroupNotFound(text)
            | GroupExists(text)
            | GroupFull(text)
            | SharedGroup(text)
            | NotASession(text)
            | SessionExists(text)
            | SessionNotFound(text)
            | TooManySessions(text)
            | NodeNotUp(text)
            | ServiceNotFound(text)
            | ServiceExists(text)
            | RoomNotFound(text)
            | RoomForbidden(text)
            | NotAnEntity(text)
            | NotAffiliated(text)
            | NicknameTaken(text)
            | IsAdministrator(text)
            | InDirectory(text)
            | AdministratorByGroup(text)
            | CleanupPending(text)
            | PrivacyListNotFound(text)
            | PrivacyListInUse(text)
            | IdentityMismatch(text)
            | BindingUnconfirmed(text)
            | BindingExists(text)
            | JwtBoundToKey(text)
            | KeyHasNoSecret(text)
            | ComponentNotFound(text)
            | SharedBookmarkNotFound(text)
            | RoomNotPersistent(text)
            | DomainInUse(text)
            | FederationRuleNotFound(text) => std::slice::from_mut(text),
            AffiliatesTwice(all) => all,
            InChange((_, refusal)) => refusal.quotes(),
            // A JID has a limit of its own.
            ContactNotFound(_) | ContactExists(_) | RosterFull(_) => &mut [],
            RequestMismatch
            | TooLate
            | TooMany(_)
            | PreconditionFailed
            | AdministratorsOnly
            | AdministratorLimited
            | AdminLockout(_)
            | NotAtomic
            | BookmarkForNobody
            | KeyRevoked
            | ExceedsOwnPermissions
            | Blocked
            | TooManyProperties
            | TooManyNodes
            | LastOwner
            | CreationWeakensRoom
            | Banned
            | MembersOnly
            | RoomFull
            | NicknameFixed
            | NotAnOccupant
            | NoVoice
            | WrongPassword
            | NotPrivileged
            | NotAllowed
            | OwnBan
            | ArchiveInUse
            | MessagesMissing
            | PubSub(_)
            | LacksScope(_)
            | DelegationRevoked
            | WebhookNotFound(_)
            | TokenEnded
            | JobNotFound(_)
            | FileNotFound(_)
            | File(_)
            | QuotaExceeded(_)
            | RecipientBlocked
            | NoRecipients
            | LoginTokenNotFound(_)
            | CredentialsChanged
            | PushRegistrationNotFound(_)
            | AdministratorRevoked
            | CredentialsRevoked
            | LimitedToAccount
            | DeniedByRule
            | CommunicationRuleNotFound(_)
            | MessageRemoved => &mut [],
        }
    }

    fn shorten(&mut self) {
        if let Self::AffiliatesTwice(all) = self
            && all.len() > MAX_QUOTES
        {
            all.truncate(MAX_QUOTES - 1);
            all.push(ELLIPSIS.into());
            all.shrink_to_fit();
        }
        for text in self.quotes() {
            *text = quote(text);
        }
    }

    fn size(&mut self) -> usize {
        let unquoted = match self {
            Self::TooMany(exceeded) => exceeded.stored().len(),
            Self::ContactNotFound(jid) | Self::ContactExists(jid) => jid.len(),
            Self::RosterFull(name) => name.len(),
            _ => 0,
        };
        REFUSAL_BYTES + unquoted + self.quotes().iter().map(String::len).sum::<usize>()
    }
}

fn for_each_refusal(outcome: &mut Outcome, mut visit: impl FnMut(&mut Refusal)) {
    match outcome {
        Err(refusal) => visit(refusal),
        Ok(Reply::Each(each)) => each.iter_mut().flatten().for_each(visit),
        Ok(Reply::Posted(posted)) => posted
            .rejections
            .iter_mut()
            .for_each(|(_, refusal)| visit(refusal)),
        Ok(Reply::Done | Reply::Count(_) | Reply::Number(_)) => {}
    }
}

pub(crate) fn shorten(outcome: &mut Outcome) {
    for_each_refusal(outcome, Refusal::shorten);
}

/// An estimate of the memory that the refusals of an outcome take. It is the same on every node.
pub(crate) fn size(outcome: &mut Outcome) -> usize {
    let mut bytes = 0;
    for_each_refusal(outcome, |refusal| bytes += refusal.size());
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_quote_is_shortened_visibly_and_a_short_one_is_kept() {
        let refused = |name: String| Some(Refusal::UserNotFound(name));
        let mut outcome = Ok(Reply::Each(vec![
            refused("ä".repeat(500)),
            None,
            refused("ann".into()),
        ]));
        shorten(&mut outcome);
        let expected = vec![refused("ä".repeat(98) + "..."), None, refused("ann".into())];
        assert_eq!(outcome, Ok(Reply::Each(expected)));
    }
}
