import os

FOLDER = os.environ["SHOP_FOLDER"]
INSTALLED_APPS = ["shop", "flowfabric.django"]
TIME_ZONE = "Asia/Tokyo"

if PORT := os.environ.get("POSTGRES_PORT"):
    DATABASE = {"ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1", "PORT": PORT, "USER": "app"}
    DATABASES = {"default": {**DATABASE, "NAME": "postgres"}}
    STORE = f"postgres://app@127.0.0.1:{PORT}/postgres"
else:
    DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": f"{FOLDER}/shop.db"}}
    STORE = f"{FOLDER}/runs.db"
DATABASES["other"] = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}

TASKS = {
    "default": {
        "BACKEND": "flowfabric.django.FlowFabricBackend",
        "QUEUES": ["default", "ordered", "crashing", "idle"],
        "OPTIONS": {
            "STORE": STORE,
            "TASK_DEFAULTS": {"backoff": ["1ms"]},
            "TASK_OPTIONS": {
                "shop.tasks.fail": {"retries": 2},
                "shop.tasks.book": {"retries": 1},
                "shop.tasks.hang": {"timeout": "200ms"},
                "shop.tasks.process_id": {"isolation": "process"},
                "shop.elsewhere.listed": {"retention": "30d"},
            },
        },
    }
}
