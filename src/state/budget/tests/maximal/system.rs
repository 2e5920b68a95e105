//! Sized commands for properties, chat services, API keys, certificates, webhooks, jobs, devices
//! and files.

use hearth_base::clock::Timestamp;
use hearth_base::position::{Epoch, Position};

use super::*;
use crate::{
    Authority, certificates, communication_rules, devices, files, identities, keys, properties,
    services, shared_bookmarks, webhooks,
};

/// The ID of a job or webhook is the index of the log entry that creates it.
const JOB: u64 = CROWD_ENTRIES + 1;
const WEBHOOK: u64 = CROWD_ENTRIES + 2;

const SMALL: Input = Input {
    count: 1,
    text: 1,
    serial: 0,
};

pub(super) fn setup() -> Vec<Command> {
    vec![
        begin_job(),
        create_webhook(SMALL),
        create_key("portal", SMALL),
        set_property(SMALL),
        upload(SMALL, 0),
        shared_bookmarks::Command::Set((remote_room(), Default::default())).into(),
    ]
}

fn set_property(input: Input) -> Command {
    let (key, value) = ("motd".into(), input.text());
    properties::Command::Set { key, value }.into()
}

fn many_properties(input: Input) -> Vec<(String, String)> {
    input.list(|number| (format!("key{number}"), input.share()))
}

fn service(input: Input) -> (Domain, services::MucService) {
    let service = services::MucService {
        name: "chat".into(),
        description: Some(input.text()),
        hidden: false,
    };
    (Domain::parse("chat.example.org").unwrap(), service)
}

fn create_key(name: &str, input: Input) -> Command {
    Command::from(keys::Command::Create {
        name: name.into(),
        permissions: accounts::permissions(input),
        secret: keys::Digest::of(name),
        by: None,
    })
}

fn position() -> Position {
    Position {
        epoch: Epoch::of(Uuid::nil()),
        index: 1,
        event: None,
    }
}

fn webhook(input: Input) -> webhooks::Settings {
    webhooks::Settings {
        messages: None,
        url: input.text(),
        kinds: input.list(|_| crate::changes::Kind::Users),
        authorization: Some(webhooks::Authorization(input.text())),
    }
}

fn create_webhook(input: Input) -> Command {
    Command::from(webhooks::Command::Create {
        settings: webhook(input),
        owner: webhooks::Owner::new(
            crate::issuer::Issuer {
                name: "admin".into(),
                authority: Authority::Full,
            },
            None,
        ),
        key: webhooks::SigningKey([7; 32].into()),
        position: position(),
    })
}

fn upload(input: Input, id: u8) -> Command {
    let file = files::File {
        id: files::FileId([id; 16]),
        owner: files::Owner::User(name("u0")),
        name: input.text(),
        media_type: input.text(),
        size: 1,
        hash: files::FileHash([id; 32]),
        uploaded: Timestamp(1),
    };
    let limits = files::Limits { total: 99, day: 99 };
    files::Command::Add(files::Upload { file, limits }).into()
}

fn add_lines(input: Input) -> Command {
    let line = |number| jobs::Line {
        number: number as u64 + 1,
        requests: Ok(vec![crate::Part {
            command: set_property(Input {
                text: input.text.div_ceil(input.count),
                ..input
            }),
            audit: None,
            precondition: None,
        }]),
    };
    let chunk = |number| jobs::Chunk {
        count: 1,
        lines: encoding::record(&vec![line(number)]).into(),
    };
    Command::from(jobs::Command::Add(jobs::NewChunks {
        job: JOB,
        offset: 0,
        chunks: input.list(chunk),
    }))
}

fn expect_errors(input: Input) -> Command {
    let expected = jobs::ExpectedError {
        refusal: Refusal::UserNotFound("nobody".into()),
        error: jobs::LineError {
            status: 404,
            exception: "UserNotFoundException".into(),
            message: input.share(),
            resource: None,
        },
    };
    let errors = input.list(|number| (number as u64 + 1, expected.clone()));
    jobs::Command::SetExpectedErrors(jobs::ExpectedErrors { job: JOB, errors }).into()
}

pub(super) fn builders() -> Vec<Builder> {
    vec![
        set_property,
        |input| {
            Command::from(properties::Command::Update {
                key: "motd".into(),
                value: input.text(),
                registered: false,
            })
        },
        |input| {
            Command::from(properties::Command::Delete {
                key: "motd".into(),
                lenient: true,
                refill: many_properties(input),
            })
        },
        |input| crate::audit::Command::ExtendReceipt(input.list(|number| number as u64)).into(),
        |input| {
            use crate::known_networks::{Command, LoginBatch, Principal};
            let network = |number| std::net::Ipv4Addr::from_bits(number as u32).into();
            let logins = input.list(|number| (Principal::SharedSecret, network(number)));
            let generation = u64::MAX;
            Command::Record(LoginBatch { generation, logins }).into()
        },
        |input| properties::Command::Seed(many_properties(input)).into(),
        |input| {
            let values = many_properties(input).into_iter();
            properties::Command::Patch(values.map(|(key, value)| (key, Some(value))).collect())
                .into()
        },
        |input| {
            let edit = |(key, value)| properties::Edit {
                key,
                old: None,
                new: Some(value),
            };
            let edits = many_properties(input).into_iter().map(edit);
            properties::Command::Edit(edits.collect()).into()
        },
        |input| {
            let (domain, service) = service(input);
            services::Command::Create { domain, service }.into()
        },
        |input| {
            let (domain, service) = service(input);
            services::Command::Seed { domain, service }.into()
        },
        |input| create_key("new", input),
        |input| {
            Command::from(keys::Command::CreateForJwt(keys::NewJwtKey {
                name: "new".into(),
                permissions: accounts::permissions(input),
                jwt: keys::arbitrary::jwt(&input.text::<String>()),
            }))
        },
        |input| {
            let login = identities::arbitrary::login(name("u0"), &input.text::<String>());
            identities::Command::LogIn(login).into()
        },
        |input| identities::arbitrary::bind(name("u0"), &input.text::<String>()).into(),
        |input| {
            Command::from(keys::Command::Update {
                name: "portal".into(),
                permissions: accounts::permissions(input),
                by: None,
            })
        },
        |input| {
            let (chain, key) = (input.text(), input.text());
            certificates::Command::Set(certificates::Pem { chain, key }).into()
        },
        |input| communication_rules::Command::Add((rule(input.text()), None)).into(),
        |input| communication_rules::Command::Replace(input.list(|_| rule(input.share()))).into(),
        |input| {
            let add = |_| communication_rules::Edit::Add((rule(input.share()), None));
            communication_rules::Command::Patch(input.list(add)).into()
        },
        |input| communication_rules::Command::AddPresumed(presumed(input)).into(),
        |input| communication_rules::Command::RemovePresumed(presumed(input)).into(),
        |input| {
            let bookmark = shared_bookmarks::Bookmark {
                name: Some(input.text()),
                users: input.list(|number| name(&format!("u{number}"))),
                ..Default::default()
            };
            shared_bookmarks::Command::Set((remote_room(), bookmark.into())).into()
        },
        |input| {
            let patch = shared_bookmarks::Patch {
                name: Some(Some(input.text())),
                users: input.list(|number| (name(&format!("u{number}")), true)),
                ..Default::default()
            };
            shared_bookmarks::Command::Patch((remote_room(), patch.into())).into()
        },
        create_webhook,
        |input| {
            let (id, by) = (WEBHOOK, Authority::Full);
            Command::from(webhooks::Command::Update {
                target: webhooks::WebhookRef { id, by },
                settings: webhook(input),
                position: None,
            })
        },
        |input| {
            let failure = webhooks::Failure {
                reason: input.share(),
                attempts: 1,
                retry_at: Timestamp(1),
            };
            let progress = |_| webhooks::Progress {
                id: WEBHOOK,
                tag: WEBHOOK,
                status: webhooks::DeliveryStatus {
                    failure: Some(failure.clone()),
                    ..webhooks::DeliveryStatus::at(position())
                },
            };
            webhooks::Command::RecordProgress(input.list(progress)).into()
        },
        add_lines,
        expect_errors,
        |input| {
            let login = devices::DeviceLogin {
                id: Uuid::from_u128(1),
                software: Some(input.text()),
                name: Some(input.text()),
                presented: None,
                issued: None,
            };
            Command::from(devices::Command::LogIn(devices::SessionlessLogin {
                user: name("u0"),
                login,
                session: Some(input.serial),
            }))
        },
        |input| upload(input, 1),
        |input| files::Command::Remove(input.list(|number| number as u64)).into(),
    ]
}

fn presumed(input: Input) -> (crate::groups::PresumedGroup, Vec<BareJid>) {
    (crate::groups::PresumedGroup::Any, input.others().collect())
}

fn remote_room() -> crate::rooms::Address {
    crate::rooms::Address::of(&BareJid::parse("lobby@rooms.elsewhere.org").unwrap()).unwrap()
}

fn rule(description: String) -> std::sync::Arc<communication_rules::Rule> {
    use communication_rules::{Action, Party, Rule};
    Rule {
        action: Action::Deny,
        from: Party::User(user(0)),
        to: Party::Anyone,
        is_enabled: true,
        description,
    }
    .into()
}
