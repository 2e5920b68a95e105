//! Maps an LDAP user entry to a Hearth account.

use hearth_base::clock::Timestamp;
use hearth_base::escape::escape_node;
use hearth_base::jid::Localpart;
use hearth_state::users::{DirectoryUser, Entry, EntryId};
use sha2::{Digest, Sha256};

use super::settings::Settings;
use crate::accounts::users::{NAME_MAX, USERNAME_MAX};

/// Account status attributes of Active Directory and other LDAP servers.
const ACCOUNT_CONTROL: &str = "userAccountControl";
const ACCOUNT_EXPIRES: &str = "accountExpires";
const LOCKED_TIME: &str = "pwdAccountLockedTime";
const ACCOUNT_LOCK: &str = "nsAccountLock";
/// Attributes that hold the time of the last password change.
const PASSWORD_CHANGED: [&str; 2] = ["pwdLastSet", "pwdChangedTime"];
const PASSWORD: &str = "userPassword";
/// Prefixes of salted hash schemes. A fingerprint of any other value would help to guess the password.
const SALTED_SCHEMES: [&str; 5] = ["{SSHA", "{SMD5}", "{CRYPT}$", "{PBKDF2", "{ARGON2}"];
/// Active Directory's security identifier. Its last four bytes are the relative identifier (RID).
pub(crate) const SID: &str = "objectSid";
/// The RID of the user's primary group, which does not list the user in `member`.
const PRIMARY_GROUP: &str = "primaryGroupID";

/// The bit of [`ACCOUNT_CONTROL`] that marks an account as disabled.
const DISABLED_BIT: u32 = 2;
/// The bits of [`ACCOUNT_CONTROL`] that mark workstations and domain controllers.
const COMPUTER_BITS: u32 = 0x1000 | 0x2000;
/// The value of [`LOCKED_TIME`] for a lock set by an administrator. Any other time is a lockout after
/// failed logins, which must not close the account owner's sessions.
const PERMANENT_LOCK: &str = "000001010000Z";
/// The Unix epoch in Windows time, in milliseconds since 1601.
const UNIX_EPOCH_WINDOWS_MS: i64 = 11_644_473_600_000;

/// A user read from the directory, with their vCard.
#[derive(Debug)]
pub(crate) struct UserEntry {
    pub user: DirectoryUser,
    pub vcard: Option<String>,
    /// All values of the username attribute. LDAP gives them no order.
    pub usernames: Vec<Localpart>,
    /// The SID of the primary group.
    pub primary_group: Option<Vec<u8>>,
    /// Whether this is an Active Directory account whose [`ACCOUNT_CONTROL`] cannot be read.
    pub lacks_account_control: bool,
    pub is_computer: bool,
}

/// The attributes to request. Operational attributes are returned only if requested by name.
pub(crate) fn attributes(settings: &Settings) -> Vec<String> {
    let fields = [&settings.username, &settings.email].map(Clone::clone);
    let mut names: Vec<String> = fields.into();
    names.extend(settings.name.attributes());
    names.extend(settings.vcard.iter().flat_map(|vcard| vcard.attributes()));
    names.extend(
        [
            ACCOUNT_CONTROL,
            ACCOUNT_EXPIRES,
            LOCKED_TIME,
            ACCOUNT_LOCK,
            SID,
            PRIMARY_GROUP,
            PASSWORD,
        ]
        .map(str::to_owned),
    );
    names.extend(settings.id_attributes.iter().cloned());
    names.extend(PASSWORD_CHANGED.map(str::to_owned));
    names.sort_unstable();
    names.dedup();
    names
}

/// Maps an entry to a user.
///
/// # Errors
/// The entry has no valid username. The message gives the reason.
pub(crate) fn read(
    settings: &Settings,
    entry: &hearth_ldap::Entry,
    now: Timestamp,
) -> Result<UserEntry, String> {
    let raw_username = entry.text(&settings.username);
    let raw_username =
        raw_username.ok_or_else(|| format!("{} has no {}", entry.dn, settings.username))?;
    let username = username(settings, raw_username)
        .ok_or_else(|| format!("{raw_username} is not a valid username"))?;

    let truncate = |text: &str| -> Option<Box<str>> {
        let text: String = text.trim().chars().take(NAME_MAX).collect();
        (!text.is_empty()).then(|| text.into())
    };
    let vcard = settings.vcard.as_ref().map(|vcard| vcard.render(entry));
    let password_changed = PASSWORD_CHANGED.iter().find_map(|name| entry.text(name));
    let mut user = DirectoryUser {
        username,
        name: truncate(&settings.name.render(entry)),
        email: entry.text(&settings.email).and_then(truncate),
        entry: Entry {
            dn: entry.dn.as_str().into(),
            password_changed: password_changed.unwrap_or_default().into(),
            disabled: is_disabled(entry, now),
            has_vcard: vcard.is_some(),
            id: id_of(settings, entry),
            password_fingerprint: password_fingerprint(entry)
                .filter(|_| password_changed.is_none()),
            ..Entry::default()
        },
        vcard: None,
    };
    user.entry.digest = digest(&user, vcard.as_deref());

    let is_active_directory =
        !entry.values(SID).is_empty() || settings.username.eq_ignore_ascii_case("sAMAccountName");
    Ok(UserEntry {
        user,
        vcard,
        usernames: usernames(settings, entry),
        primary_group: primary_group(entry),
        lacks_account_control: is_active_directory && entry.text(ACCOUNT_CONTROL).is_none(),
        is_computer: has_control_bit(entry, COMPUTER_BITS),
    })
}

/// The id of an entry: a hash of the first id attribute that it has.
pub(crate) fn id_of(settings: &Settings, entry: &hearth_ldap::Entry) -> Option<EntryId> {
    let value = settings
        .id_attributes
        .iter()
        .find_map(|name| entry.values(name).first())?;
    let hash: [u8; 32] = Sha256::digest(value).into();
    hash.first_chunk().copied()
}

fn username(settings: &Settings, value: &str) -> Option<Localpart> {
    let suffix = &settings.suffix;
    let parts = value.split_at_checked(value.len().saturating_sub(suffix.len()));
    let parts = parts.filter(|(_, end)| end.to_lowercase() == suffix.to_lowercase());
    let name = Localpart::parse(&escape_node(parts.map_or(value, |(name, _)| name))).ok();
    name.filter(|name| name.chars().count() <= USERNAME_MAX)
}

fn usernames(settings: &Settings, entry: &hearth_ldap::Entry) -> Vec<Localpart> {
    let values = entry.values(&settings.username).iter();
    let texts = values.filter_map(|value| std::str::from_utf8(value).ok());
    texts
        .filter_map(|text| username(settings, text.trim()))
        .collect()
}

fn primary_group(entry: &hearth_ldap::Entry) -> Option<Vec<u8>> {
    let rid: u32 = entry.text(PRIMARY_GROUP)?.parse().ok()?;
    let (domain, _) = entry.values(SID).first()?.split_last_chunk::<4>()?;
    Some([domain, rid.to_le_bytes().as_slice()].concat())
}

fn password_fingerprint(entry: &hearth_ldap::Entry) -> Option<[u8; 8]> {
    let hash = entry.text(PASSWORD)?;
    let scheme = hash.to_ascii_uppercase();
    let digest: [u8; 32] = Sha256::digest(hash).into();
    let is_salted = SALTED_SCHEMES
        .iter()
        .any(|salted| scheme.starts_with(salted));
    digest.first_chunk().copied().filter(|_| is_salted)
}

fn has_control_bit(entry: &hearth_ldap::Entry, mask: u32) -> bool {
    let control = entry
        .text(ACCOUNT_CONTROL)
        .and_then(|bits| bits.parse::<i64>().ok());
    control.is_some_and(|bits| bits & i64::from(mask) != 0)
}

fn is_disabled(entry: &hearth_ldap::Entry, now: Timestamp) -> bool {
    let has_disabled_bit = has_control_bit(entry, DISABLED_BIT);

    // In units of 100 ns. Zero and `i64::MAX` mean that the account never expires.
    let expires = entry
        .text(ACCOUNT_EXPIRES)
        .and_then(|time| time.parse::<i64>().ok());
    let expires = expires.filter(|time| (1..i64::MAX).contains(time));
    let is_expired = expires.is_some_and(|time| time / 10_000 - UNIX_EPOCH_WINDOWS_MS <= now.0);

    let is_locked = entry.text(LOCKED_TIME) == Some(PERMANENT_LOCK);
    let has_lock = entry
        .text(ACCOUNT_LOCK)
        .is_some_and(|lock| lock.eq_ignore_ascii_case("true"));
    has_disabled_bit || is_expired || is_locked || has_lock
}

/// A digest of the synced fields, used to detect changes.
fn digest(user: &DirectoryUser, vcard: Option<&str>) -> [u8; 16] {
    let Entry {
        dn,
        password_changed: password,
        disabled,
        ..
    } = &user.entry;
    let texts = [
        Some(&**dn),
        Some(password),
        user.name.as_deref(),
        user.email.as_deref(),
        vcard,
    ];
    let mut digest = Sha256::new_with_prefix([u8::from(*disabled)]);
    for text in texts {
        let length = text.map_or(u64::MAX, |text| text.len() as u64);
        digest.update(length.to_be_bytes());
        digest.update(text.unwrap_or_default());
    }
    let whole: [u8; 32] = digest.finalize().into();
    let mut half = [0; 16];
    half.copy_from_slice(whole.split_at(16).0);
    half
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disabled_accounts_are_detected_for_each_kind_of_directory() {
        let now = Timestamp(1_700_000_000_000);
        for (name, value, expected) in [
            ("useraccountcontrol", "514", true),
            ("useraccountcontrol", "512", false),
            ("accountexpires", "133000000000000000", true),
            ("accountexpires", "143000000000000000", false),
            ("accountexpires", "0", false),
            ("accountexpires", "9223372036854775807", false),
            ("pwdaccountlockedtime", "000001010000Z", true),
            ("pwdaccountlockedtime", "20260101000000Z", false),
            ("nsaccountlock", "TRUE", true),
            ("useraccountcontrol", "x", false),
        ] {
            let values = vec![value.as_bytes().to_vec()];
            let entry = hearth_ldap::Entry {
                dn: String::new(),
                attributes: [(name.to_owned(), values)].into(),
            };
            assert_eq!(is_disabled(&entry, now), expected, "{name} {value}");
        }
    }
}
