//! The room that a form is about.

use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_service::rooms::NamedRoom;
use hearth_state::State;
use hearth_state::rooms::{Address, Room};

use crate::context::call::Call;
use crate::context::errors::{PageError, Result};
use crate::http::fields::{Fields, link};
use crate::ui::names::shown;

/// It need not exist any more, so that a resubmitted form gets its first outcome.
pub(super) struct Target<'c> {
    pub call: &'c Call,
    pub address: Address,
    pub jid: BareJid,
    /// Its name in a sentence.
    pub name: String,
}

impl<'c> Target<'c> {
    pub(super) fn of(call: &'c Call, fields: &Fields) -> Result<Self> {
        let text = fields.get("name");
        let address = BareJid::parse(text).ok().and_then(|jid| Address::of(&jid));
        let address = address.ok_or_else(|| PageError::not_found("room", text))?;

        Ok(Self {
            call,
            jid: address.jid(),
            name: shown(&address.room),
            address,
        })
    }

    pub(super) fn named(&self) -> NamedRoom<'_> {
        NamedRoom::new(
            &self.address.service,
            &self.address.room,
            self.call.service().domain(),
        )
    }

    pub(super) fn find<'s>(&self, state: &'s State) -> Result<&'s Arc<Room>> {
        let room = state.rooms.get(&self.address.service, &self.address.room);
        room.ok_or_else(|| PageError::not_found("room", &shown(&self.jid)))
    }

    /// The tab that the form was on.
    pub(super) fn page(&self) -> String {
        link(
            "room",
            &[("name", &self.jid), ("tab", self.call.form.get("tab"))],
        )
    }
}
