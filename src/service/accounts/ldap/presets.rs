//! The attributes and filters of common directory servers, as a starting point for the settings.

use crate::common::properties::{
    LDAP_EMAIL, LDAP_GROUP_DESCRIPTION, LDAP_GROUP_FILTER, LDAP_GROUP_MEMBER, LDAP_GROUP_NAME,
    LDAP_NAME, LDAP_POSIX_MODE, LDAP_USER_FILTER, LDAP_USERNAME,
};

/// The schema of one kind of directory.
pub struct Preset {
    pub id: &'static str,
    pub title: &'static str,
    username: &'static str,
    name: &'static str,
    user_filter: &'static str,
    group_filter: &'static str,
    member: &'static str,
    posix_mode: &'static str,
}

pub static PRESETS: [Preset; 3] = [
    Preset {
        id: "active-directory",
        title: "Active Directory",
        username: "sAMAccountName",
        name: "displayName",
        // Computers have the class `user` too. Administrator, Guest and krbtgt are system objects.
        user_filter: "(&(objectCategory=person)(objectClass=user)(!(isCriticalSystemObject=TRUE)))",
        // Two system groups hold people: Domain Users, the primary group of most, and Domain Admins.
        // The groups of the DNS server are not marked as system objects.
        group_filter: "(&(objectClass=group)(|(!(isCriticalSystemObject=TRUE))(cn=Domain Users)(cn=Domain Admins))(!(cn=DnsAdmins))(!(cn=DnsUpdateProxy)))",
        member: "member",
        posix_mode: "false",
    },
    Preset {
        id: "openldap",
        title: "OpenLDAP",
        username: "uid",
        name: "cn",
        user_filter: "(objectClass=inetOrgPerson)",
        group_filter: "(objectClass=groupOfNames)",
        member: "member",
        posix_mode: "false",
    },
    Preset {
        id: "posix",
        title: "OpenLDAP with POSIX groups",
        username: "uid",
        name: "cn",
        user_filter: "(objectClass=posixAccount)",
        group_filter: "(objectClass=posixGroup)",
        member: "memberUid",
        posix_mode: "true",
    },
];

impl Preset {
    /// The value that the preset gives a property, if any.
    pub fn value(&self, key: &str) -> Option<&'static str> {
        let values = [
            (LDAP_USERNAME.key, self.username),
            (LDAP_NAME.key, self.name),
            (LDAP_EMAIL.key, "mail"),
            (LDAP_USER_FILTER.key, self.user_filter),
            (LDAP_GROUP_FILTER.key, self.group_filter),
            (LDAP_GROUP_NAME.key, "cn"),
            (LDAP_GROUP_MEMBER.key, self.member),
            (LDAP_GROUP_DESCRIPTION.key, "description"),
            (LDAP_POSIX_MODE.key, self.posix_mode),
        ];
        let found = values.into_iter().find(|(own, _)| *own == key);
        found.map(|(_, value)| value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::properties::ALL;

    #[test]
    fn every_preset_is_valid() {
        for preset in &PRESETS {
            for property in ALL {
                let value = preset.value(property.key());
                let checked = value.map_or(Ok(()), |value| property.validate(value));
                assert_eq!(checked, Ok(()), "{} {}", preset.id, property.key());
            }
        }
    }
}
