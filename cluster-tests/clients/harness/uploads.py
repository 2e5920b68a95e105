"""Uploads and downloads of files as clients do them: a slot over XMPP, and the bytes over HTTPS."""

import re

import urllib3

from harness.node import DOMAIN
from harness.waiting import TIMEOUT
from harness.xmpp.client import Raw

SERVICE = f"upload.{DOMAIN}"
UPLOAD = "urn:xmpp:http:upload:0"
LISTENER = '[files]\nlisten = "127.0.0.1:0"\n'


def https(node, method, url, **more):
    """A request to this node for what has the address anywhere."""
    pool = urllib3.HTTPSConnectionPool(
        "127.0.0.1", node.ports["files"], ca_certs=str(node.certificate), server_hostname=DOMAIN, assert_hostname=DOMAIN, timeout=TIMEOUT
    )  # fmt: skip
    return pool.request(method, "/" + url.split("/", 3)[3], retries=False, **more)


class People(dict):
    """Who is logged in, by name; for slots without a client's own checks."""

    def slot(self, node, user, name, size, kind="image/jpeg"):
        """The answer to a request, and the address and the header of the slot in it."""
        client = self.setdefault((node, user), None) or Raw(node).start_tls().login(user, f"r{len(self)}")
        self[node, user] = client
        client.send(f"<iq type='get' id='s' to='{SERVICE}'><request xmlns='{UPLOAD}' filename='{name}' size='{size}' content-type='{kind}'/></iq>")
        answer = client.expect("iq", id="s")
        found = re.search("<put url='([^']*)'>.*?>(Bearer [^<]*)<", answer)
        return answer, *(found.groups() if found else ("", ""))


def put(node, people, user, name, data, kind="image/jpeg"):
    """Uploads a file, and gives its address."""
    answer, url, token = people.slot(node, user, name, len(data), kind)
    assert url, answer
    done = https(node, "PUT", url, body=data, headers={"Authorization": token, "Content-Type": kind})
    assert done.status == 201, done.data
    return url
