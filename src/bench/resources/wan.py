"""Connects network namespaces ("sites") by links with delay, jitter, packet loss and limited bandwidth.

It needs Linux, root and iproute2, but not netem: IP packets pass through TUN devices and this process, so the kernel's own TCP
sees the delay and the losses. Site S has the addresses 198.18.(FIRST + S).10 to .19. The initial namespace reaches each site
directly, without any delay. The program prints "ready", and removes everything when its standard input ends.
"""
import argparse
import collections
import fcntl
import os
import random
import select
import signal
import struct
import subprocess
import sys
import time

TUNSETIFF = 0x400454CA
IFF_TUN_WITHOUT_HEADER = 0x1001

# As between the regions of a cloud. With 1,500 bytes, this process would be the bottleneck.
MTU = 8500

# A link drops the packets that would wait longer than this for their turn.
QUEUE_SECONDS = 0.1


def ip(words):
    subprocess.run(["ip", *words.split()], check=True)


def create_site(subnet):
    """Returns the descriptor of the site's TUN device."""
    name, prefix = f"aitta-wan-{subnet}", f"198.18.{subnet}"
    tun = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH", f"aitta-t{subnet}".encode(), IFF_TUN_WITHOUT_HEADER))
    ip(f"link set aitta-t{subnet} netns {name} name wan")
    ip(f"link add aitta-v{subnet} type veth peer name lan netns {name}")
    ip(f"address add {prefix}.1/24 dev aitta-v{subnet}")
    ip(f"link set aitta-v{subnet} up")
    for host in range(10, 20):
        ip(f"-n {name} address add {prefix}.{host}/24 dev lan")
    for device in "lo", "lan", f"wan mtu {MTU} txqueuelen 10000":
        ip(f"-n {name} link set {device} up")
    ip(f"-n {name} route add 198.18.0.0/16 dev wan src {prefix}.10")
    return tun


class Link:
    """One direction between two sites. It keeps the packets in order."""

    def __init__(self, options, tun):
        self.options = options
        self.tun = tun
        self.packets = collections.deque()
        self.free_at = 0.0

    def send(self, packet, now):
        if self.free_at - now < QUEUE_SECONDS and random.random() * 100 >= self.options.loss:
            self.free_at = max(self.free_at, now) + len(packet) * 8 / (self.options.bandwidth * 1e6)
            round_trip_millis = self.options.round_trip + random.uniform(-1, 1) * self.options.jitter
            self.packets.append((self.free_at + round_trip_millis / 2000, packet))

    def deliver(self, now):
        while self.packets and self.packets[0][0] <= now:
            try:
                os.write(self.tun, self.packets.popleft()[1])
            except OSError:
                pass  # The site's device is down, so the packet is lost.


def receive(tun):
    """Yields a limited number of packets, so that one busy site does not delay the deliveries."""
    try:
        for _ in range(32):
            yield os.read(tun, MTU)
    except BlockingIOError:
        return


def relay(options, tuns):
    links = {(tun, subnet): Link(options, to) for tun in tuns.values() for subnet, to in tuns.items() if to != tun}
    while True:
        due = [link.packets[0][0] for link in links.values() if link.packets]
        timeout = max(0, min(due) - time.monotonic()) if due else None
        readable = select.select([sys.stdin, *tuns.values()], [], [], timeout)[0]
        if sys.stdin in readable:
            return
        now = time.monotonic()
        for tun in readable:
            for packet in receive(tun):
                # Byte 18 of an IPv4 packet is the third byte of its destination.
                link = links.get((tun, packet[18])) if packet[0] >> 4 == 4 else None
                if link:
                    link.send(packet, now)
        for link in links.values():
            link.deliver(now)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--first", type=int, required=True, help="the third byte of the first site's addresses")
    parser.add_argument("--sites", type=int, required=True)
    parser.add_argument("--round-trip", type=float, default=80, help="in milliseconds")
    parser.add_argument("--jitter", type=float, default=0, help="how much a round trip varies each way, in milliseconds")
    parser.add_argument("--loss", type=float, default=0, help="in percent of the packets")
    parser.add_argument("--bandwidth", type=float, default=1000, help="of each link and direction, in Mbit/s")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    created, tuns = [], {}
    try:
        for subnet in range(options.first, options.first + options.sites):
            ip(f"netns add aitta-wan-{subnet}")
            created.append(subnet)
            tuns[subnet] = create_site(subnet)
        print("ready", flush=True)
        relay(options, tuns)
    finally:
        for subnet in created:
            ip(f"netns delete aitta-wan-{subnet}")


if __name__ == "__main__":
    main()
