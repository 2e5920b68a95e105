//! Maps a request path to the item whose version is its `ETag`.

use hearth_base::jid::Localpart;
use hearth_state::Item;

use crate::handlers::rooms::named_room;
use crate::request::Call;
use crate::routes::Route;

/// The resource that a path addresses, for conditional requests.
pub(crate) enum Resource {
    /// A single item. `None` if the name is invalid.
    Item(Option<Item>),
    /// A collection, or an unversioned resource.
    Other,
}

impl Resource {
    pub(crate) fn of(route: &Route, call: &Call) -> Self {
        locator(route).map_or(Self::Other, |locate| Self::Item(locate(call)))
    }
}

/// Whether the route addresses a single item, so that writes to it can be conditional.
pub(crate) fn has_version(route: &Route) -> bool {
    locator(route).is_some()
}

/// Finds the item that a request names.
type Locator = fn(&Call) -> Option<Item>;

/// All paths below an item share its `ETag`.
fn locator(route: &Route) -> Option<Locator> {
    let mut segments = route.path.split('/').skip(1);
    let locate: Locator = match [(); 4].map(|()| segments.next().unwrap_or_default()) {
        ["users" | "lockouts", "{username}", "" | "rights", _] => |call| user(call).map(Item::User),
        ["users", "{username}", "roster", _] => |call| user(call).map(Item::Roster),
        ["users", "{username}", "vcard", _] => |call| user(call).map(Item::Vcard),
        ["users", "{username}", "groups", "{groupName}"] => {
            |call| Some(Item::Group(call.param(1).to_owned()))
        }
        ["groups", "{groupName}", ..] => |call| Some(Item::Group(call.param(0).to_owned())),
        ["system", "properties", "{propertyKey}", _] => {
            |call| Some(Item::Property(call.param(0).to_owned()))
        }
        ["keys", "{name}", ..] => |call| Some(Item::Key(call.param(0).to_owned())),
        ["chatrooms", "{roomName}", ..] => |call| named_room(call).address().map(Item::Room),
        _ => return None,
    };
    Some(locate)
}

fn user(call: &Call) -> Option<Localpart> {
    call.user.local().cloned()
}
