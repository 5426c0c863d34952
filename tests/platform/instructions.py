"""The commands that the files in contrib give in their opening comments."""
import re

from expect import ROOT


def commands_in(path):
    """Returns one script for each indented block of the comment."""
    blocks = re.findall(r"(?:^#   .*\n)+", (ROOT / path).read_text(), re.M)
    return [re.sub(r"^#   (sudo )?", "", block, flags=re.M) for block in blocks]
