"""Each file in tests/scenarios is one test case."""
import pathlib

import pytest

SCENARIOS = {path.stem: path for path in sorted((pathlib.Path(__file__).resolve().parents[1] / "scenarios").glob("*.txt"))}


@pytest.mark.parametrize("name", SCENARIOS)
def test_scenario(simulate, name):
    simulate("scenario", SCENARIOS[name])


@pytest.mark.parametrize("name", list(SCENARIOS)[::10])
def test_sampled_scenario(simulate, name):
    """CI runs these under AddressSanitizer, which would take too long for all scenarios."""
    simulate("scenario", SCENARIOS[name])


@pytest.mark.parametrize("name", [name for name, path in SCENARIOS.items() if "# red under:" in path.read_text()])
def test_scenario_fails_without_its_rules(simulate, name):
    """This needs the mutation build."""
    simulate("scenario", "--claims", SCENARIOS[name])
