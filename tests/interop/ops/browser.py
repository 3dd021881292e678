"""browser.py: headless Chromium, driven by WebDriver's own protocol."""
import base64
import json
import os
import shutil
import subprocess
import time
import urllib.error
import urllib.request

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
         "--disable-sync", "--disable-dev-shm-usage", "--window-size=1320,1000", "--hide-scrollbars"]


def until(look, seconds=120):
    """What look says as soon as that is something; else what it said last."""
    end = time.time() + seconds
    while True:
        got = look()
        if got or time.time() > end:
            return got
        time.sleep(0.1)


class Browser:
    def __init__(self, folder, port=9515, verify=False):
        self.at = f"http://127.0.0.1:{port}"
        self.driver = subprocess.Popen(["chromedriver", f"--port={port}"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        flags = FLAGS + [f"--user-data-dir={folder}/browser"] + ["--no-sandbox"] * (os.geteuid() == 0)
        until(self.driver_is_there)
        self.at += "/session/" + self.call("/session", {"capabilities": {"alwaysMatch": {
            "acceptInsecureCerts": not verify, "goog:loggingPrefs": {"browser": "ALL"},
            "goog:chromeOptions": {"binary": shutil.which("chromium"), "args": flags}}}})["sessionId"]

    def driver_is_there(self):
        try:
            return self.call("/status")["ready"]
        except OSError:
            return False

    def call(self, path, body=None, method=None):
        ask = urllib.request.Request(self.at + path, None if body is None else json.dumps(body).encode(), method=method)
        try:
            with urllib.request.urlopen(ask, timeout=180) as got:
                return json.load(got)["value"]
        except urllib.error.HTTPError as e:
            raise OSError(f"{path}: {json.load(e)['value']['message'][:300]}") from None

    def close(self):
        try:
            self.call("", method="DELETE")
        finally:
            self.driver.terminate()
            self.driver.wait()

    def go(self, url):
        self.call("/url", {"url": url})

    def run(self, script, *args):
        return self.call("/execute/sync", {"script": script, "args": args})

    def _do(self, how, what, deed, body):
        """Waits until the element is there and takes it."""
        def once():
            try:
                self.call(f"/element/{next(iter(self.call('/element', {'using': how, 'value': what}).values()))}/{deed}", body)
                return True
            except OSError:
                return False
        if not until(once):
            raise OSError(f"no {deed} on {what}; the page says: {self.text()[:400]}")

    def click(self, css):
        self._do("css selector", css, "click", {})

    def double_click(self, css, between):
        """The second click comes when between() is true, as if the response were faster than the hand."""
        for count in 1, 2:
            x, y = self.run("const e = document.querySelector(arguments[0]); e.scrollIntoView({ block: 'nearest' }); "
                            "const r = e.getBoundingClientRect(); return [r.x + r.width / 2, r.y + r.height / 2]", css)
            for kind in "mousePressed", "mouseReleased":
                self.call("/goog/cdp/execute", {"cmd": "Input.dispatchMouseEvent", "params": {
                    "type": kind, "x": x, "y": y, "button": "left", "clickCount": count}})
            assert count == 2 or until(between), self.text()

    def follow(self, words):
        self._do("link text", words, "click", {})

    def type(self, css, keys):
        self._do("css selector", css, "value", {"text": keys})

    def text(self, css="body"):
        return self.run("return document.querySelector(arguments[0])?.innerText ?? ''", css)

    def rows(self, id):
        """The table in that element: a dict for each row, by the columns' titles."""
        titles, *rows = self.run("return [...document.querySelectorAll(`#${arguments[0]} tr`)].map(r => [...r.cells].map(c => c.textContent))", id) or [[]]
        return [dict(zip((t.rstrip(" ↑↓") for t in titles), r)) for r in rows]

    def tiles(self):
        return self.run("return Object.fromEntries([...document.querySelectorAll('.tile')].map(t => [t.firstChild.data, t.children[0].textContent]))")

    def complaints(self):
        """Of scripts and of the content policy, since the last call; not of requests that were refused."""
        return [x["message"] for x in self.call("/se/log", {"type": "browser"}) if x["level"] == "SEVERE" and x["source"] != "network"]

    def emulate(self, what, **params):
        self.call("/goog/cdp/execute", {"cmd": "Emulation.set" + what, "params": params})

    def scheme(self, name):
        self.emulate("EmulatedMedia", features=[{"name": "prefers-color-scheme", "value": name}])

    def shot(self, name):
        if os.environ.get("PAGE_SHOTS"):
            with open(os.path.join(os.environ["PAGE_SHOTS"], name + ".png"), "wb") as f:
                f.write(base64.b64decode(self.call("/screenshot")))
