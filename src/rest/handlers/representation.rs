//! Lets `PATCH` take what `GET` returns at the same URL, where that has lists in place of objects, or further fields.
//!
//! Such a body is compared with the current representation, so that it becomes a patch of only what the client has changed.

use std::collections::BTreeMap;
use std::marker::PhantomData;

use hearth_base::jid::Domain;
use hearth_service::Invalid;
use hearth_service::patch::{
    BookmarkDocument, Document, GroupDocument, KeyDocument, Patch, UserDocument, WebhookDocument,
    json_type, member_schema, parse_user_key, patch_schema, user_key,
};
use hearth_state::State;
use serde_json::{Map, Value};

use super::prelude::*;

/// A document whose item `GET` returns in another form.
pub(super) trait Represented: Document {
    /// The field that names the item. No patch has it, so it shows that a body is a representation.
    const IDENTIFIER: &str;
    /// Fields that change by themselves, or that depend on the caller. A representation may have any value for them.
    const STATUS_FIELDS: &[&str];
}

impl Represented for UserDocument {
    const IDENTIFIER: &str = "username";
    const STATUS_FIELDS: &[&str] = &["lastSeen", "online"];
}

impl Represented for GroupDocument {
    const IDENTIFIER: &str = "name";
    const STATUS_FIELDS: &[&str] = &[];
}

impl Represented for BookmarkDocument {
    const IDENTIFIER: &str = "room";
    const STATUS_FIELDS: &[&str] = &["warning"];
}

impl Represented for KeyDocument {
    const IDENTIFIER: &str = "name";
    const STATUS_FIELDS: &[&str] = &["oldSecretUntil", "paused", "used", "warning"];
}

impl Represented for WebhookDocument {
    const IDENTIFIER: &str = "id";
    const STATUS_FIELDS: &[&str] = &[
        "at",
        "behindSeconds",
        "lastError",
        "nextTry",
        "reach",
        "state",
    ];
}

/// A list of a representation, the object of the patch that has its items as keys, and their value there. `None` stands
/// for `true`. Of two lists with the same object, the later one decides.
pub(super) type KeyedList = (&'static str, &'static str, Option<&'static str>);

/// A merge patch, or an edited representation.
pub(super) struct PatchBody<D>(Value, PhantomData<D>);

impl<D: Document> Extract for PatchBody<D> {
    const INPUTS: &[Input] = Patch::<D>::INPUTS;

    fn extract(call: &Call) -> Result<Self> {
        Json::extract(call).map(|Json(json)| Self(json, PhantomData))
    }
}

impl<D: Represented> PatchBody<D> {
    /// `represent` returns what `GET` would. It is called only if the body is not a plain patch.
    pub(super) async fn resolve(
        self,
        call: &Call,
        lists: &[KeyedList],
        represent: impl FnOnce(&State) -> Option<Value>,
    ) -> Result<Patch<D>> {
        let own = call.service.domain();
        let Self(mut body, _) = self;

        let schema = patch_schema::<D>();
        let is_plain = |(field, value): (&String, &Value)| {
            member_schema(&schema, field)
                .is_some_and(|member| json_type(member) != "object" || !value.is_array())
        };
        if let Some(fields) = body
            .as_object_mut()
            .filter(|fields| !fields.iter().all(is_plain))
        {
            let current = represent(&*call.state().await?).unwrap_or_default();
            reduce::<D>(fields, &current, lists, own).map_err(ServiceError::from)?;
        }

        Ok(Patch::parse(body, own).map_err(ServiceError::from)?)
    }
}

fn reduce<D: Represented>(
    fields: &mut Map<String, Value>,
    current: &Value,
    lists: &[KeyedList],
    own: &Domain,
) -> std::result::Result<(), Invalid> {
    let schema = patch_schema::<D>();

    let mut objects: BTreeMap<&str, [Map<String, Value>; 2]> = BTreeMap::new();
    let is_given = |object| {
        lists
            .iter()
            .any(|(list, own, _)| *own == object && fields.get(*list).is_some_and(Value::is_array))
    };
    for list @ (field, object, _) in lists.iter().filter(|(_, object, _)| is_given(*object)) {
        let is_of_users = D::USERS == Some(*object);
        let [old, new] = objects.entry(object).or_default();

        old.extend(entries(&current[field], list, is_of_users.then_some(own))?);
        new.extend(entries(
            fields.get(*field).unwrap_or(&current[field]),
            list,
            is_of_users.then_some(own),
        )?);
    }
    fields.retain(|field, _| {
        !lists
            .iter()
            .any(|(list, object, _)| list == field && objects.contains_key(object))
    });

    if fields.contains_key(D::IDENTIFIER) {
        fields.retain(|field, _| !D::STATUS_FIELDS.contains(&field.as_str()));
    }
    fields.retain(|field, value| current.get(field) != Some(value));

    let is_read_only =
        |field: &&String| member_schema(&schema, field).is_none() && current.get(field).is_some();
    if let Some(field) = fields.keys().find(is_read_only) {
        return Err(Invalid::field(
            [field],
            "differs, but a patch cannot change it",
        ));
    }

    for (object, [old, mut new]) in objects {
        let removed = Vec::from_iter(old.keys().filter(|key| !new.contains_key(*key)).cloned());
        new.retain(|key, value| old.get(key) != Some(value));
        new.extend(removed.into_iter().map(|key| (key, Value::Null)));
        fields.insert(object.to_owned(), new.into());
    }
    Ok(())
}

/// The items of a list as the entries of an object. With `own`, they are users.
fn entries(
    items: &Value,
    (field, _, value): &KeyedList,
    own: Option<&Domain>,
) -> std::result::Result<Vec<(String, Value)>, Invalid> {
    let entry = |item: &Value| match item {
        Value::String(name) => {
            let user = own.and_then(|own| Some(user_key(&parse_user_key(name, own).ok()?, own)));
            Some((
                user.unwrap_or_else(|| name.clone()),
                value.map_or(Value::Bool(true), Value::from),
            ))
        }
        pair => Some((pair["key"].as_str()?.to_owned(), pair.get("value")?.clone())),
    };

    let entries = match items {
        Value::Null => Some(Vec::new()),
        Value::Array(items) => items.iter().map(entry).collect(),
        _ => None,
    };
    entries.ok_or_else(|| Invalid::field([*field], "must be a list like the one that GET returns"))
}

/// An entity as it is sent in JSON.
pub(super) fn json_of(entity: &impl crate::entities::Entity) -> Option<Value> {
    let bytes = crate::entities::encode(entity, crate::entities::Format::Json);
    serde_json::from_slice(bytes.as_ref()).ok()
}
