from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("twofactor", "0001_initial")]
    operations = [migrations.AddField("User", "is_enrolled", models.BooleanField(default=False))]
