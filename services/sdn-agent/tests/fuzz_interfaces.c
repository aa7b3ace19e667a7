/* Parses, shows and plans any interfaces file. All accepted names are valid link names. */
#include <string.h>

#include "core/host/ifupdown2.h"
#include "core/plan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sdn_bridge_configs bridge_configs;
    static struct sdn_plan plan;
    struct atl_arena arena = {0};
    struct sdn_file file = {0};
    if (sdn_interfaces_read((const char *)data, size, &arena, &file, NULL) == ATL_OK) {
        Atoll__Network__V1__Interface **list = NULL;
        struct sdn_links links = {0};
        struct sdn_state state = {0};
        const struct sdn_dhcp_paths paths = {.run = "/run", .state = "/var"};
        size_t count = 0;
        sdn_show(&file, &links, &arena, &list, &count);
        for (size_t i = 0; i < file.count; i++)
            atl_assert(sdn_name_ok(file.ifaces[i].name, strlen(file.ifaces[i].name)));
        (void)sdn_ifupdown2_settings(atl_arena_strndup(&arena, (const char *)data, size), &file, &arena);
        sdn_bridge_configs_read(&file, &arena, &bridge_configs);
        sdn_plan_build(&bridge_configs, &state, &paths, &arena, &plan);
        for (size_t i = 0; i < plan.count; i++)
            atl_assert(plan.steps[i].text == NULL || strstr(plan.steps[i].text, "\n\n") == NULL);
    }
    atl_arena_done(&arena);
    return 0;
}
