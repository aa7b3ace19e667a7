/* Writes the commands that librados sends to Ceph. */
#ifndef CEPH_CORE_COMMAND_H
#define CEPH_CORE_COMMAND_H

#include "atoll/ceph/v1/job.msg.h"
#include "pure/base/arena.h"

/* An argument without a value is left out. */
struct ceph_argument {
    const char *key;
    const char *text;
    const char *json;  /* a number or a boolean */
    const char *words; /* a list, separated by commas */
};

/* Builds a command, and marks it if only a manager can answer it. `arguments` ends with a NULL key. */
Atoll__Ceph__V1__Command *ceph_command(struct atl_arena *arena, const char *prefix,
                                       const struct ceph_argument *arguments);
#define CEPH_COMMAND(arena, prefix, ...)                                                                     \
    ceph_command(arena, prefix, (const struct ceph_argument[]){__VA_ARGS__, {0}})
/* clang-format off */
#define CEPH_SURE {"yes_i_really_mean_it", .json = "true"}
/* clang-format on */

/* A list of commands that run in order. Initialize it with {.arena}. */
struct ceph_script {
    struct atl_arena *arena;
    Atoll__Ceph__V1__Command **commands;
    size_t count;
    size_t capacity;
};
void ceph_script_add(struct ceph_script *script, Atoll__Ceph__V1__Command *command);
#define CEPH_ADD(script, prefix, ...)                                                                        \
    ceph_script_add(script, CEPH_COMMAND((script)->arena, prefix, __VA_ARGS__))

/* Sets or clears noout for a host of the CRUSH map, or for an OSD such as "osd.3". */
Atoll__Ceph__V1__Command *ceph_noout(const char *who, bool is_set, struct atl_arena *arena);

char *ceph_number(uint64_t number, struct atl_arena *arena);

#endif
