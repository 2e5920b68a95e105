"""What callers of Openfire's plugins send, and the API tour does not: XML bodies, Basic authentication and the User Service."""

import base64
import urllib.parse

from harness.node import PASSWORD, SECRET, jid
from tools.callers.recorder import Recorder

ROOM = "<chatRoom><roomName>{}</roomName><naturalName>Tea</naturalName><description>Green</description><persistent>true</persistent></chatRoom>"
GROUP = "<group><name>{}</name><description>All hands</description><members><member>ann</member></members></group>"
GROUPS = "<groups><groupname>Crew</groupname></groups>"
CONTACT = (
    f"<rosterItem><jid>{jid('bob')}</jid><nickname>Bob</nickname><subscriptionType>3</subscriptionType>"
    "<groups><group>Friends</group></groups></rosterItem>"
)
PROPERTIES = '<properties><property key="shift" value="night"/></properties>'

XML_REQUESTS = (
    ("POST /users", f"<user><username>ann</username><password>secret</password><name>Ann</name>{PROPERTIES}</user>"),
    ("POST /users", "<users><user><username>bob</username><password>secret</password></user></users>"),
    ("PUT /users/ann", f"<user><username>ann</username><email>ann@mail.example</email>{PROPERTIES}</user>"),
    ("POST /groups", GROUP.format("Crew")),
    ("PUT /groups/Crew", GROUP.format("Crew")),
    ("POST /hearth/v1/groups", GROUP.format("Desk")),
    ("PUT /hearth/v1/groups/Desk", GROUP.format("Desk")),
    ("POST /users/bob/groups", GROUPS),
    ("DELETE /users/bob/groups", GROUPS),
    ("POST /users/ann/roster", CONTACT),
    (f"PUT /users/ann/roster/{jid('bob')}", CONTACT),
    ("POST /chatservices", "<chatService><serviceName>games</serviceName><description>Play</description><hidden>false</hidden></chatService>"),
    ("POST /chatrooms", ROOM.format("tea")),
    ("PUT /chatrooms/tea", ROOM.format("tea")),
    ("POST /chatrooms/bulk", f"<chatRooms>{ROOM.format('coffee')}</chatRooms>"),
    ("PUT /chatrooms/bulk", ROOM.format("bulk")),
    ("PUT /chatrooms/tea/members", f"<members><member>{jid('ann')}</member></members>"),
    ("POST /chatrooms/tea/owners", f"<owners><owner>{jid('bob')}</owner></owners>"),
    ("POST /chatrooms/tea/invite", f"<mucInvitations><reason>Tea</reason><jidsToInvite><jid>{jid('bob')}</jid></jidsToInvite></mucInvitations>"),
    (f"POST /chatrooms/tea/invite/{jid('ann')}", "<mucInvitation><reason>Tea</reason></mucInvitation>"),
    ("POST /messages/users", "<message><body>Maintenance at ten</body></message>"),
    ("POST /system/properties", '<property key="lamp.color" value="amber"/>'),
    ("PUT /system/properties/lamp.color", '<property key="lamp.color" value="green"/>'),
)

USER_SERVICE_PATHS = ("/plugins/restapi/v1/userservice", "/plugins/userService/userservice", "/plugins/restapi/userservice")
USER_SERVICE_ACTIONS = {
    "add": {"password": "secret", "name": "Cid", "email": "cid@mail.example", "groups": "Crew,Night Shift"},
    "update": {"password": "other", "groups": "Crew"},
    "disable": {},
    "enable": {},
    "add_roster": {"item_jid": jid("ann"), "name": "Ann", "subscription": "3", "groups": "Friends"},
    "update_roster": {"item_jid": jid("ann"), "name": "Anna", "subscription": "1"},
    "delete_roster": {"item_jid": jid("ann")},
    "grouplist": {},
    "usergrouplist": {},
    "delete": {},
}


def record(recorder: Recorder) -> None:
    recorder.prepare(start=1, config="")
    _xml_requests(recorder)
    _user_service(recorder)


def _xml_requests(recorder: Recorder) -> None:
    basic = "Basic " + base64.b64encode(f"admin:{PASSWORD}".encode()).decode()
    headers = {"Authorization": basic, "Accept": "*/*", "Content-Type": "application/xml"}
    for request, body in XML_REQUESTS:
        method, path = request.split()
        url = recorder.player.nodes[0].url + ("" if path.startswith("/hearth/") else "/plugins/restapi/v1") + path
        response = recorder.request(method, url, headers=headers, data=f'<?xml version="1.0" encoding="UTF-8" standalone="yes"?>{body}')
        assert response.ok, (request, response.text)


def _user_service(recorder: Recorder) -> None:
    """Each action at each path by GET, and at the documented path also by POST with a form."""
    for method, path in [*(("GET", path) for path in USER_SERVICE_PATHS), ("POST", USER_SERVICE_PATHS[0])]:
        for action, more in USER_SERVICE_ACTIONS.items():
            url, parameters = recorder.player.nodes[0].url + path, {"type": action, "secret": SECRET, "username": "cid", **more}
            headers = {"Authorization": None, "Accept": "*/*"}
            if method == "GET":
                response = recorder.request(method, url, headers=headers, params=parameters)
            else:
                headers["Content-Type"] = "application/x-www-form-urlencoded"
                response = recorder.request(method, url, headers=headers, data=urllib.parse.urlencode(parameters))
            assert "<result" in response.text, (action, response.text)
