//! Draws sequences of operations.
//!
//! Faults need several operations on the same few objects, which uniform draws from the whole surface rarely give.
//! So a sequence uses only the areas of its theme (swarm testing), and prefers one account and one group. It tends to
//! grant first, then to restrict and to delete, and at last to bring back or reuse what it has taken away.

mod credentials;

use cluster_tests::SeededRng;

use super::clients::OCCUPIED_ROOM;
use super::model::Model;
use super::operation::{
    Action, DIRECTORY_USERS, DirectoryChange, GROUPS, GroupRole, Issued, KEYS, LOCAL_USERS, Method,
    Name, Operation, Party, ROOMS, Rank, Role, RoomFields, Scopes, Secret,
};
use super::slips::Slip;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Area {
    Accounts,
    Contacts,
    Groups,
    GroupRoles,
    Rooms,
    Nodes,
    Rules,
    Keys,
    Webhooks,
    Components,
    Record,
    Directory,
    Logins,
    Issuers,
    ApiSecret,
    Occupants,
}

/// An area that is named twice is drawn twice as often.
pub(super) const THEMES: [&[Area]; 13] = {
    use Area::*;
    [
        &[Logins, Logins, Logins, Logins, ApiSecret],
        &[Issuers],
        &[Occupants],
        &[Groups, Rooms, Rooms],
        &[Groups, Rules, Accounts],
        &[Groups, GroupRoles, GroupRoles, Nodes],
        &[Keys, Keys, Accounts],
        &[Keys, Webhooks, Webhooks, Components],
        &[Accounts, Contacts, Nodes],
        &[Accounts, Groups, Rooms],
        &[Directory, Directory, Rooms, Rules],
        &[Directory, Directory, GroupRoles],
        &[Record, Record, Record, Rooms],
    ]
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Grant,
    Backup,
    Restrict,
    Delete,
    Return,
    ReadCopies,
}

const PHASES: [(Phase, usize); 6] = [
    (Phase::Grant, 3),
    (Phase::Backup, 1),
    (Phase::Restrict, 2),
    (Phase::Delete, 2),
    (Phase::Return, 4),
    (Phase::ReadCopies, 1),
];

const KEY: Name = KEYS[0];
const KEY_SCOPES: [Scopes; 3] = [
    &["users:read"],
    &["groups:read"],
    &["users:read", "groups:read"],
];

pub(super) struct Generator {
    theme: &'static [Area],
    rng: SeededRng,
    /// The phase of each remaining step, the next one last.
    phases: Vec<Phase>,
    /// Operations that were drawn together, the next one last.
    queued: Vec<Operation>,
    last_secret: Secret,
}

impl Generator {
    pub(super) fn new(theme: &'static [Area], rng: SeededRng) -> Self {
        let steps = PHASES.iter().rev();
        let phases = steps.flat_map(|(phase, count)| [*phase].repeat(*count));
        let connect = Operation::Directory(DirectoryChange::Connect);

        Self {
            theme,
            rng,
            phases: phases.collect(),
            queued: Vec::from_iter(theme.contains(&Area::Directory).then_some(connect)),
            last_secret: 100,
        }
    }

    pub(super) fn next(&mut self, model: &Model) -> Option<Operation> {
        if self.queued.is_empty() {
            let phase = self.phases.pop()?;
            self.queued = self.draw(phase, model);
            self.queued.reverse();
        }

        let operation = self.queued.pop()?;
        let operation = if operation.manifest_kind().is_some() && self.chance(3) {
            Operation::Manifest(Box::new(operation))
        } else if operation.patch_endpoint().is_some() && self.chance(2) {
            Operation::Patch(Box::new(operation))
        } else {
            operation
        };

        let slips = Slip::possible_in(&operation);
        if slips.is_empty() || self.needs_long_chains() || !self.chance(3) {
            return Some(operation);
        }

        // A script whose request was refused corrects it, so that the sequence still gets where it was going.
        if self.chance(2) {
            self.queued.push(operation.change().clone());
        }
        Some(Operation::Careless(
            self.rng.pick(&slips),
            Box::new(operation),
        ))
    }

    fn draw(&mut self, usual: Phase, model: &Model) -> Vec<Operation> {
        let phase = match usual {
            Phase::Backup => return vec![Operation::Backup],
            Phase::ReadCopies => return vec![Operation::ReadCopies],
            // A later backup lacks what was deleted before it.
            Phase::Delete if self.chance(8) => return vec![Operation::Backup],
            _ if self.chance(5) => self
                .rng
                .pick(&[Phase::Grant, Phase::Restrict, Phase::Delete]),
            _ => usual,
        };
        if phase == Phase::Return && self.chance(3) {
            return vec![self.bring_back()];
        }

        let mut choices = match self.rng.pick(self.theme) {
            Area::Accounts => self.accounts(phase),
            Area::Contacts => self.contacts(phase),
            Area::Groups => self.groups(phase),
            Area::GroupRoles => self.group_roles(phase),
            Area::Rooms => self.rooms(phase),
            Area::Nodes => self.nodes(phase),
            Area::Rules => self.rules(phase),
            Area::Keys => self.keys(phase),
            Area::Webhooks => self.webhooks(phase),
            Area::Components => self.components(phase),
            Area::Record => self.record(phase),
            Area::Directory => self.directory(phase),
            Area::Logins => self.logins(phase),
            Area::Issuers => self.issuers(phase),
            Area::ApiSecret => vec![Operation::SetApiSecret(self.secret())],
            Area::Occupants => self.occupants(phase),
        };
        let operation = choices.swap_remove(self.rng.below(choices.len() as u64) as usize);

        // Without its prerequisites, an operation names something that is missing, and that may be created later.
        let mut operations = match !self.needs_long_chains() && self.chance(6) {
            true => Vec::new(),
            false => self.prerequisites(&operation, model),
        };
        operations.push(operation);
        operations
    }

    /// What has to exist for an operation to do anything.
    fn prerequisites(&mut self, operation: &Operation, model: &Model) -> Vec<Operation> {
        let needed = match operation {
            Operation::CreateKey(_, Some(key), ..) if KEYS.contains(key) => {
                if model.has_key(key) {
                    return Vec::new();
                }
                self.issue(key)
            }
            Operation::CreateKey(_, Some(user), ..) | Operation::RotateKey(_, Some(user), ..)
                if !model.has_role(user) =>
            {
                let roles: &[Role] = match self.theme.contains(&Area::Issuers) {
                    true => &[Role::Administrator],
                    false => &[Role::Delegate, Role::Delegate, Role::TemporaryAdministrator],
                };
                Operation::Grant(user, self.rng.pick(roles))
            }
            // Only a user with a role can log in to the console.
            Operation::SignIn(user, _)
                if self.theme.contains(&Area::Logins) && !model.has_role(user) =>
            {
                Operation::Grant(user, self.rng.pick(&[Role::Administrator, Role::Delegate]))
            }
            Operation::SignOut(user, _)
            | Operation::ReplacePassword(user, ..)
            | Operation::SetPassword(user, _)
            | Operation::RevokeDevices(user)
            | Operation::Revoke(user)
            | Operation::Lock(user)
            | Operation::DeleteUser(user)
                if self.theme.contains(&Area::Logins) && !model.has_console_login(user) =>
            {
                Operation::SignIn(user, self.secret())
            }
            Operation::CreateWebhook(key, _) if !model.has_key(key) => {
                Operation::CreateKey(key, Some(self.user()), KEY_SCOPES[2], self.secret())
            }
            Operation::GiveRole(group, _)
            | Operation::Affiliate(_, Party::Group(group), _)
            | Operation::AddRule(_, Party::Group(group), _)
            | Operation::AddRule(_, _, Party::Group(group))
                if !model.has_group(group) =>
            {
                let members = self.members();
                match self.uses_directory() {
                    true => Operation::Directory(DirectoryChange::SetGroup(group, members)),
                    false => Operation::CreateGroup(group, members),
                }
            }
            Operation::Grant(user, _)
            | Operation::Befriend(user, _)
            | Operation::SendContract(user, ..)
                if !self.uses_directory() && !model.has_user(user) =>
            {
                Operation::CreateUser(user, self.secret())
            }
            _ => return Vec::new(),
        };

        let mut operations = self.prerequisites(&needed, model);
        operations.push(needed);
        operations
    }

    fn bring_back(&mut self) -> Operation {
        let name = [self.user(), self.group(), self.rng.pick(&ROOMS)];
        match self.rng.below(10) {
            0 => Operation::Import,
            1 => Operation::WaitDays(self.rng.pick(&[1, 4])),
            2..5 => Operation::Undelete(Some(self.rng.pick(&name))),
            _ => Operation::Undelete(None),
        }
    }

    fn accounts(&mut self, phase: Phase) -> Vec<Operation> {
        use Operation::*;
        let user = self.user();
        let secret = self.secret();
        let new_name = self.rng.pick(&LOCAL_USERS);

        match phase {
            Phase::Grant => vec![
                CreateUser("cem.kaya", secret),
                IssueAppPassword(user, secret),
                Grant(user, Role::Administrator),
                Grant(user, Role::TemporaryAdministrator),
                Appoint(user),
            ],
            Phase::Restrict => vec![
                SetPassword(user, secret),
                Lock(user),
                Revoke(user),
                RevokeTokens(user),
                Rename(user, new_name),
            ],
            Phase::Delete => vec![DeleteUser(user), DeleteUser(user), Erase(user)],
            _ => vec![
                CreateUser(user, secret),
                DeleteUser(user),
                Unlock(user),
                Rename(new_name, user),
                Appoint(user),
                Join(user, self.group()),
            ],
        }
    }

    fn contacts(&mut self, phase: Phase) -> Vec<Operation> {
        use Operation::*;
        let (user, other) = self.pair();

        match phase {
            Phase::Restrict => vec![
                Unsubscribe(user, other),
                Unfriend(user, other),
                Block(user, other),
                Block(other, user),
            ],
            Phase::Delete => vec![DeleteUser(user)],
            _ => vec![Befriend(user, other)],
        }
    }

    fn groups(&mut self, phase: Phase) -> Vec<Operation> {
        use Operation::*;
        let (user, group) = (self.user(), self.group());

        match phase {
            Phase::Grant => vec![
                Join(user, group),
                Join("bob.roe", group),
                Share(group, true),
            ],
            Phase::Restrict => vec![
                Leave(user, group),
                Join(user, group),
                SetMembers(group, self.members()),
                Share(group, false),
            ],
            Phase::Delete => vec![DeleteGroup(group)],
            _ => vec![CreateGroup(group, self.members()), Join(user, group)],
        }
    }

    fn group_roles(&mut self, phase: Phase) -> Vec<Operation> {
        let group = self.group();

        match phase {
            Phase::Grant => vec![
                Operation::GiveRole(group, GroupRole::Administrators),
                Operation::GiveRole(group, GroupRole::PubSubAdministrators),
            ],
            _ if self.uses_directory() => self.directory(phase),
            _ => self.groups(phase),
        }
    }

    fn rooms(&mut self, phase: Phase) -> Vec<Operation> {
        use Operation::*;
        let room = self.rng.pick(&ROOMS);
        let party = self.party();

        let fields = RoomFields {
            is_members_only: self.rng.pick(&[None, None, Some(true), Some(false)]),
            member: self.chance(3).then(|| self.party()),
            outcast: self.chance(3).then(|| self.party()),
        };
        let write = WriteRoom(room, self.rng.pick(&[Method::Put, Method::Post]), fields);

        match phase {
            Phase::Grant => vec![
                Affiliate("board", party, Rank::Member),
                Affiliate("lobby", party, Rank::Outcast),
                Invite(room, self.user()),
            ],
            Phase::Restrict => vec![
                Affiliate(room, party, Rank::Outcast),
                Affiliate("lobby", party, Rank::Outcast),
                Disaffiliate("board", party, Rank::Member),
                SetMembersOnly(room, true),
                write,
            ],
            Phase::Delete if self.chance(2) => vec![DeleteRoom(room)],
            Phase::Delete if self.uses_directory() => self.directory(phase),
            Phase::Delete => self.groups(phase),
            _ => vec![
                write.clone(),
                write,
                CreateRoom(room, true),
                SetMembersOnly(room, false),
                Disaffiliate(room, party, Rank::Outcast),
                LiftLostBan(room, self.group()),
            ],
        }
    }

    fn nodes(&mut self, phase: Phase) -> Vec<Operation> {
        let user = self.user();
        let affiliate = |rank| Operation::AffiliateWithNode(user, rank);

        match phase {
            Phase::Restrict => vec![affiliate(None), affiliate(Some(Rank::Outcast))],
            Phase::Delete => vec![Operation::DeleteUser(user)],
            _ => vec![affiliate(Some(Rank::Member))],
        }
    }

    fn rules(&mut self, phase: Phase) -> Vec<Operation> {
        use Operation::*;
        let id = 1 + self.rng.below(2);
        let from = self.party();
        let to = self.rng.pick(&[Party::Anyone, Party::User("bob.roe")]);
        let (from, to) = self.rng.pick(&[(from, to), (to, from)]);

        match phase {
            Phase::Grant => vec![
                AddRule(Action::Allow, from, to),
                AddRule(Action::Deny, from, to),
            ],
            Phase::Restrict => vec![AddRule(Action::Deny, from, to), EnableRule(id, false)],
            Phase::Delete => vec![DeleteRule(id), DeleteGroup(self.group())],
            _ => vec![EnableRule(id, true)],
        }
    }

    fn occupants(&mut self, phase: Phase) -> Vec<Operation> {
        use Operation::*;
        let (user, party, group) = (self.user(), self.party(), self.group());
        let id = 1 + self.rng.below(2);
        let rule = |action| AddRule(action, party, Party::Room(OCCUPIED_ROOM));

        match phase {
            Phase::Grant => vec![
                SignIn(user, self.secret()),
                SignIn("ann.lee", self.secret()),
                rule(Action::Allow),
            ],
            Phase::Restrict => vec![rule(Action::Deny)],
            Phase::Delete => vec![
                rule(Action::Deny),
                DeleteRule(id),
                EnableRule(id, false),
                Affiliate(OCCUPIED_ROOM, party, Rank::Outcast),
            ],
            _ => vec![
                SignIn(user, self.secret()),
                EnableRule(id, true),
                Join(user, group),
            ],
        }
    }

    fn webhooks(&mut self, phase: Phase) -> Vec<Operation> {
        use Operation::*;
        let topic = self.rng.pick(&["users", "groups"]);

        match phase {
            Phase::Grant => vec![CreateWebhook(KEY, topic)],
            Phase::Restrict => vec![EditKey(KEY, self.rng.pick(&KEY_SCOPES)), Lock(self.user())],
            Phase::Delete => vec![
                DeleteKey(KEY, Issued::Suspended),
                DeleteKey(KEY, Issued::Kept),
                DeleteWebhook,
            ],
            _ => vec![TakeOverWebhook, EditWebhook(topic)],
        }
    }

    fn components(&mut self, phase: Phase) -> Vec<Operation> {
        vec![match phase {
            Phase::Restrict => Operation::SetComponentSecret(self.secret()),
            Phase::Delete => Operation::DeleteComponent,
            _ => Operation::CreateComponent(self.secret()),
        }]
    }

    fn record(&mut self, phase: Phase) -> Vec<Operation> {
        use Operation::*;
        let (user, other) = self.pair();
        let contract = SendContract(user, other, self.secret());
        let announcement = Announce(self.secret());

        match phase {
            Phase::Grant => vec![Record(true), SetRetention("2555"), contract, announcement],
            Phase::Restrict => vec![contract, announcement, WaitDays(8), WaitDays(400)],
            Phase::Delete => vec![
                SetRetention("7"),
                SetRetention(""),
                DeleteRetention,
                DeleteUser(user),
                Record(false),
            ],
            _ => vec![
                WaitDays(4),
                WaitDays(8),
                SetRetention("1"),
                ConfirmRetention,
                Erase(user),
            ],
        }
    }

    fn directory(&mut self, phase: Phase) -> Vec<Operation> {
        use DirectoryChange::*;
        let (user, group) = (self.user(), self.group());
        let secret = self.secret();

        let changes = match phase {
            Phase::Grant if self.chance(3) => {
                return vec![Operation::Grant(user, Role::Administrator)];
            }
            Phase::Grant => vec![SetGroup(group, self.members())],
            Phase::Restrict => vec![
                SetPassword(user, secret),
                ResetPassword(user),
                SetGroup(group, self.members()),
                RemoveOthers,
                RemoveGroup(group),
                RemoveUser(user),
            ],
            Phase::Delete if self.chance(3) => {
                return vec![Operation::DeleteUser(user), Operation::DeleteGroup(group)];
            }
            Phase::Delete => vec![
                RemoveUser(user),
                RemoveGroup(group),
                SetGroup(group, vec!["tim"]),
            ],
            _ => vec![
                RestoreUser(user),
                ReplaceUser(user, secret),
                SetGroup(group, self.members()),
                ConfirmSync,
                Stop,
                RefuseBindAccount,
                Repair,
            ],
        };
        changes.into_iter().map(Operation::Directory).collect()
    }

    /// Whether a fault takes so many operations that one refused request would usually hide it.
    fn needs_long_chains(&self) -> bool {
        matches!(
            self.theme[0],
            Area::Logins | Area::Issuers | Area::Occupants
        )
    }

    fn uses_directory(&self) -> bool {
        self.theme.contains(&Area::Directory)
    }

    /// True one time in `times`.
    fn chance(&mut self, times: u64) -> bool {
        self.rng.below(times) == 0
    }

    fn secret(&mut self) -> Secret {
        self.last_secret += 1;
        self.last_secret
    }

    /// Mostly the first of the names.
    fn preferring_first(&mut self, names: &[Name]) -> Name {
        match self.chance(3) {
            true => self.rng.pick(names),
            false => names[0],
        }
    }

    fn users(&self) -> &'static [Name] {
        match self.uses_directory() {
            true => &DIRECTORY_USERS,
            false => &LOCAL_USERS,
        }
    }

    fn user(&mut self) -> Name {
        self.preferring_first(self.users())
    }

    /// Two different users.
    fn pair(&mut self) -> (Name, Name) {
        let user = self.user();
        (
            user,
            if user == "bob.roe" {
                "ann.lee"
            } else {
                "bob.roe"
            },
        )
    }

    /// The import has the first group, so the directory has the second.
    fn group(&mut self) -> Name {
        match self.uses_directory() {
            true => GROUPS[1],
            false => self.preferring_first(&GROUPS),
        }
    }

    fn members(&mut self) -> Vec<Name> {
        let users = self.users();
        self.rng
            .pick(&[&users[..1], &users[..2], &users[1..2]])
            .to_vec()
    }

    fn party(&mut self) -> Party {
        let parties = [Party::User(self.user()), Party::Group(self.group())];
        self.rng.pick(&parties)
    }
}
