"""An Ethernet switch for guests, on Unix datagram sockets. The last byte of a MAC address is the guest's number."""
import socket
import struct
import threading
from contextlib import suppress
from pathlib import Path


class Switch:
    def __init__(self, path: Path, nodes: range, cut: set[int]) -> None:
        self.path, self.nodes, self.cut = path, nodes, cut
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.bind(str(path))
        # A guest that does not read must not block the others.
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack("ll", 0, 200_000))
        threading.Thread(target=self._forward, daemon=True).start()

    def port(self, i: int) -> str:
        """The socket on which a guest receives."""
        return f"{self.path}.{i}"

    def close(self) -> None:
        self._socket.shutdown(socket.SHUT_RDWR)

    def _forward(self) -> None:
        with self._socket:
            while frame := self._socket.recv(65536):
                multicast, receiver, sender = frame[0] & 1, frame[5], frame[11]
                for i in self.nodes:
                    if i != sender and (multicast or i == receiver) and not self.cut & {i, sender}:
                        with suppress(OSError):
                            self._socket.sendto(frame, self.port(i))
