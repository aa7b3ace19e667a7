/* The arguments of `atoll exec` and `atoll cp`. */
#ifndef CLI_CORE_PROGRAM_H
#define CLI_CORE_PROGRAM_H

#include "core/core.h"

/* True if the words after the guest are a program. */
bool cli_runs_program(const struct cli_args *args);
bool cli_copies_files(const struct cli_args *args);

/*
 * Turns the two words of args->program, one of which is GUEST:PATH, into parameters. The local path stays as
 * the only word. Errors: ATL_E_INVALID.
 */
enum atl_code cli_copy_finish(struct cli_args *args, struct atl_arena *arena, struct atl_error *err);

#endif
