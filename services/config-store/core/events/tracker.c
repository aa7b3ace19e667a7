/* Turns changes of the status and the tree into entries of the journal. */
#include "core/events/tracker.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/events/v1/events.msg.h"
#include "atoll/ha/v1/state.atl.h"
#include "core/events/difference.h"
#include "core/tree/pool_names.h"
#include "ha/paths.h"
#include "ha/shown.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/number.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"

/* A row as the subscribers know it. It owns its texts. */
struct known {
    char *id;
    char *published; /* JSON; NULL: a new row */
    char *pending;   /* newer JSON that differs only in figures, or NULL */
    char *node;
    char *acl_path;
    uint32_t vmid;
    bool seen;
};

struct table {
    struct known **rows; /* sorted by id */
    size_t count;
    size_t capacity;
    atl_privs any;
};

struct config_tracker {
    struct config_journal *journal; /* NULL while the tracker reads the initial state */
    const struct config_status *status;
    struct table tables[CONFIG_TOPICS];
    struct atl_buf changed_guests; /* the uint32_t ids of this commit */
    bool users_changed;
    uint64_t unknown_guests; /* hash of the ids of the guests with an unknown state */
    struct atl_buf json;
};

/* The current form of a row. */
struct observed {
    struct config_entry_scope scope;
    const char *id;
    const ProtobufCMessage *row;
};

/* --- tables --- */

static size_t seek_row(const struct table *table, const char *id)
{
    return ATL_SEEK(at, table->count, strcmp(table->rows[at]->id, id) < 0);
}

static struct known *find_or_add_row(struct table *table, const struct observed *observed)
{
    size_t at = seek_row(table, observed->id);
    if (at < table->count && strcmp(table->rows[at]->id, observed->id) == 0)
        return table->rows[at];
    if (table->count == table->capacity) {
        table->capacity = table->capacity == 0 ? 16 : table->capacity * 2;
        table->rows = atl_realloc(table->rows, table->capacity * sizeof(struct known *));
    }
    memmove(&table->rows[at + 1], &table->rows[at], (table->count++ - at) * sizeof(struct known *));
    struct known *known = atl_new0(struct known);
    known->id = atl_strdup(observed->id);
    known->acl_path = atl_strdup(observed->scope.acl_path);
    known->vmid = observed->scope.vmid;
    table->rows[at] = known;
    return known;
}

static void free_row(struct known *known)
{
    free(known->id);
    free(known->published);
    free(known->pending);
    free(known->node);
    free(known->acl_path);
    free(known);
}

static void replace_text(char **text, const char *with)
{
    char *copy = with != NULL ? atl_strdup(with) : NULL;
    free(*text);
    *text = copy;
}

/* --- publishing --- */

static bool is_resource(enum config_topic topic)
{
    return topic <= CONFIG_TOPIC_POOL;
}

static struct config_entry_scope scope_of(const struct config_tracker *tracker, enum config_topic topic,
                                          const struct known *known)
{
    return (struct config_entry_scope){.topic = topic,
                                       .vmid = known->vmid,
                                       .node = known->node,
                                       .acl_path = known->acl_path,
                                       .any = tracker->tables[topic].any};
}

/* Resources get the changed keys, and the other topics whole rows. All users see the state of a node. */
static void add_entry(const struct config_tracker *tracker, const struct config_entry_scope *scope,
                      const struct known *known, const char *json)
{
    ATL_BUF_AT_EXIT struct atl_buf changed = {0};
    ATL_BUF_AT_EXIT struct atl_buf state = {0};
    if (!is_resource(scope->topic)) {
        config_journal_add(tracker->journal, scope, json, NULL);
        return;
    }
    const char *before = known->published ?: "{}";
    (void)config_difference_write(before, json, CONFIG_KEYS_ALL, &changed);
    bool is_public = scope->topic == CONFIG_TOPIC_NODE &&
                     config_difference_write(before, json, CONFIG_KEYS_PUBLIC, &state);
    config_journal_add(tracker->journal, scope, changed.data, is_public ? state.data : NULL);
}

static void publish_row(const struct config_tracker *tracker, const struct config_entry_scope *scope,
                        struct known *known, const char *json)
{
    if (tracker->journal != NULL)
        add_entry(tracker, scope, known, json);
    replace_text(&known->published, json);
    replace_text(&known->pending, NULL);
}

static void observe_row(struct config_tracker *tracker, const struct observed *observed)
{
    enum config_topic topic = observed->scope.topic;
    struct known *known = find_or_add_row(&tracker->tables[topic], observed);
    known->seen = true;
    atl_buf_reset(&tracker->json);
    atl_json_encode(atl_msg_events_v1_Topics.fields[topic].sub, observed->row, &tracker->json, NULL);
    const char *json = tracker->json.data;
    if (known->published != NULL && strcmp(known->published, json) == 0) {
        replace_text(&known->pending, NULL);
        return;
    }
    if (known->published != NULL && is_resource(topic) &&
        !config_difference_write(known->published, json, CONFIG_KEYS_STATE, NULL)) {
        replace_text(&known->pending, json);
        return;
    }
    replace_text(&known->node, observed->scope.node);
    struct config_entry_scope scope = scope_of(tracker, topic, known);
    scope.owner = observed->scope.owner;
    publish_row(tracker, &scope, known, json);
}

/* A task that leaves the list of recent tasks has not changed. */
static void publish_removal(const struct config_tracker *tracker, enum config_topic topic,
                            const struct known *known)
{
    if (topic == CONFIG_TOPIC_TASK || tracker->journal == NULL)
        return;
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    atl_json_add(&json, "{'id':'%s','gone':1}", known->id);
    const struct config_entry_scope scope = scope_of(tracker, topic, known);
    config_journal_add(tracker->journal, &scope, json.data, topic == CONFIG_TOPIC_NODE ? json.data : NULL);
}

static void remove_row(struct config_tracker *tracker, enum config_topic topic, const char *id)
{
    struct table *table = &tracker->tables[topic];
    size_t at = seek_row(table, id);
    if (at == table->count || strcmp(table->rows[at]->id, id) != 0)
        return;
    publish_removal(tracker, topic, table->rows[at]);
    free_row(table->rows[at]);
    memmove(&table->rows[at], &table->rows[at + 1], (--table->count - at) * sizeof(struct known *));
}

/* Ends a scan of a whole topic: removes the rows that the scan has not seen. */
static void sweep_table(struct config_tracker *tracker, enum config_topic topic)
{
    struct table *table = &tracker->tables[topic];
    size_t kept = 0;
    for (size_t i = 0; i < table->count; i++) {
        struct known *known = table->rows[i];
        if (known->seen) {
            known->seen = false;
            table->rows[kept++] = known;
        } else {
            publish_removal(tracker, topic, known);
            free_row(known);
        }
    }
    table->count = kept;
}

/* --- the status --- */

static void observe_resource(struct config_tracker *tracker, enum config_topic topic,
                             const Atoll__Cluster__V1__ResourcesRow *row, const char *acl_path)
{
    const struct config_entry_scope scope = {
        .topic = topic, .vmid = row->vmid, .node = row->node, .acl_path = acl_path};
    observe_row(tracker, &(struct observed){.scope = scope, .id = row->id, .row = &row->base});
}

static void observe_guest(struct config_tracker *tracker, uint32_t vmid)
{
    static const char *const types[] = {"qemu", "lxc"};
    const struct config_guest_row *guest = config_status_find_guest(tracker->status, vmid);
    for (size_t i = 0; i < ATL_COUNT(types); i++) {
        if (guest != NULL && strcmp(guest->row.type, types[i]) == 0)
            continue;
        char id[32];
        (void)snprintf(id, sizeof id, "%.4s/%u", types[i], vmid);
        remove_row(tracker, CONFIG_TOPIC_GUEST, id);
    }
    if (guest != NULL)
        observe_resource(tracker, CONFIG_TOPIC_GUEST, &guest->row, guest->acl_path);
}

/* Needs no sweep, because only a commit removes a guest. */
static void scan_guests(struct config_tracker *tracker)
{
    size_t count = 0;
    struct config_guest_row *const *guests = config_status_guests(tracker->status, &count);
    for (size_t i = 0; i < count; i++)
        observe_resource(tracker, CONFIG_TOPIC_GUEST, &guests[i]->row, guests[i]->acl_path);
}

static void scan_nodes(struct config_tracker *tracker)
{
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(tracker->status, &count);
    for (size_t i = 0; i < count; i++)
        observe_resource(tracker, CONFIG_TOPIC_NODE, &nodes[i]->row, nodes[i]->acl_path);
    sweep_table(tracker, CONFIG_TOPIC_NODE);
}

static void scan_storages(struct config_tracker *tracker)
{
    size_t count = 0;
    struct config_storage_row *const *storages = config_status_storages(tracker->status, &count);
    for (size_t i = 0; i < count; i++)
        observe_resource(tracker, CONFIG_TOPIC_STORAGE, &storages[i]->row, storages[i]->acl_path);
    sweep_table(tracker, CONFIG_TOPIC_STORAGE);
}

static void scan_pools(struct config_tracker *tracker, const struct atl_acl *acl)
{
    for (size_t i = 0; i < acl->pool_count; i++) {
        ATL_FREE_AT_EXIT char *path = atl_format("/pool/%s", acl->pools[i].id);
        auto row = pb_cluster_resources_row();
        pb_cluster_resources_row_set_id(&row, path);
        pb_cluster_resources_row_set_type(&row, "pool");
        pb_cluster_resources_row_set_pool(&row, acl->pools[i].id);
        row.display_name = config_status_pool_name(tracker->status, acl->pools[i].id);
        observe_resource(tracker, CONFIG_TOPIC_POOL, &row, path);
    }
    sweep_table(tracker, CONFIG_TOPIC_POOL);
}

/* Returns 0 if the text is not a guest id. */
static uint32_t read_vmid(const char *text)
{
    uint64_t vmid = 0;
    return atl_uint_from_text(text, &vmid) && vmid <= CONFIG_VMID_MAX ? (uint32_t)vmid : 0;
}

static void scan_tasks(struct config_tracker *tracker)
{
    size_t count = 0;
    struct config_task_row *const *tasks = config_status_tasks(tracker->status, &count);
    for (size_t i = count; i > 0; i--) {
        const Atoll__Cluster__V1__TasksRow *row = &tasks[i - 1]->row;
        const struct config_entry_scope scope = {.topic = CONFIG_TOPIC_TASK,
                                                 .vmid = read_vmid(row->id),
                                                 .node = row->node,
                                                 .acl_path = "/",
                                                 .owner = tasks[i - 1]->owner};
        observe_row(tracker, &(struct observed){.scope = scope, .id = row->upid, .row = &row->base});
    }
    sweep_table(tracker, CONFIG_TOPIC_TASK);
}

void config_tracker_push(struct config_tracker *tracker, const Atoll__Store__V1__PushRequest *push)
{
    scan_nodes(tracker);
    for (size_t i = 0; i < push->n_guest; i++)
        observe_guest(tracker, push->guest[i]->vmid);
    for (size_t i = 0; i < push->n_gone_guest; i++)
        observe_guest(tracker, push->gone_guest[i]);
    if (push->full || push->n_storage > 0 || push->n_gone_storage > 0)
        scan_storages(tracker);
    if (push->n_task > 0) /* last, so that a subscriber has the result of a task when the task ends */
        scan_tasks(tracker);
    if (push->full)
        tracker->unknown_guests = 0; /* the guests that it omits are unknown now */
}

void config_tracker_check(struct config_tracker *tracker)
{
    scan_nodes(tracker);
    scan_storages(tracker);
    size_t count = 0;
    struct config_guest_row *const *guests = config_status_guests(tracker->status, &count);
    uint64_t hash = ATL_FNV64_INIT;
    for (size_t i = 0; i < count; i++)
        if (strcmp(guests[i]->row.status, "unknown") == 0)
            hash = atl_fnv64(hash, &guests[i]->vmid, sizeof guests[i]->vmid);
    if (hash != tracker->unknown_guests)
        scan_guests(tracker);
    tracker->unknown_guests = hash;
}

void config_tracker_flush(struct config_tracker *tracker)
{
    for (enum config_topic topic = CONFIG_TOPIC_GUEST; is_resource(topic); topic++)
        for (size_t i = 0; i < tracker->tables[topic].count; i++) {
            struct known *known = tracker->tables[topic].rows[i];
            if (known->pending == NULL)
                continue;
            const struct config_entry_scope scope = scope_of(tracker, topic, known);
            publish_row(tracker, &scope, known, known->pending);
        }
}

void config_tracker_service(struct config_tracker *tracker, const Atoll__Events__V1__ServiceRow *row)
{
    ATL_FREE_AT_EXIT char *id = atl_format("service/%s/%s", row->node, row->service);
    ATL_FREE_AT_EXIT char *acl_path = atl_format("/nodes/%s", row->node);
    Atoll__Events__V1__ServiceRow named = *row;
    named.id = id;
    const struct config_entry_scope scope = {
        .topic = CONFIG_TOPIC_SERVICE, .node = row->node, .acl_path = acl_path};
    observe_row(tracker, &(struct observed){.scope = scope, .id = id, .row = &named.base});
}

/* --- the tree --- */

static void observe_ha_record(struct config_tracker *tracker, const char *sid, const struct config_file *file)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *colon = strchr(sid, ':');
    if (colon == NULL)
        return;
    uint32_t vmid = read_vmid(colon + 1);
    atl_buf_add(&tracker->changed_guests, &vmid, sizeof vmid);
    const Atoll__Ha__V1__ResourceRecord *record = NULL;
    if (file != NULL)
        record = (const void *)atl_unpack(&atl_msg_ha_v1_ResourceRecord, file->bytes, file->size, &arena);
    if (record == NULL) {
        remove_row(tracker, CONFIG_TOPIC_HA, sid);
        return;
    }
    auto row = pb_events_ha_row();
    pb_events_ha_row_set_id(&row, sid);
    pb_events_ha_row_set_state(&row, atl_ha_shown_state(record));
    pb_events_ha_row_set_vmid(&row, vmid);
    row.node = record->node;
    row.target = record->target;
    const struct config_entry_scope scope = {
        .topic = CONFIG_TOPIC_HA, .vmid = vmid, .node = row.node, .acl_path = "/"};
    observe_row(tracker, &(struct observed){.scope = scope, .id = sid, .row = &row.base});
}

static void publish_file(struct config_tracker *tracker, const char *path, const struct config_file *file)
{
    const struct config_guest_path guest = config_guest_path(path);
    bool is_private = config_path_below(path, "priv/") || config_path_below(path, "nodes/*/priv/");
    struct config_entry_scope scope = {.topic = CONFIG_TOPIC_CONFIG,
                                       .acl_path = "/",
                                       .any = atl_priv_from_text(is_private ? "Sys.Modify" : "Sys.Audit")};
    auto row = pb_events_file_row();
    char acl_path[32];
    pb_events_file_row_set_id(&row, path);
    if (file != NULL)
        pb_events_file_row_set_revision(&row, file->number);
    else
        pb_events_file_row_set_gone(&row, true);
    if (guest.type != CONFIG_NO_GUEST) {
        (void)snprintf(acl_path, sizeof acl_path, "/vms/%u", guest.vmid);
        scope.acl_path = acl_path;
        scope.any = tracker->tables[CONFIG_TOPIC_GUEST].any;
        scope.vmid = guest.vmid;
        scope.node = guest.node;
        pb_events_file_row_set_node(&row, guest.node);
        pb_events_file_row_set_vmid(&row, guest.vmid);
        atl_buf_add(&tracker->changed_guests, &guest.vmid, sizeof guest.vmid);
    }
    atl_buf_reset(&tracker->json);
    atl_json_encode(&atl_msg_events_v1_FileRow, &row.base, &tracker->json, NULL);
    config_journal_add(tracker->journal, &scope, tracker->json.data, NULL);
}

void config_tracker_file(struct config_tracker *tracker, const char *path, const struct config_file *file)
{
    if (config_path_below(path, ATL_HA_RESOURCE_RECORD))
        observe_ha_record(tracker, path + strlen(ATL_HA_RESOURCE_RECORD), file);
    else if (!config_path_below(path, ".state/"))
        publish_file(tracker, path, file);
    tracker->users_changed |= strcmp(path, CONFIG_POOL_NAMES) == 0;
    if (strcmp(path, "user.cfg") == 0) {
        config_journal_mark_access(tracker->journal);
        tracker->users_changed = true;
    }
}

void config_tracker_commit(struct config_tracker *tracker, const struct atl_acl *acl)
{
    for (size_t at = 0; at < tracker->changed_guests.length; at += sizeof(uint32_t)) {
        uint32_t vmid = 0;
        memcpy(&vmid, tracker->changed_guests.data + at, sizeof vmid);
        observe_guest(tracker, vmid);
    }
    atl_buf_reset(&tracker->changed_guests);
    if (tracker->users_changed) { /* any guest or storage may have changed its pool */
        scan_pools(tracker, acl);
        scan_guests(tracker);
        scan_storages(tracker);
    }
    tracker->users_changed = false;
}

/* --- start and end --- */

static void set_privileges(struct config_tracker *tracker)
{
    struct table *tables = tracker->tables;
    for (size_t topic = 0; topic < CONFIG_TOPICS; topic++)
        tables[topic].any = atl_priv_from_text("Sys.Audit");
    tables[CONFIG_TOPIC_GUEST].any = atl_priv_from_text("VM.Audit");
    tables[CONFIG_TOPIC_POOL].any = atl_priv_from_text("Pool.Audit");
    tables[CONFIG_TOPIC_STORAGE].any =
        atl_priv_from_text("Datastore.Audit") | atl_priv_from_text("Datastore.AllocateSpace");
}

struct config_tracker *config_tracker_new(struct config_journal *journal, const struct config_status *status,
                                          const struct atl_acl *acl, const struct config_tree *tree)
{
    struct config_tracker *tracker = atl_new0(struct config_tracker);
    tracker->status = status;
    set_privileges(tracker);
    config_tracker_check(tracker);
    scan_pools(tracker, acl);
    scan_tasks(tracker);
    for (size_t at = config_tree_seek(tree, ATL_HA_RESOURCE_RECORD);
         at < tree->count && config_path_below(tree->files[at]->path, ATL_HA_RESOURCE_RECORD); at++)
        observe_ha_record(tracker, tree->files[at]->path + strlen(ATL_HA_RESOURCE_RECORD), tree->files[at]);
    atl_buf_reset(&tracker->changed_guests);
    tracker->journal = journal;
    return tracker;
}

void config_tracker_free(struct config_tracker **pointer)
{
    struct config_tracker *tracker = ATL_STEAL(*pointer);
    if (tracker == NULL)
        return;
    for (size_t topic = 0; topic < CONFIG_TOPICS; topic++) {
        for (size_t i = 0; i < tracker->tables[topic].count; i++)
            free_row(tracker->tables[topic].rows[i]);
        free(tracker->tables[topic].rows);
    }
    atl_buf_done(&tracker->changed_guests);
    atl_buf_done(&tracker->json);
    free(tracker);
}
