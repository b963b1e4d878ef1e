"""Frames of the cluster bus, written independently of the server's encoder."""

import struct

PING, PONG, MEET, FAIL, PUBLISH, VOTE_REQUEST, VOTE, UPDATE, MANUAL_FAILOVER, MODULE = range(10)
HEADER = struct.Struct(">4sIHHHHQQQ40s2048s40s46sH30xHHHBB2x")


def frame(kind, body=b"", *, sender=b"b" * 40, gossip=0, extensions=0, length=None, ip=b"", slots=b"", epoch=0):
    length = HEADER.size + len(body) if length is None else length
    return HEADER.pack(b"RCmb", length, 1, 0, kind, gossip, epoch, epoch, 0, sender, slots, b"", ip, extensions, 0, 0, 1, 0, 4) + body


def extension(kind, data):
    return struct.pack(">IH2x", 8 + len(data), kind) + data
