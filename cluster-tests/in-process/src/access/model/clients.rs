//! Which passwords, login tokens and clients must be refused, and which must still work.
//!
//! A revocation ends a credential for good. Some other operations may end it too, and then either outcome is right.

use super::{Id, Model};
use crate::access::clients::OCCUPIED_ROOM;
use crate::access::observer::Fact;
use crate::access::operation::{Client, Name, Operation, Secret};
use crate::access::site::Outcome;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// A login token or an app password.
    Token,
    Client(Client),
}

const SESSION: Kind = Kind::Client(Client::Session);
const DEVICE: Kind = Kind::Client(Client::Device);
const CONSOLE: Kind = Kind::Client(Client::Console);

/// A credential that has not been revoked.
pub(super) struct Credential {
    user: Id,
    kind: Kind,
    secret: Secret,
    may_have_ended: bool,
}

impl Model {
    fn owner(&self, kind: Kind, secret: Secret) -> Option<Id> {
        let mut all = self.credentials.iter();
        let found = all.find(|one| one.kind == kind && one.secret == secret);
        found.map(|one| one.user)
    }

    pub(in crate::access) fn has_console_login(&self, user: &str) -> bool {
        let mut all = self.credentials.iter();
        all.any(|one| one.kind == CONSOLE && Some(one.user) == self.find(user))
    }

    pub(super) fn has_token(&self, user: Id, secret: Secret) -> bool {
        self.owner(Kind::Token, secret) == Some(user)
    }

    pub(super) fn client_may_work(&self, client: Client, number: Secret) -> bool {
        let has_role = |user| self.role(user).is_some() || self.is_administrator(user);
        let owner = self.owner(Kind::Client(client), number);
        owner.is_some_and(|user| client != Client::Console || has_role(user))
    }

    /// An occupant stays only while they could also enter.
    pub(super) fn may_hear_room(&self, number: Secret) -> Option<bool> {
        Some(self.may_enter(self.owner(SESSION, number)?, self.find(OCCUPIED_ROOM)?))
    }

    pub(super) fn required_logins(&self) -> impl Iterator<Item = Fact> {
        let passwords = self.live().filter_map(|user| {
            let account = &self.items[user];
            let is_certain = !account.is_locked && !account.is_undeleted;
            let secret = account.password.filter(|_| is_certain)?;
            Some(Fact::LogsIn(account.name, secret))
        });

        let certain = self.credentials.iter().filter(|one| !one.may_have_ended);
        passwords.chain(certain.map(|one| match one.kind {
            Kind::Token => Fact::LogsIn(self.items[one.user].name, one.secret),
            Kind::Client(client) => Fact::ClientWorks(client, one.secret),
        }))
    }

    pub(super) fn change_logins(&mut self, operation: &Operation, outcome: &Outcome) -> Option<()> {
        use Operation::*;

        match (operation, outcome) {
            (SignIn(user, number), Outcome::SignedIn(clients)) => {
                for client in clients {
                    self.issue(user, Kind::Client(*client), *number)?;
                }
            }
            (IssueToken(user, secret) | IssueAppPassword(user, secret), _) => {
                self.issue(user, Kind::Token, *secret)?;
            }

            (
                SignOut(user, _)
                | ReplacePassword(user, ..)
                | Lock(user)
                | Rename(user, _)
                | DeleteUser(user)
                | Erase(user),
                _,
            ) => self.revoke(user, &[Kind::Token, SESSION, DEVICE, CONSOLE])?,
            // Programs for Openfire rotate passwords, and expect the sessions to stay.
            (SetPassword(user, _), _) => self.revoke(user, &[Kind::Token, DEVICE, CONSOLE])?,
            (RevokeTokens(user), _) => self.revoke(user, &[Kind::Token])?,
            (RevokeDevices(user), _) => self.revoke(user, &[DEVICE])?,
            (Revoke(user), _) if self.administrators.is_none() => self.revoke(user, &[CONSOLE])?,

            // A change of role ends tokens and console logins, and a group can give the role.
            (Grant(user, _), _) => {
                let user = self.find(user)?;
                self.doubt(|one| one.user == user && [Kind::Token, CONSOLE].contains(&one.kind));
            }
            (GiveRole(..) | WaitDays(_) | Directory(_), _) => self.doubt(|_| true),
            _ if self.administrators.is_some() => self.doubt(|_| true),
            _ => {}
        }
        Some(())
    }

    fn issue(&mut self, user: Name, kind: Kind, secret: Secret) -> Option<()> {
        self.credentials.push(Credential {
            user: self.find(user)?,
            kind,
            secret,
            may_have_ended: false,
        });
        Some(())
    }

    fn revoke(&mut self, user: Name, kinds: &[Kind]) -> Option<()> {
        let user = self.find(user)?;
        self.credentials
            .retain(|one| one.user != user || !kinds.contains(&one.kind));
        Some(())
    }

    fn doubt(&mut self, is_affected: impl Fn(&Credential) -> bool) {
        for credential in &mut self.credentials {
            credential.may_have_ended |= is_affected(credential);
        }
    }
}
