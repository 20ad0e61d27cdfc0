"""Checks the permit for each request, and handles the problems that any view can get."""
from collections.abc import Callable

from django.contrib import auth, messages
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render
from django.utils.deprecation import MiddlewareMixin

from .signin import ask_for_step_up, sign_out
from .strongroom import JSON, Problem, ask

View = Callable[..., HttpResponse]


class PermitMiddleware(MiddlewareMixin):
    def process_view(self, request: HttpRequest, view: View, _: object, arguments: JSON) -> HttpResponse:
        try:
            response = run_view(request, view, arguments)
        except Problem as problem:
            messages.error(request, str(problem))
            return render(request, "base.html", status=problem.status)

        response["Cache-Control"] = "no-store"  # some pages show a seed or backup codes
        return response


def run_view(request: HttpRequest, view: View, arguments: JSON) -> HttpResponse:
    try:
        if request.user.is_authenticated and view is not sign_out:  # signing out works during an outage too
            ask(request, request.user, "POST /permit-checks", {"permit": request.session["permit"]})
        return view(request, **arguments)
    except Problem as problem:
        if problem.name == "step-up":
            return ask_for_step_up(request)
        if problem.name in ("permit-ended", "password-needed"):
            auth.logout(request)
            return redirect("/sign-in")
        raise
