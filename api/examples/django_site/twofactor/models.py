"""The site's users. Their second factors are in Strongroom."""
import uuid

from django.contrib.auth.base_user import AbstractBaseUser, BaseUserManager
from django.core.validators import validate_slug
from django.db import models


class User(AbstractBaseUser):
    # The id names the user's account in Strongroom. Unlike the username, it never changes and is never used again.
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    username = models.CharField(max_length=64, unique=True, validators=[validate_slug])
    session_generation = models.PositiveIntegerField(default=0)  # raising it ends all sessions
    is_enrolled = models.BooleanField(default=False)  # if so, the password is never enough, whatever Strongroom says

    USERNAME_FIELD = "username"
    objects = BaseUserManager()

    def get_session_auth_hash(self) -> str:
        return f"{self.session_generation}:{super().get_session_auth_hash()}"

    def set_enrolled(self, is_enrolled: bool) -> None:
        self.is_enrolled = is_enrolled
        self.save(update_fields=["is_enrolled"])

    def end_sessions(self) -> None:
        self.session_generation += 1
        self.save(update_fields=["session_generation"])
