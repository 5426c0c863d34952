"""The parts of the test suite, in the order in which they run, and the tiers that include them."""
import dataclasses

TIERS = ("default", "ci", "release")


@dataclasses.dataclass(frozen=True)
class Part:
    name: str
    tier: str | None  # the lowest tier that includes it
    description: str
    labels: str  # a regular expression for the labels of its ctest entries
    targets: tuple[str, ...] = ()
    preset: str = "release"
    servers: bool = False  # It runs real servers, which mostly wait, so more tests run at once than there are processors.
    only_computes: bool = False  # No delay can make it fail, so it may run at the lowest priority beside the servers.
    setup: str | None = None  # the tier whose programs tools/setup must install for it, if that is not its own


PARTS = (
    Part("unit", "default", "unit tests, the fuzzers' corpus and the C interface", "unit|host", ("label_unit", "label_host")),
    Part("simulator", "default", "scenarios and fixed seeds", "scenarios|property", ("label_scenarios", "label_property")),
    Part("house", "default", "formatting, layering, links in the manual, and these tools", "house|tools"),
    Part("servers", "default", "real servers; each tier runs more of these tests", "cluster", ("label_cluster",), servers=True),
    Part("lint", "ci", "clang-tidy, flake8 and mypy on new code; alert rules; benchmarks compile", "lint", ("all",)),
    Part("model", "ci", "the Promela models", "model"),
    Part("seeds", "ci", "more fixed seeds, in several kinds of simulated cluster", "seeds", ("simulate",), only_computes=True),
    Part("mutations", "ci", "checks that the tests notice a missing safety rule", "mutations", ("label_mutations",),
         "mutation"),
    Part("asan-sample", "ci", "a sample of the unit tests and scenarios, and a failover, under ASan and UBSan",
         "sample|failover", ("label_sample", "label_failover"), "asan"),
    Part("tsan", "ci", "the runtime's unit tests and a failover under TSan", "threads|failover",
         ("label_threads", "label_failover"), "tsan"),
    Part("asan", "release", "all unit tests and scenarios, and a failover, under ASan and UBSan", "unit|scenarios|failover",
         ("label_unit", "label_scenarios", "label_failover"), "asan", setup="ci"),
    Part("fresh-seeds", "release", "random seeds, in several kinds of simulated cluster", "fresh", ("simulate",)),
    Part("dependencies", "release", "checks in the object files which folders use which", "dependencies",
         ("vswim_core", "vswim_module"), "objects"),
    Part("separate", "release", "unit tests, with each file compiled separately", "unit", ("all",), "separate"),
    Part("asan-servers", "release", "every server test under ASan", "cluster", ("label_cluster",), "asan", servers=True),
    Part("compat", "release", "client libraries and Valkey's own test suites", "compat", ("valkey_swim",)),
    Part("platforms", "release", "the packages on systemd, Docker and Kubernetes", "platforms",
         ("valkey_swim", "valkey-swim-keeper")),
    Part("fuzz", "release", "libFuzzer on every parser", "libfuzzer"),
    Part("tidy", None, "clang-tidy on all of src/, old code included", "tidy"),
)
