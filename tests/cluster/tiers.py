"""Which tier of tools/test runs a server test on which server, according to the test's markers (see pytest.ini)."""
import re

from expect import PRELOAD, SERVERS, VERSION

TIERS = ("default", "ci", "release")
CI_SERVERS = ("8.0", "8.1", "9.1")
OPTIONAL_SERVER = "9.0"  # Debian does not have it.


def as_numbers(version):
    return tuple(map(int, version.split(".")))


PRESENT = [path.name for path in SERVERS.glob("*") if re.fullmatch(r"\d+\.\d+", path.name)]
# The fuzzers draw from these versions. A module that was built with a sanitizer can be loaded only by the selected one.
USABLE = [VERSION] if PRELOAD else sorted(PRESENT)
ALL_SERVERS = sorted({*CI_SERVERS, OPTIONAL_SERVER, *PRESENT}, key=as_numbers)
# Every test runs on this one. If 9.1 is missing, testing another server is better than skipping everything.
MAIN_SERVER = "9.1" if "9.1" in PRESENT else max(PRESENT, key=as_numbers, default="9.1")


def names(marker, version):
    return version in marker.args or version.partition(".")[0] in marker.args


def applies(test, version):
    return all(names(marker, version) for marker in test.iter_markers("versions"))


def lowest_tier(test, version):
    if test.get_closest_marker("release"):
        return "release"
    if version == MAIN_SERVER:
        return "default" if test.get_closest_marker("smoke") else "ci"
    if version in CI_SERVERS:
        instead = applies(test, version) and not applies(test, MAIN_SERVER)
        wanted = instead or any(names(marker, version) for marker in test.iter_markers("also_on"))
    else:  # CI also tries a server that is newer than the supported ones.
        newer = as_numbers(version) > as_numbers(MAIN_SERVER)
        wanted = newer and (test.get_closest_marker("smoke") or test.get_closest_marker("also_on"))
    return "ci" if wanted else "release"


def tiers_of(test, version):
    """Each tier includes the ones below it."""
    return TIERS[TIERS.index(lowest_tier(test, version)):]
