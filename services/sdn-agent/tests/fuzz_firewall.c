/* Reads, writes, checks and compiles any files, and reads any bytes as a logged packet and as a listing. */
#include <string.h>

#include "core/firewall/facts.h"
#include "core/firewall/log_line.h"
#include "core/firewall/options.h"
#include "firewall_case.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_counter(const char *id, uint64_t, uint64_t, void *)
{
    atl_assert(strchr(id, '"') == NULL);
}

static void check_rewriting(const char *text, const char *path, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf first = {0};
    ATL_BUF_AT_EXIT struct atl_buf second = {0};
    struct atl_warnings warnings = {.arena = arena};
    const struct atl_fw_file *file = firewall_case_file(text, path, arena);
    sdn_fw_file_check(firewall_case_input(text, arena), file, &warnings);
    sdn_fw_options_check(firewall_case_file(text, ATL_FW_CLUSTER_PATH, arena), file, &warnings);
    atl_fw_file_write(file, &first);
    atl_fw_file_write(atl_fw_file_read(path, first.data, first.length, arena), &second);
    atl_assert(file->is_unreadable || strcmp(first.data, second.data) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    struct sdn_fw_objects objects = firewall_case_compile(text, &arena);
    struct sdn_fw_objects loaded = sdn_fw_objects_plan(&objects, NULL, &out, &arena);
    const size_t count = loaded.count;
    atl_buf_reset(&out);
    sdn_fw_inventory_write(&loaded, &out);
    atl_assert(sdn_fw_inventory_read(out.data, &arena, &loaded) && loaded.count == count);
    check_rewriting(text, ATL_FW_CLUSTER_PATH, &arena);
    check_rewriting(text, "firewall/100.fw", &arena);
    check_rewriting(text, "nodes/n1/host.fw", &arena);
    (void)sdn_fw_facts_port(text, "tap100i0", &arena);
    (void)sdn_fw_facts_link(text, "10.0.0.1", &arena);
    sdn_fw_counters_read(text, check_counter, NULL);
    struct sdn_fw_logged logged = {.prefix = ":1:2:a: DROP: ",
                                   .time = "",
                                   .in = "",
                                   .out = "",
                                   .packet = data,
                                   .size = size,
                                   .ether_type = size % 2 == 0 ? 0x0800 : 0x86dd};
    sdn_fw_log_line_write(&logged, &out);
    logged.prefix = text;
    sdn_fw_log_line_write(&logged, &out);
    return 0;
}
