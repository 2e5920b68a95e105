//! Updates to open sessions: presence, detaching and resuming, activity and the active privacy list.

use std::net::IpAddr;
use std::sync::Arc;

use hearth_base::jid::Jid;

use super::session::CHILDREN_MAX;
use super::{Activity, Presence, Session, Sessions};
use crate::{Context, Effect, Event, Exceeded, Output, Refusal};

impl Sessions {
    /// Changes a session, and returns its old and new version.
    pub(super) fn change(
        &mut self,
        jid: &Jid,
        serial: u64,
        change: impl FnOnce(&mut Session),
    ) -> Result<(Arc<Session>, Arc<Session>), Refusal> {
        let before = Arc::clone(self.current(jid, serial)?);
        let mut session = Session::clone(&before);
        change(&mut session);
        let session = Arc::new(session);
        self.put(Arc::clone(&session));
        Ok((before, session))
    }

    /// Changes a session if it exists.
    pub(super) fn update(&mut self, jid: &Jid, change: impl FnOnce(&mut Session)) -> Output {
        if let Some(session) = self.get(jid) {
            let mut session = Session::clone(session);
            change(&mut session);
            self.put(Arc::new(session));
        }
        Output::default()
    }

    pub(super) fn detach(
        &mut self,
        cx: &Context,
        jid: &Jid,
        serial: u64,
    ) -> Result<Output, Refusal> {
        let (_, session) = self.change(jid, serial, |session| {
            session.detached = Some(cx.at);
            session.address = None;
            session.secure = false;
        })?;
        Ok(Output::with_effect(Effect::SessionConnectivity(session)))
    }

    pub(super) fn resume(
        &mut self,
        jid: &Jid,
        serial: u64,
        address: Option<IpAddr>,
        secure: bool,
    ) -> Result<Output, Refusal> {
        let (_, session) = self.change(jid, serial, |session| {
            session.detached = None;
            session.address = address;
            session.secure = secure;
        })?;
        Ok(Output::with_effect(Effect::SessionConnectivity(session)))
    }

    /// Deactivates a deleted privacy list in all sessions of its owner.
    pub(super) fn deactivate_list(&mut self, owner: &str, name: &str) -> Output {
        let is_active = |one: &&Arc<Session>| one.privacy_list.as_deref() == Some(name);
        let sessions: Vec<_> = self.of(owner).filter(is_active).cloned().collect();
        for session in sessions {
            self.update(&session.jid, |session| session.privacy_list = None);
        }
        Output::default()
    }

    pub(super) fn presence(
        &mut self,
        jid: &Jid,
        serial: u64,
        new: Presence,
    ) -> Result<Output, Refusal> {
        let size = new.children.as_ref().map_or(0, |children| children.len());
        if size > CHILDREN_MAX {
            return Err(Refusal::TooMany(Exceeded::PresenceBytes));
        }

        let set = |session: &mut Session| session.presence = new.bounded();
        let (before, session) = self.change(jid, serial, set)?;

        let mut output = Output::default();
        if session.accepts_messages() && !before.accepts_messages() {
            let available = Effect::SessionAvailable(Arc::clone(&session));
            output.effects.push(available);
        }
        let changed = Event::PresenceChanged { before, session };
        output.events.push(changed);
        Ok(output)
    }

    pub(super) fn touch(&mut self, cx: &Context, activity: &Activity) -> Output {
        let changed = self.change(&activity.jid, activity.serial, |session| {
            session.active = session.active.max(activity.active);
        });
        match changed {
            Ok((before, _)) => self.confirm(cx, &before, activity.confirmed),
            Err(_) => Output::default(),
        }
    }
}
