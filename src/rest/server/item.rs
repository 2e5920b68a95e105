//! The item behind a path, whose entity tag the path has.

use crate::base::jid::Localpart;
use crate::rest::request::Call;
use crate::rest::rooms::named;
use crate::rest::routes::Route;
use crate::state::Item;

/// What a path is about, for conditional requests.
pub enum Resource {
    /// One item. `None` if the name cannot be one.
    Item(Option<Item>),
    /// Many things, or something without a version.
    Other,
}

impl Resource {
    pub fn of(route: &Route, call: &Call) -> Self {
        locator(route).map_or(Self::Other, |locate| Self::Item(locate(call)))
    }
}

/// Whether the route is about one item, so that writes to it can be conditional.
pub fn has_version(route: &Route) -> bool {
    locator(route).is_some()
}

/// Finds the item that a request names.
type Locator = fn(&Call) -> Option<Item>;

/// All paths below an item have its tag.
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
        ["chatrooms", "{roomName}", ..] => |call| named(call).address().map(Item::Room),
        _ => return None,
    };
    Some(locate)
}

fn user(call: &Call) -> Option<Localpart> {
    call.user.local().cloned()
}
