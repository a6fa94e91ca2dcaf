from django.db import migrations, models
from django.db.models.functions import Now


class Migration(migrations.Migration):
    initial = True
    operations = (
        migrations.CreateModel(
            name="Row",
            fields=[
                ("id", models.BigAutoField(primary_key=True, serialize=False)),
                ("created_at", models.DateTimeField(db_default=Now())),
                ("target", models.CharField(max_length=106)),
                ("item", models.BinaryField()),
                ("event_group", models.CharField(max_length=32, null=True)),
                ("request_id", models.CharField(max_length=32, null=True)),
                ("batch", models.CharField(max_length=32, null=True)),
                ("refusals", models.IntegerField(default=0)),
                ("dead", models.BooleanField(default=False)),
                ("error", models.TextField(default="")),
            ],
            options={
                "db_table": "ftqueue_outbox",
                "indexes": [
                    models.Index(name="ftqueue_outbox_target", fields=["dead", "target", "id"]),
                    models.Index(name="ftqueue_outbox_group", fields=["event_group", "id"]),
                    models.Index(name="ftqueue_outbox_batch", fields=["batch"]),
                ],
            },
        ),
    )
