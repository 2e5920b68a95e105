//! Erasable personal details in audit entries, by crypto-shredding.
//!
//! An entry never changes, because the hash chain covers it. So a detail such as an email address is cut
//! out of its text and stored encrypted, with a key that belongs to the account. Erasing the account
//! deletes the key, and the chain still verifies.

use std::fmt;
use std::ops::Range;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use imbl::{OrdMap, OrdSet};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::digest;
use serde::{Deserialize, Serialize};

use super::{AccountKey, Entry, NewEntry, Subject, Subjects};

/// What readers get in place of a detail whose key is gone.
const ERASED: &str = "(erased)";

/// The parts of a new entry that are personal details.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PersonalDetails {
    /// Random. An account without a key derives one from it.
    pub seed: KeyBytes,
    pub spans: Vec<Span>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyBytes(pub [u8; 16]);

impl fmt::Debug for KeyBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeyBytes(***)")
    }
}

/// One personal detail. Spans do not overlap.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// Erasing any of these accounts erases it.
    pub accounts: Vec<Localpart>,
    pub field: Field,
    /// In bytes.
    pub range: Range<usize>,
}

/// One of the texts of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Field {
    Summary,
    Details,
    Changes,
}

/// The number of the entry that first used a key, and the key's position among the new ones of that entry.
type KeyId = (u64, u32);

/// An encrypted detail of a stored entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed {
    keys: Vec<KeyId>,
    field: Field,
    /// Where it belongs, once the details before it are back in the text.
    offset: usize,
    ciphertext: Vec<u8>,
}

/// Derives the keys of the accounts that get their first one with a new entry.
pub(super) struct NewKeys {
    entry: u64,
    seed: KeyBytes,
    count: u32,
}

impl NewKeys {
    pub(super) fn of(entry: u64, text: &NewEntry) -> Self {
        let seed = text
            .personal
            .as_ref()
            .map_or(KeyBytes([0; 16]), |personal| personal.seed);
        Self {
            entry,
            seed,
            count: 0,
        }
    }

    fn next(&mut self) -> (KeyId, KeyBytes) {
        let id = (self.entry, self.count);
        self.count += 1;

        let derived = digest::digest(
            &digest::SHA256,
            &[&self.seed.0[..], &id.1.to_be_bytes()].concat(),
        );
        let secret = derived.as_ref().first_chunk().copied().unwrap_or_default();
        (id, KeyBytes(secret))
    }
}

/// The keys of all accounts that have personal details in the log, or are the subject of an entry.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct AccountKeys {
    secrets: OrdMap<KeyId, KeyBytes>,
    by_account: OrdMap<Localpart, KeyId>,
    /// The keys of accounts that were deleted but not erased, each with the last entry that can need it.
    retired: OrdSet<(u64, KeyId)>,
}

#[derive(Serialize, Deserialize)]
pub(super) enum KeyRecord {
    OfAccount(Localpart, KeyId, KeyBytes),
    Retired(u64, KeyId, KeyBytes),
}

impl NewEntry {
    fn field(&mut self, field: Field) -> Option<&mut String> {
        match field {
            Field::Summary => Some(&mut self.summary),
            Field::Details => self.details.as_mut(),
            Field::Changes => self.changes.as_mut(),
        }
    }
}

impl AccountKeys {
    /// Moves the personal details of a new entry out of its text, and encrypts them.
    pub(super) fn seal(
        &mut self,
        at: Timestamp,
        new_keys: &mut NewKeys,
        text: &mut NewEntry,
    ) -> Vec<Sealed> {
        let Some(mut personal) = text.personal.take() else {
            return Vec::new();
        };
        personal
            .spans
            .sort_by_key(|span| (span.field, span.range.start));

        let mut sealed = Vec::<Sealed>::new();
        for spans in personal.spans.chunk_by(|one, next| one.field == next.field) {
            let Some(whole) = spans.first().and_then(|span| text.field(span.field)) else {
                continue;
            };

            // `rest` is the text without its details, up to byte `end` of `whole`.
            let mut rest = String::new();
            let mut end = 0;
            for Span {
                accounts,
                field,
                range,
            } in spans
            {
                let Some((before, detail)) =
                    whole.get(end..range.start).zip(whole.get(range.clone()))
                else {
                    continue;
                };
                rest.push_str(before);
                end = range.end;

                let key = |account| self.key_of(account, new_keys);
                let keys: Vec<KeyId> = accounts.iter().map(key).collect();
                let ciphertext = self
                    .encrypt(detail, &keys, (new_keys.entry, at), sealed.len())
                    .unwrap_or_default();
                sealed.push(Sealed {
                    keys,
                    field: *field,
                    offset: range.start,
                    ciphertext,
                });
            }
            *whole = rest + whole.get(end..).unwrap_or_default();
        }
        sealed
    }

    fn encrypt(
        &self,
        detail: &str,
        keys: &[KeyId],
        entry: (u64, Timestamp),
        position: usize,
    ) -> Option<Vec<u8>> {
        let mut bytes = detail.as_bytes().to_vec();
        let cipher = self.cipher(keys, entry, position)?;
        cipher
            .seal_in_place_append_tag(nonce(), Aad::empty(), &mut bytes)
            .ok()?;
        Some(bytes)
    }

    /// Puts the personal details back into the text of an entry.
    pub(super) fn reveal(&self, entry: &mut Entry) {
        let sealed = std::mem::take(&mut entry.sealed);
        let mut position = 0;

        for details in sealed.chunk_by(|one, next| one.field == next.field) {
            let Some(rest) = details.first().and_then(|one| entry.text.field(one.field)) else {
                continue;
            };

            // `original` counts the bytes of the text as it was written, and `used` those of `rest`.
            let mut whole = String::new();
            let mut original = 0;
            let mut used = 0;
            for one in details {
                let next = used + one.offset.saturating_sub(original);
                whole.push_str(rest.get(used..next).unwrap_or_default());
                let detail = self.decrypt(one, (entry.id, entry.at), position);
                whole.push_str(detail.as_deref().unwrap_or(ERASED));

                let detail_bytes = one
                    .ciphertext
                    .len()
                    .saturating_sub(CHACHA20_POLY1305.tag_len());
                original = one.offset + detail_bytes;
                used = next;
                position += 1;
            }
            *rest = whole + rest.get(used..).unwrap_or_default();
        }
    }

    fn decrypt(&self, sealed: &Sealed, entry: (u64, Timestamp), position: usize) -> Option<String> {
        let mut bytes = sealed.ciphertext.clone();
        let cipher = self.cipher(&sealed.keys, entry, position)?;
        let plain = cipher
            .open_in_place(nonce(), Aad::empty(), &mut bytes)
            .ok()?;
        String::from_utf8(plain.to_vec()).ok()
    }

    /// The cipher for one detail, which no other detail shares. The time tells apart entries that have the
    /// same number before and after a restore.
    fn cipher(
        &self,
        keys: &[KeyId],
        (id, at): (u64, Timestamp),
        position: usize,
    ) -> Option<LessSafeKey> {
        let mut hasher = digest::Context::new(&digest::SHA256);
        for key in keys {
            hasher.update(&self.secrets.get(key)?.0);
        }
        for number in [
            id.to_be_bytes(),
            at.0.to_be_bytes(),
            (position as u64).to_be_bytes(),
        ] {
            hasher.update(&number);
        }
        let key = UnboundKey::new(&CHACHA20_POLY1305, hasher.finish().as_ref()).ok()?;
        Some(LessSafeKey::new(key))
    }

    /// The stored form of the subjects of a new entry.
    pub(super) fn tag(&mut self, new_keys: &mut NewKeys, subjects: Vec<Subject>) -> Subjects {
        let mut stored = Subjects::default();

        for subject in subjects {
            match subject {
                Subject::Room { address, since } => stored.rooms.push((address, since)),
                Subject::Account(name) => {
                    let id = self.key_of(&name, new_keys);
                    let key = self.secrets.get(&id).copied().map(AccountKey);
                    stored
                        .accounts
                        .extend(key.map(|key| key.tag(new_keys.entry)));
                }
            }
        }
        stored
    }

    pub(super) fn get(&self, account: &str) -> Option<AccountKey> {
        let id = self.by_account.get(account)?;
        self.secrets.get(id).copied().map(AccountKey)
    }

    fn key_of(&mut self, account: &Localpart, new_keys: &mut NewKeys) -> KeyId {
        if let Some(id) = self.by_account.get(account) {
            return *id;
        }

        let (id, secret) = new_keys.next();
        self.secrets.insert(id, secret);
        self.by_account.insert(account.clone(), id);
        id
    }

    pub(super) fn rename(&mut self, from: &Localpart, to: Localpart) {
        if let Some(id) = self.by_account.remove(from) {
            self.by_account.insert(to, id);
        }
    }

    /// Keeps the details of a deleted account readable, until entry `last` expires.
    pub(super) fn retire(&mut self, account: &Localpart, last: u64) {
        if let Some(id) = self.by_account.remove(account) {
            self.retired.insert((last, id));
        }
    }

    /// Gives an account back the key that entry `deletion` retired, so that an erasure still finds it.
    pub(super) fn reinstate(&mut self, account: &Localpart, deletion: u64) {
        let keys = (deletion.saturating_sub(1), (0, 0))..(deletion, (0, 0));
        let retired: Option<(u64, KeyId)> = self.retired.range(keys).next_back().copied();
        if let Some((last, id)) = retired {
            self.retired.remove(&(last, id));
            self.by_account.insert(account.clone(), id);
        }
    }

    pub(super) fn erase(&mut self, account: &Localpart) {
        if let Some(id) = self.by_account.remove(account) {
            self.secrets.remove(&id);
        }
    }

    /// Drops the keys that only the entries up to `expired` needed.
    pub(super) fn expire(&mut self, expired: u64) {
        while let Some(&(last, id)) = self.retired.get_min().filter(|(last, _)| *last <= expired) {
            self.retired.remove(&(last, id));
            self.secrets.remove(&id);
        }
    }

    pub(super) fn records(&self) -> impl Iterator<Item = KeyRecord> {
        let secret = |id| self.secrets.get(id).copied();
        let accounts = self.by_account.iter();
        let accounts = accounts.filter_map(move |(name, id)| {
            Some(KeyRecord::OfAccount(name.clone(), *id, secret(id)?))
        });
        let retired = self.retired.iter();
        accounts.chain(
            retired.filter_map(move |(last, id)| Some(KeyRecord::Retired(*last, *id, secret(id)?))),
        )
    }

    pub(super) fn restore(&mut self, record: KeyRecord) {
        let (KeyRecord::OfAccount(_, id, secret) | KeyRecord::Retired(_, id, secret)) = record;
        self.secrets.insert(id, secret);
        match record {
            KeyRecord::OfAccount(name, ..) => drop(self.by_account.insert(name, id)),
            KeyRecord::Retired(last, ..) => drop(self.retired.insert((last, id))),
        }
    }
}

/// Each cipher encrypts one text only.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key(Default::default())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::audit::Command;
    use crate::testing::{World, arbitrary, name};
    use crate::{Proposal, users};

    /// Writes an entry with a detail of Ann, one of Bob, and one of both.
    fn write(world: &mut World) -> Entry {
        let span = |accounts: &[&str], range| Span {
            accounts: accounts.iter().copied().map(name).collect(),
            field: Field::Details,
            range,
        };
        let entry = NewEntry {
            username: "root".into(),
            node: "n1".into(),
            summary: "edited".into(),
            details: Some("a = Änn, b = Bob, both = Tea.".into()),
            changes: None,
            personal: Some(PersonalDetails {
                seed: KeyBytes([1; 16]),
                spans: vec![
                    span(&["bob"], 14..17),
                    span(&["ann"], 4..8),
                    span(&["ann", "bob"], 26..29),
                ],
            }),
            subjects: None,
        };
        let proposal = Proposal {
            id: None,
            audit: Some(entry),
            ..arbitrary::command(Command::WriteEntry.into())
        };
        let applied = world.state.apply(world.state.index + 1, proposal.into());
        Entry::decode(&applied.table[0].value).unwrap()
    }

    fn read(world: &World, entry: &Entry) -> String {
        let mut entry = entry.clone();
        world.state.audit.reveal(&mut entry);
        entry.text.details.unwrap()
    }

    #[test]
    fn an_erasure_hides_the_details_of_one_account_and_keeps_the_chain() {
        let mut world = World::with_users(&["ann", "bob"]);
        let entry = write(&mut world);
        assert_eq!(entry.text.details.as_deref(), Some("a = , b = , both = ."));
        assert_eq!(read(&world, &entry), "a = Änn, b = Bob, both = Tea.");
        world.rename("ann", "anna");
        world.apply(Command::EraseDetails(name("anna")));
        assert_eq!(
            read(&world, &entry),
            "a = (erased), b = Bob, both = (erased)."
        );
        assert!(entry.follows(&[0; 32]));
    }

    #[test]
    fn the_chain_covers_the_encrypted_details() {
        let mut entry = write(&mut World::with_users(&["ann", "bob"]));
        entry.sealed[0].ciphertext[0] ^= 1;
        assert!(!entry.follows(&[0; 32]));
    }

    #[test]
    fn erasing_a_later_holder_of_a_name_keeps_the_details_of_the_earlier_one() {
        let mut world = World::with_users(&["ann", "bob"]);
        let entry = write(&mut world);
        world.apply(users::Command::Delete(name("ann")));
        world.apply(arbitrary::create("ann"));
        world.apply(Command::EraseDetails(name("ann")));
        assert_eq!(read(&world, &entry), "a = Änn, b = Bob, both = Tea.");
    }
}
