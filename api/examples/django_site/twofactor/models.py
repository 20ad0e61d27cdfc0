"""The site's users. Their second factors are in Strongroom."""
import uuid

from django.contrib.auth.base_user import AbstractBaseUser, BaseUserManager
from django.core.validators import validate_slug
from django.db import models


class User(AbstractBaseUser):
    # The id names the user's account in Strongroom. Unlike the username, it never changes and is never used again.
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    username = models.CharField(max_length=64, unique=True, validators=[validate_slug])
    mark = models.CharField(max_length=64, default="")  # the newest that Strongroom has sent

    USERNAME_FIELD = "username"
    objects = BaseUserManager()
