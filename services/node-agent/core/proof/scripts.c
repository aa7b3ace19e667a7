/* The shell scripts of an acceptance test, and the readers of their output; see proof.h. */
#include <string.h>

#include "core/proof/proof.h"
#include "pure/base/number.h"

/* The scripts repeat these numbers. */
constexpr int KNOWN_MIB = 8;
constexpr int SUM_LENGTH = 17;
constexpr int ROUND_MIB = 16;
constexpr int SMALL_WRITES = 32;

/* A timing is the number of rounds and their microseconds. It ends after a second, or after the given rounds.
 */
#define TIMER                                                                                                \
    "now() { echo \"${EPOCHREALTIME%.*}${EPOCHREALTIME#*.}\"; }\n"                                           \
    "repeat() { start=$(now); n=0; took=0\n"                                                                 \
    "    while [ $n -lt $1 ] && [ $took -lt 1000000 ]; do $2; n=$((n + 1)); took=$(($(now) - start)); "      \
    "done\n"                                                                                                 \
    "    echo $n $took; }\n"

/* Not every file system of a container has direct I/O. */
#define SUMS                                                                                                 \
    "sums() { for i in 0 1 2 3 4 5 6 7; do\n"                                                                \
    "    { dd if=$1 bs=1M skip=$i count=1 iflag=direct || dd if=$1 bs=1M skip=$i count=1; } 2>/dev/null | "  \
    "md5sum | cut -c 1-16\n"                                                                                 \
    "done; }\n"

/* Nobody but the test is on the bridge, so its addresses are no part of a user's network. */
#define GUEST_ADDRESS "192.0.2.1"
#define HOST_ADDRESS  "192.0.2.2"
#define SINK(port)    "nc -ll -p " port " -e dd of=/dev/null bs=64k status=none"
#define JOIN(address)                                                                                        \
    "nsenter -t $HOST -n $IP link add pv$$ master $BRIDGE up type veth peer name eth0 netns $$\n"            \
    "$IP address add " address "/24 dev eth0; $IP link set eth0 up\n"
#define SEND(address)                                                                                        \
    TIMER JOIN("192.0.2.3") "for i in 1 2 3 4 5 6 7 8 9 10; do nc -w 2 " address                             \
                            " 5001 </dev/null 2>/dev/null && break; usleep 300000; done\n"                   \
                            "send() { nc -w 5 " address                                                      \
                            " 5001 -e dd if=/dev/zero bs=1M count=16 status=none; }\n"                       \
                            "repeat 64 send\n"
#define IN_NAMESPACE(body) "unshare -n sh -e <<'END'\n" body "END\n"

static const char *const bodies[] = {
    [NODE_PROOF_WRITE] =
        SUMS "dd if=/dev/urandom of=/tmp/known bs=1M count=8 iflag=fullblock status=none\n"
             "put() { dd if=/tmp/known of=$T bs=1M conv=notrunc,fsync status=none \"$@\"; }\n"
             "put oflag=direct 2>/dev/null || put\n"
             "sync; sums /tmp/known; rm /tmp/known\n",
    [NODE_PROOF_READ] = SUMS "test -e $T; sums $T\n",
    [NODE_PROOF_PROCESSOR] =
        TIMER "digest() { dd if=/dev/zero bs=1M count=16 status=none | sha256sum >/dev/null; }\n"
              "repeat 100 digest\n",
    [NODE_PROOF_DISK] = TIMER "dd if=/dev/urandom of=$S bs=1M count=16 iflag=fullblock status=none\n"
                              "put() { dd if=$S of=$T oflag=direct conv=notrunc,fsync status=none \"$@\"; }\n"
                              "large() { put bs=1M; }; small() { put bs=4k count=32; }\n"
                              "large; repeat 12 large; repeat 16 small; : >$S\n",
    [NODE_PROOF_LISTEN] = "killall udhcpc || true; usleep 200000\n"
                          "ip address add " GUEST_ADDRESS "/24 dev eth0; ip link set eth0 up\n"
                          "for port in 5001 5002; do setsid " SINK(
                              "$port") " </dev/null >/dev/null 2>&1 & done\n"
                                       "dmesg | grep -c -m 1 'Hypervisor detected: KVM' || true\n",
    [NODE_PROOF_SEND_TO_GUEST] = "export HOST=$$ IP BRIDGE\n" IN_NAMESPACE(SEND(GUEST_ADDRESS)),
    [NODE_PROOF_SEND_TO_HOST] = "export HOST=$$ IP BRIDGE\n"
                                "unshare -n sh -ec '" JOIN(HOST_ADDRESS) "exec timeout 60 " SINK(
                                    "5001") "' </dev/null >/dev/null 2>&1 &\n"
                                            "trap \"kill $!\" EXIT\n" IN_NAMESPACE(SEND(HOST_ADDRESS)),
    [NODE_PROOF_PORTS] = "export HOST=$$ IP BRIDGE\n" IN_NAMESPACE(
        JOIN("192.0.2.3") "for port in 5001 5002; do nc -w 3 " GUEST_ADDRESS
                          " $port </dev/null 2>/dev/null && echo 1 || echo 0; done\n"),
};

const char *node_proof_script(enum node_proof_script script, const char *variables, struct atl_arena *arena)
{
    return atl_arena_format(arena, "set -e; PATH=/bin:/sbin; %s\n%s", variables, bodies[script]);
}

bool node_proof_read_numbers(const char *output, size_t count, uint64_t *ret_numbers)
{
    for (size_t i = 0; i < count; i++) {
        char word[ATL_NUMBER_MAX] = "";
        output += strspn(output, " \n");
        const size_t length = strcspn(output, " \n");
        if (length >= sizeof word)
            return false;
        memcpy(word, output, length);
        if (!atl_uint_from_text(word, &ret_numbers[i]))
            return false;
        output += length;
    }
    return output[strspn(output, " \n")] == '\0';
}

bool node_proof_read_figures(enum node_proof_script script, const char *output, double ret_figures[2])
{
    uint64_t numbers[4] = {0, 0, 1, 1};
    if (!node_proof_read_numbers(output, script == NODE_PROOF_DISK ? 4 : 2, numbers) || numbers[1] == 0 ||
        numbers[2] == 0)
        return false;
    ret_figures[0] = (double)numbers[0] * ROUND_MIB * 1e6 / (double)numbers[1];
    ret_figures[1] = (double)numbers[3] / 1e3 / ((double)numbers[2] * SMALL_WRITES);
    return true;
}

const char *node_proof_compare(const char *written, const char *read, struct atl_arena *arena)
{
    const size_t length = (size_t)KNOWN_MIB * SUM_LENGTH;
    if (strlen(written) != length || strlen(read) != length)
        return "the guest did not give a sum for each MiB";
    size_t count = 0;
    size_t first = 0;
    for (size_t i = KNOWN_MIB; i > 0; i--) {
        if (memcmp(written + (i - 1) * SUM_LENGTH, read + (i - 1) * SUM_LENGTH, SUM_LENGTH) == 0)
            continue;
        count++;
        first = i - 1;
    }
    return count == 0 ? NULL
                      : atl_arena_format(arena, "%zu of %d MiB differ, the first at offset %zu MiB", count,
                                         KNOWN_MIB, first);
}
