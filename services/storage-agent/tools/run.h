/* Runs image tools through io/process.h, and reads their progress and errors. */
#ifndef STORAGE_RUN_H
#define STORAGE_RUN_H

#include <protobuf-c/protobuf-c.h>
#include <stdatomic.h>

#include "io/process.h"
#include "pure/base/arena.h"
#include "tool/qemu_img.h"

/* For a program that reads a file on standard input and writes its result to standard output. */
struct storage_filter {
    int input;
    /* An error ends the program and is the result of storage_run(). */
    enum atl_code (*consume)(const uint8_t *bytes, size_t size, void *user, struct atl_error *err);
    void *user;
};

struct storage_run {
    const char *const *argv;             /* see atl_process_options */
    const struct atl_qemu_img *qemu_img; /* replaces argv in storage_run() */
    const int *fds; /* become descriptors 3, 4 ... of the child: name them as /proc/self/fd/3 */
    unsigned int fd_count;
    bool writes_first;                   /* the child writes to fds[0], although that is open for reading */
    atl_ns timeout;                      /* 0: none */
    const atomic_bool *cancel;           /* polled every 50 ms; may be NULL */
    atomic_uint *progress;               /* set to 1234 when the child prints "(12.34/100%)"; may be NULL */
    const struct storage_filter *filter; /* may be NULL */
    int good_status;                     /* an exit status other than 0 that also means success */
    bool keeps_capabilities;             /* it sets owners; other programs run in atoll-confine */
};

/*
 * Blocks until the child exits. Kills it on cancellation or timeout.
 * Errors: ATL_E_IO with its last line on stderr; ATL_E_LIMIT if that line reports a full disk;
 * ATL_E_CANCELLED; ATL_E_DEADLINE; ATL_E_UNAVAILABLE the program is not installed.
 */
enum atl_code storage_run(const struct storage_run *run, struct atl_error *err);

/* Returns how to start the program, without its standard descriptors. The start needs capabilities. */
struct atl_process_options storage_run_options(const struct storage_run *run, struct atl_arena *arena);
/* Returns a file in memory with the packed message, which may hold secrets. Returns -1 and sets errno on
 * failure. */
int storage_run_input(const ProtobufCMessage *message);

#endif
