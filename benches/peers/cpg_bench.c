/* A client of a real daemon's process groups, for side-by-side runs: `cpg_bench SIZE SECONDS NODES [dialogue]` (0 NODES: receive only).
 * Joins group `bench`; with NODES > 0 waits for that many members, sends as fast as the daemon takes for SECONDS, counts
 * its own messages as they come back, then sends single messages and measures how long each takes to come back.
 * With `dialogue` a receiver answers questions, and the sender also measures how long it waits for such an answer.
 * Prints: messages seconds latency_us [answer_us] (medians). Build: cc -O2 -o cpg_bench cpg_bench.c -l:libcpg.so.4 */
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { ROUNDS = 401, QUESTION = '?', ANSWER = '!' };

struct cpg_name { uint32_t length; char value[128]; };
struct cpg_address { uint32_t nodeid, pid, reason; };
typedef uint64_t cpg_handle_t;
typedef struct {
    void (*deliver)(cpg_handle_t, const struct cpg_name *, uint32_t, uint32_t, void *, size_t);
    void (*change)(cpg_handle_t, const struct cpg_name *, const struct cpg_address *, size_t,
                   const struct cpg_address *, size_t, const struct cpg_address *, size_t);
} cpg_callbacks_t;
int cpg_initialize(cpg_handle_t *, cpg_callbacks_t *);
int cpg_join(cpg_handle_t, const struct cpg_name *);
int cpg_fd_get(cpg_handle_t, int *);
int cpg_dispatch(cpg_handle_t, int);
int cpg_mcast_joined(cpg_handle_t, int, const struct iovec *, unsigned int);

static uint32_t own;
static unsigned long received, questions, answers;
static size_t members;

static void deliver(cpg_handle_t h, const struct cpg_name *n, uint32_t node, uint32_t pid, void *m, size_t len) {
    (void)h; (void)n; (void)node;
    char kind = len ? *(char *)m : 0;
    if (kind == QUESTION) questions++;
    else if (kind == ANSWER) answers++;
    else if (pid == own) received++;
}
static void change(cpg_handle_t h, const struct cpg_name *n, const struct cpg_address *m, size_t count,
                   const struct cpg_address *l, size_t nl, const struct cpg_address *j, size_t nj) {
    (void)h; (void)n; (void)m; (void)l; (void)nl; (void)j; (void)nj;
    members = count;
}
static double now(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec + t.tv_nsec / 1e9;
}

static int ascending(const void *a, const void *b) {
    double d = *(const double *)a - *(const double *)b;
    return d < 0 ? -1 : d > 0;
}

static void multicast(cpg_handle_t h, struct pollfd *p, struct iovec *iov) {
    while (cpg_mcast_joined(h, 2, iov, 1) != 1) { poll(p, 1, 1); cpg_dispatch(h, 2); }
}

/* The median of the microseconds from sending a message until `count` rises. */
static double latency(cpg_handle_t h, struct pollfd *p, struct iovec *iov, const unsigned long *count) {
    double each[ROUNDS];
    for (int i = 0; i < ROUNDS; i++) {
        double s = now();
        unsigned long before = *count;
        multicast(h, p, iov);
        while (*count == before && now() < s + 2) { poll(p, 1, 100); cpg_dispatch(h, 2); }
        each[i] = now() - s;
    }
    qsort(each, ROUNDS, sizeof *each, ascending);
    return each[ROUNDS / 2] * 1e6;
}

int main(int argc, char **argv) {
    size_t size = argc > 1 ? strtoul(argv[1], 0, 10) : 64;
    double seconds = argc > 2 ? atof(argv[2]) : 3;
    size_t nodes = argc > 3 ? strtoul(argv[3], 0, 10) : 0;
    int dialogue = argc > 4;
    cpg_handle_t h;
    cpg_callbacks_t callbacks = { deliver, change };
    struct cpg_name group = { 5, "bench" };
    int fd, result;
    own = (uint32_t)getpid();
    int tries = 0; /* the daemon may not answer yet */
    while ((result = cpg_initialize(&h, &callbacks)) != 1 && tries++ < 1000) usleep(10000);
    if (result != 1) return fprintf(stderr, "cpg_initialize: %d\n", result), 1;
    while ((result = cpg_join(h, &group)) == 6) usleep(10000);
    if (result != 1) return fprintf(stderr, "cpg_join: %d\n", result), 1;
    cpg_fd_get(h, &fd);
    struct pollfd p = { fd, POLLIN, 0 };
    char *message = calloc(1, size + 1);
    struct iovec iov = { message, size };
    while (members < nodes) { poll(&p, 1, 100); cpg_dispatch(h, 2); }
    if (!nodes) {
        int seen = 0;
        *message = ANSWER;
        while (!seen || members > 1) {
            poll(&p, 1, 100);
            if (cpg_dispatch(h, 2) != 1) break;
            seen |= members > 1;
            for (; dialogue && questions; questions--) multicast(h, &p, &iov);
        }
        return 0;
    }
    double start = now(), end = start + seconds;
    unsigned long sent = 0;
    while (now() < end) {
        result = cpg_mcast_joined(h, 2, &iov, 1);
        if (result == 1) sent++;
        if (result != 1 || sent % 16 == 0) { poll(&p, 1, result == 1 ? 0 : 1); cpg_dispatch(h, 2); }
    }
    unsigned long during = received;
    double took = now() - start, limit = now() + 20;
    while (received < sent && now() < limit) { poll(&p, 1, 100); cpg_dispatch(h, 2); }
    printf("%lu %.3f %.1f", during, took, latency(h, &p, &iov, &received));
    *message = QUESTION;
    if (dialogue) printf(" %.1f", latency(h, &p, &iov, &answers));
    puts("");
    return 0;
}
