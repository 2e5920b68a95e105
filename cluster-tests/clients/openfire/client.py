"""An XMPP client that keeps all that it receives, and can tell when nothing more is on its way."""

import contextlib
import ssl

from harness.node import DOMAIN, Node
from harness.xmpp.client import Raw
from harness.xmpp.xml_stream import Stanza

RESOURCE = "r"
# A ping would not do, because a node answers it without catching up. This request has no effect, but it passes a read barrier,
# and the result of an IQ `set` follows the events of all the log entries that the node has applied.
BARRIER = "<iq type='set' id='barrier'><session xmlns='urn:ietf:params:xml:ns:xmpp-session'/></iq>"


class Observer(Raw):
    def __init__(self, node: Node) -> None:
        super().__init__(node, "tls")
        self.is_online = False
        self.received: list[Stanza] = []
        self._replies = ""

    def log_in(self, user: str, password: str) -> bool:
        """Also requests the roster and sends initial presence. Returns whether the password was accepted."""
        if "<success" not in self.plain(user, password):
            self.socket.close()
            return False

        self.bind(RESOURCE)
        self.is_online = True
        self.sync("<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>")
        self.sync("<presence/>")
        return True

    def sync(self, stanzas: str = "") -> None:
        """Sends the stanzas, and receives what they and all acknowledged writes have caused, or the end of the session."""
        if not self.is_online:
            return

        self.send(self._replies + stanzas + BARRIER)
        self._replies = ""

        # The barrier of a session that has ended gets an error or no response, and the stream then ends.
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            while stanza := self.next_stanza():
                if stanza.matches("iq", id="barrier", type="result"):
                    return
                self._keep(stanza)

        self.is_online = False
        self.socket.close()

    def flush(self) -> None:
        """Receives the presence of contacts, which is paced after a login, so that a barrier can overtake it.

        Nothing overtakes it for a client that has just become active (XEP-0352).
        """
        self.sync("<inactive xmlns='urn:xmpp:csi:0'/><active xmlns='urn:xmpp:csi:0'/>")

    def log_out(self) -> None:
        self.send("</stream:stream>").rest()
        self.is_online = False
        self.socket.close()

    def _keep(self, stanza: Stanza) -> None:
        self.received.append(stanza)

        # The reply goes with the next barrier. By now the server may have closed the connection, and a write could lose its stream error.
        if stanza.name == "iq" and stanza.get("type") in ("get", "set"):
            self._replies += f"<iq type='result' id='{stanza.get('id')}' to='{stanza.get('from') or DOMAIN}'/>"
