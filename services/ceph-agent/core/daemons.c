/*
 * Lists monitors, managers and metadata servers. It merges Ceph's maps, the nodes' folders and ceph.conf, so
 * that half-removed daemons show too.
 */
#include <stdlib.h>
#include <string.h>

#include "core/views.h"

struct lister {
    const struct ceph_state *state;
    Atoll__Ceph__V1__DaemonList *list;
    size_t capacity;
    const char *idle_state;
};

static Atoll__Ceph__V1__Daemon *find(const Atoll__Ceph__V1__DaemonList *list, const char *name)
{
    for (size_t i = 0; i < list->n_entry; i++)
        if (list->entry[i]->name != NULL && strcmp(list->entry[i]->name, name) == 0)
            return list->entry[i];
    return NULL;
}

static Atoll__Ceph__V1__Daemon *row_of(struct lister *lister, const char *name)
{
    struct atl_arena *arena = lister->state->arena;
    Atoll__Ceph__V1__Daemon *row = find(lister->list, name);
    if (row != NULL)
        return row;
    row = pb_ceph_daemon_new(arena);
    pb_ceph_daemon_copy_name(row, arena, name);
    pb_ceph_daemon_set_state(row, lister->idle_state);
    pb_ceph_daemon_list_add_entry(lister->list, arena, &lister->capacity, row);
    return row;
}

static void add_monitors(struct lister *lister)
{
    json_object *monitors = ceph_state_get(lister->state, CEPH_MON_MAP, "mons");
    json_object *quorum = ceph_state_get(lister->state, CEPH_MON_MAP, "quorum");
    for (size_t i = 0; i < atl_json_length(monitors); i++) {
        json_object *monitor = atl_json_at(monitors, i);
        Atoll__Ceph__V1__Daemon *row = row_of(lister, atl_json_text(monitor, "name"));
        row->addr = ceph_copy(lister->state, monitor, "addr");
        pb_ceph_daemon_set_rank(row, (int32_t)atl_json_number(monitor, "rank"));
        pb_ceph_daemon_set_quorum(row, false);
        for (size_t k = 0; k < atl_json_length(quorum); k++)
            row->quorum = row->quorum || json_object_get_int(atl_json_at(quorum, k)) == row->rank;
        pb_ceph_daemon_set_state(row, row->quorum ? "running" : "stopped");
    }
}

static void add_managers(struct lister *lister)
{
    json_object *map = lister->state->reports[CEPH_MGR_MAP];
    json_object *standby = NULL;
    if (atl_json_text(map, "active_name")[0] != '\0') {
        Atoll__Ceph__V1__Daemon *row = row_of(lister, atl_json_text(map, "active_name"));
        pb_ceph_daemon_set_state(row, atl_json_number(map, "available") != 0 ? "active" : "starting");
        pb_ceph_daemon_set_gid(row, atl_json_number(map, "active_gid"));
    }

    for (size_t i = 0; (standby = atl_json_item(map, "standbys", i)) != NULL; i++) {
        Atoll__Ceph__V1__Daemon *row = row_of(lister, atl_json_text(standby, "name"));
        pb_ceph_daemon_set_state(row, "standby");
        pb_ceph_daemon_set_gid(row, atl_json_number(standby, "gid"));
    }
}

static void add_server(struct lister *lister, json_object *info, json_object *map)
{
    Atoll__Ceph__V1__Daemon *row = row_of(lister, atl_json_text(info, "name"));
    row->addr = ceph_copy(lister->state, info, "addr");
    row->state = ceph_copy(lister->state, info, "state");
    row->fs_name = atl_json_trimmed(map, "fs_name", lister->state->arena);
    pb_ceph_daemon_set_rank(row, (int32_t)atl_json_number(info, "rank"));
    pb_ceph_daemon_set_gid(row, atl_json_number(info, "gid"));
    pb_ceph_daemon_set_standby_replay(row, strcmp(row->state, "up:standby-replay") == 0);
}

static void add_servers(struct lister *lister)
{
    json_object *all = lister->state->reports[CEPH_FS_MAP];
    json_object *item = NULL;
    for (size_t i = 0; (item = atl_json_item(all, "standbys", i)) != NULL; i++)
        add_server(lister, item, NULL);
    for (size_t i = 0; (item = atl_json_item(all, "filesystems", i)) != NULL; i++) {
        json_object *map = atl_json_get(item, "mdsmap");
        json_object *infos = atl_json_member(map, "info", json_type_object);
        for (struct lh_entry *at = infos != NULL ? lh_table_head(json_object_get_object(infos)) : NULL;
             at != NULL; at = lh_entry_next(at))
            add_server(lister, lh_entry_v(at), map);
    }
}

static void add_folders(struct lister *lister, const Atoll__Ceph__V1__Host *host, const char *kind)
{
    for (size_t i = 0; i < host->n_daemons; i++) {
        const char *daemon = host->daemons[i];
        if (strncmp(daemon, kind, 3) != 0 || daemon[3] != '.')
            continue;
        Atoll__Ceph__V1__Daemon *row = row_of(lister, daemon + 4);
        row->host = host->node;
        pb_ceph_daemon_set_direxists(row, true);
        pb_ceph_daemon_set_service(row, ceph_has_text(host->services, host->n_services, daemon));
    }
}

static void add_metadata(const struct ceph_state *state, json_object *metadata, Atoll__Ceph__V1__Daemon *row)
{
    row->ceph_version = atl_json_trimmed(metadata, "ceph_version", state->arena);
    row->ceph_version_short = atl_json_trimmed(metadata, "ceph_version_short", state->arena);
    if (row->host == NULL)
        row->host = atl_json_trimmed(metadata, "hostname", state->arena);
    if (row->addr == NULL)
        row->addr = atl_json_trimmed(metadata, "addr", state->arena);
}

static int by_name(const void *a, const void *b)
{
    return strverscmp((*(Atoll__Ceph__V1__Daemon *const *)a)->name,
                      (*(Atoll__Ceph__V1__Daemon *const *)b)->name);
}

Atoll__Ceph__V1__DaemonList *ceph_list_daemons(const struct ceph_state *state, const char *kind)
{
    static const struct {
        const char *kind;
        void (*add)(struct lister *lister);
        enum ceph_topic metadata;
    } kinds[] = {{"mon", add_monitors, CEPH_MON_METADATA},
                 {"mgr", add_managers, CEPH_MGR_METADATA},
                 {"mds", add_servers, CEPH_MDS_METADATA}};
    struct lister lister = {state, pb_ceph_daemon_list_new(state->arena), 0,
                            state->failure != NULL ? "unknown" : "stopped"};
    const struct atl_list sections = ceph_conf_daemons(state->conf, kind, state->arena);
    size_t at = 0;
    while (at + 1 < ATL_COUNT(kinds) && strcmp(kinds[at].kind, kind) != 0)
        at++;
    kinds[at].add(&lister);
    for (size_t i = 0; i < state->host_count; i++)
        add_folders(&lister, state->hosts[i], kind);
    for (size_t i = 0; i < sections.count; i++)
        (void)row_of(&lister, sections.items[i]);
    for (size_t i = 0; i < lister.list->n_entry; i++) {
        Atoll__Ceph__V1__Daemon *row = lister.list->entry[i];
        add_metadata(state, atl_json_find(state->reports[kinds[at].metadata], "name", row->name), row);
    }

    if (lister.list->n_entry > 1)
        qsort((void *)lister.list->entry, lister.list->n_entry, sizeof(void *), by_name);
    return lister.list;
}

const Atoll__Ceph__V1__Daemon *ceph_find_daemon(const struct ceph_state *state, const char *kind,
                                                const char *name)
{
    return find(ceph_list_daemons(state, kind), name);
}

int64_t ceph_incarnation(const struct ceph_state *state, const char *kind, const char *name)
{
    static const char states[] = "running,active,standby,up:active,up:standby,up:standby-replay";
    if (strcmp(kind, "osd") == 0) {
        json_object *osd = ceph_find_osd(state, name);
        return atl_json_number(osd, "up") != 0 ? atl_json_number(osd, "up_from") : 0;
    }
    const Atoll__Ceph__V1__Daemon *daemon = ceph_find_daemon(state, kind, name);
    if (daemon == NULL || !ceph_has_word(states, daemon->state))
        return 0;
    return daemon->has_gid ? daemon->gid : atl_json_number(state->reports[CEPH_STATUS], "election_epoch");
}

void *ceph_view_monitors(const struct ceph_state *state, const void *, struct atl_error *)
{
    return ceph_list_daemons(state, "mon");
}

void *ceph_view_managers(const struct ceph_state *state, const void *, struct atl_error *)
{
    return ceph_list_daemons(state, "mgr");
}

void *ceph_view_servers(const struct ceph_state *state, const void *, struct atl_error *)
{
    return ceph_list_daemons(state, "mds");
}
