"""What an administrator does for a user. These requests have no Step-Up."""
import secrets
from argparse import ArgumentParser

from django.core.management.base import BaseCommand, CommandError

from ...models import User
from ...strongroom import Problem, call


class Command(BaseCommand):
    help = "Act for a user. Except for a suspension, confirm who they are first."

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("action", choices=["suspend", "resume", "reset-password", "turn-off", "clear-mark"])
        parser.add_argument("username")

    def handle(self, action: str, username: str, **options: object) -> str:
        try:
            return run_action(action, User.objects.get(username=username))
        except (User.DoesNotExist, Problem) as error:
            raise CommandError(f"{username}: {error}") from error


def run_action(action: str, user: User) -> str:
    match action:
        case "suspend" | "resume":
            answer = call(user, "PUT /suspension", {"suspended": action == "suspend", "mark": user.mark})
        case "turn-off":  # for a user who has lost every factor
            answer = call(user, "DELETE /two-factor", headers={"Without-Owner": "true"})
        case "reset-password":
            return reset_password(user)
        case _:  # after the problem behind-mark
            User.objects.filter(id=user.id).update(mark="")
            return "done"

    if "retry_at" in answer:
        return f"{answer['outcome']}: ask again at {answer['retry_at']}"
    return str(answer["outcome"])


def reset_password(user: User) -> str:
    """Returns a new password. A reset by email makes the same two calls, and doesn't sign the user in either."""
    call(user, "POST /password-changes", {})
    call(user, "DELETE /sessions/all")

    password = secrets.token_urlsafe()
    user.set_password(password)
    user.save(update_fields=["password"])
    return password
