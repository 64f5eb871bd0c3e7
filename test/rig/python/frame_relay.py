"""Relays Ethernet frames between two interfaces with a delay, for kernels without netem. Arguments: milliseconds, interface, interface."""
import collections
import select
import socket
import sys
import time

# From linux/if_ether.h, linux/if_packet.h and asm/socket.h.
ETH_P_ALL = 3
SOL_PACKET = 263
PACKET_VNET_HDR = 15
SO_RCVBUFFORCE = 33


def attach(interface):
    end = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    # A veth leaves checksums and segmentation undone. This header carries that state along with the frame.
    end.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
    end.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
    end.bind((interface, ETH_P_ALL))
    return end


delay = float(sys.argv[1]) / 1000
left, right = map(attach, sys.argv[2:])
waiting = collections.deque()
print("ready", flush=True)
while True:
    timeout = max(0, waiting[0][0] - time.monotonic()) if waiting else None
    for source in select.select([left, right], [], [], timeout)[0]:
        frame, (_, _, direction, *_) = source.recvfrom(1 << 17)
        if direction != socket.PACKET_OUTGOING:
            waiting.append((time.monotonic() + delay, right if source is left else left, frame))
    while waiting and waiting[0][0] <= time.monotonic():
        _, target, frame = waiting.popleft()
        target.send(frame)
