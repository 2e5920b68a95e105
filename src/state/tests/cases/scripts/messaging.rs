//! Scripts of sessions, rooms and messages.

use super::*;

/// Bob's connection breaks and is resumed, and then his session moves to another node.
pub(super) fn session_life(log: &mut Log) -> Option<()> {
    let session = session(log, BOB);
    let SessionRef { jid, serial } = session.clone();
    log.add(sessions::Command::Touch(vec![sessions::Activity {
        jid: jid.clone(),
        serial,
        active: Timestamp(1_700_000_015_000),
        confirmed: 1,
    }]));
    log.add(sessions::Command::Replace(session.clone()));

    let detach = sessions::Command::Detach {
        jid: jid.clone(),
        serial,
    };
    log.add(detach.clone())?;
    log.add(sessions::Command::Resume {
        jid,
        serial,
        address: None,
        secure: true,
    })?;

    let node = uuid::Uuid::from_u128(2);
    let incarnation = log.add(nodes::Command::Up {
        node,
        host: "there".into(),
        address: None,
    })?;
    log.add(detach)?;
    log.add(sessions::Command::Move(sessions::Move {
        session,
        from: log.state().nodes.get(NODE)?.incarnation,
        node,
        incarnation,
    }))?;
    Some(())
}

/// Cid declines an invitation, and Bob is lost and does not return. The temporary room expires after the node of its
/// last occupant has ended.
pub(super) fn room_life(log: &mut Log) -> Option<()> {
    let end_of_time = Timestamp(i64::MAX);
    let SessionRef { jid: ann, serial } = session(log, ANN);
    let cid = jid("cid@example.org");
    log.add(rooms::Command::Invite {
        address: room(),
        names: vec![rooms::UserOrGroup::Jid(cid.clone())],
        reason: Some("tea is ready".into()),
        by: Some((ann.clone(), serial)),
    });
    log.add(rooms::Command::Decline(Box::new(rooms::Decline {
        address: room(),
        invitee: cid.bare,
        inviter: ann.bare,
    })));

    log.add(sessions::Command::CloseUnreachable(session(log, BOB)));
    log.add(rooms::Command::ExpireLostOccupants(end_of_time));

    log.add(nodes::Command::Down {
        node: NODE,
        incarnation: log.state().nodes.get(NODE)?.incarnation,
    })?;
    log.add(rooms::Command::Expire(end_of_time))?;
    Some(())
}

/// Ann stores a privacy list, and makes it her active and her default list.
pub(super) fn privacy_list(log: &mut Log) -> Option<()> {
    let deny_bob = blocks::Item {
        peer: blocks::Peer::Jid(jid(BOB)),
        order: 0,
        allows: false,
        kinds: Default::default(),
    };
    let changes = [
        blocks::Change::Put("work".into(), blocks::List::numbered(vec![deny_bob])),
        blocks::Change::Activate(Some("work".into())),
        blocks::Change::SetDefault(Some("work".into())),
    ];

    for change in changes {
        let SessionRef { jid, serial } = session(log, ANN);
        log.add(blocks::Command::Change(blocks::Request {
            jid,
            serial,
            change,
        }))?;
    }
    Some(())
}

/// Ann retracts her first message.
pub(super) fn retraction(log: &mut Log) -> Option<()> {
    let SessionRef { jid: ann, serial } = session(log, ANN);
    let message = messages::Message {
        from: ann.clone(),
        to: jid(BOB),
        stanza: "<message><retracted/></message>".into(),
        handling: messages::Handling::default(),
    };
    let tombstone = messages::Tombstone {
        message: log.state().messages.archived().start,
        archived: messages::Archived {
            at: Timestamp(1_700_000_000_000),
            message,
            publisher: None,
            feed: None,
            original: None,
        },
        index_keys: Vec::new(),
        was_subject: false,
    };

    log.add(messages::Command::Retract(Box::new(messages::Retraction {
        by: ann,
        serial,
        tombstones: vec![tombstone],
        room: None,
    })))?;
    Some(())
}

/// Bob's sleeping phone is woken, and the push service rejects the notification.
pub(super) fn push_notification(log: &mut Log) -> Option<()> {
    let push = |command| messages::Command::Push(Box::new(command));
    let session = session(log, BOB);
    let SessionRef { jid, serial } = session.clone();
    let id = log.add(push(push::Command::Enable(session, target("token"))))?;
    log.add(sessions::Command::Detach { jid, serial })?;

    let index = log.add(push(push::Command::Wake(name("bob"), serial)))?;
    log.add(push(push::Command::Record(vec![push::PushResult {
        user: name("bob"),
        id,
        index,
        is_rejected: true,
    }])))?;
    Some(())
}

/// Ann exchanges messages and presence with the user of a component, and then her account is deleted.
pub(super) fn component(log: &mut Log) -> Option<()> {
    let domain = component_domain();
    let credentials = components::Credentials {
        domain: domain.clone(),
        secret: components::SharedSecret("one".into()),
    };
    let endpoint = components::Endpoint {
        node: NODE,
        incarnation: log.state().nodes.get(NODE)?.incarnation,
        stream: 7,
    };
    log.add(components::Command::Create(credentials.clone()))?;
    let serial = log.add(components::Command::Connect((credentials, endpoint)))?;

    let contact = jid("bob@irc.example.org");
    let inbound = messages::NewMessage {
        number: 1,
        ..text_to(ANN)
    };
    log.add(messages::Command::Receive(Box::new(messages::Inbound {
        component: domain.clone(),
        serial,
        messages: vec![(contact.clone(), inbound)],
    })))?;
    send(log, ANN, text_to("bob@irc.example.org"))?;
    log.add(components::Command::Dequeue((domain.clone(), u64::MAX)))?;

    let ann = session(log, ANN);
    let directed = Box::new(Directed {
        session: ann.clone(),
        to: contact.clone(),
    });
    log.add(components::Command::AddDirected(directed.clone()))?;
    log.add(components::Command::RemoveDirected(directed.clone()))?;
    log.add(components::Command::AddDirected(directed))?;
    log.add(components::Command::EndDirected((
        domain.clone(),
        ann.serial,
    )))?;

    log.add(rosters::Command::Receive(Box::new(
        rosters::InboundSubscription {
            owner: ann.jid.bare,
            contact: contact.bare,
            stanza: rosters::SubscriptionStanza::Subscribe,
            children: None,
        },
    )))?;
    log.add(users::Command::Delete(name("ann")))?;
    log.add(components::Command::ConfirmCancellations((
        domain,
        (u64::MAX, 0),
    )))?;
    Some(())
}

/// Ann writes twice to another server. One message bounces, and the other is delivered.
pub(super) fn remote_server(log: &mut Log) -> Option<()> {
    let rule = federation::Rule {
        policy: federation::Policy::Allow,
        dialback: false,
    };
    log.add(federation::Command::SetRule((link().remote, rule)))?;
    log.add(federation::Command::AddGateway(federation::Gateway {
        node: NODE,
        incarnation: log.state().nodes.get(NODE)?.incarnation,
    }))?;
    send(log, ANN, text_to(REMOTE))?;
    send(log, ANN, text_to(REMOTE))?;

    let (_, queue) = log.state().federation.queues.iter().next()?;
    let first = queue.iter().next()?.id;
    let bounce = error(jid(ANN), "<message type='error'/>".into());
    log.add(federation::Command::ReturnToSender((
        link(),
        vec![(first, bounce)],
    )))?;
    log.add(federation::Command::Confirm((link(), u64::MAX)))?;

    let directed = Box::new(Directed {
        session: session(log, ANN),
        to: jid(REMOTE),
    });
    log.add(federation::Command::AddDirected(directed.clone()))?;
    log.add(federation::Command::RemoveDirected(directed))?;
    Some(())
}
