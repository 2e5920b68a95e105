"""Drives Debian's Chromium over the WebDriver protocol (W3C), which is plain JSON over HTTP."""

import base64
import json
import os
import pathlib
import subprocess
import time

import requests

from harness.needs import find_program, require
from harness.ports import free_port

SCRIPT_TIMEOUT = 30
ELEMENT = "element-6066-11e4-a52e-4f735466cecf"
# The browser asks nobody but the servers of the test.
OFFLINE = [
    *("--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"),
    *("--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"),
]


class WebBrowser:
    """A browser without a window."""

    def __init__(self, width: int = 1280, height: int = 860, dark: bool = False, accepts_any_certificate: bool = False):
        require("chromium")
        browser, driver = find_program("chromium"), find_program("chromedriver")
        port = free_port()
        in_utc = {**os.environ, "TZ": "UTC"}
        self.driver = subprocess.Popen([driver, f"--port={port}"], env=in_utc, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.url = f"http://127.0.0.1:{port}/session"
        arguments = ["--headless=new", "--disable-dev-shm-usage", "--disable-gpu", "--hide-scrollbars", "--lang=en", *OFFLINE]
        arguments += [f"--window-size={width},{height}", *(["--force-dark-mode"] if dark else [])]
        arguments.append("--remote-debugging-pipe")  # so the browser ends with its driver
        if os.geteuid() == 0:
            arguments.append("--no-sandbox")  # Chromium has no sandbox for root
        options = {"binary": browser, "args": arguments}
        wanted = {"browserName": "chrome", "goog:chromeOptions": options, "goog:loggingPrefs": {"browser": "ALL"}}
        wanted["acceptInsecureCerts"] = accepts_any_certificate
        try:
            self.url += "/" + self._started({"capabilities": {"alwaysMatch": wanted}})
        except BaseException:
            self._stop()
            raise

    def _started(self, wanted: dict) -> str:
        deadline = time.monotonic() + SCRIPT_TIMEOUT
        while True:
            try:
                return self.call("POST", "", **wanted)["sessionId"]
            except requests.ConnectionError:
                assert time.monotonic() < deadline, "chromedriver does not answer"
                time.sleep(0.05)

    def call(self, method: str, path: str, **body):
        """A command of the protocol."""
        data = json.dumps(body) if method == "POST" else None
        value = requests.request(method, f"{self.url}/{path}".rstrip("/"), data=data, timeout=SCRIPT_TIMEOUT).json()["value"]
        if isinstance(value, dict) and "error" in value:
            raise RuntimeError(f"{path}: {value['error']}: {value['message']}")
        return value

    def open(self, url: str):
        self.call("POST", "url", url=url)

    def run(self, script: str, *arguments):
        """The result of a script in the page."""
        return self.call("POST", "execute/sync", script=script, args=list(arguments))

    def wait(self, script: str, *arguments, timeout: int = SCRIPT_TIMEOUT):
        """Waits until a script in the page gives something true."""
        deadline = time.monotonic() + timeout
        while not (value := self.run(script, *arguments)):
            assert time.monotonic() < deadline, f"not in time: {script}\n{self.text()}"
            time.sleep(0.05)
        return value

    def text(self) -> str:
        return self.run("return document.body.innerText")

    def find(self, css: str) -> str:
        return self.call("POST", "element", using="css selector", value=css)[ELEMENT]

    def type(self, css: str, text: str):
        self.call("POST", f"element/{self.find(css)}/value", text=text)

    def click(self, css: str):
        self.click_element(self.find(css))

    def click_element(self, id: str):
        # WebDriver does not scroll an element out from under a sticky header.
        self.run("arguments[0].scrollIntoView({block: 'center', behavior: 'instant'})", {ELEMENT: id})
        self.call("POST", f"element/{id}/click")

    def resize(self, width: int, height: int):
        """Sets the size of the page, also below the least width of a window."""
        metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.call("POST", "goog/cdp/execute", cmd="Emulation.setDeviceMetricsOverride", params=metrics)

    def picture(self, file: pathlib.Path, whole: bool = True):
        """Saves the page as a picture."""
        answer = self.call("POST", "goog/cdp/execute", cmd="Page.captureScreenshot", params={"captureBeyondViewport": whole})
        file.write_bytes(base64.b64decode(answer["data"]))

    def complaints(self) -> list[str]:
        """What the browser has refused or failed to do, such as content that the page's policy forbids."""
        return [entry["message"] for entry in self.call("POST", "se/log", type="browser") if entry["level"] == "SEVERE"]

    def close(self):
        try:
            self.call("DELETE", "")
        finally:
            self._stop()

    def _stop(self):
        self.driver.terminate()
        self.driver.wait(SCRIPT_TIMEOUT)
