"""The idle timeout ends a dead connection. It ends the session only if that cannot be resumed."""

import pytest

from harness.node import DOMAIN, Node
from harness.rest import create_user
from harness.waiting import eventually
from harness.xmpp.client import HEADER, Raw


def resumable(node, resource):
    client = Raw(node, "tls").login("ann", resource)
    return client, client.send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>").expect("enabled").get("id")


@pytest.mark.smoke
def test_a_sleeping_phone_keeps_its_session_beyond_the_idle_timeout():
    node = Node().serving()
    try:
        create_user(node, "ann")
        (dropped, dropped_id), (silent, silent_id) = resumable(node, "dropped"), resumable(node, "silent")
        dropped.socket.close()
        desk = Raw(node, "tls").login("ann", "desk")
        assert node.api("POST", "/system/properties", json={"key": "xmpp.client.idle", "value": "2000"}).ok
        # The desk was active last, so the timeout has now passed for all three.
        assert "<connection-timeout" in desk.rest()
        assert "<stream:error" not in silent.rest()
        assert node.api("DELETE", "/system/properties/xmpp.client.idle").ok
        # A session without a connection is not secure.
        expected = {f"ann@{DOMAIN}/{resource}": False for resource in ("dropped", "silent")}
        eventually(lambda: {jid: one["secure"] for jid, one in node.sessions().items()} == expected, "two detached sessions")
        for previd in (dropped_id, silent_id):
            phone = Raw(node, "tls")
            phone.plain("ann")
            phone.send(HEADER).until("</stream:features>")
            phone.send(f"<resume xmlns='urn:xmpp:sm:3' previd='{previd}' h='0'/>").expect("resumed")
            phone.send("<iq type='get' id='alive'><ping xmlns='urn:xmpp:ping'/></iq>").expect("iq", id="alive")
    finally:
        node.kill()
