"""Signs a user in: the password, and then whatever Strongroom asks for. A step-up uses the same page for its code."""
from django.contrib import auth, messages
from django.contrib.auth.forms import AuthenticationForm
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render
from django.views.decorators.http import require_POST

from .factors import find_user, report_outcome, show_qr_code
from .models import User
from .strongroom import JSON, Problem, ask

WAITING_SECONDS = 600  # between the password and the code
COOKIE_SECONDS = 365 * 24 * 3600  # Strongroom ends a browser's trust sooner


def check_password(request: HttpRequest) -> HttpResponse:
    form = AuthenticationForm(request, request.POST or None)
    if not form.is_valid():
        return render(request, "form.html", {"title": "Sign in", "form": form})
    return begin_sign_in(request, form.get_user())


def begin_sign_in(request: HttpRequest, user: User) -> HttpResponse:
    """Has Strongroom decide about a user whose password is right."""
    auth.logout(request)
    body = {"mark": user.mark, "remembered": request.COOKIES.get(f"remembered-{user.id}", "")}
    try:
        answer = ask(request, user, "POST /sign-ins", body)
    except Problem as problem:
        if problem.name != "enrolment-needed":
            raise
        answer = problem.body
    if "permit" in answer:
        return welcome_user(request, user, answer)

    request.session["waiting_user"] = str(user.id)
    request.session.set_expiry(WAITING_SECONDS)
    if "enrolment" in answer:
        request.session["enrolment"] = answer["enrolment"]
        return show_qr_code(request, user)
    return ask_for_code(request, answer)


def ask_for_step_up(request: HttpRequest) -> HttpResponse:
    messages.info(request, "Confirm that it is you, and then try again.")
    return ask_for_code(request, ask(request, request.user, "POST /sign-ins", {"purpose": "change"}))


def ask_for_code(request: HttpRequest, sign_in: JSON) -> HttpResponse:
    request.session["sign_in"] = sign_in["id"]
    request.session["phones"] = sign_in["phones"]
    return redirect("/code")


def check_code(request: HttpRequest) -> HttpResponse:
    if "sign_in" not in request.session:
        return redirect("/")
    if request.method != "POST":
        return render(request, "code.html", {"user": request.user, "phones": request.session["phones"]})

    user = find_user(request)
    code, remember = request.POST.get("code", ""), "remember" in request.POST
    body = {"sign_in": request.session["sign_in"], "code": code, "remember": remember}
    answer = ask(request, user, "POST /verifications", body)
    if "permit" in answer:
        return welcome_user(request, user, answer)

    report_outcome(request, answer)
    return redirect("/" if answer["outcome"] == "ended" else "/code")


@require_POST
def send_sms(request: HttpRequest, phone: str) -> HttpResponse:
    if "sign_in" in request.session:
        body = {"sign_in": request.session["sign_in"], "phone": phone}
        report_outcome(request, ask(request, find_user(request), "POST /codes", body))
    return redirect("/code")


def welcome_user(request: HttpRequest, user: User, answer: JSON) -> HttpResponse:
    """Sends a signed-in user to the home page, with their browser's next cookie."""
    response = redirect("/")
    if "remembered" in answer:
        response.set_cookie(
            f"remembered-{user.id}", answer["remembered"],
            max_age=COOKIE_SECONDS, secure=request.is_secure(), httponly=True, samesite="Lax",
        )
    return response


@require_POST
def sign_out(request: HttpRequest) -> HttpResponse:
    auth.logout(request)
    return redirect("/sign-in")
