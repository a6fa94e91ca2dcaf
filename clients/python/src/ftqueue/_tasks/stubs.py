"""A task with the body `...` stands for a function of another program. To run it would ack that program's jobs."""

import ast
import inspect
import textwrap
from collections.abc import Collection
from typing import Any

from .task import Task


def queues_of_stubs(tasks: Collection[Task[Any]]) -> set[str]:
    """The queues that have only such tasks. An app without any other task is a first sketch, and has none."""
    with_code: set[str] = set()
    for task in tasks:
        if task.queue not in with_code and not _is_stub(task):
            with_code.add(task.queue)
    return {task.queue for task in tasks} - with_code if with_code else set()


def _is_stub(task: Task[Any]) -> bool:
    # A decorator can do the work itself.
    if not inspect.isfunction(task.function) or hasattr(task.function, "__wrapped__"):
        return False
    try:
        definition = ast.parse(textwrap.dedent(inspect.getsource(task.function))).body[0]
    except (OSError, SyntaxError):
        return False
    if not isinstance(definition, ast.FunctionDef | ast.AsyncFunctionDef):
        return False
    has_docstring = ast.get_docstring(definition) is not None
    return [ast.unparse(each) for each in definition.body[has_docstring:]] == ["..."]
