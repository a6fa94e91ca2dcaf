"""A task without code stands for a function of another program. To run it would ack that program's jobs."""

import ast
import inspect
import types
from collections.abc import Collection
from typing import Any

from .._flows.values import ON_FAILURE
from .arguments import ReturnCodec
from .task import Task


def stubs_among(tasks: Collection[Task[Any]], *, any_pass: bool = False) -> set[str]:
    """The names of such tasks. An app without any other task is a first sketch, and has none."""
    names = {task.name for task in tasks if not task.name.endswith(ON_FAILURE)}
    stubs = {task.name for task in tasks if task.name in names and _is_stub(task, any_pass)}
    return stubs if stubs != names else set()


def queues_of_stubs(tasks: Collection[Task[Any]], *, any_pass: bool = False) -> set[str]:
    """The queues that have only such tasks. With `any_pass`, each task with the body `pass` counts as one."""
    stubs = stubs_among(tasks, any_pass=any_pass)
    with_code = {task.queue for task in tasks if task.name.removesuffix(ON_FAILURE) not in stubs}
    return {task.queue for task in tasks} - with_code


def has_code(task: Task[Any]) -> bool:
    return not _is_stub(task, any_pass=True)


def _is_stub(task: Task[Any], any_pass: bool) -> bool:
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
    match definition.body[has_docstring:]:
        case [] | [ast.Expr(ast.Constant(types.EllipsisType()))]:
            return True
        case [ast.Raise(ast.Name(name) | ast.Call(ast.Name(name)))]:
            return name == "NotImplementedError"
        case [ast.Pass()]:
            # A ping has this body too. The task's own codec would keep an annotation whose class does not exist yet.
            return any_pass or not ReturnCodec(task.function).admits_none
    return False
