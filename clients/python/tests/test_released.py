"""What released versions of this package left half done, and the names that the last one had."""

import inspect
import os
import shutil
from datetime import UTC, datetime
from pathlib import Path

import pytest
from released import old_shop
from released.old_shop import ID, Parcel, Size
from support import ROOT, TIMEOUT, running

import ftqueue
from ftqueue.testing import Cluster, redirect_apps

HERE = Path(__file__).with_name("released")
# The upgrade steps of the changelog.
REMOVED = ("App(defaults)", "App(strict)", "ForkError", "Policy(private_results)", "Policy.private_results", "Scoped")


class Released(Cluster):
    def __init__(self, source):
        super().__init__(len(list(source.glob("r[0-9]"))))
        self._source = source

    def _prepare_secrets(self):
        super()._prepare_secrets()
        (self.folder / "certs/cluster.key").write_text(bytes(range(32)).hex())

    def start(self, replica, *flags):
        shutil.copytree(self._source / f"r{replica}", self.folder / f"replica-{replica}", dirs_exist_ok=True)
        super().start(replica, "--cluster-name", "released", *flags)


def finish(folder, program):
    with (
        Released(folder) as cluster,
        running("-c", program, "finish", env=os.environ | cluster.environment) as process,
    ):
        assert process.communicate(timeout=TIMEOUT)[0] == "ok\n"
        assert process.returncode == 0


def test_a_flow_and_a_batch_of_0_5_0_finish():
    folder = ROOT / "tests/released/format-6"
    finish(folder, (folder / "flow.py").read_text())


def test_two_applications_of_0_6_0_finish_after_their_upgrade_step():
    folder = ROOT / "tests/released/format-7"
    finish(folder, (folder / "shop.py").read_text().replace(', defaults="0.6"', ""))


@pytest.fixture
def old():
    """A cluster with what `old_shop` has stored."""
    old_shop.ran.clear()
    old_shop.ended.clear()
    with Released(HERE) as cluster, redirect_apps(cluster.client(timeout=30)):
        yield cluster


def test_jobs_and_flows_that_were_stored_unchecked_finish(old):
    app = old_shop.build(upgraded=True)
    for item in app.client.list_items("default"):
        if item.key.startswith("flow:"):
            app.tasks[item.task].signal(item.key, "go")
    old.run(app)
    expected = {
        "number_for_a_time": 1_700_000_001,
        "text_for_a_uuid": str(ID).upper(),
        "dict_for_a_dataclass": 5,
        "list_for_a_set": 2,
        "typed_values": (ID, Parcel(5)),
        "tuple_for_a_later_child": 6,
        "step_after_the_upgrade": 7,
        "floats_for_decimals": 2.0,
        "folded_floats": 8.0,
        "children_that_a_send_refuses": 3,
        "skipped_child": 1,
        "unfit_argument": ("tomorrow", ID),
        "batch": (3, Size.BIG),
        "half_folded": 6,
        "plain": (ID, Size.BIG, {7: 2}),
        "ship": "tomorrow",
    }
    # Unlike `==`, this tells a number from a Decimal, and text from a StrEnum.
    assert {name: repr(it) for name, it in old_shop.ended.items()} == {name: repr(it) for name, it in expected.items()}
    assert old_shop.ran == ["step_after_the_upgrade"]
    assert not app.client.list_items("default") and not app.client.list_items("later")


@pytest.mark.skipif(datetime.now(UTC) > datetime(2028, 1, 8, tzinfo=UTC), reason="they have ended: record them again")
def test_kept_keys_and_results_still_count(old):
    tasks = old_shop.build(upgraded=True).tasks
    invoice, receipt = tasks["invoice"], tasks["receipt"]
    assert [invoice.send(1), invoice.send(2), receipt.send(1)] == [None] * 3
    assert invoice.result(key="invoice:1", timeout=0) == 1_700_000_000
    assert repr(receipt.result(key="receipt-1", timeout=0)) == repr((1, Size.BIG))
    # The upgrade step must keep the task's name in the key.
    assert invoice.using(key="1").send(1)


def test_an_app_that_gets_a_name_takes_over_its_schedule(old):
    app = old_shop.build(upgraded=True)
    [before] = app.client.list_schedules("default")
    old.run(app, queues=["invoices"])
    [after] = app.client.list_schedules("default")
    assert (after.name, after.next_time, after.item.key) == (before.name, before.next_time, "report")
    app._declared.schedules.clear()
    old.run(app, queues=["invoices"])
    assert not app.client.list_schedules("default")


def test_a_deploy_undoes_what_the_notes_of_an_earlier_one_name(old):
    app = old_shop.build_named("quarterly")
    assert app.client.get_queue("books").policy.max_leased == 3
    old.run(app)
    assert [it.name for it in app.client.list_schedules("books")] == ["quarterly"]
    assert app.client.get_queue("books").policy.max_leased == 0


def exists(name):
    """For `ftqueue.Class.member(parameter)`, or a part of that."""
    path, _, parameter = name.removesuffix(")").partition("(")
    found = ftqueue
    for part in path.split(".")[1:]:
        if not hasattr(found, part):
            return part in getattr(found, "__annotations__", ())
        found = getattr(found, part)
    return not parameter or parameter in inspect.signature(found).parameters


def test_the_names_and_parameters_of_0_6_0_stay_except_for_the_upgrade_steps():
    # The list was made from the package of commit 7c10ea0.
    names = (HERE / "names.txt").read_text().split()
    gone = [name.removeprefix("ftqueue.") for name in names if not exists(name)]
    assert [name for name in gone if not name.startswith(REMOVED)] == []
    assert set(REMOVED) <= set(gone)
