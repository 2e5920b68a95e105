"""What a client has published, as an administrator sees and removes it."""

import asyncio
from urllib.parse import quote

import pytest

from harness.rest import create_user
from harness.xmpp.pubsub import MOOD, PubSubClient


@pytest.mark.smoke
def test_an_administrator_reads_and_removes_what_a_client_has_published(node):
    create_user(node, "eve")
    path = f"/pubsub/eve/{quote(MOOD, safe='')}"

    def asked(method, path):
        answer = node.api(method, path, own=True)
        assert answer.status_code == 200, answer.text
        return answer

    async def run():
        phone = await PubSubClient("eve", "phone", MOOD).arrive(node)
        await phone.publish(MOOD, "1", f"<mood xmlns='{MOOD}'><happy/></mood>")
        assert await phone.told(MOOD) == ("items", [("item", "1")])
        assert [one["name"] for one in asked("GET", "/pubsub/eve").json()["nodes"]] == [MOOD]
        assert [one["id"] for one in asked("GET", path).json()["items"]] == ["1"]
        assert "<happy/>" in asked("GET", f"{path}/1").json()["payload"]
        asked("DELETE", f"{path}/1")
        assert await phone.told(MOOD) == ("items", [("retract", "1")])
        asked("DELETE", path)
        assert await phone.told(MOOD) == ("delete", [])
        assert asked("GET", "/pubsub/eve").json()["nodes"] == []
        await phone.disconnect()

    asyncio.run(run())
