/*
 * A real config-store in a temporary folder, with clients: for component tests, crash tests and benchmarks.
 */
#ifndef CONFIG_TESTS_CONFIG_FIXTURE_H
#define CONFIG_TESTS_CONFIG_FIXTURE_H

#include <sys/types.h>

#include "bus/bus.h"
#include "io/loop.h"
#include "pure/base/arena.h"

constexpr int CONFIG_FIXTURE_OPTIONS = 11;

struct config_fixture {
    char dir[64];                                /* with run/ and state/ */
    pid_t pid;                                   /* 0: not running */
    const char *backend[CONFIG_FIXTURE_OPTIONS]; /* backend options, NULL-terminated; borrowed */
    const char *node;                            /* its name; borrowed */
    struct atl_loop *loop;
    struct atl_bus *cli;
    struct atl_bus *gateway;
    struct atl_bus *compute;
    struct atl_bus *storage;
    struct atl_bus *fleets;
    struct atl_arena arena; /* holds the replies; tests may reset it */
};

/* Creates the folders and the clients, but does not start the service. */
void config_fixture_init(struct config_fixture *fixture);
/* The same with a node name, for tests with several nodes. */
void config_fixture_init_node(struct config_fixture *fixture, const char *node);
/* Starts it and waits until it answers; aborts after 20 s. */
void config_fixture_start(struct config_fixture *fixture);
/* Sends the signal (SIGTERM, SIGKILL) and waits for its end; returns the wait status. */
int config_fixture_stop(struct config_fixture *fixture, int signal);
/* Stops it, if it runs, and removes the folders. */
void config_fixture_done(struct config_fixture *fixture);

/* One call; assertion may be NULL. The output lives in the fixture's arena. */
enum atl_code config_fixture_call(struct config_fixture *fixture, struct atl_bus *from,
                                  const struct atl_rpc *rpc, const void *input,
                                  const struct atl_call_options *options, const void **ret_output,
                                  struct atl_error *err);

#endif
