//! Openfire's providers: whether accounts, passwords and groups came from its database, from LDAP
//! or from a third-party system. A provider class may delegate to several others.

use hearth_base::jid::Domain;
use hearth_state::properties::ADMIN_GROUP;

use super::Openfire;
use crate::Part;
use crate::report::Severity;
use crate::row::Row;

/// Prefixes of the provider classes that only delegate, and of their properties.
const DELEGATING_CLASS_PREFIXES: [&str; 2] = ["Hybrid", "Mapped"];
const DELEGATING_PROPERTY_PREFIXES: [&str; 3] = ["hybrid", "authorizationbased", "propertybased"];
/// The prefix of the LDAP providers. Hearth supports LDAP too.
const DIRECTORY: &str = "Ldap";
/// The prefix of the providers that read Openfire's own tables.
const DATABASE: &str = "Default";
/// The provider that takes administrators from a group, and its default group.
const GROUP_ADMINS: (&str, &str) = ("GroupBasedAdminProvider", "openfire-administrators");
/// Other kinds of provider, and the part of the import that each belongs to.
const OTHER_KINDS: [(&str, Part); 4] = [
    ("lockout", Part::Users),
    ("userproperty", Part::Users),
    ("vcard", Part::Users),
    ("roster", Part::Contacts),
];

fn class(value: &str) -> String {
    let name = value.trim().rsplit('.').next();
    name.unwrap_or_default().to_owned()
}

impl Openfire {
    /// The providers that Openfire consulted for this kind of data.
    fn configured_providers(&self, kind: &str) -> Vec<String> {
        let own = self.property(&format!("provider.{kind}.className"));
        let own = own.map(class).filter(|own| !own.is_empty());
        let own = own.unwrap_or_else(|| DATABASE.to_owned());
        let names_delegate = |name: &str| {
            let name = name.to_lowercase();
            let mut starts = DELEGATING_PROPERTY_PREFIXES
                .iter()
                .map(|start| format!("{start}{kind}"));
            starts.any(|start| name.starts_with(&start))
                && name.ends_with("provider.classname")
                && name.contains("userproperty") == (kind == "userproperty")
        };
        let mut classes = match DELEGATING_CLASS_PREFIXES
            .iter()
            .any(|start| own.starts_with(start))
        {
            true => {
                let rows = self.rows("ofproperty").iter();
                let rows = rows.filter(|row| names_delegate(row.name("name")));
                rows.map(|row| class(row.name("propvalue"))).collect()
            }
            false => vec![own],
        };
        classes.retain(|class| !class.is_empty());
        classes.sort();
        classes.dedup();
        classes
    }

    /// The configured providers other than the database.
    pub(super) fn providers(&self, kind: &str) -> Vec<String> {
        let mut classes = self.configured_providers(kind);
        classes.retain(|class| !class.starts_with(DATABASE));
        classes
    }

    fn uses(&self, kind: &str, prefix: &str) -> bool {
        let classes = self.configured_providers(kind);
        classes.iter().any(|class| class.starts_with(prefix))
    }

    /// Whether Openfire read this kind of data from its own tables.
    pub(super) fn uses_database(&self, kind: &str) -> bool {
        self.uses(kind, DATABASE)
    }

    /// Whether Openfire read this kind of data from LDAP.
    pub(super) fn uses_directory(&self, kind: &str) -> bool {
        self.uses(kind, DIRECTORY)
    }

    /// The group whose members were Openfire's administrators.
    pub(super) fn admin_group(&self) -> Option<&str> {
        let (provider, default) = GROUP_ADMINS;
        let name = self.property(ADMIN_GROUP).unwrap_or(default);
        let name = self.group_names.respelled(name).unwrap_or(name);
        self.uses("admin", provider).then_some(name)
    }

    /// Takes the rows of a table, or reports them if the provider of this kind never read them.
    pub(super) fn take_if_used(&mut self, table: &str, kind: &str) -> Vec<Row> {
        let rows = self.take(table);
        if rows.is_empty() || self.uses_database(kind) {
            return rows;
        }
        let reason = format!(
            "ignored, because Openfire's provider.{kind}.className did not read this table"
        );
        self.report.lose_unnamed(table, rows.len(), &reason);
        Vec::new()
    }

    /// The configured providers that Hearth does not support, as a list for the report.
    fn unsupported_providers(&self, kind: &str) -> Option<String> {
        let mut classes = self.providers(kind);
        classes.retain(|class| !class.starts_with(DIRECTORY));
        (!classes.is_empty()).then(|| classes.join(", "))
    }

    /// Whether accounts or their passwords are in a directory.
    pub(super) fn is_in_directory(&self) -> bool {
        self.uses_directory("user") || self.uses_directory("auth")
    }

    /// Reports providers whose data is neither in the dump nor in LDAP.
    pub(super) fn report_unsupported_providers(&mut self, domain: &Domain) {
        self.begin_part(Part::Users);
        if let Some(classes) = self.unsupported_providers("user") {
            let subject = if self.names.is_empty() {
                "the users"
            } else {
                "some users"
            };
            let reason = format!(
                "{subject} of {domain} are stored outside this database ({classes}), which Hearth cannot query: create them in Hearth with passwords, then import their data"
            );
            self.report.warn("accounts", reason);
        } else if self.names.is_empty() && !self.is_in_directory() {
            let reason = "this dump contains none: check that you dumped the right database";
            self.report.require_decision("accounts", reason);
        }
        if let Some(classes) = self.unsupported_providers("auth") {
            let reason = format!(
                "also verified by an external provider ({classes}): users whose password is only stored there need a new one"
            );
            self.report.warn("passwords", reason);
        }
        if self.uses_directory("auth") && !self.uses_directory("user") {
            let reason = "Openfire used LDAP only to check the passwords of its own accounts, but Hearth gives every LDAP user an account: restrict them with ldap.searchFilter";
            self.report
                .require_decision("provider.auth.className", reason);
        } else if self.uses_directory("user") && !self.uses_directory("auth") {
            let reason = "Openfire did not check passwords against LDAP, but Hearth does: LDAP users need their directory password";
            self.report.warn("provider.auth.className", reason);
        }
        for (kind, part) in OTHER_KINDS {
            self.begin_part(part);
            if let Some(classes) = self.unsupported_providers(kind) {
                let reason = format!(
                    "Hearth cannot use {classes}: data that it kept outside this database is not imported"
                );

                // The accounts that it has locked could log in.
                let severity = match kind {
                    "lockout" => Severity::Decision,
                    _ => Severity::Warning,
                };
                self.report
                    .note(severity, format!("provider.{kind}.className"), reason);
            }
        }
        self.begin_part(Part::Groups);
        if let Some(classes) = self.unsupported_providers("group") {
            let reason =
                format!("some come from an external provider ({classes}): create those in Hearth");
            self.report.warn("groups", reason);
        }
        self.begin_part(Part::Settings);
        let admins = self.unsupported_providers("admin");
        if let Some(classes) = admins.filter(|_| self.admin_group().is_none()) {
            let reason = format!(
                "defined by an external provider ({classes}): grant them the role in Hearth"
            );
            self.report.warn("administrators", reason);
        }
        self.report.set_recording(true);
    }
}
