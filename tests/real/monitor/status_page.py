"""status_page.py WEBDRIVER_URL PAGE_URL CLUSTER_DIR: the browser half of cases/status-page.sh."""
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

from deadlines import scaled

WAIT_SECONDS = scaled(60)
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server"]


class Browser:
    """A WebDriver session. chromedriver gives it an empty profile."""

    def __init__(self, url):
        self.url = url + "/session"
        options = {"binary": shutil.which("chromium"), "args": FLAGS + ["--no-sandbox"] * (os.geteuid() == 0)}
        session = self.call("", {"capabilities": {"alwaysMatch": {"goog:chromeOptions": options}}})
        self.url += "/" + session["sessionId"]

    def call(self, path, body=None, method=None):
        request = urllib.request.Request(self.url + path, body and json.dumps(body).encode(), method=method)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(request, timeout=scaled(120)) as response:
            return json.load(response)["value"]

    def evaluate(self, expression, *args):
        return self.call("/execute/sync", {"script": "return " + expression, "args": args})

    def wait_for(self, selector, pattern, meanwhile=lambda: None):
        deadline = time.monotonic() + WAIT_SECONDS
        while True:
            text = self.evaluate("document.querySelector(arguments[0])?.innerText ?? ''", selector)
            if match := re.search(pattern, text):
                return match
            assert time.monotonic() < deadline, f"{selector} shows {text!r} instead of {pattern!r}"
            meanwhile()
            time.sleep(0.1)


def check_charts(browser, cluster):
    def write():
        (cluster / "mnt/secret").write_bytes(b"x" * 65536)

    browser.wait_for("#operations p", r"writes [1-9]", write)
    browser.wait_for("#throughput p", r"written [\d.]+ [KM]iB/s", write)
    browser.wait_for("#latency p", r"p99 [\d.]+ .?s", write)
    browser.wait_for("#mounts tr", r"/mnt\s.*\s\d+\.\d+\.\d+\s+[1-9]", write)      # The busy mount comes first.
    browser.wait_for("#throughput p", r"written [\d.]+ B/s")
    assert browser.evaluate("document.querySelector('#throughput path.series-1').getBBox().height") > 10
    browser.wait_for("#data", "^64 KiB$")
    browser.wait_for("#copies", "64 KiB is stored: 64 KiB with 3 copies")
    assert "secret" not in browser.call("/source")


def check_rates(browser):
    """Node 1 commits 100 entries in two seconds, while node 2 restarts."""
    def member(number, count):
        return {"id": number, "answered": True, "reads": 0, "writes": count, "read_bytes": 0, "write_bytes": 0,
                "commits": count, "commit_us_sum": 120 * count, "commit_us_buckets": f"100:{count // 2} 200:{count}"}

    sample = browser.evaluate("sampleBetween(...arguments)",
                              {"sampled_ms": 0, "members": [member(1, 100), member(2, 900)]},
                              {"sampled_ms": 2000, "members": [member(1, 200), member(2, 0)]})
    assert (sample["writes"], sample["mean"], sample["p99"]) == (50, 120, 198), sample


def check_warnings(browser, cluster):
    subprocess.check_call([os.environ["QFS"], "volume", "create", "<b>v", "--size", "64K", "-C", cluster])
    (cluster / "mnt/<b>v/file").write_bytes(bytes(60 * 1024))
    browser.wait_for("#warnings", "the volume /<b>v is 93% full")
    browser.wait_for("#remedies", "quorumfs du '/<b>v' --absolute")
    browser.wait_for("#remedies code", "^quorumfs [^`]*$")
    parts = browser.evaluate("withCommands(arguments[0]).map(p => [p.tagName, p.textContent ?? p])",
                             "Run `du '<b> `a`'`.")
    assert parts == [[None, "Run "], ["CODE", "du '<b> `a`'"], [None, "."]], parts
    browser.wait_for("#health", "^ok$")


def check_failures(browser, cluster):
    def kill(pidfile):
        os.kill(int((cluster / pidfile).read_text()), signal.SIGKILL)

    old = browser.wait_for("#leader", r"node (\d)")[1]
    browser.wait_for("#summary", "^survives 1 failure")
    assert browser.evaluate("document.querySelectorAll('.faulty').length") == 0
    kill(f"n{old}/lock")
    new = browser.wait_for("#members .leader", rf"^([^{old}])\s+leader")[1]
    browser.wait_for("#members .down", rf"^{old}\s+no answer")
    assert not browser.evaluate("[...document.querySelector('#members .down').cells].slice(1)"
                                ".filter(cell => /^[0-9,]+$/.test(cell.innerText)).length"), "its lag is unknown"
    browser.wait_for("#health", "^degraded$")
    browser.wait_for("#summary", "^survives no failure")
    browser.wait_for("#problems", f"node {old} does not answer")
    browser.wait_for("#members .faulty", rf"^{old}\s")
    browser.wait_for("#holders .faulty", rf"^{old}\s+unreachable")
    browser.wait_for("#copies", "the loss of 1 member, but the cluster may then stop")
    kill(f"n{new}/lock")
    browser.wait_for("#health", "^unavailable$")
    errors = [entry for entry in browser.call("/se/log", {"type": "browser"}) if entry["level"] == "SEVERE"]
    assert not errors, errors
    kill("http.pid")
    browser.wait_for("#health", "^disconnected$")
    subprocess.check_call([os.environ["QFS"], "up", "--dir", cluster, "--http", browser.evaluate("location.host")])
    browser.wait_for("#health", "^ok$")


def main(driver, page, cluster):
    browser = Browser(driver)
    try:
        browser.call("/url", {"url": page})
        browser.wait_for("#health", "^ok$")
        browser.wait_for("#mounts", re.escape('<img/src=x/onerror=alert(1)><b>"&amp;'))
        browser.wait_for("#mounts", r"caf\?")
        assert browser.evaluate("document.querySelectorAll('#mounts td *').length") == 0
        browser.wait_for("#mounts", r"caf\?\s+write-back, soft")
        browser.wait_for("#upkeep", r"1\s+not needed \(unix socket\)\s+–\s+never\s+20\d\d-")
        subprocess.check_call([os.environ["QFS"], "scrub", "-C", cluster])
        browser.wait_for("#upkeep", r"UTC, no damage")
        secured = {"id": 7, "answered": True, "tls": "on", "tls_expires": 86400, "scrub_state": "running",
                   "scrub_percent": 40}
        cells = browser.evaluate("upkeepCells(arguments[0])", secured)
        assert cells == [7, "on", "1970-01-02 00:00 UTC", "never", "running, 40 %"], cells
        browser.wait_for("#copies", r"Setting: all \(3 copies\)\. The data survives the loss of 1 member")
        browser.wait_for("#disks", r"3\s+\S+/n3\s+ok")
        check_rates(browser)
        check_charts(browser, Path(cluster))
        check_warnings(browser, Path(cluster))
        check_failures(browser, Path(cluster))
    finally:
        browser.call("", method="DELETE")


if __name__ == "__main__":
    main(*sys.argv[1:])
