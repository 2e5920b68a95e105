"""Reads all the data of one sequence through the API, by the keys that the recording has, and deletes it at the end."""

from openfire.recording import PLACEHOLDER, Json
from openfire.target import Target, room_path, segment

# The chat services and the system properties that the recording uses.
SERVICES = ("conference", f"svc{PLACEHOLDER}")
PROPERTIES = (f"app{PLACEHOLDER}.a", f"app{PLACEHOLDER}.a.b", f"app{PLACEHOLDER}.Mixed-Key_1")


def users(target: Target) -> Json:
    """The accounts and their contacts."""
    found = {}
    for user in target.read(f"/users?search={PLACEHOLDER}")["users"]:
        name = user["username"]
        found[f"user {name}"] = user
        for item in target.read(f"/users/{segment(name)}/roster")["rosterItem"]:
            found[f"contact {name} {item['jid']}"] = item
    return found


def groups(target: Target) -> Json:
    names = [group["name"] for group in target.read("/groups")["groups"]]
    return {f"group {name}": target.read(f"/groups/{segment(name)}") for name in names}


def rooms(target: Target) -> Json:
    """The rooms and their occupants."""
    found = {}
    for service in SERVICES:
        for room in _rooms_of(target, service):
            name = room["roomName"]
            found[f"room {name} {service}"] = room
            for occupant in target.read(room_path(name, service, "/occupants"))["occupants"]:
                found[f"occupant {occupant['jid']}"] = occupant
    return found


def _rooms_of(target: Target, service: str) -> list[Json]:
    return target.read(f"/chatrooms?type=all&search={PLACEHOLDER}&servicename={service}").get("chatRooms", [])


def properties(target: Target) -> Json:
    found = {f"property {key}": target.read(f"/system/properties/{key}") for key in PROPERTIES}
    return {key: value for key, value in found.items() if value}


def changes(before: Json, after: Json) -> Json:
    return {key: after.get(key, "gone") for key in sorted({*before, *after}) if before.get(key) != after.get(key)}


def delete_all(target: Target) -> None:
    """A chat service cannot be deleted. It stays, and other sequences ignore it because of its name."""
    # Rooms come first, because a room would keep the ban of a deleted group.
    paths = [room_path(room["roomName"], service) for service in SERVICES for room in _rooms_of(target, service)]
    paths += [f"/groups/{segment(group['name'])}" for group in target.read("/groups")["groups"]]
    paths += [f"/users/{segment(user['username'])}" for user in target.read(f"/users?search={PLACEHOLDER}")["users"]]
    paths += [f"/system/properties/{key}" for key in PROPERTIES]

    for path in paths:
        response = target.request("DELETE", path)
        assert response.status_code in (200, 404), f"DELETE {path} got {response.status_code}: {response.text}"
