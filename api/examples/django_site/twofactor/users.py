"""Registers, renames and deletes users, and changes their passwords."""
from django.contrib import auth
from django.contrib.auth.decorators import login_required
from django.contrib.auth.forms import PasswordChangeForm, UserCreationForm
from django.forms import modelform_factory
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render
from django.views.decorators.http import require_POST

from .factors import make_change, report_outcome
from .models import User
from .signin import begin_sign_in, sign_out
from .strongroom import ask, read_account

RegistrationForm = modelform_factory(User, UserCreationForm, fields=["username"])
NameForm = modelform_factory(User, fields=["username"])


def register_user(request: HttpRequest) -> HttpResponse:
    form = RegistrationForm(request.POST or None)
    if not form.is_valid():
        return render(request, "form.html", {"title": "Register", "form": form})
    return begin_sign_in(request, form.save())


@login_required
def rename_user(request: HttpRequest) -> HttpResponse:
    """Changes the username. Strongroom needn't be told, because it knows the user by their id."""
    form = NameForm(request.POST or None, instance=request.user)
    if not form.is_valid():
        return render(request, "form.html", {"title": "Rename", "form": form})

    form.save()
    return redirect("/")


@login_required
def change_password(request: HttpRequest) -> HttpResponse:
    """Changes the password. Strongroom is told first, so that nothing that began with the old one goes on."""
    form = PasswordChangeForm(request.user, request.POST or None)
    if not form.is_valid():
        return render(request, "form.html", {"title": "Change password", "form": form})

    ask(request, request.user, "POST /password-changes", {})
    auth.update_session_auth_hash(request, form.save())
    return redirect("/")


@require_POST
@login_required
def sign_out_everywhere(request: HttpRequest) -> HttpResponse:
    return make_change(request, "DELETE /sessions/all")


@require_POST
@login_required
def delete_user(request: HttpRequest) -> HttpResponse:
    if read_account(request.user):
        answer = ask(request, request.user, "DELETE")
        if answer["outcome"] != "done":
            report_outcome(request, answer)
            return redirect("/")

    request.user.delete()
    return sign_out(request)
