"""Turns the reports of ctest, pytest and Catch2 into one outcome for each test case."""
import collections
import pathlib
import re
import typing
from xml.etree import ElementTree

DECLARED = "declared: "  # how the reason for a skip begins if a marker declares it (tests/cluster/conftest.py)
REASON_LENGTH = 400  # of a failure, in the summary


class Outcome(typing.NamedTuple):
    name: str
    status: str  # passed, failed or skipped
    reason: str = ""


def of_pytest(entry: str, report: pathlib.Path) -> typing.Iterator[Outcome]:
    for case in ElementTree.parse(report).iter("testcase"):
        name, skipped = f"{entry}::{case.get('name')}", case.find("skipped")
        if failures := case.findall("failure") + case.findall("error"):
            yield Outcome(name, "failed", " ".join(failures[0].get("message", "").split())[:REASON_LENGTH])
        elif skipped is not None:
            yield Outcome(name, "skipped", skipped.get("message", ""))
        elif case.get("name"):  # An interrupted test leaves an empty element.
            yield Outcome(name, "passed")


def of_catch(entry: str, report: pathlib.Path) -> typing.Iterator[Outcome]:
    for status, name in re.findall(r"^:test-result: (\w+) (.*)", report.read_text(), re.M):
        yield Outcome(f"{entry}::{name}", {"PASS": "passed", "SKIP": "skipped"}.get(status, "failed"))


def of_entry(entry: ElementTree.Element, results: pathlib.Path) -> list[Outcome]:
    """An entry without a report of its own is one test case. One that crashes has failed, whatever its report says."""
    name = entry.attrib["name"]
    if entry.find("skipped[@message='SKIP_RETURN_CODE=77']") is not None:
        return [Outcome(name, "skipped", entry.findtext("system-out", "").strip().rpartition("\n")[2])]
    cases = [Outcome(name, "passed")] if entry.get("status") == "run" else []
    for report, read in ((results / f"{name}.xml", of_pytest), (results / f"{name}.trs", of_catch)):
        if report.exists():
            cases = list(read(name, report))
    if not cases or (entry.get("status") != "run" and all(case.status != "failed" for case in cases)):
        cases.append(Outcome(name, "failed"))
    return cases


def of_ctest(report: pathlib.Path) -> list[Outcome]:
    """The reports of the entries are in the same folder as that of ctest."""
    return [case for entry in ElementTree.parse(report).iter("testcase") for case in of_entry(entry, report.parent)]


def reject_undeclared_skips(outcomes: list[Outcome]) -> list[Outcome]:
    return [
        Outcome(name, "failed", f"undeclared skip: {reason}")
        if status == "skipped" and not reason.startswith(DECLARED) else Outcome(name, status, reason)
        for name, status, reason in outcomes
    ]


def counts(outcomes: list[Outcome]) -> str:
    counted = collections.Counter(outcome.status for outcome in outcomes)
    return ", ".join(f"{counted[status]} {status}" for status in ("passed", "failed", "skipped"))


def summary(outcomes: list[Outcome]) -> str:
    lines = [
        f"{status.upper()} {name}" + (f" ({reason})" if reason else "")
        for wanted in ("skipped", "failed") for name, status, reason in outcomes if status == wanted
    ]
    return "\n".join([*lines, counts(outcomes)])
