//! Executes operations on a node.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::Response;
use cluster_tests::node::{PASSWORD as ADMIN_PASSWORD, SECRET};
use hearth_base::clock::{DAY, Timestamp};
use hearth_base::jid::Domain;
use hearth_service::undelete::{Report, Selection};
use serde_json::{Value, json};

use super::clients::Clients;
use super::model::Model;
use super::operation::{
    Action, Client, DELEGATED_SCOPES, DIRECTORY_USERS, DirectoryChange, GROUPS, GroupRole, Name,
    Operation, Party, ROOMS, Rank, Role, RoomFields, Secret, TEMPORARY_DAYS,
};
use super::slips::Slip;
use crate::chat::Receiver;
use crate::harness::directory::{Condition, Directory, Entries};
use crate::harness::user::{PUBSUB, pubsub};
use crate::harness::{Checked, Clock, DOMAIN, Json, TestNode, jid, localpart};
use crate::import::company;
use crate::undelete::Backup;

pub(super) const COMPONENT: &str = "gateway";
pub(super) const NODE: &str = "deals";
pub(super) const BIND_PASSWORD: &str = "the password of the bind account";
const ADMINISTRATORS: &str = "admin.authorizedJIDs";
const MAX_AGE: &str = "conversation.maxAge";
/// The directory entries of users whom no operation names.
const OTHER_ENTRIES: std::ops::Range<usize> = 10..18;
/// Lets the caches of a few seconds expire between two steps.
const STEP_TIME: Duration = Duration::from_secs(20);

/// What the model has to know about an operation that has succeeded.
pub(super) enum Outcome {
    Done,
    RuleAdded(u64),
    SignedIn(Vec<Client>),
    Synced {
        entries: Entries,
        is_held: bool,
    },
    /// With the members that each group has afterwards.
    Undeleted(Report, BTreeMap<Name, Vec<String>>),
}

/// The text of a password or of a component's secret. None is a part of another.
pub(super) fn password(secret: Secret) -> String {
    format!("the secret number {secret:03}")
}

pub(super) fn basic(name: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{name}:{password}")))
}

/// A node, and every credential that anybody has ever known.
pub(super) struct Site {
    pub node: TestNode,
    pub receiver: Receiver,
    directory: Option<Directory>,
    backup: Option<Backup>,
    /// Each name with the passwords and login tokens of all its holders.
    pub logins: BTreeMap<(Name, Secret), String>,
    pub clients: BTreeMap<Secret, Clients>,
    /// The first has the number 0.
    pub api_secrets: BTreeMap<Secret, String>,
    pub key_secrets: BTreeMap<Secret, String>,
    pub component_secrets: BTreeSet<Secret>,
    pub webhook: Option<String>,
    pub has_contracts: bool,
    /// The mistake in the request that is being sent.
    slip: Option<Slip>,
    clock: Clock,
}

impl Site {
    pub(super) fn start() -> Self {
        let clock = Clock::exclusive();
        let receiver = Receiver::start();
        let ca = receiver.certificate().display();
        let node = TestNode::configured(&format!(
            "[webhooks]\nallow = ['127.0.0.1']\nca = '{ca}'\n[throttle]\nper_address = 0\nper_name = 0"
        ));

        let site = Self {
            node,
            receiver,
            directory: None,
            backup: None,
            logins: BTreeMap::new(),
            clients: BTreeMap::new(),
            api_secrets: [(0, SECRET.to_owned())].into(),
            key_secrets: BTreeMap::new(),
            component_secrets: BTreeSet::new(),
            webhook: None,
            has_contracts: false,
            slip: None,
            clock,
        };
        site.create_pubsub_node();
        site
    }

    /// `None` if the node has refused it.
    pub(super) fn execute(&mut self, operation: &Operation, model: &Model) -> Option<Outcome> {
        self.clock.advance(STEP_TIME);

        match operation {
            Operation::Careless(slip, meant) => return self.execute_with(*slip, meant, model),
            Operation::Directory(change) => return self.change_directory(operation, change),
            Operation::Undelete(name) => return self.undelete(*name),
            Operation::SignIn(..) | Operation::SignOut(..) | Operation::ReplacePassword(..) => {
                return self.change_logins(operation, model);
            }
            Operation::AddRule(action, from, to) => {
                let action = if *action == Action::Allow {
                    "allow"
                } else {
                    "deny"
                };
                let rule = json!({"action": action, "from": notation(*from), "to": notation(*to)});
                let added = self.send(operation, &[], rule)?;
                return Some(Outcome::RuleAdded(added["id"].as_u64()?));
            }
            Operation::Import => drop(company::import(&self.node, &dump(), Default::default())),
            Operation::Backup => self.backup = Some(Backup::of(&self.node)),
            Operation::ReadCopies => {}
            Operation::WaitDays(days) => self.clock.advance(DAY * *days),
            Operation::Patch(change) | Operation::Manifest(change) => {
                self.patch(operation, change, model)?
            }
            _ => self.change_accounts(operation, model)?,
        }
        Some(Outcome::Done)
    }

    fn execute_with(&mut self, slip: Slip, meant: &Operation, model: &Model) -> Option<Outcome> {
        // A request for a missing group would create it with this spelling, which the model does not follow.
        if let (Slip::LowercaseGroup, Operation::Join(_, group)) = (slip, meant.change()) {
            model.has_group(group).then_some(())?;
        }

        self.slip = Some(slip);
        let outcome = self.execute(meant, model);
        self.slip = None;
        outcome
    }

    fn patch(&mut self, operation: &Operation, change: &Operation, model: &Model) -> Option<()> {
        use Operation::*;
        let rank = |rank| {
            if rank == Rank::Member {
                "member"
            } else {
                "outcast"
            }
        };

        let (name, patch) = match *change {
            SetPassword(user, secret) => (user, json!({"password": password(secret)})),
            Share(group, is_shared) => (group, json!({"shared": is_shared})),
            Join(user, group) if model.has_user(user) => {
                (group, json!({"members": {user: "member"}}))
            }
            Leave(user, group) => (group, json!({"members": {user: null}})),
            SetMembersOnly(room, is_on) => (room, json!({"membersOnly": is_on})),
            Affiliate(room, Party::User(user), to) if model.has_user(user) => {
                (room, json!({"affiliations": {user: rank(to)}}))
            }
            Affiliate(room, Party::Group(group), to) => {
                (room, json!({"groupAffiliations": {group: rank(to)}}))
            }
            EditKey(key, scopes) => (key, json!({"scopes": scopes, "expires": null})),
            EditWebhook(topic) => (self.webhook.as_deref()?, json!({"types": [topic]})),
            Record(is_on) => ("", json!({"conversation.recordAll": is_on.to_string()})),
            SetRetention(days) => ("", json!({MAX_AGE: days})),
            DeleteRetention => ("", json!({MAX_AGE: null})),
            DeleteGroup(name) | DeleteRoom(name) => (name, Value::Null),
            _ => return None,
        };
        match (operation, change.manifest_kind()) {
            (Manifest(_), Some(kind @ "properties")) => {
                self.send(operation, &[], json!({kind: patch}))?
            }
            // A manifest would create a missing item, and has nothing to do if it deletes one.
            (Manifest(_), Some(kind)) => {
                accepted(&self.node.api().get(&format!("/{kind}/{name}")))?;
                self.send(operation, &[], json!({kind: {name: patch}}))?
            }
            _ => self.send(operation, &[name], patch)?,
        };

        if let SetPassword(user, secret) = *change {
            self.logins.insert((user, secret), password(secret));
        }
        Some(())
    }

    fn change_accounts(&mut self, operation: &Operation, model: &Model) -> Option<()> {
        use Operation::*;
        let send = |path: &[&str], body| self.send(operation, path, body).map(drop);

        match *operation {
            CreateUser(name, secret) | SetPassword(name, secret) => {
                send(
                    &[name],
                    json!({"username": name, "password": password(secret)}),
                )?;
                self.logins.insert((name, secret), password(secret));
            }
            Rename(from, to) => {
                send(&[from], json!({"username": to}))?;
                let known = self.logins.clone().into_iter();
                let own = known.filter(|((name, _), _)| *name == from);
                self.logins
                    .extend(own.map(|((_, secret), text)| ((to, secret), text)));
            }
            Lock(name) | Unlock(name) | Erase(name) | DeleteUser(name) | Revoke(name)
            | RevokeTokens(name) | RevokeDevices(name) => send(&[name], Value::Null)?,
            Grant(name, role) => send(&[name], rights(role))?,
            Appoint(name) => {
                let path = format!("/system/properties/{ADMINISTRATORS}");
                let listed = self.node.openfire().get(&path).ok();
                let value = format!("{},{}", listed["value"].str(), jid(name));

                // An entry of the directory gets its account later, with the role.
                (model.has_user(name) || self.directory.is_none()).then_some(())?;
                send(&[], json!({"key": ADMINISTRATORS, "value": value}))?
            }
            IssueToken(name, secret) | IssueAppPassword(name, secret) => {
                let label = matches!(operation, IssueAppPassword(..)).then_some("phone");
                let request = json!({"seconds": 3600, "name": label});
                let issued = self.send(operation, &[name], request)?;
                let token = issued["password"].str().to_owned();
                self.logins.insert((name, secret), token);
            }

            Befriend(one, other) | Unsubscribe(one, other) | Unfriend(one, other) => {
                model.password(one).and(model.password(other))?;
                let sides = [(one, other), (other, one)].map(|(owner, contact)| {
                    let item = |kind| json!({"jid": jid(contact), "subscriptionType": kind});
                    let body = match operation {
                        Befriend(..) => item(3),
                        Unsubscribe(..) => item(0),
                        _ => Value::Null,
                    };
                    send(&[owner, &jid(contact)], body)
                });

                // One side can lack the contact, or have it already.
                sides[0].or(sides[1])?;
            }
            Block(owner, other) => {
                let client = self
                    .node
                    .try_log_in(owner, &password(model.password(owner)?))?;
                let item = format!("<item jid='{}'/>", jid(other));
                client.change(
                    "",
                    &format!("<block xmlns='urn:xmpp:blocking'>{item}</block>"),
                );
                client.close();
            }
            _ => self.change_groups_and_rooms(operation, model)?,
        }
        Some(())
    }

    fn change_groups_and_rooms(&mut self, operation: &Operation, model: &Model) -> Option<()> {
        use Operation::*;
        let send = |path: &[&str], body| self.send(operation, path, body).map(drop);

        match *operation {
            CreateGroup(name, ref members) | SetMembers(name, ref members) => {
                members
                    .iter()
                    .all(|user| model.has_user(user))
                    .then_some(())?;
                send(&[name], json!({"name": name, "members": members}))
            }
            Share(name, is_shared) => {
                let group = json!({"name": name, "shared": is_shared, "displayName": name});
                send(&[name], group)
            }
            Join(user, group) | Leave(user, group) => send(&[user, group], Value::Null),
            DeleteGroup(name) | DeleteRoom(name) => send(&[name], Value::Null),
            GiveRole(group, role) => {
                (model.has_group(group) || self.directory.is_none()).then_some(())?;
                send(&[], role_property(group, role))
            }

            CreateRoom(name, is_members_only) => {
                let room =
                    json!({"roomName": name, "owners": ["admin"], "membersOnly": is_members_only});
                send(
                    &[],
                    room.with(json!({"persistent": true, "logEnabled": true})),
                )
            }
            SetMembersOnly(name, is_on) => {
                let room = accepted(&self.node.openfire().get(&format!("/chatrooms/{name}")))?;
                send(&[name], room.with(json!({"membersOnly": is_on})))
            }
            WriteRoom(name, _, fields) => {
                accepted(&self.node.openfire().get(&format!("/chatrooms/{name}")))?;
                send(&[name], room_body(name, fields, model)?)
            }
            Affiliate(room, party, rank) | Disaffiliate(room, party, rank) => {
                let list = if rank == Rank::Member {
                    "members"
                } else {
                    "outcasts"
                };
                let holder = match party {
                    Party::User(name) if model.has_user(name) => jid(name),
                    Party::Group(name) => name.to_owned(),
                    _ => return None,
                };
                send(&[room, list, &holder], Value::Null)
            }
            LiftLostBan(room, group) => send(
                &[room, "outcasts", &format!("{group} (deleted)")],
                Value::Null,
            ),
            Invite(room, user) => {
                model.has_user(user).then_some(())?;
                send(&[room, &jid(user)], json!({"reason": "welcome"}))
            }
            AffiliateWithNode(user, rank) => model
                .has_user(user)
                .then(|| self.affiliate_with_node(user, rank)),

            EnableRule(id, is_on) => send(&[&id.to_string()], json!({"enabled": is_on})),
            DeleteRule(id) => send(&[&id.to_string()], Value::Null),
            _ => self.change_integrations(operation, model),
        }
    }

    fn change_integrations(&mut self, operation: &Operation, model: &Model) -> Option<()> {
        use Operation::*;
        let send = |path: &[&str], body| self.send(operation, path, body).map(drop);
        let webhook = |topic| json!({"url": self.receiver.url(), "types": [topic]});

        match *operation {
            CreateWebhook(key, topic) => {
                self.webhook.is_none().then_some(())?;
                let bearer = self.authorization(Some(key), model)?;
                let created = self.send_as(&bearer, operation, &[], webhook(topic))?;
                self.webhook = Some(created["id"].to_string());
            }
            EditWebhook(topic) => send(&[self.webhook.as_ref()?], webhook(topic))?,
            TakeOverWebhook => send(&[self.webhook.as_ref()?], Value::Null)?,
            DeleteWebhook => {
                send(&[self.webhook.as_ref()?], Value::Null)?;
                self.webhook = None;
            }

            CreateComponent(secret) | SetComponentSecret(secret) => {
                send(
                    &[COMPONENT],
                    json!({"name": COMPONENT, "secret": password(secret)}),
                )?;
                self.component_secrets.insert(secret);
            }
            DeleteComponent => send(&[COMPONENT], Value::Null)?,
            _ => self.change_keys(operation, model)?,
        }
        Some(())
    }

    pub(super) fn change_record(&mut self, operation: &Operation) -> Option<()> {
        let send = |path: &[&str], body| self.send(operation, path, body).map(drop);

        match *operation {
            Operation::Record(is_on) => send(
                &[],
                json!({"key": "conversation.recordAll", "value": is_on.to_string()}),
            ),
            Operation::SetRetention(days) => send(&[], json!({"key": MAX_AGE, "value": days})),
            Operation::DeleteRetention => send(&[MAX_AGE], Value::Null),
            Operation::ConfirmRetention => send(&[], Value::Null),
            Operation::SendContract(from, to, number) => {
                let name = format!("contract-{number}");
                let api = self.node.api().query("name", &name).query("from", from);
                let file = accepted(&api.send("POST", "/files", Some(("text/plain", b"signed"))))?;

                let attachments = [json!({"url": file["url"]})];
                send(
                    &[],
                    json!({"from": from, "to": to, "body": name, "attachments": attachments}),
                )?;
                self.has_contracts = true;
                Some(())
            }
            Operation::Announce(number) => {
                let to = format!("lobby@conference.{DOMAIN}");
                send(&[], json!({"to": to, "body": format!("contract-{number}")}))?;
                self.has_contracts = true;
                Some(())
            }
            _ => panic!("nothing executes {operation:?}"),
        }
    }

    fn change_directory(
        &mut self,
        operation: &Operation,
        change: &DirectoryChange,
    ) -> Option<Outcome> {
        match *change {
            DirectoryChange::Connect if self.directory.is_none() => self.connect_directory(),
            DirectoryChange::SetPassword(name, secret)
            | DirectoryChange::ReplaceUser(name, secret) => {
                self.logins.insert((name, secret), password(secret));
            }
            _ => {}
        }

        let directory = self.directory.as_ref()?;
        edit_entries(&mut directory.entries(), change)?;

        // The sync fails while the directory is broken, and then no entry has changed.
        let api = self
            .node
            .api()
            .query("confirm", matches!(change, DirectoryChange::ConfirmSync));
        let path = operation.endpoint()?.strip_prefix("POST /hearth/v1")?;
        let summary = accepted(&api.post(path, Value::Null));

        Some(Outcome::Synced {
            entries: directory.entries().clone(),
            is_held: summary.is_none_or(|summary| !summary["held"].items().is_empty()),
        })
    }

    fn connect_directory(&mut self) {
        let others = OTHER_ENTRIES.map(|id| (id, format!("other{id}")));
        let mut entries = Entries {
            users: others.collect(),
            groups: [(9, ("Everybody".to_owned(), OTHER_ENTRIES.collect()))].into(),
            ..Entries::default()
        };
        for (id, name) in DIRECTORY_USERS.into_iter().enumerate() {
            let secret = 10 + id as Secret;
            entries.users.insert(id, name.to_owned());
            entries.passwords.insert(id, password(secret));
            self.logins.insert((name, secret), password(secret));
        }

        self.node.set_property("ldap.adminDN", "cn=reader,dc=corp");
        self.node.set_property("ldap.adminPassword", BIND_PASSWORD);
        self.node.set_property("ldap.removal.days", "0");
        self.directory = Some(Directory::start(&self.node, entries));
    }

    fn undelete(&self, name: Option<Name>) -> Option<Outcome> {
        let selection = name.map_or(Selection::Missing, |name| {
            let is_group = GROUPS.contains(&name);
            let is_room = ROOMS.contains(&name);
            let only = |is_it: bool| Vec::from_iter(is_it.then(|| name.to_owned()));
            Selection::Named {
                users: only(!is_group && !is_room),
                groups: only(is_group),
                rooms: only(is_room),
            }
        });
        let backup = self.backup.as_ref()?;
        let report = backup.try_undelete(&self.node.api(), &selection).ok()?;

        let members = |name: Name| {
            let group = accepted(&self.node.openfire().get(&format!("/groups/{name}")))?;
            let members = group["members"].items().iter();
            Some((
                name,
                members.map(|one| localpart(one.str()).to_owned()).collect(),
            ))
        };
        Some(Outcome::Undeleted(
            report,
            GROUPS.into_iter().filter_map(members).collect(),
        ))
    }

    fn create_pubsub_node(&self) {
        let form = format!(
            "<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>{PUBSUB}#node_config</value></field>\
             <field var='pubsub#access_model'><value>whitelist</value></field></x>"
        );
        self.change_as_owner(&pubsub(&format!(
            "<create node='{NODE}'/><configure>{form}</configure>"
        )));
    }

    fn affiliate_with_node(&self, user: Name, rank: Option<Rank>) {
        let affiliation = match rank {
            None => "none",
            Some(Rank::Member) => "member",
            Some(Rank::Outcast) => "outcast",
        };
        let item = format!(
            "<affiliation jid='{}' affiliation='{affiliation}'/>",
            jid(user)
        );
        self.change_as_owner(&format!(
            "<pubsub xmlns='{PUBSUB}#owner'><affiliations node='{NODE}'>{item}</affiliations></pubsub>"
        ));
    }

    fn change_as_owner(&self, request: &str) {
        let owner = self.node.try_log_in("admin", ADMIN_PASSWORD).unwrap();
        owner.change(&format!("pubsub.{DOMAIN}"), request);
        owner.close();
    }

    pub(super) fn send(
        &self,
        operation: &Operation,
        parameters: &[&str],
        body: Value,
    ) -> Option<Value> {
        self.send_as(&self.node.api_secret(), operation, parameters, body)
    }

    /// Sends the request of an operation, with these values for the parameters of its path.
    pub(super) fn send_as(
        &self,
        authorization: &str,
        operation: &Operation,
        parameters: &[&str],
        body: Value,
    ) -> Option<Value> {
        let (method, template) = operation.endpoint()?.split_once(' ')?;
        let mut values = parameters.iter();
        let segments = template
            .split('/')
            .map(|segment| match segment.starts_with('{') {
                true => values.next().unwrap(),
                false => segment,
            });
        let path = Vec::from_iter(segments).join("/");
        let (path, body) = match self.slip {
            Some(slip) => (slip.in_text(&path), slip.in_body(&body)),
            None => (path, body),
        };

        let (mut api, path) = match path.strip_prefix("/hearth/v1") {
            Some(rest) => (self.node.api(), rest),
            None => (self.node.openfire(), path.as_str()),
        };
        if matches!(operation, Operation::EditKey(..)) {
            api = api.header("If-Match", "*");
        }

        let response = api.authorized(authorization).call(method, path, body);
        if response.status >= 400 {
            println!("{method} {path}: {}", response.text());
        }
        accepted(&response)
    }
}

/// The body of a response with a 2xx status.
pub(super) fn accepted(response: &Response) -> Option<Value> {
    assert_ne!(response.status, 500, "{}", response.text());
    (response.status / 100 == 2).then(|| response.ok())
}

/// `None` if the change is impossible. Entries do not change while the directory is broken.
fn edit_entries(entries: &mut Entries, change: &DirectoryChange) -> Option<()> {
    use DirectoryChange::*;
    let users = entries.users.clone();
    let user_id = |name: &str| {
        users
            .iter()
            .find_map(|(id, own)| (own == name).then_some(*id))
    };
    let position = |names: [Name; 2], name| names.iter().position(|own| *own == name);

    match *change {
        Stop => entries.condition = Condition::Down,
        RefuseBindAccount => entries.condition = Condition::RefusesBindAccount,
        Repair => entries.condition = Condition::Up,
        _ if entries.condition != Condition::Up => return None,

        Connect | ConfirmSync => {}
        SetPassword(name, secret) => {
            drop(entries.passwords.insert(user_id(name)?, password(secret)))
        }
        ResetPassword(name) => drop(entries.passwords.insert(user_id(name)?, "unknown".into())),
        RemoveUser(name) => drop(entries.users.remove(&user_id(name)?)),
        RestoreUser(name) => {
            user_id(name).is_none().then_some(())?;
            entries
                .users
                .insert(position(DIRECTORY_USERS, name)?, name.to_owned());
        }
        ReplaceUser(name, secret) => {
            entries.users.retain(|_, own| own != name);
            entries.users.insert(secret as usize, name.to_owned());
            entries.passwords.insert(secret as usize, password(secret));
        }
        SetGroup(name, ref members) => {
            let members = members.iter().filter_map(|name| user_id(name)).collect();
            entries
                .groups
                .insert(position(GROUPS, name)?, (name.to_owned(), members));
        }
        RemoveGroup(name) => drop(entries.groups.remove(&position(GROUPS, name)?)),
        RemoveOthers => entries
            .users
            .retain(|id, _| !OTHER_ENTRIES.skip(2).any(|other| other == *id)),
    }
    Some(())
}

fn dump() -> Vec<Value> {
    let account = |name: &str| json!({"user": {"username": name, "credentials": [], "properties": [], "locked": false}});
    let mut board = company::room("board", &["ann.lee"]);
    board["room"]["settings"]["members_only"] = true.into();

    vec![
        account("ann.lee"),
        account("bob.roe"),
        json!({"group": {"name": "Sales", "shared": false, "admins": [], "members": ["ann.lee"]}}),
        board,
    ]
}

/// `None` if it would list a user without an account, which keeps the entry for whoever gets that name.
fn room_body(name: Name, fields: RoomFields, model: &Model) -> Option<Value> {
    let mut body = json!({"roomName": name, "description": "Another description"});
    if let Some(is_on) = fields.is_members_only {
        body["membersOnly"] = is_on.into();
    }

    for (list, party) in [("member", fields.member), ("outcast", fields.outcast)] {
        match party {
            Some(Party::User(user)) if !model.has_user(user) => return None,
            Some(Party::User(user)) => body[format!("{list}s")] = json!([jid(user)]),
            Some(Party::Group(group)) => body[format!("{list}Groups")] = json!([group]),
            _ => {}
        }
    }
    Some(body)
}

fn notation(party: Party) -> String {
    match party {
        Party::Anyone => "anyone".to_owned(),
        Party::User(name) => format!("user:{name}"),
        Party::Group(name) => format!("group:{name}"),
        Party::Room(name) => format!("user:{name}@conference.{DOMAIN}"),
    }
}

fn rights(role: Role) -> Value {
    let expires = Timestamp::now().later(DAY * TEMPORARY_DAYS).to_stamp();
    match role {
        Role::Administrator => json!({"administrator": true}),
        Role::TemporaryAdministrator => json!({"administrator": true, "expires": expires}),
        Role::Delegate => json!({"scopes": DELEGATED_SCOPES}),
    }
}

fn role_property(group: &str, role: GroupRole) -> Value {
    let group_jid = hearth_base::groupjid::encode(group, &Domain::parse(DOMAIN).unwrap());
    match role {
        GroupRole::Administrators => {
            json!({"key": "provider.group.groupBasedAdminProvider.groupName", "value": group})
        }
        GroupRole::PubSubAdministrators => {
            json!({"key": "xmpp.pubsub.sysadmin.jid", "value": group_jid.to_string()})
        }
    }
}
