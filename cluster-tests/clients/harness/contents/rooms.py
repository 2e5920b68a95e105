"""Rooms: made through the API, and by people who meet there."""

from harness.contents import AWAY, MUC
from harness.xmpp.stanzas import ask, change, finish


def fields(kind, **values):
    """A form that somebody has filled in. In the names of its fields two underscores stand for a hash."""
    listed = "".join(f"<field var='{name.replace('__', '#')}'><value>{value}</value></field>" for name, value in values.items())
    return f"<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>{MUC}#{kind}</value></field>{listed}</x>"


def add_rooms(run):
    club, mark = f"club{run.mark}", run.mark
    run.api("POST", "/chatservices", {"serviceName": club, "description": "closed rooms", "hidden": True})
    tea = {
        "roomName": f"tea{mark}", "naturalName": "Tea", "description": "at five", "subject": "Green?", "maxUsers": 40, "persistent": True,
        "publicRoom": True, "logEnabled": True, "registrationEnabled": True, "canAnyoneDiscoverJID": True, "canChangeNickname": True,
        "canOccupantsChangeSubject": True, "canOccupantsInvite": True, "broadcastPresenceRoles": ["moderator", "participant", "visitor"],
        "owners": [run.jid("ann")], "admins": [run.jid("cid")], "memberGroups": [f"Staff{mark}"],
    }  # fmt: skip
    run.api("POST", "/chatrooms?sendInvitations=true", tea)
    vault = {"roomName": f"vault{mark}", "password": "pst", "persistent": True, "membersOnly": True, "owners": [run.jid("hal")], "allowPM": "moderators"}
    run.api("POST", f"/chatrooms?servicename={club}", {**vault, "memberGroups": [f"Crew{mark}"], "outcasts": [run.jid("eve")]})
    rooms = [{"roomName": f"{name}{mark}", "persistent": True, "publicRoom": True, "moderated": name == "hall"} for name in ("hall", "barn", "shed")]
    run.api("POST", "/chatrooms/bulk", {"chatRooms": rooms}, 200)
    run.api("PUT", f"/chatrooms/barn{mark}", {**rooms[1], "description": "hay", "owners": [run.jid("gus"), run.jid("hal")]})
    hall = f"/chatrooms/hall{mark}"
    for way, who in (("members", "dee"), ("admins", "gus"), ("outcasts", "eve"), ("members", "bob")):
        run.api("POST", f"{hall}/{way}/{run.jid(who)}")
    run.api("POST", f"{hall}/members/group/Crew{mark}")
    run.api("POST", f"{hall}/admins/group/Staff{mark}")
    run.api("DELETE", f"{hall}/admins/group/Staff{mark}")
    run.api("DELETE", f"{hall}/members/{run.jid('bob')}")
    run.api("POST", f"{hall}/invite/{run.jid('bob')}", {"reason": "Hello"}, 200)
    # A name that nobody can use again.
    retire = "xmpp.muc.room.retireOnDeletion"
    run.api("POST", "/system/properties", {"key": retire, "value": "true"})
    run.api("DELETE", f"/chatrooms/shed{mark}")
    run.api("DELETE", f"/system/properties/{retire}")
    run.api("POST", "/chatrooms", rooms[2], 403)


def meet(run):
    """People meet in rooms."""
    tea, new = run.room("tea"), run.room("new")
    ann, bob, dee, gil = (run.log_in(user) for user in ("ann", "bob", "dee", "gil"))

    def enter(client, room, nick):
        client.send(f"<presence to='{room}/{nick}'><show>away</show><x xmlns='{MUC}'><history maxstanzas='5'/></x></presence>")
        client.expect("message", child="subject")

    def say(client, room, text):
        client.send(f"<message to='{room}' type='groupchat' id='say'><body>{text}</body></message>").until(f"{text}</body>")

    for client, nick in ((ann, "Ann"), (bob, "Bob"), (dee, "Dee"), (gil, "Gil")):
        enter(client, tea, nick)
    register = "<query xmlns='jabber:iq:register'>{}</query>"
    change(bob, register.format(fields("register", muc__register_roomnick="Bobby")), tea)
    change(gil, register.format(fields("register", muc__register_roomnick="Gilly")), tea)
    change(gil, register.format("<remove/>"), tea)
    for number in range(4):
        say((ann, bob)[number % 2], tea, f"cup {number}")
    bob.send(f"<presence to='{tea}/Bobby'/>").expect("presence", sender=f"{tea}/Bobby", code=110)
    ann.send(f"<message to='{tea}' type='groupchat'><subject>Earl Grey – ☕</subject></message>").until("☕</subject>")
    ann.send(f"<message to='{tea}/Bobby' type='chat'><body>psst</body></message>")
    bob.until("psst</body>")
    admin = f"<query xmlns='{MUC}#admin'>{{}}</query>"
    change(ann, admin.format("<item nick='Gil' role='none'><reason>Bye</reason></item>"), tea)
    change(ann, admin.format(f"<item jid='{run.jid('gil')}' affiliation='outcast'><reason>Worse</reason></item><item nick='Dee' role='moderator'/>"), tea)
    change(ann, f"<query xmlns='{MUC}#owner'>{fields('roomconfig', muc__roomconfig_maxusers=30, muc__roomconfig_moderatedroom=1)}</query>", tea)
    invite = f"<message to='{tea}'><x xmlns='{MUC}#user'><invite to='{run.jid('cid')}'><reason>Tea?</reason></invite></x></message>"
    bob.send(invite)
    ask(bob, "<ping xmlns='urn:xmpp:ping'/>")
    # Rooms that clients make: one stays, one ends with its last occupant, one is destroyed.
    for kind, persistent in (("stays", 1), ("ends", 0), ("goes", 1)):
        room = run.room(kind)
        enter(dee, room, "Dee")
        change(dee, f"<query xmlns='{MUC}#owner'>{fields('roomconfig', muc__roomconfig_persistentroom=persistent)}</query>", room)
        say(dee, room, f"this {kind}")
        if kind == "goes":
            change(dee, f"<query xmlns='{MUC}#owner'><destroy jid='{new}'><reason>Fire</reason></destroy></query>", room)
        else:
            dee.send(f"<presence to='{room}/Dee' type='unavailable'/>").expect("presence", sender=f"{room}/Dee", type="unavailable")
    dee.send(f"<presence to='{tea}/Dee' type='unavailable'/>")
    finish(gil)
    for user in AWAY:
        dee.send(f"<message to='{run.jid(user)}'><subject>Note</subject><body>and this, {user}</body></message>")
    for client in (ann, bob, dee):
        finish(client)
