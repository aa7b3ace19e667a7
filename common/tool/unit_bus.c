/* Controls units through systemd's interface on the system bus. */
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-bus.h>

#include "tool/unit.h"

#define SYSTEMD     "org.freedesktop.systemd1"
#define ROOT_PATH   "/org/freedesktop/systemd1"
#define BUS_AT_EXIT ATL_CLEANUP(sd_bus_flush_close_unrefp)

constexpr int CALL_TIMEOUT_US = 10000000;
constexpr int POLL_US = 200000;

static int open_bus(sd_bus **ret_bus)
{
    int result = sd_bus_open_system(ret_bus);
    return result < 0 ? result : sd_bus_set_method_call_timeout(*ret_bus, CALL_TIMEOUT_US);
}

static bool read_property(sd_bus *bus, const char *path, const char *name, struct atl_arena *arena,
                          char **ret_value)
{
    ATL_FREE_AT_EXIT char *value = NULL;
    if (sd_bus_get_property_string(bus, SYSTEMD, path, SYSTEMD ".Unit", name, NULL, &value) < 0)
        return false;
    if (value[0] != '\0')
        *ret_value = atl_arena_strdup(arena, value);
    return true;
}

struct atl_unit_states atl_unit_read_states(const char *name, struct atl_arena *arena)
{
    BUS_AT_EXIT sd_bus *bus = NULL;
    ATL_FREE_AT_EXIT char *path = NULL;
    struct atl_unit_states states = {0};
    char *load_state = atl_arena_strdup(arena, "");
    if (open_bus(&bus) < 0 ||
        sd_bus_path_encode(ROOT_PATH "/unit", atl_arena_format(arena, "%s.service", name), &path) < 0 ||
        !read_property(bus, path, "LoadState", arena, &load_state))
        return states;

    (void)read_property(bus, path, "SubState", arena, &states.detail);
    (void)read_property(bus, path, "ActiveState", arena, &states.active);
    (void)read_property(bus, path, "UnitFileState", arena, &states.file);
    if (strcmp(load_state, "not-found") == 0)
        states.file = load_state;
    return states;
}

struct job {
    const char *path;
    char result[32];
};

static int on_job_removed(sd_bus_message *message, void *user, sd_bus_error *)
{
    struct job *job = user;
    const char *path = NULL;
    const char *result = NULL;
    if (job->path != NULL && sd_bus_message_read(message, "uoss", NULL, &path, NULL, &result) >= 0 &&
        strcmp(path, job->path) == 0)
        (void)atl_copy(job->result, sizeof job->result, result);
    return 0;
}

static enum atl_code wait_for_job(sd_bus *bus, const struct job *job, const char *unit,
                                  const struct atl_wait *wait, struct atl_error *err)
{
    while (job->result[0] == '\0') {
        int result = sd_bus_process(bus, NULL);
        if (result < 0)
            return atl_fail(err, ATL_E_IO, NULL, "lost the connection to systemd: %s", strerror(-result));
        if (atl_wait_is_over(wait))
            return atl_fail(err, ATL_E_DEADLINE, NULL, "systemd still works on %s", unit);
        if (result == 0)
            (void)sd_bus_wait(bus, POLL_US);
    }
    if (strcmp(job->result, "done") != 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "systemd reports '%s' for %s; 'atoll node journal --unit %s' shows the cause",
                        job->result, unit, unit);
    return ATL_OK;
}

enum atl_code atl_unit_run_job(enum atl_unit_action action, const char *name, const struct atl_wait *wait,
                               struct atl_error *err)
{
    static const char *const methods[] = {
        [ATL_UNIT_START] = "StartUnit",
        [ATL_UNIT_STOP] = "StopUnit",
        [ATL_UNIT_RESTART] = "RestartUnit",
        [ATL_UNIT_RELOAD_OR_RESTART] = "ReloadOrRestartUnit",
    };
    atl_assert(action < ATL_COUNT(methods));
    ATL_FREE_AT_EXIT char *unit = atl_format("%s.service", name);
    struct job job = {0};
    BUS_AT_EXIT sd_bus *bus = NULL;
    ATL_CLEANUP(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
    ATL_CLEANUP(sd_bus_message_unrefp) sd_bus_message *reply = NULL;

    /* Subscribe first, because the job may end at once. */
    int result = open_bus(&bus);
    if (result >= 0)
        result = sd_bus_match_signal(bus, NULL, SYSTEMD, ROOT_PATH, SYSTEMD ".Manager", "JobRemoved",
                                     on_job_removed, &job);
    if (result < 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "cannot reach systemd: %s; control %s with the host's commands", strerror(-result),
                        name);

    result = sd_bus_call_method(bus, SYSTEMD, ROOT_PATH, SYSTEMD ".Manager", methods[action], &error, &reply,
                                "ss", unit, "replace");
    if (result < 0 || sd_bus_message_read(reply, "o", &job.path) < 0)
        return atl_fail(err, ATL_E_STATE, NULL, "systemd refuses: %s", error.message ?: "invalid answer");
    return wait_for_job(bus, &job, name, wait, err);
}
