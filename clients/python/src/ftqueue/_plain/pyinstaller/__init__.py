"""What PyInstaller adds to a program that uses this package. It finds this folder by an entry point."""

from pathlib import Path


def hook_dirs() -> list[str]:
    return [str(Path(__file__).parent)]
