/* Runs fence agents to power off nodes and to query their power state. */
#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/ha.atl.h"
#include "core/fence.h"
#include "crm.h"
#include "ha/paths.h"
#include "io/log.h"
#include "io/process.h"
#include "pure/base/array.h"

constexpr int OFF_S = 45;
constexpr int STATUS_S = 12;
constexpr int OUTPUT_MAX = 64 << 10;
/* exit statuses of a status query */
constexpr int EXIT_ON = 0;
constexpr int EXIT_OFF = 2;

struct crm_fencer {
    struct crm *crm;
    char node[64];
    struct crm_fence fence;
    struct crm_fence_call *call; /* NULL: no agent runs for it */
};

/* --- running one agent --- */

struct crm_fence_call {
    struct atl_process *process;
    char *password; /* kept in order to hide it in the agent's output */
    crm_fence_result_fn *fn;
    void *user;
};

const char *crm_fence_password(const struct crm *crm, const char *node, struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(crm->tree_cache, crm_fence_password_path(node, arena));
    return file != NULL ? atl_arena_strndup(arena, file->bytes, file->size) : NULL;
}

Atoll__Ha__V1__Fencing *crm_fence_usable(const struct atl_objects *config, const char *node)
{
    Atoll__Ha__V1__Fencing *device = (Atoll__Ha__V1__Fencing *)atl_objects_get(config, node);
    return device != NULL && device->agent != NULL && !device->disable ? device : NULL;
}

Atoll__Ha__V1__Fencing *crm_fence_device(const struct crm *crm, const char *node, struct atl_arena *arena)
{
    struct atl_objects config;
    struct atl_error err = {0};
    return crm_read(crm, CRM_FENCE, arena, &config, &err) == ATL_OK ? crm_fence_usable(&config, node) : NULL;
}

static void free_call(struct crm_fence_call *call)
{
    if (call == NULL)
        return;
    atl_process_free(call->process);
    if (call->password != NULL)
        explicit_bzero(call->password, strlen(call->password));
    free(call->password);
    free(call);
}

static void on_agent_exit(const struct atl_process_end *end, void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct crm_fence_call *call = user;
    const char *output = end->errors_size > 0 ? end->errors : end->output;
    struct crm_fence_result result = {.status = end->timed_out ? -1 : end->exit_status,
                                      .message = end->timed_out
                                                     ? "the fence agent timed out"
                                                     : crm_fence_message(output, call->password, &arena)};
    call->process = NULL;
    call->fn(&result, call->user);
    free_call(call);
}

enum atl_code crm_fence_run(struct crm *crm, const Atoll__Ha__V1__Fencing *device, const char *action,
                            crm_fence_result_fn *fn, void *user, struct crm_fence_call **ret_call,
                            struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *password = crm_fence_password(crm, device->node, &arena);
    const char *input = crm_fence_input(action, device->options, password, &arena);
    const char *const argv[] = {atl_arena_format(&arena, "%s/%s", crm->agents, device->agent), NULL};
    struct crm_fence_call *call = atl_new0(struct crm_fence_call);
    *call = (struct crm_fence_call){
        .password = password != NULL ? atl_strdup(password) : NULL, .fn = fn, .user = user};
    const struct atl_process_options options = {.argv = argv,
                                                .input = input,
                                                .input_size = strlen(input),
                                                .capture = OUTPUT_MAX,
                                                .timeout = (strcmp(action, "off") == 0 ? OFF_S : STATUS_S) *
                                                           ATL_SECOND};
    enum atl_code code = atl_process_start(crm->loop, &options, on_agent_exit, call, &call->process, err);
    if (code == ATL_OK)
        *ret_call = call;
    else
        free_call(call);
    return code;
}

const char *crm_fence_power(const struct crm_fence_result *result)
{
    if (result->status == EXIT_ON)
        return "on";
    return result->status == EXIT_OFF ? "off" : "unknown";
}

/* --- for the manager --- */

static struct crm_fence_revisions revisions_of(const struct crm *crm, const char *node)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct crm_fence_revisions seen = {0};
    const struct atl_file *lock =
        atl_tree_cache_get(crm->tree_cache, atl_arena_format(&arena, ATL_HA_LOCK "%s", node));
    const struct atl_file *heartbeat =
        atl_tree_cache_get(crm->tree_cache, atl_arena_format(&arena, ATL_HA_HEARTBEAT "%s", node));
    if (lock != NULL)
        seen.lock = lock->revision;
    if (heartbeat != NULL)
        seen.heartbeat = heartbeat->revision;
    return seen;
}

static struct crm_fencer *find_fencer(const struct crm *crm, const char *node)
{
    return ATL_FIND_POINTER(crm->fencers, crm->fencer_count, node, node);
}

static struct crm_fencer *find_or_add(struct crm *crm, const char *node)
{
    struct crm_fencer *fencer = find_fencer(crm, node);
    if (fencer != NULL || crm->fencer_count == ATL_COUNT(crm->fencers))
        return fencer;
    fencer = atl_new0(struct crm_fencer);
    fencer->crm = crm;
    (void)atl_copy(fencer->node, sizeof fencer->node, node);
    crm->fencers[crm->fencer_count++] = fencer;
    return fencer;
}

static void run_next_step(struct crm_fencer *fencer);

static void on_agent_result(const struct crm_fence_result *result, void *user)
{
    struct crm_fencer *fencer = user;
    struct crm *crm = fencer->crm;
    bool is_off_step = fencer->fence.step == CRM_FENCE_OFF;
    uint32_t failures = fencer->fence.failures;
    fencer->call = NULL;
    struct crm_fence_revisions seen = revisions_of(crm, fencer->node);
    if (is_off_step && result->status != 0)
        atl_log(ATL_WARNING, "fence-agent-failed", "cannot power off %s: %s", fencer->node, result->message);
    bool off = result->status == (is_off_step ? 0 : EXIT_OFF);
    if (crm_fence_answer(&fencer->fence, off, &seen, atl_clock_boot())) {
        atl_log(ATL_NOTICE, "fence-agent", "the fence agent reports that %s is off", fencer->node);
        crm_wake(crm);
    } else if (fencer->fence.failures > failures) {
        atl_log(ATL_WARNING, "fence-agent-failed",
                "cannot confirm that %s is off, its power state is '%s': %s", fencer->node,
                crm_fence_power(result), result->message);
    }
    run_next_step(fencer);
}

/* Runs the agent if an action is due. */
static void run_next_step(struct crm_fencer *fencer)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct crm *crm = fencer->crm;
    struct atl_error err = {0};
    if (fencer->call != NULL || crm->ending)
        return;
    enum crm_fence_step step = crm_fence_next(&fencer->fence, atl_clock_boot());
    if (step == CRM_FENCE_IDLE)
        return;
    const Atoll__Ha__V1__Fencing *device = crm_fence_device(crm, fencer->node, &arena);
    if (device == NULL) { /* removed or disabled since the last step */
        fencer->fence = (struct crm_fence){0};
        return;
    }
    if (step == CRM_FENCE_OFF)
        atl_log(ATL_NOTICE, "fence-agent", "running %s to power off %s", device->agent, fencer->node);
    enum atl_code code = crm_fence_run(crm, device, step == CRM_FENCE_OFF ? "off" : "status", on_agent_result,
                                       fencer, &fencer->call, &err);
    if (code == ATL_OK)
        return;
    /* The agent cannot be started. Count that as a failed result, so that it is retried after a pause. */
    struct crm_fence_revisions seen = revisions_of(crm, fencer->node);
    if (step == CRM_FENCE_OFF)
        atl_log(ATL_WARNING, "fence-agent-failed", "cannot power off %s: %s", fencer->node, err.text);
    (void)crm_fence_answer(&fencer->fence, false, &seen, atl_clock_boot());
}

void crm_fence_advance(struct crm *crm, const Atoll__Ha__V1__ManagerPlan *plan)
{
    for (size_t i = 0; i < plan->n_power_off; i++) {
        struct crm_fencer *fencer = find_or_add(crm, plan->power_off[i]);
        if (fencer == NULL)
            continue;
        struct crm_fence_revisions seen = revisions_of(crm, fencer->node);
        crm_fence_request(&fencer->fence, &seen, atl_clock_boot());
    }
    for (size_t i = 0; i < crm->fencer_count; i++)
        run_next_step(crm->fencers[i]);
}

bool crm_fence_is_off(const struct crm *crm, const char *node, bool member)
{
    struct crm_fencer *fencer = find_fencer(crm, node);
    if (fencer == NULL)
        return false;
    struct crm_fence_revisions seen = revisions_of(crm, node);
    return crm_fence_holds(&fencer->fence, member, &seen);
}

void crm_fence_done(struct crm *crm)
{
    for (size_t i = 0; i < crm->fencer_count; i++) {
        free_call(crm->fencers[i]->call);
        free(crm->fencers[i]);
    }
    for (size_t i = 0; i < ATL_COUNT(crm->fence_tests); i++)
        free_call(crm->fence_tests[i]);
    crm->fencer_count = 0;
}
