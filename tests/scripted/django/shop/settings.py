import os

SECRET_KEY = "only for tests"
ALLOWED_HOSTS = ["testserver", "127.0.0.1"]
ROOT_URLCONF = "shop.urls"
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["ftqueue.django", "ftqueue.django.outbox", "shop"]
FTQUEUE_APP = "shop.queue.app"
TASKS = {
    "default": {"BACKEND": "ftqueue.django.backend.Backend", "QUEUES": ["default", "mail"]},
    "at_once": {"BACKEND": "ftqueue.django.backend.Backend", "OPTIONS": {"on_commit": False, "time_limit": 0.2}},
    "kept": {"BACKEND": "ftqueue.django.backend.Backend", "OPTIONS": {"keep_result": 600}},
    "dummy": {"BACKEND": "django.tasks.backends.dummy.DummyBackend"},
}
# PGPORT has the port. Connections that last for ever and are never checked are the hardest case for a worker.
_DATABASE = {
    "ENGINE": "django.db.backends.postgresql",
    "HOST": "127.0.0.1",
    "NAME": "postgres",
    "USER": "shop",
    "CONN_MAX_AGE": None,
    "CONN_HEALTH_CHECKS": "SHOP_HEALTH_CHECKS" in os.environ,
}
DATABASES = {"default": _DATABASE, "other": dict(_DATABASE)}
