"""docs/kubernetes.md works when it is pasted from top to bottom: every command succeeds, and prints what the page shows."""
import re

from expect import ROOT, check
from pods import Pods, delete_namespace

END = "-- end of block --"


def test_pasted(kubernetes):
    blocks = re.findall(r"^```sh\n(.*?)^```\n(?:\n```text\n(.*?)^```)?", (ROOT / "docs/kubernetes.md").read_text(), re.M | re.S)
    script = "".join(f"{commands}echo {END}\n" for commands, _ in blocks)
    try:
        outputs = kubernetes.run(f"cd /opt/valkey-swim\n{script}", limit_s=3600).split(END)
    finally:
        Pods(kubernetes, "valkey").print_diagnosis()
        delete_namespace(kubernetes, "valkey")
    for (commands, promised), output in zip(blocks, outputs):
        print(commands, output, sep="")
        for line in promised.splitlines():
            pattern = ".*".join(map(re.escape, line.split("...")))
            check(re.search(f"^{pattern}$", output, re.M), f"{line!r} is missing from the output of\n{commands}")
