//! The configuration of the cluster, as `hearth manifest` reads it: `/hearth/v1/manifest`.

use std::iter::once;

use hearth_service::manifest::{self, Kind, ManifestSection};
use serde_json::json;

use super::prelude::*;
use crate::server::permission::check_scope;

impl Segment for Kind {
    const PARAMETER: Parameter = Parameter {
        value_type: ValueType::OneOf(&Kind::NAMES),
        ..Parameter::text("kind", "The kind of items").example("groups")
    };

    fn parse(text: &str, _: &Call) -> Result<Self> {
        let message = || format!("kind must be one of {}", Kind::NAMES.join(", "));
        Self::from_name(text).ok_or_else(|| IllegalArgument.with(message(), text))
    }
}

fn item(Path(kind): Path<Kind>) -> Option<Item> {
    (kind == Kind::Rules).then_some(Item::CommunicationRules)
}

/// Read all items of one kind, as a manifest has them.
///
/// Returns the settings of all groups, chat services, persistent rooms, shared bookmarks, federation rules,
/// communication rules or stored properties, from one state. An API key needs the scope that lists that kind elsewhere.
/// The `ETag` of `rules` is valid for `PUT /communication-rules`.
#[endpoint(GET "/hearth/v1/manifest/{kind}", MANIFEST, version(item), strict)]
async fn read(call: &Call, Path(kind): Path<Kind>) -> Result<StreamedJson<ManifestSection>> {
    check_scope(&call.caller, Some(kind.scope()), &call.path)?;

    let state = call.state().await?;
    let own = call.service.domain();
    let items = manifest::items(&state, own, &call.caller, kind).enumerate();
    let items = items.map(|(position, item)| {
        let separator = if position == 0 { "" } else { "," };
        format!("{separator}{}", json!(item))
    });

    let head = format!(r#"{{"domain":{},"items":["#, json!(own.as_str()));
    Ok(StreamedJson::new(
        once(head).chain(items).chain(once("]}".to_owned())),
    ))
}
