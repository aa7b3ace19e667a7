/*
 * The first line is a request, and the rest an interfaces file. No request adds a command or a sourced file,
 * and any pair of files has a transition. The text also stands for the output of `ip` and corosync.
 */
#include <string.h>

#include "atoll/network/v1/root.atl.h"
#include "core/host/edit.h"
#include "core/host/transition.h"
#include "core/host/trial.h"
#include "core/host/uplink.h"
#include "pure/codec/codec.h"
#include "pure/formats/lines.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static size_t count_commands(const struct sdn_file *file)
{
    size_t count = 0;
    for (size_t i = 0; i < file->count; i++) {
        for (size_t k = 0; k < file->ifaces[i].stanza_count; k++) {
            const struct sdn_stanza *stanza = &file->ifaces[i].stanzas[k];
            for (size_t n = 0; n < stanza->option_count; n++)
                count += sdn_host_is_command(stanza->options[n].key);
        }
    }
    return count;
}

/* Returns NULL unless the text is free of faults. */
static const struct sdn_host_config *parse(const char *text, struct atl_arena *arena)
{
    struct sdn_host_config *config = atl_arena_new(arena, struct sdn_host_config);
    *config = (struct sdn_host_config){.path = "interfaces", .text = text};
    if (sdn_interfaces_read(text, strlen(text), arena, &config->file, NULL) != ATL_OK)
        return NULL;
    return config->file.fault == NULL && config->file.dropped == 0 ? config : NULL;
}

static void check_change(const struct sdn_host_config *before, const char *text,
                         const struct sdn_state *state, struct atl_arena *arena)
{
    const struct sdn_host_config *after = parse(text, arena);
    if (after == NULL)
        return;
    atl_assert(count_commands(&after->file) <= count_commands(&before->file));
    atl_assert(after->file.source_count == before->file.source_count);
    (void)sdn_host_check(&before->file, &after->file, &state->links, arena);
    for (enum sdn_engine engine = SDN_ENGINE_NONE; engine <= SDN_ENGINE_IFUPDOWN2; engine++) {
        struct sdn_transition plan = {.before = before, .after = after, .state = state, .engine = engine};
        struct sdn_transition back = {.before = after, .after = before, .state = state, .engine = engine};
        sdn_transition_plan(&plan, arena);
        sdn_transition_plan(&back, arena);
        (void)sdn_transition_check(&plan, arena, NULL);
        (void)sdn_transition_verify(&plan, state, arena, NULL);
    }
}

static void edit(const char *json, size_t size, const struct sdn_host_config *config, struct atl_arena *arena)
{
    struct sdn_link links[] = {{.name = "eno1", .index = 2, .physical = true, .up = true},
                               {.name = "eno2", .index = 3, .physical = true},
                               {.name = "eno3", .index = 4, .physical = true},
                               {.name = "vmbr9", .index = 5, .kind = "bridge", .up = true}};
    struct sdn_state state = {.links = {.links = links, .count = ATL_COUNT(links)}};
    const struct sdn_uplink_move move = {.uplink = "eno1", .bridge = "vmbr0"};
    const struct atl_message *table = &atl_msg_network_v1_StageInterface;
    ProtobufCMessage *request = NULL;
    struct atl_errors errors = {0};
    const char *text = NULL;
    sdn_links_index(&state.links, arena);
    if (atl_json_decode(table, json, size, arena, &request, NULL) == ATL_OK &&
        atl_validate(table, request, &errors) == ATL_OK &&
        sdn_host_edit(config, &state.links, (const void *)request, arena, &text, NULL) == ATL_OK)
        check_change(config, text, &state, arena);
    if (sdn_uplink_edit(config, &state.links, &move, arena, &text, NULL) == ATL_OK)
        check_change(config, text, &state, arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sdn_cluster_links cluster_links;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const uint8_t *newline = size > 0 ? memchr(data, '\n', size) : NULL;
    if (newline == NULL)
        return 0;
    const size_t first = (size_t)(newline - data);
    const char *text = atl_text_decode((const char *)newline + 1, size - first - 1, &arena, NULL);
    if (text == NULL)
        return 0;
    (void)sdn_route_read(text, &arena);
    sdn_cluster_links_read(text, &cluster_links);
    const struct sdn_host_config *config = parse(text, &arena);
    if (config != NULL)
        edit((const char *)data, first, config, &arena);
    return 0;
}
