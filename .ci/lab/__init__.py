"""Clusters for the checks in `.ci/checks`, in namespaces or in virtual machines. See docs/testing.md.

    with Lab(3) as lab:
        lab.up("property stonith-enabled=false")
        lab.kill(3)
        lab.until(lambda: lab.online() == ["n1", "n2"], 60, "n3 has left")

Node i is called n<i>. The network between the nodes has no route to anything else. Everything here needs root.
"""
from .booted import Booted
from .debian import Lab12, Lab13
from .guests import Guests
from .host import Failure, needs
from .machines import Machines
from .namespaces import Lab
from .runner import group
from .settings import binary, packages, stack
from .systemd import Systemd

__all__ = [
    "Booted", "Failure", "Guests", "Lab", "Lab12", "Lab13", "Machines", "Systemd",
    "binary", "group", "needs", "packages", "stack",
]
