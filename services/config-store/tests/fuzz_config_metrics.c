/* Fuzzes the readers of metrics: status.cfg, and the texts of atoll-rrd. */
#include <string.h>

#include "atoll/metrics/v1/metrics.atl.h"
#include "core/metrics/history.h"
#include "core/metrics/servers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    char *text = atl_arena_alloc(&arena, size + 1);
    struct atl_objects servers = {.collection = &config_metric_servers, .arena = &arena};
    struct config_history_line line;
    if (size > 0)
        memcpy(text, data, size);
    if (atl_objects_read(&servers, text, size, NULL) == ATL_OK) {
        for (size_t i = 0; i < servers.count; i++) {
            const Atoll__Metrics__V1__Server *server = config_servers_at(&servers, i);
            if (server == NULL)
                continue;
            atl_assert(strchr(server->id, '/') == NULL);
            atl_assert(strpbrk(config_server_arguments(server, &arena)[6], " \r\n#") == NULL);
        }
        atl_objects_write(&servers, &out);
    }
    if (config_history_parse_line(atl_arena_strdup(&arena, text), &line))
        atl_assert(strchr(line.name, '/') == NULL);
    (void)config_history_parse_rows(atl_arena_strdup(&arena, text), CONFIG_KIND_NODE,
                                    &atl_msg_metrics_v1_NodeDataReply, &arena);
    (void)config_history_parse_rows(text, CONFIG_KIND_GUEST, &atl_msg_metrics_v1_GuestDataReply, &arena);
    return 0;
}
