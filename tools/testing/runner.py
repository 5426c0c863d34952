"""Sets up, builds and runs the parts that the command line of tools/test selects."""
import concurrent.futures
import contextlib
import fcntl
import functools
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import time
import typing

import outcomes
from command_line import RERUN, Request, parse, rerun_arguments
from outcomes import Outcome
from parts import Part

BUILD = pathlib.Path("build").absolute()
PROCESSORS = len(os.sched_getaffinity(0))
STARTED = time.monotonic()
NICE = ["nice", "-n", "19"]


def announce(text: str) -> None:
    minutes, seconds = divmod(int(time.monotonic() - STARTED), 60)
    print(f"\n== [{minutes}:{seconds:02}] {text}")


@functools.cache
def configure(preset: str) -> bool:
    done = subprocess.run(["cmake", "--preset", preset, "-DVSWIM_TESTS=ON"], capture_output=True, text=True)
    if done.returncode:
        print(done.stdout + done.stderr)
    return done.returncode == 0


def build(preset: str, targets: typing.Sequence[str], background: bool = False) -> bool:
    """A build in the background has the lowest priority and is silent. Its errors appear when the part builds again."""
    command = [*(NICE if background else []), "cmake", "--build", str(BUILD / preset), "--target", *targets, "--", "-k", "20"]
    return configure(preset) and (not targets or subprocess.run(command, capture_output=background).returncode == 0)


def ctest(part: Part, request: Request) -> list[str]:
    jobs = min(2 * PROCESSORS, 8) if part.servers and part.preset == "release" else PROCESSORS
    command = ["ctest", "--test-dir", str(BUILD / part.preset), f"-j{jobs}", "--output-on-failure", "--no-label-summary"]
    tier = ["-L", f"^{request.server_tier(part)}_tier$"] if part.servers else []
    return [*command, "-L", f"^({part.labels})$", *tier, *request.ctest_options]


def selected_parts(request: Request) -> list[Part]:
    """Leaves out the parts in which the options of ctest select nothing, so that they are not built."""
    if not request.ctest_options:
        return request.parts
    listed = {preset for preset in {part.preset for part in request.parts} if build(preset, ["server_test_entries"])}

    def is_empty(part: Part) -> bool:
        return b"Total Tests: 0" in subprocess.run([*ctest(part, request), "-N"], capture_output=True).stdout

    return [part for part in request.parts if part.preset not in listed or not is_empty(part)]


def run_tests(part: Part, request: Request, background: bool = False) -> list[Outcome]:
    """Tests in the background have the lowest priority, and their output appears when they have finished."""
    report = BUILD / part.preset / "results" / f"ctest-{part.name}.xml"
    report.parent.mkdir(exist_ok=True)
    environment = os.environ | {"VSWIM_TIER": request.server_tier(part)}
    command = [*(NICE if background else []), *ctest(part, request), "--output-junit", str(report)]
    done = subprocess.run(command, env=environment, capture_output=background, text=True, errors="replace")
    if background:
        print(done.stdout + done.stderr)
    status = done.returncode
    found = outcomes.of_ctest(report) if report.exists() else []
    if status and all(outcome.status != "failed" for outcome in found):
        found.append(Outcome("ctest", "failed", f"exit status {status}"))
    if not found and not request.ctest_options:
        found.append(Outcome("ctest", "failed", "this part has no tests"))
    return found


def run_parts(request: Request) -> typing.Iterator[Outcome]:
    parts = selected_parts(request)
    ahead: list[concurrent.futures.Future[bool]] = []
    early: dict[Part, concurrent.futures.Future[list[Outcome]]] = {}
    for preset in {part.preset for part in parts}:
        shutil.rmtree(BUILD / preset / "results", ignore_errors=True)
    with concurrent.futures.ThreadPoolExecutor(max_workers=1) as background:
        for index, part in enumerate(parts):
            announce(f"{part.name}: {part.description}")
            if part.preset != "release":
                concurrent.futures.wait(ahead)
            if not build(part.preset, part.targets):
                yield Outcome(f"{part.name}: the build", "failed")
                if part.preset == "release":
                    return
                continue
            if part.servers and not ahead and not early:  # The servers leave time on the processors for the later parts.
                later = [other for other in parts[index:] if other.preset not in ("release", part.preset)]
                ahead = [background.submit(build, other.preset, other.targets, background=True) for other in later]
                ready = [other for other in parts[index:] if other.only_computes and build(other.preset, other.targets)]
                early = {other: background.submit(run_tests, other, request, background=True) for other in ready}
            found = early[part].result() if part in early else run_tests(part, request)
            announce(f"{part.name} has finished ({outcomes.counts(found)})")
            yield from (outcome._replace(name=f"{part.name}: {outcome.name}") for outcome in found)


def remember_failures(request: Request, found: list[Outcome]) -> None:
    """The record that ctest keeps would cover only the last part."""
    if request.repeats_some:
        return
    RERUN.unlink(missing_ok=True)
    if failed := [outcome.name for outcome in found if outcome.status == "failed"]:
        record = {"arguments": rerun_arguments(request, failed), "reach": request.reach, "seed": request.seed}
        RERUN.write_text(json.dumps(record))


def run(request: Request) -> list[Outcome]:
    if request.setup:
        announce("setup")
        if subprocess.run(["tools/setup", "--for", request.setup]).returncode:
            return [Outcome("tools/setup", "failed")]
    BUILD.mkdir(exist_ok=True)
    with open(BUILD / "test.lock", "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            announce("waiting for another tools/test that runs in this folder")
            fcntl.flock(lock, fcntl.LOCK_EX)
        found = list(run_parts(request))
    if request.only_lists():
        return found
    if not found:
        return [Outcome(" ".join(request.ctest_options), "failed", "no test matches")]
    if request.tier != "default":
        found = outcomes.reject_undeclared_skips(found)
    remember_failures(request, found)
    return found


def descendants(pid: int) -> list[int]:
    children = []
    for listing in pathlib.Path(f"/proc/{pid}/task").glob("*/children"):
        with contextlib.suppress(OSError):
            children += [int(word) for word in listing.read_text().split()]
    return [process for child in children for process in (child, *descendants(child))]


def end_with_children(number: int, _frame: object) -> None:
    """Builds and tests must not go on after the lock on the folder is released."""
    for pid in descendants(os.getpid()):
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.kill(pid, number)
    signal.signal(number, signal.SIG_DFL)
    os.kill(os.getpid(), number)


def main() -> int:
    signal.signal(signal.SIGTERM, end_with_children)
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Ctrl-C reaches every child too, and must not wait for queued builds.
    request = parse(sys.argv[1:], in_ci=os.environ.get("CI") == "true")
    os.environ.update(
        LC_ALL="C.UTF-8", ASAN_OPTIONS="detect_leaks=1", UBSAN_OPTIONS="print_stacktrace=1", TSAN_OPTIONS="halt_on_error=1"
    )
    os.environ["PATH"] += ":/usr/sbin"
    is_fresh = request.tier == "release" or any(part.name == "fresh-seeds" for part in request.parts)
    os.environ.setdefault("VSWIM_SEED", str(request.seed if is_fresh else 1))
    try:
        found = run(request)
    except OSError as problem:
        found = [Outcome("tools/test", "failed", str(problem))]
    announce("summary")
    print(outcomes.summary(found))
    return int(any(outcome.status == "failed" for outcome in found))


if __name__ == "__main__":
    sys.exit(main())
