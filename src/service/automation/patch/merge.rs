//! JSON Merge Patch (RFC 7396), and the differences between two documents.

use serde_json::{Map, Value};

/// Applies a patch: objects are merged, `null` removes a member, and any other value replaces the old one.
pub fn merge(target: &mut Value, patch: &Value) {
    let Value::Object(changes) = patch else {
        target.clone_from(patch);
        return;
    };

    let mut members = match target.take() {
        Value::Object(members) => members,
        _ => Map::new(),
    };
    for (name, value) in changes {
        match value {
            Value::Null => drop(members.remove(name)),
            value => merge(members.entry(name).or_insert(Value::Null), value),
        }
    }
    *target = members.into();
}

/// A field or an entry that differs between two documents. `null` stands for an absent one.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    pub path: Vec<String>,
    pub old: Value,
    pub new: Value,
}

/// The differences between two documents, sorted by path.
pub fn differences(old: &Value, new: &Value) -> Vec<Difference> {
    let (Value::Object(old_members), Value::Object(new_members)) = (old, new) else {
        let difference = (old != new).then(|| Difference {
            path: Vec::new(),
            old: old.clone(),
            new: new.clone(),
        });
        return Vec::from_iter(difference);
    };

    let added = new_members
        .keys()
        .filter(|name| !old_members.contains_key(*name));
    let mut found = Vec::new();
    for name in old_members.keys().chain(added) {
        for mut difference in differences(&old[name], &new[name]) {
            difference.path.insert(0, name.clone());
            found.push(difference);
        }
    }

    found.sort_by(|one, other| one.path.cmp(&other.path));
    found
}

/// The smallest patch that makes these changes.
pub fn patch_of(differences: &[Difference]) -> Value {
    let mut patch = Value::Object(Map::new());
    for difference in differences {
        // No path is a prefix of another, so each step finds an object or creates one.
        let slot = difference
            .path
            .iter()
            .fold(&mut patch, |outer, name| &mut outer[name]);
        slot.clone_from(&difference.new);
    }
    patch
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn objects_are_merged_and_everything_else_is_replaced() {
        for (mut target, patch, expected) in [
            (
                json!({"a": 1, "b": 2}),
                json!({"a": null, "c": 3}),
                json!({"b": 2, "c": 3}),
            ),
            (
                json!({"a": {"b": 1}}),
                json!({"a": {"c": 2}}),
                json!({"a": {"b": 1, "c": 2}}),
            ),
            (json!({"a": [1, 2]}), json!({"a": [3]}), json!({"a": [3]})),
            (json!({"a": 1}), json!({"a": {"b": null}}), json!({"a": {}})),
            (json!({"a": null}), json!({}), json!({"a": null})),
        ] {
            merge(&mut target, &patch);
            assert_eq!(target, expected);
        }
    }

    fn document() -> impl Strategy<Value = Value> {
        let object =
            |values| prop::collection::btree_map("[abc]", values, 0..3).prop_map(Value::from_iter);
        let scalar = || (0..3).prop_map(Value::from).boxed();
        object(prop_oneof![scalar(), object(scalar())].boxed())
    }

    proptest! {
        #[test]
        fn the_patch_of_the_differences_gives_the_new_document(mut old in document(), new in document()) {
            let patch = patch_of(&differences(&old, &new));
            merge(&mut old, &patch);
            prop_assert_eq!(old, new);
        }
    }
}
