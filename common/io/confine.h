/*
 * The first words of a command that reads a user's image. They start it through atoll-confine:
 *
 *     atoll-confine [OPTION VALUE]... PROGRAM [ARGUMENT]...
 *
 * The program has no capabilities, and a user id that owns nothing. It can still open the granted files,
 * because atoll-confine opens them in its place. It must spell their paths alike. The caller needs
 * CAP_SETUID, CAP_SETGID, CAP_KILL and CAP_SYS_PTRACE.
 */
#ifndef ATL_IO_CONFINE_H
#define ATL_IO_CONFINE_H

#include "pure/base/arena.h"

/* These options grant the path in their value. */
#define ATL_CONFINE_READ  "--read"
#define ATL_CONFINE_WRITE "--write"
/* For a qcow2 image. The program may also read its backing files. */
#define ATL_CONFINE_READ_CHAIN  "--read-chain"
#define ATL_CONFINE_WRITE_CHAIN "--write-chain"
/* The value is a SOCK_SEQPACKET socket for atl_confine_grant(). The program does not inherit it. */
#define ATL_CONFINE_GRANTS "--grants"
/* The program gets this signal, TERM or KILL, when the caller's thread ends. */
#define ATL_CONFINE_DEATH "--death-signal"

const char *atl_confine_program(struct atl_arena *arena);

/* Returns the option that grants an image of this format. */
const char *atl_confine_option(const char *format, bool is_written);

/* Grants a file to a running program, at once. Sets errno if it fails. */
[[nodiscard]] bool atl_confine_grant(int socket, const char *option, const char *path);

#endif
