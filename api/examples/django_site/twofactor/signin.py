"""Signs a user in: the password, and then a code or a remembered browser. A step-up uses the same page for its code."""
import logging
import secrets
import time
from collections.abc import Callable
from datetime import datetime
from functools import wraps

from django.contrib import auth, messages
from django.contrib.auth.forms import AuthenticationForm
from django.core import signing
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_POST

from .models import User
from .refusals import report_outcome
from .strongroom import JSON, Account, Problem, is_signed_in

SIGN_IN_COOKIE = "sign-in"
SIGN_IN_SECONDS = 600
STEP_UP_SECONDS = 300

logger = logging.getLogger(__name__)


def check_password(request: HttpRequest) -> HttpResponse:
    form = AuthenticationForm(request, request.POST or None)
    if not form.is_valid():
        return render(request, "form.html", {"title": "Sign in", "form": form})

    auth.logout(request)
    user = form.get_user()
    account = Account(str(user.id))
    verdict = account.read().get("verdict")  # with an unknown one, a second factor is needed
    if verdict == "refuse":
        messages.error(request, "This account can't sign in. Ask for help.")
        return redirect("/sign-in")
    if verdict == "password_is_enough":
        return sign_in_without_factor(request, user)
    if verdict == "second_factor_needed" and not user.is_enrolled:  # the answer to their first code may have been lost
        user.set_enrolled(True)

    body = {"purpose": "browser"}
    browser, _, token = request.COOKIES.get(f"browser-{account.user_id}", "").partition(":")
    if len(browser) == 32 and 0 < len(token) <= 256:  # a damaged cookie must not stop the sign-in
        body |= {"browser": browser, "browser_token": token}
    sign_in = account.call("POST", "/sign-ins", body)
    if is_signed_in(sign_in):
        return open_session(request, account, sign_in, browser)
    return ask_for_code(request, account, sign_in)


def sign_in_without_factor(request: HttpRequest, user: User) -> HttpResponse:
    """Lets a user in of whom Strongroom knows no second factor, unless the site knows that they have enrolled."""
    if user.is_enrolled:
        logger.error(
            "%s has enrolled, but Strongroom knows no second factor. Check the agent's cluster and tenant. "
            "If a restore has lost the account, run ./manage.py allow_enrolment.", user.username,
        )
        messages.error(request, "We can't find your second factor. Ask for help.")
        return redirect("/sign-in")

    auth.login(request, user)
    return redirect("/")


def ask_for_step_up(request: HttpRequest, account: Account) -> HttpResponse:
    messages.info(request, "Confirm that it is you, and then try again.")
    return ask_for_code(request, account, account.call("POST", "/sign-ins", {"purpose": "change"}))


def store_step_up(request: HttpRequest, sign_in_id: str) -> None:
    """Keeps the sign-in that the user has just finished, because it allows changes."""
    request.session["step_up"] = sign_in_id
    request.session["step_up_time"] = time.time()


def has_fresh_step_up(request: HttpRequest) -> bool:
    """Says whether the session has just finished a sign-in with the purpose "change"."""
    age = time.time() - request.session.get("step_up_time", 0)
    return bool(age < STEP_UP_SECONDS and request.session["proof"]["purpose"] == "change")


def ask_for_code(request: HttpRequest, account: Account, sign_in: JSON) -> HttpResponse:
    """Keeps the sign-in in a signed cookie, so that the browser can't choose another one.

    The session won't do: the first request of a double click replaces it, and the browser discards that response.
    """
    if sign_in["state"] != "open":
        messages.error(request, "This account can't sign in. Ask for help.")
        return redirect("/sign-in")

    waiting = sign_in | {"user_id": account.user_id, "new_browser": secrets.token_hex(16)}
    response = redirect("/code")
    response.set_cookie(
        SIGN_IN_COOKIE, signing.dumps(waiting, salt=SIGN_IN_COOKIE),
        secure=request.is_secure(), httponly=True, samesite="Lax",
    )
    return response


def read_sign_in(request: HttpRequest) -> JSON | None:
    """Returns the sign-in that waits for a code, or None if its cookie is missing, forged or too old."""
    cookie = request.COOKIES.get(SIGN_IN_COOKIE, "")
    try:
        return dict(signing.loads(cookie, salt=SIGN_IN_COOKIE, max_age=SIGN_IN_SECONDS))
    except signing.BadSignature:
        return None


def check_code(request: HttpRequest) -> HttpResponse:
    sign_in = read_sign_in(request)
    if sign_in is None:
        return redirect("/")
    if request.method != "POST":
        return render(request, "code.html", sign_in)

    account = Account(sign_in["user_id"], is_password_verified=sign_in["purpose"] == "browser")  # not in a step-up
    browser = sign_in["new_browser"]
    field = "backup_code" if request.POST.get("backup_code") else "code"
    body = {"sign_in": sign_in["id"], field: request.POST.get(field, "")}
    if "remember" in request.POST:
        body["trust"] = {"browser": browser}
    answer = account.check_code("/verifications", body)
    if not is_signed_in(answer):
        report_outcome(request, answer)
        return redirect("/" if answer["outcome"] == "ended" else "/code")

    store_step_up(request, sign_in["id"])
    return open_session(request, account, answer, browser)


@require_POST
def send_text(request: HttpRequest, phone: str) -> HttpResponse:
    if sign_in := read_sign_in(request):
        body = {"sign_in": sign_in["id"], "phone": phone}
        report_outcome(request, Account(sign_in["user_id"]).call("POST", "/codes", body))
    return redirect("/code")


def open_session(request: HttpRequest, account: Account, answer: JSON, browser: str) -> HttpResponse:
    """Lets the user in. A remembered browser gets a new token each time, and must not send the old one again."""
    user = get_object_or_404(User, id=account.user_id)
    user.set_enrolled(True)
    auth.login(request, user)
    request.session["proof"] = answer["proof"]

    response = redirect("/")
    response.delete_cookie(SIGN_IN_COOKIE)
    issued = answer.get("issued", {})
    if "browser_token" in issued:
        response.set_cookie(
            f"browser-{account.user_id}", f"{browser}:{issued['browser_token']}",
            expires=datetime.fromisoformat(issued["expires_at"]),
            secure=request.is_secure(), httponly=True, samesite="Lax",
        )
    return response


@require_POST
def sign_out(request: HttpRequest) -> HttpResponse:
    auth.logout(request)
    response = redirect("/sign-in")
    response.delete_cookie(SIGN_IN_COOKIE)
    return response


def is_session_valid(user: User, account: Account, proof: JSON | None) -> bool:
    """Says whether a session goes on. A suspension ends it, and so does an enrolment or the removal of its factor."""
    state = account.read()
    if proof is None:
        return state.get("verdict") == "password_is_enough" and not user.is_enrolled
    if state.get("verdict") == "refuse":
        return False

    valid = [(credential["id"], credential.get("generation")) for credential in state["credentials"]]
    return (proof["credential"], proof["generation"]) in valid


def require_account(view: Callable[..., HttpResponse]) -> Callable[..., HttpResponse]:
    """Gives a view the account of the signed-in user, and asks for a code if Strongroom wants a fresh one."""

    @wraps(view)
    def guarded_view(request: HttpRequest, **arguments: str) -> HttpResponse:
        if not request.user.is_authenticated:
            return redirect("/sign-in")
        account = Account(str(request.user.id), request.session.get("step_up", ""))
        if not is_session_valid(request.user, account, request.session.get("proof")):
            auth.logout(request)
            return redirect("/sign-in")

        try:
            response = view(request, account, **arguments)
        except Problem as problem:
            if problem.name != "step-up":
                raise
            return ask_for_step_up(request, account)

        response["Cache-Control"] = "no-store"  # some pages show a seed or backup codes
        return response

    return guarded_view
