/*
 * Generates the RSA host key of the next container ahead of time, because that takes a second or more.
 * helper/host_keys.c takes the key by renaming it, so no two containers get the same one.
 */
#include <stdio.h>
#include <unistd.h>

#include "core/ct/helper_spec.h"
#include "ct/ct.h"
#include "io/process.h"

static const char *spare_key_path(const struct compute_ct_module *module, const char *ending,
                                  struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/" COMPUTE_CT_SPARE_KEY "%s", module->host.run_dir, ending);
}

/* After a failure, the next container generates its own key and reports the cause. */
static void on_key_generated(const struct atl_process_end *end, void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_module *module = user;
    module->key_generator = NULL;
    (void)unlink(spare_key_path(module, ".new.pub", &arena));
    if (end->exit_status == 0)
        (void)rename(spare_key_path(module, ".new", &arena), spare_key_path(module, "", &arena));
}

void compute_ct_refill_spare_key(struct compute_ct_module *module)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (module->key_generator != NULL || unlink(spare_key_path(module, ".wanted", &arena)) != 0)
        return;
    const char *path = spare_key_path(module, ".new", &arena);
    const char *const argv[] = {"nice", "-n19", "ssh-keygen", "-q", "-t", "rsa", "-N",
                                "",     "-C",   "spare",      "-f", path, NULL};
    const struct atl_process_options options = {.argv = argv, .timeout = 5 * ATL_MINUTE};
    (void)unlink(path); /* left by a crash */
    (void)atl_process_start(module->compute->loop, &options, on_key_generated, module, &module->key_generator,
                            NULL);
}
