//! Whoever can read an export and a backup learns no credential from them.
//!
//! Neither contains a secret that was ever issued or set, and nothing that they store in its place is accepted for it.

use std::collections::BTreeSet;

use cluster_tests::node::PASSWORD as ADMIN_PASSWORD;
use data_encoding::{BASE64, BASE64URL_NOPAD, HEXLOWER};
use hearth_base::secrets::ScramHash;
use hearth_raft::backup::Record;
use hearth_service::backup::{BackupReader, Inspection};
use hearth_state::State;
use serde_json::json;

use super::clients::{accepts_cookie, accepts_token};
use super::site::{BIND_PASSWORD, Site, password};
use crate::harness::Checked;

/// Shorter strings of the state are not tried as secrets.
const MIN_SECRET_LENGTH: u8 = 16;

struct Copies {
    export: Vec<u8>,
    /// The backup's records, decompressed.
    records: Vec<u8>,
    /// The strings in the records of the state.
    strings: BTreeSet<String>,
    state: State,
}

impl Site {
    /// Takes both with a key that can only read them, and returns what they give away.
    pub(super) fn leaks(&self) -> Vec<String> {
        let copies = self.take_copies();

        let mut leaks = self.readable_secrets(&copies);
        leaks.extend(self.accepted_strings(&copies));
        leaks.extend(self.accepted_digests(&copies));
        leaks.extend(self.accepted_password_hashes(&copies.state));
        leaks.extend(self.derived_device_tokens(&copies.state));
        leaks
    }

    fn take_copies(&self) -> Copies {
        let (_, key) = self.node.create_key(&["backup:read"]);
        let reader = self.node.api().key(&key).accept("*/*");
        let role = json!({"administrator": true});
        reader.put("/users/admin/rights", role).with_status(403);

        let [export, backup] = ["/export", "/backup"].map(|path| {
            let response = reader.get(path);
            assert_eq!(response.status, 200, "{path}");
            response.body
        });
        let open = || BackupReader::open(&backup[..]).unwrap();

        let (mut records, mut strings) = (Vec::new(), BTreeSet::new());
        for record in open() {
            match record.unwrap() {
                Record::State { bytes, .. } => {
                    strings.extend(strings_in(&bytes));
                    records.extend(bytes);
                }
                Record::Table { value: bytes, .. } | Record::File { chunk: bytes, .. } => {
                    records.extend(bytes);
                }
            }
        }

        let (state, _) = Inspection::new(open()).read_state().unwrap();
        assert!(strings.contains(state.properties.cluster_key()));
        Copies {
            export,
            records,
            strings,
            state,
        }
    }

    fn readable_secrets(&self, copies: &Copies) -> Vec<String> {
        let clients = self.clients.values();
        let of_clients = clients.flat_map(|one| one.device_token.iter().chain(&one.cookie));
        let credentials = (self.logins.values())
            .chain(self.key_secrets.values())
            .chain(self.api_secrets.values())
            .chain(of_clients)
            .map(String::as_str)
            .chain([ADMIN_PASSWORD]);
        let credentials = Vec::from_iter(credentials);

        // A node has to present or to recompute these, so a backup has them.
        let components = self.component_secrets.iter().map(|one| password(*one));
        let needed_by_nodes = Vec::from_iter(components.chain([BIND_PASSWORD.to_owned()]));

        let in_backup = credentials.iter();
        let in_backup = in_backup.filter(|text| contains(&copies.records, text.as_bytes()));
        let needed_by_nodes = needed_by_nodes.iter().map(String::as_str);
        let in_export = credentials.iter().copied().chain(needed_by_nodes);
        let in_export = in_export.filter(|text| contains(&copies.export, text.as_bytes()));

        let in_backup = in_backup.map(|text| format!("the backup contains {text:?}"));
        let in_export = in_export.map(|text| format!("the export contains {text:?}"));
        in_backup.chain(in_export).collect()
    }

    /// These include the cluster key, and the value of every secret property.
    fn accepted_strings(&self, copies: &Copies) -> Vec<String> {
        let strings = copies.strings.iter();
        let accepted = strings.filter(|text| self.accepts_api_secret(text));
        Vec::from_iter(accepted.map(|text| format!("the stored {text:?} is the API secret")))
    }

    /// Presents each stored digest of a random secret in the place of that secret.
    fn accepted_digests(&self, copies: &Copies) -> Vec<String> {
        let stored = |secret: &str| {
            let digest = ScramHash::Sha256.digest(secret.as_bytes());
            let is_stored = contains(&copies.records, &digest);
            is_stored.then(|| encodings(&digest)).into_iter().flatten()
        };
        let mut accepted = Vec::new();

        for secret in self.key_secrets.values() {
            let (prefix, _) = secret.rsplit_once('_').unwrap();
            let keys = stored(secret).map(|digest| format!("{prefix}_{digest}"));
            accepted
                .extend(keys.filter(|key| self.node.api().key(key).get("/users").status != 401));
        }
        for ((user, _), secret) in &self.logins {
            accepted.extend(stored(secret).filter(|one| self.node.try_log_in(user, one).is_some()));
        }
        for cookie in self.clients.values().flat_map(|one| &one.cookie) {
            accepted.extend(stored(cookie).filter(|digest| accepts_cookie(&self.node, digest)));
        }

        let describe = |digest| format!("the stored digest {digest:?} is accepted");
        accepted.iter().map(describe).collect()
    }

    /// Presents the SCRAM keys, which an export has too, as the password.
    fn accepted_password_hashes(&self, state: &State) -> Vec<String> {
        let known = self.logins.keys().map(|(name, _)| *name);
        let mut accepted = Vec::new();

        for name in BTreeSet::from_iter(known.chain(["admin"])) {
            let account = state.users.get(name);
            let credential = account.and_then(|user| user.verifier.credential(ScramHash::Sha256));
            let keys = credential.map(|one| [one.stored_key(), one.server_key()]);

            let mut passwords = keys.into_iter().flatten().map(|key| BASE64.encode(key));
            if passwords.any(|text| self.node.try_log_in(name, &text).is_some()) {
                accepted.push(format!("a stored SCRAM key is the password of {name}"));
            }
        }
        accepted
    }

    /// Up to format 7, a FAST token is a function of what the state holds.
    fn derived_device_tokens(&self, state: &State) -> Vec<String> {
        let key = state.properties.cluster_key().as_bytes();
        let mut accepted = Vec::new();

        for user in BTreeSet::from_iter(self.clients.values().map(|one| one.user)) {
            for device in state.devices.of(user) {
                let id = device.id.to_string();
                let mut derived = device.tokens().map(|token| {
                    let about = format!("token {} Nothing of {id} {user}", token.number);
                    BASE64URL_NOPAD.encode(&ScramHash::Sha256.hmac(key, about.as_bytes()))
                });

                if derived.any(|token| accepts_token(&self.node, user, &id, &token)) {
                    accepted.push(format!("the backup yields a device token of {user}"));
                }
            }
        }
        accepted
    }
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

fn encodings(bytes: &[u8]) -> [String; 2] {
    [HEXLOWER.encode(bytes), BASE64URL_NOPAD.encode(bytes)]
}

/// Finds the strings of a record, whatever its type. Postcard writes the length of each before it.
fn strings_in(record: &[u8]) -> impl Iterator<Item = String> {
    (0..record.len()).filter_map(|start| {
        let (length, rest) = match record[start..] {
            [low @ 0x80..=0xff, high @ 1..0x80, ref rest @ ..] => {
                (usize::from(low & 0x7f) | usize::from(high) << 7, rest)
            }
            [length @ MIN_SECRET_LENGTH..0x80, ref rest @ ..] => (usize::from(length), rest),
            _ => return None,
        };

        let text = rest.get(..length)?;
        let is_printable = text.iter().all(|byte| matches!(byte, b' '..=b'~'));
        is_printable.then(|| String::from_utf8_lossy(text).into_owned())
    })
}
