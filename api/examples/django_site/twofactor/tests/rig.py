"""What the tests run with: `strongroom dev`, a browser, and an authenticator app."""
import copy
import json
import os
import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from io import StringIO
from pathlib import Path
from unittest.mock import patch
from urllib.parse import parse_qs, urlsplit

from django.core.management import call_command
from django.test import Client, TestCase, override_settings

from ..strongroom import JSON, send_request
from .specification import send_specified_request

PASSWORD = "correct horse"
WELCOME, CODE_PAGE, PASSWORD_PAGE, WRONG = "Welcome, ann", "Enter your code", "<h1>Sign in", "The code is wrong"
QR_PAGE, BACKUP_CODES_PAGE = "Set up your app", "Print your backup codes"
DAY = 24 * 3600


@override_settings(PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"])  # for speed
class SiteTest(TestCase):
    """Runs the site against a real node."""

    flags: list[str] = []
    server: JSON

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.server = cls.enterClassContext(run_strongroom(*cls.flags))
        cls.enterClassContext(patch("twofactor.strongroom.send_request", send_specified_request))


@contextmanager
def run_strongroom(*flags: str) -> Iterator[JSON]:
    """Starts a temporary node with an agent, and points the site at it."""
    command = [os.environ.get("STRONGROOM_BINARY", "strongroom"), "dev", "--output", "json", *flags]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout
            server = json.loads(process.stdout.readline())  # the line comes when it is ready
            authenticator = {"issuer": "ACME", "type": "hotp"}  # a counter gives the next code without a wait
            with override_settings(STRONGROOM_SOCKET=server["socket"], STRONGROOM_AUTHENTICATOR=authenticator):
                yield server
        finally:
            process.terminate()


def run_support(action: str, name: str = "ann") -> str:
    """Runs an administrator's command, and returns its output."""
    return str(call_command("support", action, name, stdout=StringIO()))


def advance_clock(seconds: int) -> None:
    """Lets time pass for the node."""
    status, answer = send_request("POST", "/dev/clock", {"advance_seconds": seconds}, {})
    assert status == 200, answer


def read_sms_code(server: JSON) -> str:
    """Returns the code in the newest SMS."""
    messages = [json.loads(line) for line in Path(server["messages"]).read_bytes().splitlines()]
    codes: list[str] = [message["data"]["parts"]["code"] for message in messages if message["type"] == "code.send"]
    return codes[-1]


class App:
    """An authenticator app that has scanned a QR code."""

    def __init__(self, uri: str) -> None:
        self.seed = parse_qs(urlsplit(uri).query)["secret"][0]
        self.counter = 0

    def make_code(self) -> str:
        code = subprocess.check_output(["oathtool", "--base32", f"--counter={self.counter}", self.seed], text=True)
        self.counter += 1
        return code.strip()


class Browser:
    """Keeps cookies, and the page that it shows."""

    def __init__(self) -> None:
        self.client = Client()
        self.page = ""

    def get(self, path: str) -> "Browser":
        self.page = self.client.get(path, follow=True).content.decode()
        return self

    def post(self, path: str, **fields: str) -> "Browser":
        self.page = self.client.post(path, fields, follow=True).content.decode()
        return self

    def copy_cookies(self) -> "Browser":
        """Returns another browser that has this one's cookies."""
        other = Browser()
        other.client.cookies = copy.deepcopy(self.client.cookies)
        return other

    def double_click(self, path: str, **fields: str) -> "Browser":
        """Sends a form twice. A browser discards the first response, with its cookies."""
        self.copy_cookies().client.post(path, fields)
        return self.post(path, **fields)

    def find_text(self, pattern: str) -> str:
        found = re.search(pattern, self.page)
        assert found, f"{pattern!r} isn't on this page:\n{self.page}"
        return found[0]

    def expect(self, text: str) -> "Browser":
        self.find_text(re.escape(text))
        return self

    def submit(self, prefix: str, **fields: str) -> "Browser":
        """Sends the page's form whose address is the prefix and an id."""
        return self.post(self.find_text(rf'(?<=action="){prefix}\w+'), **fields)

    def register(self, name: str = "ann") -> "Browser":
        return self.post("/register", username=name, password1=PASSWORD, password2=PASSWORD)

    def enter_password(self, name: str = "ann") -> "Browser":
        return self.post("/sign-in", username=name, password=PASSWORD)

    def change_password(self) -> "Browser":
        return self.post("/password", old_password=PASSWORD, new_password1="staple", new_password2="staple")

    def scan_qr_code(self) -> App:
        return App(self.find_text(r'otpauth:[^"]+').replace("&amp;", "&"))

    def enrol_app(self) -> App:
        app = self.post("/app").scan_qr_code()
        self.post("/first-code", code=app.make_code()).expect(BACKUP_CODES_PAGE)
        return app

    def remove_first(self, kind: str) -> "Browser":
        """Clicks Remove beside the oldest credential of a kind."""
        row = self.get("/").find_text(rf'(?s)\n  {kind} .*?/remove/\w+')
        return self.post(row[row.index("/remove/"):])

    def read_backup_codes(self) -> list[str]:
        return self.find_text(r"(?<=<pre>)[^<]+").split()
