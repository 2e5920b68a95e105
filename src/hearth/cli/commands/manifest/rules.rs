//! Merges the communication rules of a manifest into those of the cluster.
//!
//! The rules are an ordered list without names, so a rule is identified by its two parties.

use std::collections::{BTreeSet, HashMap, VecDeque};

use hearth_base::jid::Domain;
use hearth_service::Invalid;
use hearth_service::manifest::Kind;
use hearth_service::patch::{Difference, differences};
use serde_json::Value;

use super::kinds;
use super::plan::{Change, Planner, Step};
use super::source::Declared;

/// A rule of the new list.
struct Planned<'p> {
    /// Its index in the cluster's list.
    stored: Option<usize>,
    declared: Option<&'p Declared>,
    settings: Value,
}

fn name(rule: &Value) -> String {
    let party = |side| rule[side].as_str().unwrap_or_default();
    format!("{} to {}", party("from"), party("to"))
}

pub(super) fn plan<'p>(planner: &mut Planner<'p>, declared: &'p [Declared]) {
    let stored = Vec::from_iter(
        planner
            .cluster
            .items(Kind::Rules)
            .iter()
            .map(|item| &item.settings),
    );
    let mut unmatched: HashMap<String, VecDeque<usize>> = HashMap::new();
    for (index, rule) in stored.iter().enumerate() {
        unmatched.entry(name(rule)).or_default().push_back(index);
    }

    let mut list = Vec::new();
    for item in declared {
        match merge(planner, item, &stored, &mut unmatched) {
            Ok(rule) => list.push(rule),
            Err(invalid) => planner.errors.push(item.error("rule", &invalid)),
        }
    }

    let mut omitted = Vec::from_iter(unmatched.into_values().flatten());
    omitted.sort_unstable();
    for index in omitted {
        planner.omit(Step::deletion(Kind::Rules, &name(stored[index])));

        // An omitted rule stays directly behind the one that precedes it now.
        if !planner.prune {
            let before = index
                .checked_sub(1)
                .and_then(|before| list.iter().position(|rule| rule.stored == Some(before)));
            let kept = Planned {
                stored: Some(index),
                declared: None,
                settings: stored[index].clone(),
            };
            list.insert(before.map_or(0, |position| position + 1), kept);
        }
    }

    add_steps(planner, &list, &stored);
    planner.plan.rules = list.into_iter().map(|rule| rule.settings).collect();
}

fn merge<'p>(
    planner: &mut Planner<'p>,
    item: &'p Declared,
    stored: &[&Value],
    unmatched: &mut HashMap<String, VecDeque<usize>>,
) -> Result<Planned<'p>, Invalid> {
    let own = &planner.cluster.domain;
    let fields = kinds::declared_fields(Kind::Rules, &item.node, own)?;
    let index = unmatched
        .get_mut(&name(&fields))
        .and_then(VecDeque::pop_front);

    let old = index.map_or_else(
        || kinds::default_settings(Kind::Rules),
        |index| stored[index].clone(),
    );
    let settings = kinds::merged(Kind::Rules, "", &old, fields, own, false)?;
    for reference in kinds::references(Kind::Rules, "", &settings, own) {
        planner
            .references
            .push((reference, item, format!("rule {}", name(&settings))));
    }
    Ok(Planned {
        stored: index,
        declared: Some(item),
        settings,
    })
}

fn add_steps(planner: &mut Planner, list: &[Planned], stored: &[&Value]) {
    // A rule that only shifts, because others come or go, has not moved.
    let mut old_order = Vec::from_iter(list.iter().filter_map(|rule| rule.stored));
    old_order.sort_unstable();
    let mut old_order = old_order.into_iter();

    for (position, rule) in list.iter().enumerate() {
        let old = rule.stored.map_or_else(
            || kinds::default_settings(Kind::Rules),
            |index| stored[index].clone(),
        );
        let mut found = differences(&old, &rule.settings);
        found.retain(|difference| difference.path != ["from"] && difference.path != ["to"]);

        if rule.stored.is_none() || old_order.next() != rule.stored {
            found.push(Difference {
                path: vec!["position".to_owned()],
                old: rule.stored.map(|index| index + 1).into(),
                new: (position + 1).into(),
            });
        }
        if !found.is_empty() {
            planner.plan.steps.push(Step {
                change: if rule.stored.is_some() {
                    Change::Update
                } else {
                    Change::Create
                },
                kind: Kind::Rules,
                name: name(&rule.settings),
                differences: found,
                settings: rule.settings.clone(),
                secret: None,
                location: rule.declared.map(|item| item.location(&[])),
            });
        }
    }
}

/// An existing party of the same sort, in place of one that is among the `created` items.
pub(super) fn stand_in(
    party: &str,
    created: &BTreeSet<(Kind, &str)>,
    own: &Domain,
) -> Option<String> {
    let (kind, name) = match party.split_once(':')? {
        ("group", name) => (Kind::Groups, name),
        ("user", jid) if jid.contains('@') => (Kind::Rooms, jid),
        ("domain", domain) => (
            Kind::Services,
            domain.strip_suffix(own.as_str())?.strip_suffix('.')?,
        ),
        _ => return None,
    };

    let name = kinds::canonical_name(kind, name, own).ok()?;
    created
        .contains(&(kind, name.as_str()))
        .then(|| match kind {
            Kind::Groups => "anyone".to_owned(),
            _ => format!("domain:conference.{own}"),
        })
}
