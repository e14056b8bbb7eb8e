#!/usr/bin/env python3
"""A client of Corosync's five libraries, for .ci/beneath. It runs on a machine with a ring member, and prints what the member answers.

    libraries.py answers        calls every function, with right and wrong arguments. Two daemons that behave alike print the same
    libraries.py join GROUP     prints the result of connecting, or else of joining
    libraries.py unruly         clients that cut their files short and then never read, while another one counts its messages
"""
import ctypes, glob, hashlib, os, select, struct, sys, time
from ctypes import CFUNCTYPE, byref, c_char_p, c_int, c_size_t, c_uint32 as u32, c_uint64 as u64, c_void_p as ptr, create_string_buffer as room

OK, TRY_AGAIN, ALL = 1, 6, 2


class Connection:
    """A handle of one library. Its functions are methods, and events are kept in `heard`."""

    def __init__(self, library, prefix):
        self.library, self.prefix, self.handle, self.heard, self.kept = ctypes.CDLL(library), prefix, u64(), [], []

    def __getattr__(self, name):
        return lambda *arguments: self.call(name, self.handle, *arguments)

    def call(self, name, *arguments):
        end = time.monotonic() + 60
        while (result := getattr(self.library, self.prefix + name)(*arguments)) == TRY_AGAIN and time.monotonic() < end:
            time.sleep(0.005)
        return result

    def listener(self, tell, *kinds):
        """The address of a callback with these arguments after the handle."""
        self.kept.append(CFUNCTYPE(None, u64, *kinds)(lambda _, *arguments: self.heard.append(tell(*arguments))))
        return ctypes.cast(self.kept[-1], ptr).value

    def hear(self, count):
        """Waits for so many events, and returns all that have come."""
        fd, end = c_int(), time.monotonic() + 60
        self.fd_get(byref(fd))
        while self.dispatch(ALL) == OK and len(self.heard) < count and time.monotonic() < end:
            select.select([fd.value], [], [], 0.1)
        heard, self.heard = self.heard, []
        return heard


class Ring(ctypes.Structure):
    _fields_ = [("node", u32), ("sequence", u64)]


def words(address, count):
    return list(struct.unpack(f"{count}I", ctypes.string_at(address, 4 * count))) if count else []


def processes(address, count):
    found = words(address, 3 * count)
    return [(node, "me" if pid == os.getpid() else pid, reason) for node, pid, reason in zip(*[iter(found)] * 3)]


def group(name):
    return struct.pack("I128s", len(name), name)


def cmap(statistics=False):
    keys = Connection("libcmap.so.4", "cmap_")
    keys.opened = keys.call("initialize_map", byref(keys.handle), int(statistics))
    return keys


def cpg():
    c = Connection("libcpg.so.4", "cpg_")
    message = c.listener(lambda _, node, pid, at, size: (node, size, hashlib.md5(ctypes.string_at(at, size)).hexdigest()[:8]), ptr, u32, u32, ptr, c_size_t)
    change = c.listener(lambda _, *lists: [processes(*lists[i:i + 2]) for i in (0, 2, 4)], ptr, *[ptr, c_size_t] * 3)
    ring = c.listener(lambda ring, count, members: ("ring", ring.node, words(members, count)), Ring, u32, ptr)
    c.opened = c.call("model_initialize", byref(c.handle), 1, struct.pack("IPPPI4x", 1, message, change, ring, 1), None)
    c.send = lambda data: c.mcast_joined(2, byref((c_size_t * 2)(ctypes.cast(c_char_p(data), ptr).value, len(data))), 1)
    return c


def ask_cmap():
    keys = cmap()

    def get(key, space=64, keys=keys):
        value, size, kind = room(max(space, 1)), c_size_t(space), c_int()
        result = keys.get(key, value if space else None, byref(size), byref(kind))
        return (result, size.value, kind.value, value.raw[:size.value if space else 0]) if result == OK else result

    def listing(prefix):
        handle, key, size, kind, found = u64(), room(256), c_size_t(), c_int(), []
        keys.iter_init(prefix, byref(handle))
        while (result := keys.iter_next(handle, key, byref(size), byref(kind))) == OK:
            found.append((key.value, size.value, kind.value))
        return found, result, keys.iter_finalize(handle), keys.iter_finalize(handle)

    class Value(ctypes.Structure):
        _fields_ = [("kind", c_int), ("size", c_size_t), ("data", ptr)]

    put = lambda key, kind, value, keys=keys: keys.set(key, value, c_size_t(len(value)), kind)
    show = lambda value: (value.kind, ctypes.string_at(value.data, value.size))
    told = ptr(keys.listener(lambda _, what, key, new, old, __: (what, key, show(new), show(old)), u64, c_int, c_char_p, Value, Value, ptr))
    every, one = u64(), u64()
    yield "track", keys.track_add(b"try.", 15, told, None, byref(every)), keys.track_add(b"one.key", 2, told, None, byref(one))
    yield "track with unknown flags", keys.track_add(b"try.", 16, told, None, byref(u64()))
    for kind, letter in enumerate("bBhHiIqQfd", 1):
        key = b"try.%d" % kind
        yield key, put(key, kind, struct.pack(letter, 100)), keys.inc(key), keys.inc(key), keys.dec(key), get(key), len(keys.hear(4 if kind < 9 else 1))
    yield "wrap", put(b"try.2", 2, b"\xff"), keys.inc(b"try.2"), put(b"try.2", 2, b"\0"), keys.hear(2)
    yield "text", keys.set_string(b"try.text", "süß".encode()), get(b"try.text"), get(b"try.text", 0), get(b"try.text", 2), keys.inc(b"try.text"), keys.hear(1)
    yield "bytes", put(b"try.text", 12, b"a\0b"), put(b"try.empty", 12, b""), get(b"try.empty"), keys.delete(b"try.text"), keys.hear(3)
    yield "one key", [put(key, 2, value) for key in (b"one.key", b"one.key.more") for value in (b"a", b"b")], keys.hear(1)
    yield "wrong values", put(b"try.x", 6, b"ab"), put(b"try.x", 13, b"a"), put(b"try.x", 12, bytes(16385)), put(b"big.x", 12, bytes(16384))
    yield "wrong keys", put(b"ab", 2, b"a"), put(b"a b c", 2, b"a"), get(b"no.such"), keys.delete(b"no.such"), keys.inc(b"no.such")
    yield "read only", put(b"totem.version", 2, b"a"), keys.delete(b"nodelist.node.0.name"), keys.inc(b"nodelist.node.0.nodeid")
    yield "listings", listing(b"try."), listing(b"nodelist."), listing(b"none.")
    yield "end of tracking", keys.track_delete(every), keys.track_delete(one), put(b"try.2", 2, b"z"), keys.hear(0)
    stats = cmap(statistics=True)
    yield "counters", get(b"stats.srp.orf_token_rx", 0, stats), get(b"stats.ipcs.global.active", 0, stats), get(b"totem.version", 0, stats)
    yield "writing counters", put(b"stats.clear.totem", 2, b"\1", stats), put(b"stats.srp.orf_token_rx", 8, bytes(8), stats), stats.delete(b"stats.srp.orf_token_rx")


def ask_cpg():
    a, b, c, node = cpg(), cpg(), cpg(), u32()
    yield "local node", a.local_get(byref(node)), node.value
    yield "leave before join", a.leave(group(b"a"))
    yield "join", a.join(group(b"a")), a.hear(2), a.join(group(b"b")), b.join(group(b"a")), b.join(group(b"b\0")), b.hear(2)
    for size in 0, 1, 1001, 1047552, 1047553, 3_000_000:
        yield "message", a.send((b"%d " % size * size)[:size]), a.hear(1)
    sent = [b"%d" % n * (n % 300) for n in range(5000)]
    results, heard = {a.send(data) for data in sent}, a.hear(len(sent))
    yield "many messages", results, [digest for _, _, digest in heard] == [hashlib.md5(data).hexdigest()[:8] for data in sent]
    members, count = room(12 * 128), c_int(128)
    yield "members", c.membership_get(group(b"a"), members, byref(count)), [member[:2] for member in processes(members, count.value)]
    for kind, name in (1, None), (2, group(b"a")), (3, None):
        handle, entry, found = u64(), room(140), []
        c.iteration_initialize(kind, name, byref(handle))
        while (result := c.call("iteration_next", handle, entry)) == OK:
            length, text, node, pid = struct.unpack("I128sII", entry.raw)
            found.append((text[:length], node, pid == os.getpid()))
        yield "iteration", found, result, c.call("iteration_finalize", handle)
    yield "leave", a.leave(group(b"a")), a.hear(1), a.leave(group(b"a")), a.join(group(b"a"))
    yield "watch", c.join(group(b"last")), c.hear(2)
    if (child := os.fork()) == 0:
        last = cpg()
        last.join(group(b"last")), last.send(b"short"), last.send(bytes(2_500_000)), last.send(b"end"), last.hear(5)
        os._exit(0)
    os.waitpid(child, 0)
    yield "a process ends", str(c.hear(5)).replace(f" {child},", " child,")
    yield "finalize", a.finalize(), b.finalize(), c.finalize()


def ask_quorum():
    for model in 0, 1:
        q, kind, quorate = Connection("libquorum.so.5", "quorum_"), u32(), c_int()
        if model:
            decision = q.listener(lambda quorate, ring, count, at: (quorate, ring.node, words(at, count)), u32, Ring, u32, ptr)
            nodes = q.listener(lambda ring, *lists: (ring.node, [words(lists[i + 1], lists[i]) for i in (0, 2, 4)]), Ring, *[u32, ptr] * 3)
            opened = q.call("model_initialize", byref(q.handle), 1, struct.pack("IPP", 1, decision, nodes), byref(kind), None)
        else:
            decision = q.listener(lambda quorate, _, count, at: (quorate, words(at, count)), u32, u64, u32, ptr)
            opened = q.call("initialize", byref(q.handle), struct.pack("P", decision), byref(kind))
        yield "quorum", opened, kind.value, q.getquorate(byref(quorate)), quorate.value
        yield "track", [(q.trackstart(flags), q.hear(0)) for flags in (1, 4, 2)], q.trackstop(), q.trackstop()


def ask_votequorum():
    v = Connection("libvotequorum.so.8", "votequorum_")
    decision = v.listener(lambda context, quorate, count, at: (context, quorate, words(at, 2 * count)), u64, u32, u32, ptr)
    expected = v.listener(lambda context, votes: (context, "expected", votes), u64, u32)
    nodes = v.listener(lambda context, ring, count, at: (context, ring.node, words(at, count)), u64, Ring, u32, ptr)

    def info(node):
        found = room(300)
        result = v.getinfo(node, found)
        return (words(found, 9), found.raw[36:].split(b"\0")[0]) if result == OK else result

    yield "votequorum", v.call("initialize", byref(v.handle), struct.pack("PPP", decision, expected, nodes)), [info(node) for node in (0, 2, 9)]
    yield "track", v.trackstop(), v.trackstart(u64(77), 2), v.hear(0), v.trackstart(u64(77), 4)
    yield "expected votes", v.setexpected(1), v.setexpected(9), v.setexpected(3), v.hear(1)[0], info(0)
    yield "votes", v.setvotes(9, 1), v.setvotes(1, 0), v.setvotes(1, 1), v.setexpected(2), v.trackstop()


def ask_cfg():
    def connect():
        c = Connection("libcfg.so.7", "corosync_cfg_")
        c.call("initialize", byref(c.handle), struct.pack("P", c.listener(lambda flags: "asked", c_int)))
        return c

    c, node = connect(), u32()
    yield "local node", c.local_get(byref(node)), node.value
    for node in 0, 2, 9:
        addresses, count = room(32 * 8), c_int()
        result = c.get_node_addrs(node, c_size_t(8), byref(count), addresses)
        yield "addresses", (count.value, addresses.raw[:12]) if result == OK else result
    for node, version in (2, 1), (9, 1), (2, 2):
        status = room(4176)
        result = c.node_status_get(node, version, status)
        yield "node status", result, words(status, 2), status.raw[8], status.raw[16:19], status.raw[24:280].rstrip(b"\0"), status.raw[280:536].rstrip(b"\0")
    names, texts, count = ctypes.POINTER(c_char_p)(), ctypes.POINTER(c_char_p)(), u32()
    yield "links", c.ring_status_get(byref(names), byref(texts), byref(count)), names[:count.value], texts[:count.value]
    yield "others", c.kill_node(9, b"none"), c.replyto_shutdown(1), c.reopen_log_files(), c.reload_config()
    yield "track", c.trackstart(0)
    for answers in True, False:
        cmap().set_uint32(b"cfg.shutdown_timeout", 60000 if answers else 200)
        if (child := os.fork()) == 0:
            os._exit(connect().try_shutdown(0))
        yield "shutdown", c.hear(1)[0], answers and c.replyto_shutdown(0), os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def unruly():
    """Prints how many messages a well-behaved client has got back."""
    def files():
        return set(glob.glob("/dev/shm/qb-*/*"))

    good = cpg()
    cut = []
    for ring in "request", "response", "event":
        for part in "header", "data":
            if (child := os.fork()) == 0:
                before, victim = files(), cpg()
                held = [open(path, "r+b") for path in files() - before if path.endswith(f"{ring}-cpg-{part}")]
                victim.join(group(b"g")), victim.hear(2), held[0].truncate(0)
                os.kill(os.getpid(), 19)
            os.waitpid(child, os.WUNTRACED)
            cut.append(child)
    good.join(group(b"g"))
    count = 0
    for _ in range(200):
        good.send(bytes(10000))
        while not any(isinstance(event, tuple) and event[0] != "ring" for event in good.hear(1)):
            pass
        count += 1
    for child in cut:
        os.kill(child, 9)
    print(count, "messages came back")


if __name__ == "__main__":
    if sys.argv[1] == "answers":
        for ask in ask_cmap, ask_cpg, ask_quorum, ask_votequorum, ask_cfg:
            for line in ask():
                print(ask.__name__[4:], *line, flush=True)
    elif sys.argv[1] == "join":
        client = cpg()
        print(client.join(group(sys.argv[2].replace("\\0", "\0").encode())) if client.opened == OK else f"no connection: {client.opened}")
    else:
        unruly()
