"""The option --module, by which a benchmark compares builds with each other and with the native cluster in one run."""
import argparse
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from expect import MODULE  # noqa: E402


def named(files: list[str] | None, options: argparse.ArgumentParser) -> dict[str, pathlib.Path | None]:
    """{"native": None, name: file}. Several are named after their folders; none means the one that the tests take."""
    paths = [pathlib.Path(file) for file in files or [MODULE]]
    names: dict[str, pathlib.Path | None] = {"native": None}
    for path in paths:
        if not path.is_file():
            options.error(f"--module: no file {str(path)!r}")
        name = path.resolve().parent.name if len(paths) > 1 else "module"
        if name in names:
            options.error(f"--module: two builds in folders named {name!r}")
        names[name] = path.resolve()
    return names
