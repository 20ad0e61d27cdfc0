"""Adds and removes second factors: an authenticator app, backup codes, and a number for SMS."""
from django.conf import settings
from django.contrib import messages
from django.contrib.auth.decorators import login_required
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_POST

from .models import User
from .strongroom import JSON, ask, read_account

OUTCOMES = {
    "done": "Done.",
    "sent": "The SMS is on its way.",
    "wrong": "The code is wrong, or was used before.",
    "ended": "That took too long, or was denied. Start again.",
    "locked": "Too many codes were wrong. A backup code still works.",
    "too_soon": "That isn't possible yet.",
    "limit": "No more SMS messages can be sent now.",
}


@login_required
def list_factors(request: HttpRequest) -> HttpResponse:
    return render(request, "home.html", {"user": request.user, "account": read_account(request.user)})


@require_POST
@login_required
def add_app(request: HttpRequest) -> HttpResponse:
    return show_qr_code(request, request.user)


def show_qr_code(request: HttpRequest, user: User) -> HttpResponse:
    body = {"name": user.username, "authenticator": settings.STRONGROOM_AUTHENTICATOR}
    answer = ask(request, user, "POST /credentials", body)
    request.session["app"] = answer["issued"]["credential"]
    return render(request, "app.html", answer["issued"])


@require_POST
def confirm_app(request: HttpRequest) -> HttpResponse:
    """Checks the app's first code. If the user had to enrol before they could sign in, that code signs them in."""
    if "app" not in request.session:
        return redirect("/")

    body = {"code": request.POST.get("code", "")}
    answer = ask(request, find_user(request), f"POST /credentials/{request.session['app']}/confirmations", body)
    if "permit" not in answer:
        report_outcome(request, answer)
        return render(request, "app.html")
    return issue_backup_codes(request)


@require_POST
@login_required
def issue_backup_codes(request: HttpRequest) -> HttpResponse:
    answer = ask(request, request.user, "POST /credentials", {"backup_codes": True})
    return render(request, "backup-codes.html", answer["issued"])


@require_POST
@login_required
def add_number(request: HttpRequest) -> HttpResponse:
    phone = {"number": request.POST.get("number", ""), "channel": "text"}
    return make_change(request, "POST /credentials", {"phone": phone})


@require_POST
@login_required
def confirm_number(request: HttpRequest, credential: str) -> HttpResponse:
    return make_change(request, f"POST /credentials/{credential}/confirmations", {"code": request.POST.get("code", "")})


@require_POST
@login_required
def remove_credential(request: HttpRequest, credential: str) -> HttpResponse:
    return make_change(request, f"DELETE /credentials/{credential}")


@require_POST
@login_required
def turn_off_two_factor(request: HttpRequest) -> HttpResponse:
    return make_change(request, "DELETE /two-factor")


def make_change(request: HttpRequest, operation: str, body: JSON | None = None) -> HttpResponse:
    report_outcome(request, ask(request, request.user, operation, body))
    return redirect("/")


def report_outcome(request: HttpRequest, answer: JSON) -> None:
    """Puts an answer's outcome on the next page. The status 200 alone doesn't say that anything was done."""
    messages.info(request, OUTCOMES.get(answer["outcome"], "That was refused."))
    if "retry_at" in answer and answer["outcome"] != "sent":
        messages.info(request, f"Try again at {answer['retry_at']}.")


def find_user(request: HttpRequest) -> User:
    """Returns the user who is signed in, or else the one who has given their password and owes a code."""
    user: User = request.user
    if not user.is_authenticated:
        user = get_object_or_404(User, id=request.session["waiting_user"])
    return user
