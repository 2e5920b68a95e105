//! Golden-file tests of the room entities.

use super::golden::{Goldens, SPECIAL};
use super::{text, texts};
use crate::entities::*;

pub(crate) fn all(goldens: &mut Goldens) {
    services(goldens);
    rooms(goldens);
    results(goldens);
    affiliations(goldens);
    occupants(goldens);
    history(goldens);
}

fn services(goldens: &mut Goldens) {
    let full = ChatService {
        service_name: text("townhall"),
        description: text("Company rooms"),
        hidden: true,
    };
    let named = ChatService {
        service_name: text("b"),
        ..ChatService::default()
    };
    goldens.read("MUCServiceEntity-empty", &ChatService::default());
    goldens.read("MUCServiceEntity-full", &full);

    goldens.never_null("MUCServiceEntities", &ChatServices::default());
    goldens.written(
        "MUCServiceEntities-one",
        &ChatServices {
            services: vec![full.clone()],
        },
    );
    goldens.written(
        "MUCServiceEntities-many",
        &ChatServices {
            services: vec![full, named],
        },
    );
}

fn full_room() -> ChatRoom<'static> {
    ChatRoom {
        room_name: text("den"),
        natural_name: text("Lobby Den"),
        description: text("desc"),
        password: Some("hunter2".into()),
        subject: text("weather"),
        creation_date: Some(Date(1_700_000_000_123)),
        modification_date: Some(Date(1_700_003_600_000)),
        max_users: Some(42),
        persistent: Some(true),
        public_room: Some(true),
        registration_enabled: Some(true),
        can_anyone_discover_jid: Some(true),
        can_occupants_change_subject: Some(true),
        can_occupants_invite: Some(true),
        can_change_nickname: Some(true),
        log_enabled: Some(true),
        login_restricted_to_nickname: Some(true),
        members_only: Some(true),
        moderated: Some(true),
        broadcast_presence_roles: texts(&["moderator", "participant", "visitor"]),
        owners: texts(&["ann@corp.example"]),
        admins: texts(&["bo@corp.example", "cy@corp.example"]),
        members: texts(&[]),
        outcasts: texts(&["zed@corp.example"]),
        owner_groups: texts(&["board"]),
        admin_groups: texts(&[]),
        member_groups: texts(&["staff", "interns"]),
        outcast_groups: texts(&[]),
        allow_pm: text("moderators"),
    }
}

fn rooms(goldens: &mut Goldens) {
    let unset = ChatRoom {
        max_users: Some(0),
        persistent: Some(false),
        public_room: Some(false),
        registration_enabled: Some(false),
        can_anyone_discover_jid: Some(false),
        can_occupants_change_subject: Some(false),
        can_occupants_invite: Some(false),
        can_change_nickname: Some(false),
        log_enabled: Some(false),
        login_restricted_to_nickname: Some(false),
        members_only: Some(false),
        moderated: Some(false),
        allow_pm: text("anyone"),
        ..ChatRoom::default()
    };
    let special = ChatRoom {
        room_name: text("den"),
        natural_name: text(SPECIAL),
        description: text(SPECIAL),
        subject: text(""),
        ..unset.clone()
    };
    goldens.read("MUCRoomEntity-empty", &unset);
    goldens.read("MUCRoomEntity-full", &full_room());
    goldens.read("MUCRoomEntity-special", &special);

    let listed = ChatRoom {
        natural_name: text("Lobby den"),
        ..full_room()
    };
    goldens.read_list(
        "MUCRoomEntities",
        &ChatRooms {
            chat_rooms: Some(vec![]),
        },
    );
    goldens.read(
        "MUCRoomEntities-one",
        &ChatRooms {
            chat_rooms: Some(vec![listed.clone()]),
        },
    );
    goldens.read(
        "MUCRoomEntities-many",
        &ChatRooms {
            chat_rooms: Some(vec![listed, unset]),
        },
    );

    let reason = text("join us");
    let jids = texts(&["ann@corp.example", "bo@corp.example"]);
    goldens.read("MUCInvitationEntity-empty", &Invitation::default());
    goldens.read(
        "MUCInvitationEntity-full",
        &Invitation {
            reason: reason.clone(),
        },
    );
    let nobody = Invitations {
        reason: None,
        jids_to_invite: texts(&[]),
    };
    goldens.read("MUCInvitationsEntity-empty", &nobody);
    goldens.read(
        "MUCInvitationsEntity-full",
        &Invitations {
            reason,
            jids_to_invite: jids,
        },
    );
}

fn results(goldens: &mut Goldens) {
    let success = RoomResult {
        room_name: text("den"),
        result_type: text("Success"),
        message: text("ok"),
    };
    let failure = RoomResult {
        room_name: text("loft"),
        result_type: text("Failure"),
        message: text("no"),
    };
    goldens.written("RoomCreationResultEntity-empty", &RoomResult::default());
    goldens.written("RoomCreationResultEntity-full", &success);
    goldens.written("RoomCreationResultEntities-empty", &RoomResults::default());
    let full = RoomResults {
        success: vec![success],
        failure: vec![failure],
        other: vec![],
    };
    goldens.written("RoomCreationResultEntities-full", &full);
}

fn affiliations(goldens: &mut Goldens) {
    let both = || texts(&["ann@corp.example", "bo@corp.example"]);
    goldens.read_list(
        "OwnerEntities",
        &Owners {
            owners: Some(vec![]),
        },
    );
    goldens.read("OwnerEntities-many", &Owners { owners: both() });
    goldens.read_list(
        "AdminEntities",
        &Admins {
            admins: Some(vec![]),
        },
    );
    goldens.read("AdminEntities-many", &Admins { admins: both() });
    goldens.read_list(
        "MemberEntities",
        &Members {
            members: Some(vec![]),
        },
    );
    goldens.read("MemberEntities-many", &Members { members: both() });
    goldens.read_list(
        "OutcastEntities",
        &Outcasts {
            outcasts: Some(vec![]),
        },
    );
    goldens.read("OutcastEntities-many", &Outcasts { outcasts: both() });
}

fn occupants(goldens: &mut Goldens) {
    let ann = Occupant {
        affiliation: text("owner"),
        jid: text("den@muc.corp.example/ann"),
        role: text("moderator"),
        user_address: text("ann@corp.example/phone-7"),
    };
    let many = Occupants {
        occupants: vec![ann.clone(), Occupant::default()],
    };
    goldens.written("OccupantEntity-empty", &Occupant::default());
    goldens.written("OccupantEntity-full", &ann);
    goldens.never_null("OccupantEntities", &Occupants::default());
    goldens.written(
        "OccupantEntities-one",
        &Occupants {
            occupants: vec![ann],
        },
    );
    goldens.written("OccupantEntities-many", &many);

    let ann = Participant {
        affiliation: text("none"),
        jid: text("den@muc.corp.example/ann"),
        role: text("participant"),
    };
    let many = Participants {
        participants: vec![ann.clone(), ann.clone()],
    };
    goldens.written("ParticipantEntity-empty", &Participant::default());
    goldens.written("ParticipantEntity-full", &ann);
    goldens.never_null("ParticipantEntities", &Participants::default());
    goldens.written(
        "ParticipantEntities-one",
        &Participants {
            participants: vec![ann],
        },
    );
    goldens.written("ParticipantEntities-many", &many);
}

fn history(goldens: &mut Goldens) {
    let hi = RoomMessage {
        to: text("den@muc.corp.example"),
        from: text("den@muc.corp.example/ann"),
        kind: text("groupchat"),
        body: text("hi"),
        delay_stamp: text("2023-11-14T22:13:20.000Z"),
        delay_from: text("den@muc.corp.example"),
    };
    let many = RoomMessages {
        messages: vec![hi.clone(), RoomMessage::default()],
    };
    goldens.written("MUCRoomMessageEntity-empty", &RoomMessage::default());
    goldens.written("MUCRoomMessageEntity-full", &hi);
    goldens.never_null("MUCRoomMessageEntities", &RoomMessages::default());
    goldens.written(
        "MUCRoomMessageEntities-one",
        &RoomMessages { messages: vec![hi] },
    );
    goldens.written("MUCRoomMessageEntities-many", &many);
}
