"""An option of the wrong type is named, with what it takes."""

import pytest

import ftqueue


def mail(job):
    pass


@pytest.mark.parametrize(
    ("name", "value", "message"),
    [
        ("max_attempts", "3", "max_attempts takes an int, not '3'"),
        ("time_limit", "30s", "time_limit takes seconds or a timedelta, not '30s'"),
        ("keep_result", "1d", "keep_result takes seconds"),
        ("key", 5, "key takes a str"),
        ("retries", 3, "no option 'retries', only .*max_attempts"),
    ],
)
def test_of_a_task(name, value, message):
    with pytest.raises((TypeError, ValueError), match=message):
        ftqueue.App().task(mail, **{name: value})


@pytest.mark.parametrize(
    ("name", "value", "kind"),
    [
        ("delay", "5m", ValueError),
        ("priority", "3", TypeError),
        ("due_time", "2030-01-01", TypeError),
        ("group", 5, TypeError),
        ("headers", {"user": 7}, TypeError),
    ],
)
def test_of_a_send_and_an_event(ftqueue_fake, name, value, kind):
    app = ftqueue.App()
    with pytest.raises(kind, match=f"{name} takes"):
        app.task(mail).using(**{name: value}).send()
    with pytest.raises(kind, match=f"{name} takes"):
        app.publish("topic", **{name: value})


def test_what_has_worked_still_does(ftqueue_fake):
    task = ftqueue.App().task(mail, time_limit="30", max_attempts=3.0)
    assert task.using(priority=3, delay="30", key=None).send()
