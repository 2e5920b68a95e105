//! Identifies the other party of a private message in a room, whose nickname can change and be reused. All functions block.

use std::io;

use hearth_base::jid::BareJid;
use hearth_xml::ns;

use super::{Author, Resolver, Stored};
use crate::chat::rooms::{occupant_id, occupant_id_secret};

impl Resolver<'_> {
    /// Whether this is the sender's record of a private message.
    fn is_outgoing(&self, one: &Stored) -> bool {
        one.message().from.domain() == self.domain.as_str()
    }

    /// The recipient's record has their real JID, and directly precedes the sender's.
    fn as_received(&self, sent: &Stored) -> io::Result<Option<Stored>> {
        Ok(self.get(sent.id().saturating_sub(1))?.filter(|one| {
            !one.is_groupchat()
                && one.message().from.bare == sent.message().to.bare
                && one.author(self.domain) == sent.author(self.domain)
                && one.content().client_ids().eq(sent.content().client_ids())
        }))
    }

    fn occupant_id_in(&self, room: &BareJid, user: &BareJid) -> String {
        occupant_id(&occupant_id_secret(&self.archive.state), room, user)
    }

    /// The occupant id (XEP-0421) of the other party, if the archive has it.
    pub(crate) fn other_occupant(&self, one: &Stored) -> io::Result<Option<String>> {
        if !self.is_outgoing(one) {
            let id = one.content().child_id("occupant-id", ns::OCCUPANT_ID);
            return Ok(id.map(str::to_owned));
        }
        let (room, received) = (&one.message().to.bare, self.as_received(one)?);
        Ok(received.map(|received| self.occupant_id_in(room, &received.message().to.bare)))
    }

    /// Whether this user is known to be the other party. A later account with the same name is not.
    pub(crate) fn is_exchanged_with(&self, one: &Stored, user: &BareJid) -> io::Result<bool> {
        let (archives, name) = (
            &self.archive.state.messages.archives,
            user.local_user(self.domain),
        );
        if self.is_outgoing(one) {
            return Ok(self.as_received(one)?.is_some_and(|received| match name {
                Some(name) => received
                    .found
                    .index_keys
                    .contains(&archives.index_key(&name, None)),
                None => received.message().to.bare == *user,
            }));
        }
        Ok(match one.author(self.domain) {
            Author::Archive(author) => name.and_then(|name| archives.number(&name)) == Some(author),
            Author::Address(_) => {
                self.other_occupant(one)?
                    == Some(self.occupant_id_in(&one.message().from.bare, user))
            }
        })
    }
}
