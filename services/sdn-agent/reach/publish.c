/* Puts the published ports in force: the table, the way from the loopback, and the kernel's connections. */
#include <stdlib.h>
#include <string.h>

#include "drivers/conntrack.h"
#include "io/fs.h"
#include "io/listeners.h"
#include "reach/state.h"

/* This file of the run folder exists while the table may. It lists the bridges whose switch the agent has
 * set. */
#define PUBLISH_RECORD "published"

static const char *localnet_path(const char *bridge, struct atl_arena *arena)
{
    return atl_arena_format(arena, "/proc/sys/net/ipv4/conf/%s/route_localnet", bridge);
}

static enum atl_code save_bridges(const struct sdn *sdn, const struct atl_list *bridges,
                                  struct atl_arena *arena, struct atl_error *err)
{
    return sdn_write_file(sdn->record.folder, PUBLISH_RECORD, atl_list_to_text(bridges, arena), err);
}

static enum atl_code close_loopback(const struct sdn *sdn, struct atl_list *recorded,
                                    const struct atl_list *wanted, struct atl_arena *arena,
                                    struct atl_error *err)
{
    for (size_t i = recorded->count; i-- > 0;) {
        const char *bridge = recorded->items[i];
        if (atl_list_has(wanted, bridge))
            continue;
        const enum atl_code code = atl_fs_write(localnet_path(bridge, arena), "0", 1, NULL, err);
        if (code != ATL_OK && code != ATL_E_ABSENT)
            return code;
        atl_list_remove(recorded, bridge);
        ATL_TRY(save_bridges(sdn, recorded, arena, err));
    }
    return ATL_OK;
}

static enum atl_code open_loopback(const struct sdn *sdn, struct atl_list *recorded,
                                   const struct atl_list *wanted, struct atl_arena *arena,
                                   struct atl_error *err)
{
    for (size_t i = 0; i < wanted->count; i++) {
        const char *path = localnet_path(wanted->items[i], arena);
        char value[8];
        ATL_TRY(atl_fs_read_text(path, value, sizeof value, NULL, err));
        if (value[0] != '0')
            continue;
        atl_list_add(recorded, wanted->items[i], arena);
        ATL_TRY(save_bridges(sdn, recorded, arena, err));
        ATL_TRY(atl_fs_write(path, "1", 1, NULL, err));
    }
    return ATL_OK;
}

/* A bridge is open to the loopback only while the table guards it. */
static enum atl_code load_forwards(const struct sdn *sdn, struct sdn_nft_table *table,
                                   const struct sdn_forwards *forwards, const char *text,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_FREE_AT_EXIT char *record = sdn_read_file(sdn->record.folder, PUBLISH_RECORD);
    if (record == NULL && text == NULL)
        return ATL_OK;
    struct atl_list recorded = atl_list_from_text(record, &arena);
    const struct atl_list wanted = sdn_forwards_loopback_bridges(forwards, &arena);
    if (record == NULL)
        ATL_TRY(save_bridges(sdn, &recorded, &arena, err));
    ATL_TRY(close_loopback(sdn, &recorded, &wanted, &arena, err));
    ATL_TRY(sdn_nft_table_keep(sdn->host, table, sdn_forwards_removal, text, err));
    return text != NULL ? open_loopback(sdn, &recorded, &wanted, &arena, err)
                        : sdn_write_file(sdn->record.folder, PUBLISH_RECORD, NULL, err);
}

struct forward_change {
    const struct sdn_state *state;
    struct sdn_forwards closed;
    struct sdn_forwards opened;
};

/* The kernel translates a connection as it did its first packet, and a busy client of UDP never starts anew.
 */
static bool is_outdated_flow(const struct sdn_conntrack_flow *flow, void *user)
{
    const struct forward_change *change = user;
    const bool is_translated = atl_cidr_order(&flow->dest, &flow->answerer) != 0;
    const struct sdn_forwards *forwards = is_translated ? &change->closed : &change->opened;
    struct atl_port_span port = {.first = flow->dport, .last = flow->dport, .is_udp = flow->is_udp};
    (void)atl_copy(port.address, sizeof port.address, flow->dest.text);
    for (size_t i = 0; i < forwards->count; i++)
        if (atl_port_spans_overlap(&forwards->items[i].published.span, &port) &&
            (is_translated ? atl_cidr_order(&forwards->items[i].target, &flow->answerer) == 0 : flow->is_udp))
            return sdn_reach_is_local(change->state, &flow->dest);
    return false;
}

enum atl_code sdn_reach_publish(struct sdn_reach *reach, const struct sdn_reach_input *input,
                                struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_port_spans listeners = {0};
    bool is_used = false;
    for (size_t i = 0; i < input->guests->count; i++)
        is_used = is_used || input->guests->items[i].published.count > 0;
    reach->has_failed = true;
    if (is_used)
        ATL_TRY(atl_listeners_list(&arena, &listeners, err));

    ATL_ARENA_AT_EXIT struct atl_arena previous_arena = reach->forward_arena;
    const struct sdn_forwards previous = reach->forwards;
    reach->forward_arena = (struct atl_arena){0};
    reach->forwards = sdn_forwards_plan(input, &listeners, &previous, &reach->forward_arena);
    ATL_TRY(load_forwards(reach->sdn, &reach->table, &reach->forwards,
                          sdn_forwards_to_text(&reach->forwards, &listeners, &arena), err));
    reach->has_failed = false;

    struct forward_change change = {.state = input->state,
                                    .closed = sdn_forwards_without(&previous, &reach->forwards, &arena),
                                    .opened = sdn_forwards_without(&reach->forwards, &previous, &arena)};
    return change.closed.count + change.opened.count > 0
               ? sdn_conntrack_remove_flows(is_outdated_flow, &change, err)
               : ATL_OK;
}

enum atl_code sdn_reach_tear_down(struct sdn *sdn, struct atl_error *err)
{
    return load_forwards(sdn, &(struct sdn_nft_table){0}, &(const struct sdn_forwards){0}, NULL, err);
}
