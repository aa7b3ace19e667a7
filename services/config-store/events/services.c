/* Polls the state of Atoll's services: from the ready files on this node, and over the bus on the others. */
#include <errno.h>
#include <signal.h>
#include <string.h>

#include "atoll/events/v1/events.msg.h"
#include "events/internal.h"
#include "io/fs.h"
#include "pure/base/number.h"

constexpr atl_ns POLL_DEADLINE = 4 * ATL_SECOND;

static const char *const names[] = {"api-gateway",   "backup-agent", "compute-agent", "config-fs",
                                    "config-store",  "ha-crm",       "ha-lrm",        "sdn-agent",
                                    "storage-agent", "watchdog"};

/* Returns 0 if the service does not run. A killed service leaves its pid in the file. */
static uint32_t read_pid(const char *run_dir, const char *name)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s.ready", run_dir, name);
    char text[32];
    uint64_t pid = 0;
    (void)atl_fs_read_text(path, text, sizeof text, NULL, NULL); /* empty on failure */
    text[strcspn(text, "\n")] = '\0';
    if (!atl_uint_from_text(text, &pid) || pid == 0 || pid > INT32_MAX)
        return 0;
    return kill((pid_t)pid, 0) == 0 || errno == EPERM ? (uint32_t)pid : 0;
}

static Atoll__Events__V1__ServiceRow build_row(const char *node, const char *name, uint32_t pid)
{
    auto row = pb_events_service_row();
    pb_events_service_row_set_node(&row, node);
    pb_events_service_row_set_service(&row, name);
    pb_events_service_row_set_status(&row, pid != 0 ? "running" : "stopped");
    if (pid != 0)
        pb_events_service_row_set_pid(&row, pid);
    return row;
}

void config_events_poll_own_services(struct config_events *events)
{
    const struct atl_program *program = events->config->program;
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        const Atoll__Events__V1__ServiceRow row =
            build_row(program->node, names[i], read_pid(program->run_dir, names[i]));
        config_tracker_service(events->tracker, &row);
    }
}

Atoll__Events__V1__ListServicesReply config_events_own_services(const struct atl_program *program,
                                                                struct atl_arena *arena)
{
    auto reply = pb_events_list_services_reply();
    size_t capacity = 0;
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        auto row = pb_events_service_row_new(arena);
        *row = build_row(program->node, names[i], read_pid(program->run_dir, names[i]));
        pb_events_list_services_reply_add_entry(&reply, arena, &capacity, row);
    }
    return reply;
}

void config_events_handle_list_services(struct config_events *events, struct atl_request *request,
                                        const Atoll__Events__V1__ListServicesRequest *)
{
    const Atoll__Events__V1__ListServicesReply reply =
        config_events_own_services(events->config->program, atl_request_arena(request));
    (void)atl_request_reply(request, &reply.base);
}

static const Atoll__Events__V1__ServiceRow *find_row(const struct atl_reply *reply, const char *name)
{
    const Atoll__Events__V1__ListServicesReply *list = (const void *)reply->output;
    for (size_t i = 0; reply->code == ATL_OK && i < list->n_entry; i++)
        if (list->entry[i]->service != NULL && strcmp(list->entry[i]->service, name) == 0)
            return list->entry[i];
    return NULL;
}

static void on_services(const struct atl_reply *reply, void *user)
{
    struct config_service_poll *poll = user;
    poll->call = NULL;
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        const Atoll__Events__V1__ServiceRow *found = find_row(reply, names[i]);
        Atoll__Events__V1__ServiceRow row = build_row(poll->node, names[i], found != NULL ? found->pid : 0);
        if (found == NULL)
            pb_events_service_row_set_status(&row, "unknown");
        config_tracker_service(poll->events->tracker, &row);
    }
    config_events_schedule(poll->events);
}

void config_events_poll_other_services(struct config_events *events)
{
    const struct atl_program *program = events->config->program;
    const Atoll__Events__V1__ListServicesRequest input = pb_events_list_services_request();
    size_t slot = 0;
    for (size_t i = 0; i < atl_directory_count(program->directory) && slot < ATL_COUNT(events->polls); i++) {
        const struct atl_directory_node *node = atl_directory_at(program->directory, i);
        if (node->associate || strcmp(node->node, program->node) == 0)
            continue;
        struct config_service_poll *poll = &events->polls[slot++];
        if (poll->call != NULL)
            continue;
        poll->events = events;
        (void)atl_copy(poll->node, sizeof poll->node, node->node); /* the directory's names fit */
        const struct atl_call_options options = {.deadline = POLL_DEADLINE, .node = poll->node};
        poll->call = atl_bus_call(events->config->bus, &atl_rpc_events_v1_Events_ListServices, &input.base,
                                  &options, on_services, poll);
    }
}
