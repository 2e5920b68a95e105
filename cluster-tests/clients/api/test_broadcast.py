"""`POST /messages/users` never broadcasts a message that was meant for one recipient."""

import pytest

from harness.rest import create_user
from harness.xmpp.client import Raw


@pytest.mark.parametrize("field", ["to", "jid", "username", "group", "room", "userName"])
def test_a_body_that_names_a_recipient_is_refused(node, field):
    create_user(node, "bystander")
    client = Raw(node).start_tls().login("bystander", field).send("<presence/>")
    client.expect("presence")
    bodies = [
        ("json", f'{{"body":"private","{field}":"ann"}}'),
        ("json", f'{{"message":{{"body":"private","{field}":["ann"]}}}}'),
        ("xml", f"<message><{field}>ann</{field}><body>private</body></message>"),
        ("xml", f"<message {field}='ann'><body>private</body></message>"),
    ]
    for kind, body in bodies:
        answer = node.api("POST", "/messages/users", data=body, headers={"Content-Type": f"application/{kind}"})
        assert answer.status_code == 400, body
        assert f'"{field}" is not supported' in answer.json()["message"]
    assert node.api("POST", "/messages/users", json={"body": "public", field: None}).status_code == 201
    assert "public" in client.expect("message")
