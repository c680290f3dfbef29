"""Creates the shop's tables, and the table that exactly_once needs."""

from django.db import migrations, models


class Migration(migrations.Migration):
    operations = (
        migrations.CreateModel(
            "Product",
            [
                ("name", models.CharField(primary_key=True, serialize=False, max_length=100)),
                ("stock", models.PositiveIntegerField()),
            ],
        ),
        migrations.CreateModel(
            "Order",
            [
                ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
                ("product", models.ForeignKey("shop.Product", models.PROTECT)),
                ("email", models.EmailField()),
                ("status", models.CharField(max_length=20, default="placed")),
            ],
        ),
        migrations.RunSQL(
            "CREATE TABLE flowfabric_writes "
            "(key text PRIMARY KEY, result text NOT NULL, created_at timestamptz NOT NULL DEFAULT now())",
            "DROP TABLE flowfabric_writes",
        ),
    )
