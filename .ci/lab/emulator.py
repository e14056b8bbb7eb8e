"""One QEMU process, and the serial ports to the command server and the fence agent inside it."""
import itertools
import json
import queue
import re
import socket
import subprocess
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from .host import Result
from .switch import Switch

NO_ANSWER = (255, "", "the guest does not answer")


def hardware(i: int, base: Path, switches: list[Switch]) -> list[str]:
    """QEMU's arguments for guest i. Its disks and its console are files in the working directory."""
    # On a busy machine a guest cannot calibrate its clock, so it is told the frequency.
    khz = int(float(re.findall(r"bogomips\s*: (.*)", Path("/proc/cpuinfo").read_text())[0]) * 500)
    kernel = (f"console=ttyS0 loglevel=6 systemd.hostname=n{i} net.ifnames=0 mitigations=off nokaslr norandmaps "
              f"no_timer_check tsc=reliable tsc_early_khz={khz} cryptomgr.notests init_on_alloc=0 audit=0 "
              "systemd.show_status=no systemd.default_timeout_start_sec=300")
    devices = f"""-accel tcg -m 768 -nodefaults -display none -device i6300esb -device virtio-rng -device virtio-serial
        -chardev file,id=console,path=console{i},append=on -serial chardev:console
        -drive if=none,id=a,cache=unsafe,file=root{i} -device virtio-blk,drive=a
        -drive if=none,id=b,cache=unsafe,format=raw,file=disk{i} -device virtio-blk,drive=b
        -drive if=none,id=c,cache=unsafe,format=raw,file=shared -device virtio-blk,drive=c,share-rw=on""".split()
    for link, switch in enumerate(switches):
        ends = f"local.type=unix,local.path={switch.port(i)},remote.type=unix,remote.path={switch.path}"
        devices += ["-netdev", f"dgram,id=net{link},{ends}",
                    "-device", f"virtio-net,netdev=net{link},mac=52:54:00:00:{link:02x}:{i:02x},romfile="]
    return ["-kernel", f"{base}/kernel", "-initrd", f"{base}/initrd", "-append", kernel, *devices]


class Emulator:
    def __init__(self, command: list[str], folder: Path, fence: Callable[[str, str], None]) -> None:
        """Powers a guest on. Its fence agent calls `fence` with an action and a node's name."""
        self._waiting: dict[int, queue.Queue[tuple[int, str, str]]] = {}
        self._numbers = itertools.count()
        self._shell, its_shell = socket.socketpair()
        power, its_power = socket.socketpair()
        with its_shell, its_power:
            ports = {"shell": its_shell.fileno(), "power": its_power.fileno()}
            for name, descriptor in ports.items():
                command = [*command, "-chardev", f"socket,id={name},fd={descriptor}",
                           "-device", f"virtserialport,chardev={name},name={name}"]
            self.process = subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, start_new_session=True,
                                            pass_fds=list(ports.values()))
        threading.Thread(target=self._read_answers, daemon=True).start()
        threading.Thread(target=self._serve_fence_agent, args=(power, fence), daemon=True).start()

    def run(self, line: str, text: str, seconds: int) -> Result:
        number = next(self._numbers)
        answer = self._waiting[number] = queue.Queue()
        try:
            self._shell.sendall(json.dumps([number, line, text, seconds]).encode() + b"\n")
            return Result(line, *answer.get(timeout=seconds + 5))
        except (OSError, queue.Empty):
            return Result(line, *NO_ANSWER)

    def _read_answers(self) -> None:
        with suppress(ConnectionError), self._shell, self._shell.makefile() as lines:
            for line in lines:
                with suppress(ValueError):  # cut short by a reset
                    number, status, stdout, stderr = json.loads(line)
                    self._waiting.pop(number).put((status, stdout, stderr))
        for answer in list(self._waiting.values()):
            answer.put(NO_ANSWER)

    @staticmethod
    def _serve_fence_agent(port: socket.socket, fence: Callable[[str, str], None]) -> None:
        with suppress(ConnectionError), port, port.makefile() as lines:
            for line in lines:
                fence(*line.split())
                port.sendall(b"done\n")
