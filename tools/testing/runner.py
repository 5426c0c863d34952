"""Sets up, builds and runs the parts that the command line of tools/test selects."""
import concurrent.futures
import fcntl
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import time
import typing

import outcomes
from command_line import Request, parse
from outcomes import Outcome
from parts import Part

BUILD = pathlib.Path("build").absolute()
PROCESSORS = len(os.sched_getaffinity(0))
STARTED = time.monotonic()


def announce(text: str) -> None:
    minutes, seconds = divmod(int(time.monotonic() - STARTED), 60)
    print(f"\n== [{minutes}:{seconds:02}] {text}")


def build(preset: str, targets: typing.Sequence[str], background: bool = False) -> bool:
    """A build in the background has the lowest priority and is silent. Its errors appear when the part builds again."""
    nice = ["nice", "-n", "19"] if background else []
    configured = subprocess.run([*nice, "cmake", "--preset", preset, "-DVSWIM_TESTS=ON"], capture_output=True, text=True)
    if configured.returncode and not background:
        print(configured.stdout + configured.stderr)
    if configured.returncode or not targets:
        return configured.returncode == 0
    command = [*nice, "cmake", "--build", str(BUILD / preset), "--target", *targets, "--", "-k", "20"]
    return subprocess.run(command, capture_output=background).returncode == 0


def run_tests(part: Part, request: Request) -> list[Outcome]:
    results = BUILD / part.preset / "results"
    shutil.rmtree(results, ignore_errors=True)
    results.mkdir()
    report = results / "ctest.xml"
    jobs = min(2 * PROCESSORS, 8) if part.servers and part.preset == "release" else PROCESSORS
    command = ["ctest", "--test-dir", str(results.parent), f"-j{jobs}", "--output-on-failure", "--no-label-summary"]
    command += ["--output-junit", str(report), "-L", f"^({part.labels})$", *request.ctest_options]
    tier = request.server_tier(part)
    if part.servers:
        command += ["-L", f"^{tier}_tier$"]
    status = subprocess.run(command, env=os.environ | {"VSWIM_TIER": tier}).returncode
    found = outcomes.of_ctest(report) if report.exists() else []
    if status and all(outcome.status != "failed" for outcome in found):
        found.append(Outcome("ctest", "failed", f"exit status {status}"))
    if not found and not request.ctest_options:
        found.append(Outcome("ctest", "failed", "this part has no tests"))
    return found


def run_parts(request: Request) -> typing.Iterator[Outcome]:
    ahead: list[concurrent.futures.Future[bool]] = []
    with concurrent.futures.ThreadPoolExecutor(max_workers=1) as background:
        for index, part in enumerate(request.parts):
            announce(f"{part.name}: {part.description}")
            if part.preset != "release":
                concurrent.futures.wait(ahead)
            if not build(part.preset, part.targets):
                yield Outcome(f"{part.name}: the build", "failed")
                if part.preset == "release":
                    return
                continue
            if part.servers and not ahead:  # The servers leave time on the processors for the builds of the later parts.
                later = [other for other in request.parts[index:] if other.preset not in ("release", part.preset)]
                ahead = [background.submit(build, other.preset, other.targets, background=True) for other in later]
            found = run_tests(part, request)
            announce(f"{part.name} has finished ({outcomes.counts(found)})")
            yield from (outcome._replace(name=f"{part.name}: {outcome.name}") for outcome in found)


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
    if not found and not request.only_lists():
        return [Outcome(" ".join(request.ctest_options), "failed", "no test matches")]
    return found if request.tier == "default" else outcomes.reject_undeclared_skips(found)


def main() -> int:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Ctrl-C reaches every child too, and must not wait for queued builds.
    request = parse(sys.argv[1:], in_ci=os.environ.get("CI") == "true")
    os.environ.update(
        LC_ALL="C.UTF-8", ASAN_OPTIONS="detect_leaks=1", UBSAN_OPTIONS="print_stacktrace=1", TSAN_OPTIONS="halt_on_error=1"
    )
    os.environ["PATH"] += ":/usr/sbin"
    if request.tier != "release":
        os.environ.setdefault("VSWIM_SEED", "1")
    try:
        found = run(request)
    except OSError as problem:
        found = [Outcome("tools/test", "failed", str(problem))]
    announce("summary")
    print(outcomes.summary(found))
    return int(any(outcome.status == "failed" for outcome in found))


if __name__ == "__main__":
    sys.exit(main())
