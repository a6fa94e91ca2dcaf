"""The project's `App`."""

import functools

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.utils.module_loading import import_string

from .. import App


def get_app() -> App:
    """The app at the dotted path in the setting FTQUEUE_APP. Without that, one that the FTQUEUE_* variables configure.

    Raises:
        ImproperlyConfigured: The setting names something else.
    """
    if not (path := getattr(settings, "FTQUEUE_APP", None)):
        return _default_app()
    try:
        app = import_string(path)
    except ImportError as error:
        raise ImproperlyConfigured(f"cannot import FTQUEUE_APP {path!r}: {error}") from error
    if not isinstance(app, App):
        raise ImproperlyConfigured(f"FTQUEUE_APP {path!r} is not an ftqueue.App")
    return app


@functools.cache
def _default_app() -> App:
    return App()
