/*
 * The protocol between ha-lrm and the watchdog multiplexer (services/watchdog), and its client.
 *
 * It uses one SOCK_SEQPACKET socket, RUN/watchdog/mux.sock. Each request packet gets one reply packet, in
 * order. Numbers are in host byte order, because both ends come from one build on one machine. Times are
 * CLOCK_BOOTTIME. The multiplexer identifies clients with SO_PEERCRED. Call the client from the loop's
 * thread.
 */
#ifndef ATL_HA_WATCHDOG_H
#define ATL_HA_WATCHDOG_H

#include "io/loop.h"
#include "pure/base/error.h"

enum atl_watchdog_verb {
    ATL_WATCHDOG_HELLO = 1,  /* fails if no watchdog can be armed; a timeout_ms makes it prove the device */
    ATL_WATCHDOG_ARM = 2,    /* arms with timeout_ms, or feeds if already armed; only before the deadline */
    ATL_WATCHDOG_FEED = 3,   /* feeds, unless the deadline has passed */
    ATL_WATCHDOG_DISARM = 4, /* stops the watchdog cleanly */
};

constexpr int ATL_WATCHDOG_MAGIC = 0x41574431;
constexpr int ATL_WATCHDOG_TEXT = 96;
constexpr int ATL_WATCHDOG_NAME = 32;

struct atl_watchdog_request {
    uint32_t magic;
    uint32_t verb;
    uint64_t deadline_ms; /* the request is refused at or after this time */
    uint32_t timeout_ms; /* the device gets the shortest timeout that it accepts and that is not below this */
    uint32_t
        reset_max_ms; /* ARM fails with ATL_E_RANGE if the device needs longer for a reset; 0: no limit */
};

struct atl_watchdog_answer {
    uint32_t magic;
    uint32_t verb;                /* copied from the request */
    uint32_t code;                /* enum atl_code; ATL_E_DEADLINE: too late, nothing was done */
    uint32_t timeout_ms;          /* the device's current timeout; 0: not armed */
    char text[ATL_WATCHDOG_TEXT]; /* the error message */
    uint32_t reset_ms;            /* the longest time from a feed to the reset; 0: not known yet */
    uint32_t is_stuck; /* the device did not stop; it is fed without requests, and fences nothing */
    char name[ATL_WATCHDOG_NAME]; /* the device's identity; empty: not known yet */
};

/* True if the packet of `size` bytes is a valid request. */
bool atl_watchdog_request_valid(const struct atl_watchdog_request *ask, size_t size);

struct atl_watchdog;

struct atl_watchdog_state {
    bool connected;
    bool armed;        /* as of the last answer */
    bool is_disarming; /* a request to disarm has no answer yet, so nothing may rely on `armed` */
    bool is_stuck;
    uint32_t reset_ms;
    uint32_t proven_ms;   /* the timeout of the last HELLO on this connection */
    uint64_t last_fed_ms; /* CLOCK_BOOTTIME of the last confirmed feed; 0: none */
    uint64_t refused_ms;  /* when the device last stayed armed after a DISARM; 0: never */
    char name[ATL_WATCHDOG_NAME];
    char error[ATL_WATCHDOG_TEXT]; /* error of the last reply, or "" */
};

/*
 * Connects, and reconnects after a disconnect. Calls fn after each change of the state, except for changes of
 * last_fed_ms.
 */
struct atl_watchdog *atl_watchdog_open(struct atl_loop *loop, const char *path, void (*fn)(void *user),
                                       void *user);
/* An armed watchdog stays armed. */
void atl_watchdog_close(struct atl_watchdog **watchdog);
const struct atl_watchdog_state *atl_watchdog_now(const struct atl_watchdog *watchdog);

/* Queries whether a watchdog can be armed. With a timeout, the multiplexer proves the device for it. */
bool atl_watchdog_hello(struct atl_watchdog *watchdog, uint32_t timeout_ms);
/*
 * These send immediately and return false if the socket is disconnected or full. The reply updates the state.
 */
bool atl_watchdog_arm(struct atl_watchdog *watchdog, uint32_t timeout_ms, uint32_t reset_max_ms,
                      uint64_t deadline_ms);
bool atl_watchdog_feed(struct atl_watchdog *watchdog, uint64_t deadline_ms);
bool atl_watchdog_disarm(struct atl_watchdog *watchdog);

#endif
