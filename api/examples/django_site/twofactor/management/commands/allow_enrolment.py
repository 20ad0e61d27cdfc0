"""The administrator's command for a user whose account Strongroom has lost, as after a restore."""
from argparse import ArgumentParser

from django.core.management.base import BaseCommand, CommandError

from ...models import User
from ...strongroom import Account


class Command(BaseCommand):
    help = "Let a user sign in with the password alone, and enrol again. Confirm who they are first."

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("username")

    def handle(self, username: str, **options: object) -> None:
        user = User.objects.filter(username=username).first()
        if user is None:
            raise CommandError(f"No user is named {username!r}.")
        if Account(str(user.id)).has_two_factor():
            raise CommandError(f"Strongroom still has the account of {username}. They can use a code or a backup code.")

        user.end_sessions()
        user.set_enrolled(False)
        self.stdout.write(f"{username} can sign in with the password alone. Have them enrol now.")
