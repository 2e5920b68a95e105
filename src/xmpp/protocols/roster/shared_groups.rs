//! COMPAT(openfire): lists the shared groups in a user's roster.
//!
//! Spark requests this at each login, and does not offer to remove or rename the contacts in these
//! groups.

use std::collections::BTreeSet;

use hearth_state::groups::Viewer;
use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::iq::{IqRequest, IqResult, IqTarget};

impl IqRequest<'_> {
    pub(crate) fn shared_groups(&self) -> IqResult {
        self.require_get()?;
        self.require_target(&[IqTarget::Server, IqTarget::Account])?;
        let state = self.session.service().local();
        let groups = state.groups.seen_by(Viewer::user(&self.session.jid.bare));
        let titles = groups
            .into_iter()
            .map(|(name, group)| group.display_name(name));
        let titles: BTreeSet<_> = titles.collect();
        let groups = titles
            .into_iter()
            .map(|title| Element::new("group", ns::SHARED_GROUPS).with_text(title.to_string()));
        let list = Element::new("sharedgroup", ns::SHARED_GROUPS);
        Ok(Some(list.with_children(groups)))
    }
}
