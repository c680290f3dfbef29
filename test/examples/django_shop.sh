#!/bin/sh
# The tests that examples/django-shop comes with, and one order with a real worker.
set -eu
if [ "${1:-}" != --with-database ]; then
  sh "$SOURCE_DIR/test/examples/install.sh" django-shop
  exec "$SOURCE_DIR/test/servers/serve" DATABASE_URL=postgres -- sh "$0" --with-database
fi
PATH=$PWD/venv/bin:$PATH
cd "$SOURCE_DIR/examples/django-shop"
pytest -q -p no:cacheprovider -p flowfabric.pytest_plugin # pytest finds the plugin itself if the SDK is installed

export DJANGO_SETTINGS_MODULE=shop.settings
python -m flowfabric work shop.tasks:app &
worker=$!
trap 'kill "$worker"; wait' EXIT
python -m django shell --command '
from django.core.management import call_command
from django.test import Client
from servers import until
from shop.models import Product
from shop.tasks import fulfill

call_command("migrate", verbosity=0)
call_command("makemigrations", check=True)
Product.objects.create(name="tea", stock=5)
Client(SERVER_NAME="localhost").post("/", {"product": "tea", "email": "ann@example.com"})
until(Product.objects.filter(stock=4).exists)
fulfill.find("order-1").result(120)'
