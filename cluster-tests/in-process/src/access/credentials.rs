//! Executes the operations that issue and revoke API keys, the API secret and the logins of clients.

use serde_json::{Value, json};

use super::clients::Clients;
use super::model::Model;
use super::operation::{Interface, Issued, KEYS, Name, Operation};
use super::site::{Outcome, Site, accepted, basic, password};
use crate::harness::Json;

impl Site {
    pub(super) fn change_keys(&mut self, operation: &Operation, model: &Model) -> Option<()> {
        use Operation::*;
        let send = |path: &[&str], body| self.send(operation, path, body).map(drop);

        match *operation {
            CreateKey(name, sender, scopes, secret) => {
                // A key may not outlast the rights of its maker.
                let authorization = self.authorization(sender, model)?;
                let maker = self.node.api().authorized(&authorization);
                let expires = accepted(&maker.get("/whoami"))?["expires"].clone();
                let key = json!({"name": name, "scopes": scopes, "expires": expires});

                let created = self.send_as(&authorization, operation, &[], key)?;
                self.key_secrets
                    .insert(secret, created["key"].str().to_owned());
            }
            EditKey(name, scopes) => send(&[name], json!({"scopes": scopes, "expires": null}))?,
            RotateKey(name, sender, overlaps, secret) => {
                let overlap = json!({"overlap": if overlaps { 86_400 } else { 0 }});
                let authorization = self.authorization(sender, model)?;

                let rotated = self.send_as(&authorization, operation, &[name], overlap)?;
                self.key_secrets
                    .insert(secret, rotated["key"].str().to_owned());
            }
            TakeOverKey(name) | DeleteKey(name, Issued::Suspended) => send(&[name], Value::Null)?,
            DeleteKey(name, Issued::Revoked) => {
                send(&[&format!("{name}?revokeIssued=true")], Value::Null)?;
            }
            DeleteKey(name, Issued::Kept) | DeleteUserKeepingKeys(name) => {
                send(&[&format!("{name}?keepKeys=true")], Value::Null)?;
            }

            SetApiSecret(secret) => {
                let text = format!("api-secret-number-{secret}");
                self.node.set_api_secret(&text);
                self.api_secrets.insert(secret, text);
            }
            _ => self.change_record(operation)?,
        }
        Some(())
    }

    /// The `Authorization` header of a user or a key. `None` stands for the API secret.
    pub(super) fn authorization(&self, sender: Option<Name>, model: &Model) -> Option<String> {
        Some(match sender {
            None => self.node.api_secret(),
            Some(key) if KEYS.contains(&key) => {
                format!("Bearer {}", self.key_secrets[&model.key_secret(key)?])
            }
            Some(user) => basic(user, &password(model.password(user)?)),
        })
    }

    pub(super) fn change_logins(
        &mut self,
        operation: &Operation,
        model: &Model,
    ) -> Option<Outcome> {
        match *operation {
            Operation::SignIn(user, number) => {
                let text = password(model.password(user)?);
                let clients = Clients::sign_in(&self.node, user, &text, number)?;

                let kinds = clients.kinds();
                self.clients.insert(number, clients);
                return Some(Outcome::SignedIn(kinds));
            }
            Operation::SignOut(user, Interface::Api) => {
                drop(self.send(operation, &[user], Value::Null)?)
            }
            Operation::SignOut(user, Interface::Console) => {
                self.submit(user, "&tab=sessions", "sign-out", &[], model)?
            }
            Operation::ReplacePassword(user, secret, interface) => {
                let text = password(secret);
                if interface == Interface::Api {
                    let target = format!("{user}?signOut=true");
                    self.send(operation, &[&target], json!({"password": text}))?;
                } else {
                    let fields = [("password", text.as_str()), ("sign-out", "on")];
                    self.submit(user, "", "password", &fields, model)?;
                }
                self.logins.insert((user, secret), text);
            }
            _ => panic!("nothing executes {operation:?}"),
        }
        Some(Outcome::Done)
    }

    /// Submits a form of a user's page in the console, as `admin`.
    fn submit(
        &self,
        user: Name,
        tab: &str,
        action: &str,
        fields: &[(&str, &str)],
        model: &Model,
    ) -> Option<()> {
        model.has_user(user).then_some(())?;

        let page = format!("user?name={user}{tab}");
        let response = self.node.console().submit(&page, action, fields);
        assert_eq!(response.status, 303, "{}", response.text());
        Some(())
    }
}
