"""Accounts, groups and rosters, through the API."""

from harness.contents import VCARD


def add_users(run):
    name = run.name
    for user in ("ann", "fay", "gus"):
        account = {"username": name(user), "password": "secret", "name": f"{user.title()} Ümläut", "email": f"{user}@mail.example"}
        run.api("POST", "/users", {**account, "properties": [{"key": "colour", "value": "grün"}, {"key": "shift", "value": "night"}]})
    many = [{"username": name(user), "password": "secret"} for user in ("bob", "cid", "dee", "eve", "gil", "hal", "ivy", "jörg")]
    run.api("POST", "/users", {"users": many})
    run.api("PUT", f"/users/{name('bob')}", {"name": "Bob", "email": "", "properties": [{"key": "team", "value": ""}]})
    for user in ("ann", "bob", "hal"):
        run.api("PUT", f"/users/{name(user)}/vcard", data=VCARD.format(user), headers={"Content-Type": "application/xml"})
    run.api("DELETE", f"/users/{name('bob')}/vcard")
    run.api("POST", f"/lockouts/{name('fay')}")
    run.api("POST", f"/lockouts/{name('gil')}")
    run.api("DELETE", f"/lockouts/{name('gil')}")
    # The answers to these two are asked for again.
    once = {"username": name("once"), "password": "secret"}
    run.api("POST", "/users", once, key=f"done{run.mark}")
    run.api("POST", "/users", once, 409, key=f"refused{run.mark}")


def add_groups(run):
    crew, staff, gone = (f"{name}{run.mark}" for name in ("Crew", "Staff", "Gone"))
    people = {"admins": [run.name("cid")], "members": [run.name("ann"), run.jid("bob")]}
    run.api("POST", "/groups", {"name": crew, "description": "all on board", "shared": True, **people})
    run.api("POST", "/groups", {"name": staff, "description": "", "members": [run.name("dee"), run.name("hal"), "far@elsewhere.example"]})
    run.api("POST", "/groups", {"name": gone, "shared": True, "members": [run.name("gus"), run.name("ivy")]})
    run.api("PUT", f"/groups/{staff}", {"name": staff, "description": "Büro", "admins": [run.name("eve")]})
    run.api("POST", f"/users/{run.name('jörg')}/groups", {"groupnames": [crew, f"New{run.mark}"]})
    run.api("POST", f"/users/{run.name('gus')}/groups/{staff}")
    run.api("DELETE", f"/users/{run.name('jörg')}/groups/{crew}")
    run.api("DELETE", f"/groups/{gone}")


def add_rosters(run):
    ann = f"/users/{run.name('ann')}/roster"
    contacts = ((run.jid("dee"), "Dee", 3), (run.jid("hal"), "Hal", 1), (run.jid("gus"), "Gus", 2), ("far@elsewhere.example", "Far", 0))
    for contact, nickname, subscription in contacts:
        run.api("POST", ann, {"jid": contact, "nickname": nickname, "subscriptionType": subscription, "groups": ["Friends"]})
    changed = {"jid": run.jid("dee"), "nickname": "Deedee", "subscriptionType": 3, "groups": ["Friends", "Work"]}
    run.api("PUT", f"{ann}/{run.jid('dee')}", changed)
    run.api("DELETE", f"{ann}/far@elsewhere.example")
