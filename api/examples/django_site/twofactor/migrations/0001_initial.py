import uuid

from django.core.validators import validate_slug
from django.db import migrations, models


class Migration(migrations.Migration):
    initial = True
    operations = [
        migrations.CreateModel("User", [
            ("id", models.UUIDField(primary_key=True, default=uuid.uuid4, serialize=False)),
            ("username", models.CharField(max_length=64, unique=True, validators=[validate_slug])),
            ("mark", models.CharField(max_length=64, default="")),
            ("password", models.CharField("password", max_length=128)),
            ("last_login", models.DateTimeField("last login", blank=True, null=True)),
        ]),
    ]
