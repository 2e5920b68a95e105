"""An OpenID Connect provider for the tests: oidc-provider from npm, run by oidc/provider.mjs."""

import pathlib
import subprocess
import time
import urllib.parse

import requests

from harness.certificates import Authority
from harness.waiting import TIMEOUT

# It has characters that HTTP Basic authentication must encode.
CLIENT_SECRET = "client secret: 100%+/"
AUDIENCE = "hearth-api"


class Provider:
    def __init__(self, modules: pathlib.Path, authority: Authority, redirect_uri: str):
        own = authority.issue("localhost")
        self.ca = str(authority.root.cert)
        command = ["node", "provider.mjs", own.cert, own.key, CLIENT_SECRET, redirect_uri]
        self.process = subprocess.Popen(command, cwd=modules, stdout=subprocess.PIPE, text=True)
        self.issuer = next(line.split()[1] for line in self.process.stdout if line.startswith("issuer "))

    def stop(self):
        self.process.kill()
        self.process.communicate(timeout=TIMEOUT)

    def control(self, action: str, **body):
        return requests.post(f"{self.issuer}/test/{action}", json=body, verify=self.ca, timeout=TIMEOUT).json()

    def authorize(self, url: str, subject: str) -> str:
        """Logs in at an authorization URL, and returns the URL of the callback. Without a subject, the login is denied."""
        with requests.Session() as session:
            options = {"verify": self.ca, "timeout": TIMEOUT, "allow_redirects": False}
            while url.startswith(self.issuer):
                is_form = "/interaction/" in url
                response = session.post(url, data={"subject": subject}, **options) if is_form else session.get(url, **options)
                assert response.is_redirect, response.text
                url = urllib.parse.urljoin(url, response.headers["Location"])
        return url

    def access_token(self) -> str:
        """A JWT for the client `portal`, by the client credentials grant."""
        form = {"grant_type": "client_credentials", "resource": "urn:hearth", "client_id": "portal", "client_secret": CLIENT_SECRET}
        return requests.post(f"{self.issuer}/token", data=form, verify=self.ca, timeout=TIMEOUT).json()["access_token"]

    def sign(self, header: dict | None = None, **changes) -> str:
        """A token like `access_token`, with these changes."""
        claims = {"iss": self.issuer, "sub": "portal", "aud": AUDIENCE, "exp": int(time.time()) + 600, **changes}
        return self.control("sign", header=header or {}, claims={name: value for name, value in claims.items() if value is not None})
