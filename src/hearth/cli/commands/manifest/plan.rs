//! Compares a manifest with the cluster, and checks the references between the items.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use hearth_base::jid::Domain;
use hearth_service::Invalid;
use hearth_service::manifest::{Kind, ManifestItem};
use hearth_service::patch::{Difference, differences};
use hearth_service::properties;
use hearth_service::suggestion::did_you_mean;
use serde_json::Value;

use super::cluster::Cluster;
use super::kinds::{self, Reference};
use super::source::{Declared, Manifest};
use super::{report, rules, secrets};
use crate::cli::failure::warn;
use crate::cli::output::sanitize;
use crate::cli::{Failure, Status};

/// These decide who can log in and who can use the API. Without them, a cluster would lose its directory or open up.
const NEVER_PRUNED: [&str; 6] = [
    "admin.",
    "ldap.",
    "oidc.",
    "plugin.restapi.",
    "plugin.userservice.",
    "provider.",
];

/// The fields of a room that can name its owners.
const AFFILIATIONS: [&str; 2] = ["affiliations", "groupAffiliations"];

pub(super) struct Plan {
    pub domain: Domain,
    /// Sorted by kind, with the deletions last.
    pub steps: Vec<Step>,
    /// The whole list of rules after the steps, and the entity tag of the list before them.
    pub rules: Vec<Value>,
    pub rules_tag: Option<String>,
    /// How many items only `--prune` would delete.
    kept: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Create,
    Update,
    Delete,
}

/// The change of one item.
pub(super) struct Step {
    pub change: Change,
    pub kind: Kind,
    pub name: String,
    /// Without the secret. For a new item, the differences from the defaults.
    pub differences: Vec<Difference>,
    /// All settings after the step, without the secret.
    pub settings: Value,
    /// Set if the secret changes. Null removes it.
    pub secret: Option<Value>,
    /// The file and the line that ask for it.
    pub location: Option<String>,
}

impl Step {
    pub(super) fn label(&self) -> String {
        label(self.kind, &self.name)
    }

    pub(super) fn deletion(kind: Kind, name: &str) -> Self {
        Self {
            change: Change::Delete,
            kind,
            name: name.to_owned(),
            differences: Vec::new(),
            settings: Value::Null,
            secret: None,
            location: None,
        }
    }
}

pub(super) fn label(kind: Kind, name: &str) -> String {
    format!("{} {name}", kinds::noun(kind))
        .trim_end()
        .to_owned()
}

/// The step with one line for each field.
impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = match self.change {
            Change::Create => '+',
            Change::Update => '~',
            Change::Delete => '-',
        };
        writeln!(f, "{sign} {}", sanitize(&self.label()))?;

        for Difference { path, old, new } in &self.differences {
            let line = match (old, new) {
                _ if old.is_null() || self.change == Change::Create => {
                    format!("+ {}: {new}", path.join("."))
                }
                (_, Value::Null) => format!("- {}: {old}", path.join(".")),
                _ => format!("~ {}: {old} -> {new}", path.join(".")),
            };
            writeln!(f, "    {}", sanitize(&line))?;
        }

        match (&self.secret, secrets::field(self.kind)) {
            (Some(Value::Null), Some(field)) => writeln!(f, "    - {field}: (secret)"),
            (Some(_), Some(field)) => writeln!(f, "    + {field}: (secret)"),
            _ => Ok(()),
        }
    }
}

/// A plan in the making.
pub(super) struct Planner<'p> {
    pub cluster: &'p Cluster,
    pub prune: bool,
    pub plan: Plan,
    pub errors: Vec<String>,
    /// What the declared items refer to, each with its item and that one's label.
    pub references: Vec<(Reference, &'p Declared, String)>,
}

impl Plan {
    /// # Errors
    /// The manifest is invalid. The reasons have been printed.
    pub(super) fn new(
        manifest: &Manifest,
        cluster: &Cluster,
        prune: bool,
    ) -> Result<Self, Failure> {
        let mut planner = Planner {
            plan: Self {
                domain: cluster.domain.clone(),
                steps: Vec::new(),
                rules: Vec::new(),
                rules_tag: cluster.rules_tag.clone(),
                kept: 0,
            },
            errors: Vec::new(),
            references: Vec::new(),
            cluster,
            prune,
        };

        let mut declared_names = BTreeMap::new();
        for (&kind, declared) in &manifest.sections {
            match kind {
                Kind::Rules => rules::plan(&mut planner, declared),
                _ => drop(declared_names.insert(kind, planner.plan_section(kind, declared))),
            }
        }
        planner.check_references(&declared_names);
        report(&planner.errors, Status::Failed)?;

        // An item is deleted after those that refer to it, and when nothing else can fail any more.
        planner.plan.steps.sort_by_key(|step| match step.change {
            Change::Delete if step.kind < Kind::Rules => {
                (Kind::Rules, Some(std::cmp::Reverse(step.kind)))
            }
            _ => (step.kind, None),
        });
        Ok(planner.plan)
    }

    /// The items that it creates.
    pub(super) fn created(&self) -> BTreeSet<(Kind, &str)> {
        let creations = self
            .steps
            .iter()
            .filter(|step| step.change == Change::Create);
        creations
            .map(|step| (step.kind, step.name.as_str()))
            .collect()
    }

    pub(super) fn count(&self, change: Change) -> usize {
        self.steps
            .iter()
            .filter(|step| step.change == change)
            .count()
    }

    pub(super) fn summary(&self) -> String {
        let [created, updated, deleted] =
            [Change::Create, Change::Update, Change::Delete].map(|change| self.count(change));
        let changes = match self.steps.is_empty() {
            true => "No changes.".to_owned(),
            false => format!("{created} to create, {updated} to change, {deleted} to delete."),
        };

        match self.kept {
            0 => changes,
            kept => format!("{changes} Not in the manifest, and kept without --prune: {kept}."),
        }
    }
}

impl<'p> Planner<'p> {
    /// Returns the names of the declared items.
    fn plan_section(&mut self, kind: Kind, declared: &'p [Declared]) -> BTreeSet<String> {
        let stored = self.cluster.items(kind);
        let stored_by_name =
            BTreeMap::from_iter(stored.iter().map(|item| (item.name.as_str(), item)));

        let mut locations = BTreeMap::new();
        for item in declared {
            let planned =
                kinds::canonical_name(kind, &item.name, &self.cluster.domain).and_then(|name| {
                    if let Some(first) = locations.insert(name.clone(), item) {
                        return Err(Invalid::Request(format!(
                            "it is also declared at {}",
                            first.location(&[])
                        )));
                    }
                    self.plan_item(kind, item, stored_by_name.get(name.as_str()).copied(), name)
                });
            if let Err(invalid) = planned {
                self.errors
                    .push(item.error(&label(kind, &item.name), &invalid));
            }
        }

        for item in stored
            .iter()
            .filter(|item| !locations.contains_key(&item.name) && is_prunable(kind, item))
        {
            let mut deletion = Step::deletion(kind, &item.name);
            if kind == Kind::Properties {
                deletion.differences = differences(&item.settings, &kinds::default_settings(kind));
            }
            self.omit(deletion);
        }
        locations.into_keys().collect()
    }

    /// Records a stored item that the manifest lacks.
    pub(super) fn omit(&mut self, deletion: Step) {
        match self.prune {
            true => self.plan.steps.push(deletion),
            false => self.plan.kept += 1,
        }
    }

    fn plan_item(
        &mut self,
        kind: Kind,
        item: &'p Declared,
        stored: Option<&ManifestItem>,
        name: String,
    ) -> Result<(), Invalid> {
        let own = &self.cluster.domain;
        let mut fields = kinds::declared_fields(kind, &item.node, own)?;
        let secret = secrets::take(kind, &name, &mut fields, stored)?;

        if let (Kind::Properties, Some(typed)) = (kind, fields["value"].as_str()) {
            fields["value"] = kinds::property_value(&name, typed, own)?.into();
        }

        let old = stored.map_or_else(
            || kinds::default_settings(kind),
            |stored| stored.settings.clone(),
        );
        if kind == Kind::Rooms && self.prune {
            keep_owners(&mut fields, &old);
        }
        let settings = kinds::merged(kind, &name, &old, fields, own, self.prune)?;
        let step = Step {
            change: if stored.is_some() {
                Change::Update
            } else {
                Change::Create
            },
            differences: differences(&old, &settings),
            location: Some(item.location(&[])),
            kind,
            name,
            settings,
            secret,
        };
        check_step(&step, stored)?;
        if let (Kind::Properties, None, Some(text)) =
            (kind, stored, properties::warning(&step.name))
        {
            warn(&format!("{}: {text}", item.location(&[])));
        }

        // A reference that is stored already can be to a deleted group, whose ban lasts.
        let before =
            stored.map(|stored| kinds::references(kind, &step.name, &stored.settings, own));
        for reference in kinds::references(kind, &step.name, &step.settings, own) {
            let is_stored = before
                .iter()
                .flatten()
                .any(|old| old.kind == reference.kind && old.name == reference.name);
            if !is_stored || self.prune && self.cluster.has(reference.kind, &reference.name) {
                self.references.push((reference, item, step.label()));
            }
        }

        // A property without a value is declared as absent.
        let is_needed = step.change == Change::Create && kind != Kind::Properties;
        if is_needed || !step.differences.is_empty() || step.secret.is_some() {
            self.plan.steps.push(step);
        }
        Ok(())
    }

    /// Checks the references to the kinds that could be read. The cluster checks the others in a dry run.
    fn check_references(&mut self, declared_names: &BTreeMap<Kind, BTreeSet<String>>) {
        let deletions = self
            .plan
            .steps
            .iter()
            .filter(|step| step.change == Change::Delete);
        let deleted = BTreeSet::from_iter(deletions.map(|step| (step.kind, step.name.as_str())));
        let declared = |kind| declared_names.get(&kind).into_iter().flatten();
        let is_declared = |kind, name: &str| {
            declared_names
                .get(&kind)
                .is_some_and(|names| names.contains(name))
        };

        // A room can belong to a component or another server. That of a rule can also be temporary, if its service exists.
        let may_be_unlisted = |reference: &Reference| {
            let service =
                kinds::service_of(&reference.name, &self.cluster.domain).unwrap_or_default();
            let is_of_rule = !reference.path.is_empty();
            match self.cluster.has(Kind::Services, &service) {
                _ if reference.kind != Kind::Rooms => false,
                true => is_of_rule,
                false => !is_declared(Kind::Services, &service),
            }
        };

        for (reference, item, label) in &self.references {
            let Reference { kind, name, .. } = reference;
            if is_declared(*kind, name) || !self.cluster.sections.contains_key(kind) {
                continue;
            }

            let target = format!("{} {name:?}", kinds::noun(*kind));
            let problem = if deleted.contains(&(*kind, name.as_str())) {
                format!("it needs the {target}, which --prune would delete")
            } else if self.cluster.has(*kind, name) || may_be_unlisted(reference) {
                continue;
            } else {
                let stored = self.cluster.items(*kind).iter().map(|item| &item.name);
                format!(
                    "there is no {target}{}",
                    did_you_mean(name, declared(*kind).chain(stored))
                )
            };
            self.errors.push(format!(
                "{}: {label}: {problem}",
                item.location(&reference.path)
            ));
        }
    }
}

fn is_prunable(kind: Kind, item: &ManifestItem) -> bool {
    match kind {
        Kind::Services => false,
        Kind::Properties => {
            !item.has_secret
                && !NEVER_PRUNED
                    .iter()
                    .any(|prefix| item.name.starts_with(prefix))
        }
        _ => !item.from_directory,
    }
}

fn owners<'r>(room: &'r Value, object: &str) -> impl Iterator<Item = &'r String> + use<'r> {
    let entries = room[object].as_object().into_iter().flatten();
    entries
        .filter(|(_, value)| *value == "owner")
        .map(|(name, _)| name)
}

fn has_owner(room: &Value) -> bool {
    AFFILIATIONS
        .iter()
        .any(|object| owners(room, object).next().is_some())
}

/// A room needs an owner, and gets one if its declaration names none. Pruning must not remove that one.
fn keep_owners(fields: &mut Value, old: &Value) {
    if has_owner(fields) {
        return;
    }

    for object in AFFILIATIONS {
        if let Some(Value::Object(entries)) = fields.get_mut(object) {
            for name in owners(old, object) {
                entries.entry(name).or_insert("owner".into());
            }
        }
    }
}

/// Refuses the changes that no request can make.
fn check_step(step: &Step, stored: Option<&ManifestItem>) -> Result<(), Invalid> {
    if step.kind == Kind::Rooms && step.settings["persistent"] == false {
        return Err(Invalid::field(
            ["persistent"],
            "cannot be false, because a manifest has only persistent rooms",
        ));
    }

    // A dry run would not get this far if the room needs a new group or service. A new room gets `admin` as its owner.
    let gets_owner = stored.is_none() && step.settings["affiliations"].get("admin").is_none();
    if step.kind == Kind::Rooms && !gets_owner && !has_owner(&step.settings) {
        return Err(Invalid::field(
            ["affiliations"],
            "would leave the room without an owner",
        ));
    }

    for Difference { path, .. } in &step.differences {
        if step.kind == Kind::Services && stored.is_some() {
            return Err(Invalid::field(
                path,
                "differs, but a chat service cannot be changed",
            ));
        }
        let is_synced = path
            .first()
            .is_some_and(|field| field == "members" || field == "description");
        if is_synced && stored.is_some_and(|stored| stored.from_directory) {
            return Err(Invalid::field(
                path,
                "differs, but the directory manages it",
            ));
        }
    }
    Ok(())
}
