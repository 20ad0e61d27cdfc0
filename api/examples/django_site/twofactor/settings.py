"""Settings for a trial on your own machine. A real site needs HTTPS, secure cookies, and a limit on password guesses."""
import os
import secrets
from pathlib import Path

STRONGROOM_SOCKET = os.environ.get("STRONGROOM_SOCKET", "/run/strongroom-agent/agent.sock")
STRONGROOM_AUTHENTICATOR = {"issuer": "ACME"}  # apps show the issuer, which can't have a colon

SECRET_KEY = secrets.token_urlsafe()  # so a restart signs everybody out
ALLOWED_HOSTS = ["localhost", "127.0.0.1"]
ROOT_URLCONF = "twofactor.urls"
AUTH_USER_MODEL = "twofactor.User"
LOGIN_URL = "/sign-in"
USE_TZ = True

DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": Path(__file__).parent.parent / "db.sqlite3"}}
INSTALLED_APPS = ["django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions", "twofactor"]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.middleware.clickjacking.XFrameOptionsMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
    "twofactor.middleware.PermitMiddleware",  # must be last, because it calls the view
]
TEMPLATES = [{
    "BACKEND": "django.template.backends.django.DjangoTemplates",
    "APP_DIRS": True,
    "OPTIONS": {"context_processors": ["django.contrib.messages.context_processors.messages"]},
}]
