"""Runs a worker: python -m ftqueue shop:app --concurrency 20"""

import argparse
import importlib
import logging
import sys

from . import App, Error


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m ftqueue", description="Run the tasks of an ftqueue.App.")
    parser.add_argument("app", metavar="MODULE[:NAME]", help="where the app is; NAME is `app` by default")
    parser.add_argument("--concurrency", type=int, default=8, metavar="N", help="how many jobs run at once (8)")
    parser.add_argument("--queues", metavar="A,B", help="only these queues, earlier ones first (all, in turns)")
    parser.add_argument("--lease", type=float, metavar="SECONDS", help="how soon another worker takes over")
    parser.add_argument("--name", help="how operators see this worker (host:pid)")
    parser.add_argument("--until-empty", action="store_true", help="exit once no job runs and no item is ready")
    declaring = parser.add_mutually_exclusive_group()
    declaring.add_argument("--no-declare", action="store_true", help="do not store settings and schedules")
    declaring.add_argument(
        "--declare", action="store_true", help="only store settings and schedules, and delete outdated schedules"
    )
    arguments = parser.parse_args()

    module, _, name = arguments.app.partition(":")
    app = getattr(importlib.import_module(module), name or "app", None)
    if not isinstance(app, App):
        parser.error(f"{module} has no ftqueue.App named {name or 'app'}")
    # After the import, so that the app's own logging settings win.
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    try:
        if arguments.declare:
            app.declare(prune=True)
        else:
            app.run(
                concurrency=arguments.concurrency,
                queues=arguments.queues.split(",") if arguments.queues else None,
                lease=arguments.lease,
                name=arguments.name,
                until_empty=arguments.until_empty,
                declare=not arguments.no_declare,
            )
    except (Error, ValueError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
