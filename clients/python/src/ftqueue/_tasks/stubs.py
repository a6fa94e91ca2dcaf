"""A task with the body `...` stands for a function of another program. To run it would ack that program's jobs."""

import ast
import inspect
from collections.abc import Collection
from typing import Any

from .._flows.values import ON_FAILURE
from .task import Task


def queues_of_stubs(tasks: Collection[Task[Any]]) -> set[str]:
    """The queues that have only such tasks. An app without any other task is a first sketch, and has none."""
    with_code: set[str] = set()
    for task in tasks:
        if task.queue not in with_code and not task.name.endswith(ON_FAILURE) and not _is_stub(task):
            with_code.add(task.queue)
    return {task.queue for task in tasks} - with_code if with_code else set()


def _is_stub(task: Task[Any]) -> bool:
    # Nobody sends to a subscriber, and a decorator can do the work itself.
    if task.topics or not inspect.isfunction(task.function) or hasattr(task.function, "__wrapped__"):
        return False
    try:
        source = inspect.getsource(task.function)
        block = ast.parse(f"if True:\n{source}" if source[0].isspace() else source).body[0]
    except (OSError, SyntaxError):
        return False
    definition = block.body[0] if isinstance(block, ast.If) else block
    if not isinstance(definition, ast.FunctionDef | ast.AsyncFunctionDef):
        return False
    has_docstring = ast.get_docstring(definition) is not None
    return [ast.unparse(each) for each in definition.body[has_docstring:]] == ["..."]
