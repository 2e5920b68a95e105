//! The defaults of Openfire and its plugins. A dump has only the properties that somebody has set.

use super::Openfire;

pub(super) const CHAT_ARCHIVING: &str = hearth_state::properties::ARCHIVE_CHATS;
pub(super) const ROOM_ARCHIVING: &str = "conversation.roomArchiving";
pub(super) const METADATA_ARCHIVING: &str = "conversation.metadataArchiving";
pub(super) const AUTOMATIC_RULES: &str = "packetfilter.autocreate";

/// A plugin's name in `ofVersion` and its lowest schema version, or `None` for every server.
type Source = Option<(&'static str, i64)>;

const MONITORING: Source = Some(("monitoring", 0));
const MONITORING_2_8: Source = Some(("monitoring", 10));

/// The defaults that matter to a migration. The first entry whose source is installed applies.
const DEFAULTS: &[(&str, Source, &str)] = &[
    (CHAT_ARCHIVING, MONITORING_2_8, "true"),
    (CHAT_ARCHIVING, None, "false"),
    (ROOM_ARCHIVING, MONITORING_2_8, "true"),
    (ROOM_ARCHIVING, MONITORING, "false"),
    (METADATA_ARCHIVING, MONITORING, "true"),
    (AUTOMATIC_RULES, Some(("packetfilter", 0)), "true"),
    ("plugin.restapi.enabled", None, "false"),
    ("register.inband", None, "true"),
    ("register.password", None, "true"),
    ("httpbind.enabled", None, "true"),
    ("xmpp.server.socket.active", None, "true"),
    ("xmpp.component.socket.active", None, "true"),
];

impl Openfire {
    /// The stored values of a property and of those below it, which are the elements of a list.
    pub(super) fn stored_values(&self, key: &str) -> Vec<&str> {
        let rows = self.rows("ofproperty").iter().filter(|row| {
            let rest = row.name("name").strip_prefix(key);
            // Below this switch are independent settings.
            rest.is_some_and(|rest| {
                rest.is_empty() || (rest.starts_with('.') && key != ROOM_ARCHIVING)
            })
        });
        rows.map(|row| row.name("propvalue")).collect()
    }

    /// The default of a property, if no value is stored.
    pub(super) fn applied_default(&self, key: &str) -> Option<&'static str> {
        let is_installed = |(plugin, min): (&str, i64)| {
            self.rows("ofversion").iter().any(|row| {
                row.name("name").eq_ignore_ascii_case(plugin) && row.number("version") >= Some(min)
            })
        };
        let (.., value) = DEFAULTS
            .iter()
            .find(|(name, source, _)| *name == key && source.is_none_or(is_installed))?;
        self.stored_values(key).is_empty().then_some(*value)
    }
}
