"""FTQueue in a Django project. Add `ftqueue.django` to INSTALLED_APPS.

It needs Django 5.2 or later. `ftqueue.django.backend`, the backend for `django.tasks`, needs Django 6.
"""

from ._commit import send_on_commit
from ._project import get_app

__all__ = ["get_app", "send_on_commit"]
