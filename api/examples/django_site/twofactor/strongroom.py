"""Calls Strongroom through the agent's Unix socket, and keeps what its answers give."""
import http.client
import json
import socket
from typing import Any

from django.conf import settings
from django.contrib import auth
from django.contrib.sessions.backends.db import SessionStore
from django.http import HttpRequest

from .models import User

JSON = dict[str, Any]

NO_ANSWER = {"type": "unavailable", "status": 503, "title": "We can't check your sign-in now. Try again in a moment."}


class Problem(Exception):
    """Strongroom has refused the request, or hasn't answered. The name, such as "step-up", says why."""

    def __init__(self, body: JSON) -> None:
        super().__init__(body["title"])
        self.name: str = body["type"].removeprefix("urn:strongroom:problem:")
        self.status: int = body["status"]
        self.body = body


def ask(request: HttpRequest, user: User, operation: str, body: JSON | None = None) -> JSON:
    """Sends a user's own request, such as "POST /sign-ins". Only a permit in its answer signs them in."""
    headers = {"Request-Source": request.META["REMOTE_ADDR"]}
    if request.user == user:
        headers["Step-Up"] = request.session["permit"]
    else:
        headers["Password-Verified"] = "true"
        if "enrolment" in request.session:
            headers["Step-Up"] = request.session["enrolment"]
    answer = call(user, operation, body, headers)

    if "permit" in answer:
        if request.user != user:
            request.session = SessionStore()  # the old one stays until it expires, for a second click
            auth.login(request, user)
        request.session["permit"] = answer["permit"]
    return answer


def call(user: User, operation: str, body: JSON | None = None, headers: dict[str, str] | None = None) -> JSON:
    """Sends a request about a user, and stores their next mark. Administrators call it directly, without a permit."""
    method, _, path = operation.partition(" ")
    try:
        status, answer = send_request(method, f"/v1/accounts/{user.id}{path}", body, headers or {})
    except (OSError, http.client.HTTPException) as error:
        raise Problem(NO_ANSWER) from error
    if status >= 400:
        raise Problem(NO_ANSWER if "effect" in answer else answer)

    if "mark" in answer:
        user.mark = answer["mark"]
        user.save(update_fields=["mark"])
    return answer


def read_account(user: User) -> JSON:
    """Returns the user's account, which is empty if they have none."""
    try:
        return call(user, "GET")
    except Problem as problem:
        if problem.name != "not-found":
            raise
        return {}


def send_request(method: str, path: str, body: JSON | None, headers: dict[str, str]) -> tuple[int, JSON]:
    text = None if body is None else json.dumps(body)
    agent = http.client.HTTPConnection("agent")
    with socket.socket(socket.AF_UNIX) as agent.sock:
        agent.sock.settimeout(20)
        agent.sock.connect(settings.STRONGROOM_SOCKET)
        agent.request(method, path, text, headers | {"Content-Type": "application/json"})
        response = agent.getresponse()
        return response.status, json.loads(response.read() or "{}")
