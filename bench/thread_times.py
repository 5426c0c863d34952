"""What the kernel has counted of the threads of some processes: their CPU time, and how often they went to sleep."""
import collections
import dataclasses
import os
import pathlib


@dataclasses.dataclass
class Spent:
    seconds: float = 0
    sleeps: int = 0


ByThread = collections.defaultdict[str, Spent]  # by name; those of one name are counted together


def so_far(processes: list[int]) -> ByThread:
    spent = ByThread(Spent)
    for process in processes:
        for task in pathlib.Path(f"/proc/{process}/task").iterdir():
            name = "main" if task.name == str(process) else (task / "comm").read_text().strip()
            status = dict(line.split(":", 1) for line in (task / "status").read_text().splitlines())
            spent[name].seconds += int((task / "schedstat").read_text().split()[0]) / 1e9
            spent[name].sleeps += int(status["voluntary_ctxt_switches"])
    return spent


def stolen_s() -> float:
    """So long a virtual machine's processors have waited for their host. Where that grows, the machine is not quiet."""
    return int(pathlib.Path("/proc/stat").read_text().split()[8]) / os.sysconf("SC_CLK_TCK")


def since(before: ByThread, processes: list[int]) -> dict[str, Spent]:
    now = so_far(processes)
    return {name: Spent(one.seconds - before[name].seconds, one.sleeps - before[name].sleeps) for name, one in now.items()}
