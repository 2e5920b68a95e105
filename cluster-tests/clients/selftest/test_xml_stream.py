"""The helpers of the client tests find the right stanza, whatever arrives around it and however it is split."""

import pytest

from harness.xmpp.client import HEADER, Raw
from harness.xmpp.stanzas import ask

LATE = "<presence from='lab@rooms/bob' type='unavailable'><x xmlns='muc'><status code='307'/></x><status>grün > 1</status></presence>"
REPLY = "<iq type='result' id='ask'><query xmlns='items'><item jid='lab@rooms/ann' name='a/>b'/></query></iq>"
PONG = "<iq type='result' id='end'/>"


class Replay(Raw):
    """A client that receives a fixed text in pieces of `size` bytes."""

    def __init__(self, text, size):
        data = text.encode()
        self.pieces = (data[at : at + size] for at in range(0, len(data), size))
        self.attach(self)

    def recv(self, _):
        return next(self.pieces, b"")

    def sendall(self, _):
        pass


@pytest.mark.parametrize("size", [1, 7, 1000])
@pytest.mark.parametrize("text", [LATE + REPLY + PONG, REPLY + LATE + PONG, PONG + LATE + REPLY])
def test_ask_returns_the_reply_alone(text, size):
    assert ask(Replay(HEADER + text, size), "<query/>") == REPLY


@pytest.mark.smoke
@pytest.mark.parametrize("size", [1, 1000])
def test_the_rest_of_a_stanza_that_was_read_as_text_is_skipped(size):
    client = Replay(HEADER + LATE + " " + LATE.replace("bob", "cid") + PONG, size)
    client.until("code='307'")
    assert client.expect("presence", code=307).get("from") == "lab@rooms/cid"
    assert client.until(">") == PONG


@pytest.mark.smoke
def test_a_stanza_that_never_comes_fails_with_those_that_did():
    with pytest.raises(AssertionError, match="lab@rooms/bob"):
        Replay(LATE, 1000).expect("presence", sender="lab@rooms/ann")
