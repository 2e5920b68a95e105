//! Sized commands for PubSub.

use hearth_base::clock::Timestamp;

use super::*;

pub(super) fn setup(input: Input) -> Vec<Command> {
    let all_items = pubsub::Configuration {
        address: node(),
        by: None,
        settings: vec![
            pubsub::Setting::MaxItems(LIMITS.items),
            pubsub::Setting::Persists(true),
        ],
    };
    let mut commands: Vec<Command> = input.list(|id| publish(input, id));
    commands.insert(0, pubsub::Command::Configure(all_items).into());
    commands
}

pub(super) fn revision(input: Input, node: &str) -> Arc<pubsub::Revision> {
    let change = |number: usize| pubsub::Change {
        node: node.into(),
        id: number.to_string().into(),
        expected: None,
        payload: Some(input.share()),
    };
    Arc::new(pubsub::Revision {
        changes: input.list(change),
        session: input.serial,
        settings: Vec::new(),
        limits: LIMITS,
    })
}

fn publish(input: Input, id: usize) -> Command {
    let (id, payload) = (id.to_string().into(), input.text());
    Command::from(pubsub::Command::Publish(pubsub::Publication {
        address: node(),
        by: actor(input.serial),
        item: Some(pubsub::NewItem { id, payload }),
        options: Vec::new(),
        limits: LIMITS,
    }))
}

fn settings(input: Input) -> Vec<pubsub::Setting> {
    vec![
        pubsub::Setting::Description(input.text()),
        pubsub::Setting::Groups(input.list(|number| number.to_string().into())),
        pubsub::Setting::NotifiesConfig(true),
    ]
}

fn restore(input: Input) -> Command {
    let item = |number: usize| pubsub::ImportedItem {
        id: number.to_string().into(),
        payload: input.share(),
        at: Timestamp(1),
        publisher: None,
    };
    let owner = (user(0), pubsub::Affiliation::Owner);
    let member = |jid| (jid, pubsub::Affiliation::Member);
    let subscribed = |jid: BareJid| (jid.into(), pubsub::Subscription::Subscribed);
    Command::from(pubsub::Command::Restore(pubsub::NodeImport {
        address: node(),
        created: Timestamp(1),
        settings: vec![pubsub::Setting::MaxItems(LIMITS.items)],
        affiliations: input.others().map(member).chain([owner]).collect(),
        subscriptions: input.others().map(subscribed).collect(),
        items: input.list(item),
        replaces: true,
        limits: LIMITS,
    }))
}

pub(super) fn builders() -> Vec<Builder> {
    vec![
        |input| {
            Command::from(pubsub::Command::Create(pubsub::Creation {
                address: pubsub::Address::new(pubsub::Host::Service, "new"),
                by: actor(input.serial),
                settings: settings(input),
                limits: LIMITS,
            }))
        },
        |input| publish(input, 0),
        |input| {
            Command::from(pubsub::Command::Retract(pubsub::Retraction {
                address: node(),
                by: Some(actor(input.serial)),
                ids: input.list(|number| number.to_string().into()),
                notifies: true,
            }))
        },
        |input| {
            Command::from(pubsub::Command::Configure(pubsub::Configuration {
                address: node(),
                by: Some(actor(input.serial)),
                settings: settings(input),
            }))
        },
        |input| {
            Command::from(pubsub::Command::Subscribe(pubsub::SubscriptionRequest {
                address: node(),
                by: actor(input.serial),
                jid: client(0),
                has_roster_access: false,
                approval_request: input.text(),
                limits: LIMITS,
            }))
        },
        |input| subscribe(input.serial, input.count),
        |input| affiliate(input.serial, 1..1 + input.count),
        restore,
    ]
}
