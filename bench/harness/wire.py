"""`wire.py DEVICE MILLISECONDS` returns each packet to a TUN device after a delay. Not every kernel has netem."""
import collections
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
PACKET_BYTES = 2048


def serve(name: str, seconds: float) -> None:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    packets: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        now = time.monotonic()
        while packets and packets[0][0] <= now:
            os.write(device, packets.popleft()[1])
        if select.select([device], [], [], packets[0][0] - now if packets else None)[0]:
            packets.append((time.monotonic() + seconds, os.read(device, PACKET_BYTES)))


if __name__ == "__main__":
    serve(sys.argv[1], float(sys.argv[2]) / 1000)
