/* The current state of nodes, guests and storages. Tasks are in status_tasks.c. */
#include "core/view/status.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/cluster.msg.h"
#include "core/tree/options.h"
#include "core/view/addresses.h"
#include "core/view/status_internal.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/guest_comments.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/letters.h"

struct config_status *config_status_new(void)
{
    return atl_new0(struct config_status);
}

static void free_row(Atoll__Cluster__V1__ResourcesRow *row)
{
    char *const texts[] = {row->id,           row->name,         row->node,   row->pool,
                           row->tags,         row->lock,         row->type,   row->storage,
                           row->plugintype,   row->content,      row->status, row->hastate,
                           row->qmpstatus,    row->pause_reason, row->ip,     row->mac,
                           row->display_name, row->identity,     row->owner,  row->desktop_user};
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        free(texts[i]);
}

static void free_guest(struct config_guest_row *guest)
{
    free_row(&guest->row);
    free(guest->fixed_ip);
    free(guest->notes);
    free(guest->folded_notes);
    free(guest);
}

static void set_text(char **field, const char *text)
{
    if (*field != NULL && text != NULL && strcmp(*field, text) == 0)
        return;
    free(*field);
    *field = text != NULL && text[0] != '\0' ? atl_strdup(text) : NULL;
}

void config_status_free(struct config_status **pointer)
{
    struct config_status *status = *pointer;
    *pointer = NULL;
    if (status == NULL)
        return;
    for (size_t i = 0; i < status->sender_count; i++) {
        free(status->senders[i].warnings);
        free(status->senders[i].networks);
    }
    for (size_t i = 0; i < status->guest_count; i++)
        free_guest(status->guests[i]);
    for (size_t i = 0; i < status->storage_count; i++) {
        free_row(&status->storages[i]->row);
        free(status->storages[i]);
    }
    for (size_t i = 0; i < status->node_count; i++) {
        free_row(&status->nodes[i]->row);
        free(status->nodes[i]);
    }
    config_status_free_tasks(status);
    atl_arena_done(&status->pool_arena);
    free(status->guests);
    free(status->storages);
    free(status);
}

/* --- guests
 * ------------------------------------------------------------------------------------------------- */

static size_t guest_seek(const struct config_status *status, uint32_t vmid)
{
    return ATL_SEEK(at, status->guest_count, status->guests[at]->vmid < vmid);
}

static struct config_guest_row *find_guest(const struct config_status *status, uint32_t vmid)
{
    size_t at = guest_seek(status, vmid);
    return at < status->guest_count && status->guests[at]->vmid == vmid ? status->guests[at] : NULL;
}

/* Sets the state to unknown and clears the figures, which clients would otherwise take as current. */
static void forget_state(Atoll__Cluster__V1__ResourcesRow *row)
{
    set_text(&row->status, "unknown");
    set_text(&row->qmpstatus, NULL);
    set_text(&row->pause_reason, NULL);
    row->has_cpu = row->has_maxcpu = row->has_mem = row->has_maxmem = row->has_disk = row->has_maxdisk = 0;
    row->has_diskread = row->has_diskwrite = row->has_netin = row->has_netout = row->has_uptime = 0;
    row->has_memhost = row->has_pressure = 0;
}

static struct config_guest_row *insert_guest(struct config_status *status, uint32_t vmid)
{
    if (status->guest_count == status->guest_capacity) {
        status->guest_capacity = status->guest_capacity == 0 ? 64 : status->guest_capacity * 2;
        status->guests = atl_realloc(status->guests, status->guest_capacity * sizeof status->guests[0]);
    }
    size_t at = guest_seek(status, vmid);
    memmove(&status->guests[at + 1], &status->guests[at],
            (status->guest_count - at) * sizeof status->guests[0]);
    status->guest_count++;
    struct config_guest_row *guest = atl_new0(struct config_guest_row);
    guest->row = pb_cluster_resources_row();
    guest->vmid = vmid;
    pb_cluster_resources_row_set_vmid(&guest->row, vmid);
    (void)snprintf(guest->acl_path, sizeof guest->acl_path, "/vms/%u", vmid);
    status->guests[at] = guest;
    return guest;
}

static void remove_guest(struct config_status *status, uint32_t vmid)
{
    size_t at = guest_seek(status, vmid);
    if (at == status->guest_count || status->guests[at]->vmid != vmid)
        return;
    free_guest(status->guests[at]);
    memmove(&status->guests[at], &status->guests[at + 1],
            (status->guest_count - at - 1) * sizeof status->guests[0]);
    status->guest_count--;
}

constexpr int DEFAULT_NAME_SIZE = 16;
constexpr int FIRST_STATUS_TICKS = 3;

/* Clients rely on the name, which Proxmox VE gives to each guest. */
static void write_default_name(const Atoll__Cluster__V1__ResourcesRow *row, char name[DEFAULT_NAME_SIZE])
{
    (void)snprintf(name, DEFAULT_NAME_SIZE, "%s%u", strcmp(row->type, "qemu") == 0 ? "VM " : "CT",
                   (unsigned int)row->vmid);
}

static bool has_default_name(const Atoll__Cluster__V1__ResourcesRow *row)
{
    char name[DEFAULT_NAME_SIZE];
    write_default_name(row, name);
    return strcmp(row->name, name) == 0;
}

static void read_config(Atoll__Cluster__V1__ResourcesRow *row, const char *text, bool qemu)
{
    char value[512] = "";
    if (!config_line_value(text, qemu ? "name" : "hostname", value, sizeof value) || value[0] == '\0')
        write_default_name(row, value);
    set_text(&row->name, value);
    set_text(&row->tags, config_line_value(text, "tags", value, sizeof value) ? value : NULL);
    set_text(&row->lock, config_line_value(text, "lock", value, sizeof value) ? value : NULL);
    pb_cluster_resources_row_set_template(row, config_line_value(text, "template", value, sizeof value) &&
                                                   strcmp(value, "1") == 0);
}

static void read_addresses(struct config_guest_row *guest, const char *text)
{
    ATL_BUF_AT_EXIT struct atl_buf macs = {0};
    ATL_BUF_AT_EXIT struct atl_buf ips = {0};
    config_addresses_read(text, &macs, &ips);
    set_text(&guest->row.mac, macs.data);
    set_text(&guest->fixed_ip, ips.data);
    if (!guest->reports_ip)
        set_text(&guest->row.ip, guest->fixed_ip);
}

static void read_comments(struct config_guest_row *guest, const char *text)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_guest_comments comments = atl_guest_comments_read(text, &arena);
    set_text(&guest->row.display_name, comments.display_name);
    set_text(&guest->notes, comments.notes);
    if (comments.notes != NULL)
        atl_letters_fold(comments.notes);
    set_text(&guest->folded_notes, comments.notes);
}

void config_status_guest(struct config_status *status, const struct config_guest_path *guest,
                         const char *text)
{
    struct config_guest_row *found = find_guest(status, guest->vmid);
    if (text == NULL) {
        /* If the same transaction moved the file, the row already belongs to the new node. */
        if (found != NULL && strcmp(found->row.node, guest->node) == 0)
            remove_guest(status, guest->vmid);
        return;
    }
    if (found == NULL)
        found = insert_guest(status, guest->vmid);
    Atoll__Cluster__V1__ResourcesRow *row = &found->row;
    const char *type = guest->type == CONFIG_QEMU ? "qemu" : "lxc";
    char id[32];
    (void)snprintf(id, sizeof id, "%s/%u", type, guest->vmid);
    set_text(&row->id, id);
    set_text(&row->type, type);
    if (!atl_text_is(row->node, guest->node)) {
        forget_state(row); /* its new node will report its state */
        found->ticks_left = FIRST_STATUS_TICKS;
        status->awaits_guests = true;
    }
    set_text(&row->node, guest->node);
    read_config(row, text, guest->type == CONFIG_QEMU);
    read_addresses(found, text);
    read_comments(found, text);
    config_status_node(status, guest->node);
}

bool config_status_identity(struct config_status *status, const struct config_guest *guest)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_guest_row *found = find_guest(status, guest->vmid);
    const char *identity =
        atl_guest_identity_read(guest->file->bytes, guest->file->size, guest->vmid, &arena);
    if (found == NULL || atl_guest_identity_compare(found->row.identity, identity) == ATL_GUEST_SAME)
        return false;
    set_text(&found->row.identity, identity);
    return true;
}

bool config_status_owner(struct config_status *status, const struct config_guest *guest,
                         const struct atl_guest_owners *owners)
{
    struct config_guest_row *found = find_guest(status, guest->vmid);
    const struct atl_guest_owner owner =
        atl_guest_owners_find(owners, guest->vmid, guest->file->bytes, guest->file->size);
    if (found == NULL ||
        (atl_text_is(found->row.owner, owner.name) && atl_text_is(found->row.desktop_user, owner.user)))
        return false;
    set_text(&found->row.owner, owner.name);
    set_text(&found->row.desktop_user, owner.user);
    return true;
}

void config_status_hastate(struct config_status *status, uint32_t vmid, const char *type, const char *state)
{
    struct config_guest_row *found = find_guest(status, vmid);
    if (found != NULL && strcmp(found->row.type, strcmp(type, "vm") == 0 ? "qemu" : "lxc") == 0)
        set_text(&found->row.hastate, state);
}

void config_status_pools(struct config_status *status, const struct atl_acl *acl)
{
    char id[16];
    for (size_t i = 0; i < status->guest_count; i++) {
        (void)snprintf(id, sizeof id, "%u", status->guests[i]->vmid);
        const struct atl_pool *pool = atl_acl_pool_of(acl, false, id);
        set_text(&status->guests[i]->row.pool, pool != NULL ? pool->id : NULL);
    }
    config_status_storage_pools(status, acl);
}

void config_status_storage_pools(struct config_status *status, const struct atl_acl *acl)
{
    for (size_t i = 0; i < status->storage_count; i++) {
        const struct atl_pool *pool = atl_acl_pool_of(acl, true, status->storages[i]->row.storage);
        set_text(&status->storages[i]->row.pool, pool != NULL ? pool->id : NULL);
    }
}

void config_status_read_pool_names(struct config_status *status, const struct config_tree *tree)
{
    atl_arena_reset(&status->pool_arena);
    status->pool_names = config_pool_names_read(tree, &status->pool_arena);
}

char *config_status_pool_name(const struct config_status *status, const char *pool)
{
    return status->pool_names.count > 0 ? config_pool_name(&status->pool_names, pool) : NULL;
}

#define COPY(to, from, field, as)                                                                            \
    do {                                                                                                     \
        (to)->has_##field = (from)->has_##field;                                                             \
        (to)->field = (as)(from)->field;                                                                     \
    } while (0)

static void update_guest(struct config_status *status, const char *node,
                         const Atoll__Store__V1__GuestStatus *from)
{
    struct config_guest_row *found = find_guest(status, from->vmid);
    if (found == NULL || strcmp(found->row.node, node) != 0 || strcmp(found->row.type, from->type) != 0)
        return; /* the tree decides which node owns a guest */
    Atoll__Cluster__V1__ResourcesRow *row = &found->row;
    found->ticks_left = 0;
    set_text(&row->status, from->status != NULL && from->status[0] != '\0' ? from->status : "unknown");
    if (from->qmpstatus != NULL && strcmp(from->qmpstatus, "io-error") == 0)
        set_text(&row->status, from->qmpstatus); /* monitoring must not take this guest for healthy */
    set_text(&row->qmpstatus, from->qmpstatus);
    set_text(&row->pause_reason, from->pause_reason);
    found->reports_ip = from->ip != NULL;
    set_text(&row->ip, found->reports_ip ? from->ip : found->fixed_ip);
    COPY(row, from, cpu, double);
    COPY(row, from, maxcpu, double);
    COPY(row, from, mem, int64_t);
    COPY(row, from, maxmem, int64_t);
    COPY(row, from, disk, int64_t);
    COPY(row, from, maxdisk, int64_t);
    COPY(row, from, diskread, int64_t);
    COPY(row, from, diskwrite, int64_t);
    COPY(row, from, netin, int64_t);
    COPY(row, from, netout, int64_t);
    COPY(row, from, uptime, int64_t);
    COPY(row, from, memhost, int64_t);
    config_figures_set_guest(&found->metrics, from);
    /* Clients calculate with these figures, also for stopped guests. */
    if (row->status != NULL && strcmp(row->status, "unknown") != 0) {
        row->has_cpu = row->has_mem = row->has_disk = row->has_maxdisk = row->has_uptime = 1;
        row->has_diskread = row->has_diskwrite = row->has_netin = row->has_netout = row->has_memhost = 1;
    }
    if (from->name != NULL && has_default_name(row))
        set_text(&row->name, from->name);
}

/* --- nodes
 * -------------------------------------------------------------------------------------------------- */

static struct config_node_row *find_node(const struct config_status *status, const char *name)
{
    return ATL_FIND_POINTER(status->nodes, status->node_count, name, name);
}

void config_status_node(struct config_status *status, const char *name)
{
    if (find_node(status, name) != NULL || status->node_count == CONFIG_STATUS_NODES_MAX ||
        strlen(name) >= CONFIG_NAME_SIZE)
        return;
    struct config_node_row *node = atl_new0(struct config_node_row);
    node->row = pb_cluster_resources_row();
    (void)atl_copy(node->name, sizeof node->name, name);
    (void)snprintf(node->acl_path, sizeof node->acl_path, "/nodes/%s", name);
    char id[96];
    (void)snprintf(id, sizeof id, "node/%s", name);
    set_text(&node->row.id, id);
    set_text(&node->row.type, "node");
    set_text(&node->row.node, name);
    forget_state(&node->row);
    pb_cluster_resources_row_set_level(&node->row, protobuf_c_empty_string);
    size_t at = status->node_count++;
    for (; at > 0 && strcmp(status->nodes[at - 1]->name, name) > 0; at--)
        status->nodes[at] = status->nodes[at - 1];
    status->nodes[at] = node;
}

static void remove_storage_at(struct config_status *status, size_t at)
{
    free_row(&status->storages[at]->row);
    free(status->storages[at]);
    memmove(&status->storages[at], &status->storages[at + 1],
            (status->storage_count - at - 1) * sizeof status->storages[0]);
    status->storage_count--;
}

void config_status_forget_node(struct config_status *status, const char *name)
{
    for (size_t i = status->storage_count; i > 0; i--)
        if (strcmp(status->storages[i - 1]->row.node, name) == 0)
            remove_storage_at(status, i - 1);
    for (size_t i = 0; i < status->node_count; i++) {
        if (strcmp(status->nodes[i]->name, name) != 0)
            continue;
        free_row(&status->nodes[i]->row);
        free(status->nodes[i]);
        status->node_count--;
        memmove(&status->nodes[i], &status->nodes[i + 1], (status->node_count - i) * sizeof status->nodes[0]);
        return;
    }
}

void config_status_member(struct config_status *status, const char *name, bool online)
{
    struct config_node_row *node = find_node(status, name);
    enum config_presence presence = online ? CONFIG_PRESENT : CONFIG_LOST;
    if (node == NULL || node->presence == presence)
        return;
    if (!online)
        forget_state(&node->row);
    node->online = online;
    node->presence = presence;
    set_text(&node->row.status, online ? "online" : "offline");
}

void config_status_maintenance(struct config_status *status, const char *name, bool is_on)
{
    struct config_node_row *node = find_node(status, name);
    if (node != NULL)
        node->row.has_maintenance = node->row.maintenance = is_on;
}

static void update_node(struct config_node_row *node, const Atoll__Store__V1__NodeStatus *from)
{
    Atoll__Cluster__V1__ResourcesRow *row = &node->row;
    set_text(&row->status, "online");
    node->online = true;
    COPY(row, from, cpu, double);
    COPY(row, from, maxcpu, double);
    COPY(row, from, mem, int64_t);
    COPY(row, from, maxmem, int64_t);
    COPY(row, from, disk, int64_t);
    COPY(row, from, maxdisk, int64_t);
    COPY(row, from, uptime, int64_t);
    COPY(row, from, cgroup_mode, int64_t);
    COPY(row, from, pressure, double);
    config_figures_set_node(&node->metrics, from);
    (void)atl_copy(node->ip, sizeof node->ip, from->ip ?: "");
    (void)atl_copy(node->fingerprint, sizeof node->fingerprint, from->ssl_fingerprint ?: "");
}

/* --- storages
 * ----------------------------------------------------------------------------------------------- */

static struct config_storage_row *find_storage(const struct config_status *status, const char *node,
                                               const char *storage)
{
    for (size_t i = 0; i < status->storage_count; i++)
        if (strcmp(status->storages[i]->row.node, node) == 0 &&
            strcmp(status->storages[i]->row.storage, storage) == 0)
            return status->storages[i];
    return NULL;
}

static int compare_storages(const struct config_storage_row *a, const struct config_storage_row *b)
{
    int order = strcmp(a->row.node, b->row.node);
    return order != 0 ? order : strcmp(a->row.storage, b->row.storage);
}

static struct config_storage_row *insert_storage(struct config_status *status, const char *node,
                                                 const char *storage)
{
    if (status->storage_count == status->storage_capacity) {
        status->storage_capacity = status->storage_capacity == 0 ? 16 : status->storage_capacity * 2;
        status->storages =
            atl_realloc(status->storages, status->storage_capacity * sizeof status->storages[0]);
    }
    struct config_storage_row *added = atl_new0(struct config_storage_row);
    added->row = pb_cluster_resources_row();
    char id[160];
    (void)snprintf(id, sizeof id, "storage/%s/%s", node, storage);
    set_text(&added->row.id, id);
    set_text(&added->row.type, "storage");
    set_text(&added->row.node, node);
    set_text(&added->row.storage, storage);
    (void)snprintf(added->acl_path, sizeof added->acl_path, "/storage/%.80s", storage);
    size_t at = status->storage_count++;
    for (; at > 0 && compare_storages(status->storages[at - 1], added) > 0; at--)
        status->storages[at] = status->storages[at - 1];
    status->storages[at] = added;
    return added;
}

static void update_storage(struct config_status *status, const char *service, const char *node,
                           const Atoll__Store__V1__StorageStatus *from)
{
    constexpr int STORAGES_MAX = CONFIG_STATUS_NODES_MAX * 256;
    if (from->storage[0] == '\0')
        return;
    struct config_storage_row *found = find_storage(status, node, from->storage);
    if (found == NULL && status->storage_count < STORAGES_MAX)
        found = insert_storage(status, node, from->storage);
    if (found == NULL)
        return;
    (void)atl_copy(found->source, sizeof found->source, service);
    found->seen = true;
    Atoll__Cluster__V1__ResourcesRow *row = &found->row;
    set_text(&row->status, from->status ?: "unknown");
    set_text(&row->plugintype, from->plugintype);
    set_text(&row->content, from->content);
    pb_cluster_resources_row_set_shared(row, from->has_shared && from->shared);
    row->has_full = row->full = from->full;
    COPY(row, from, avail, int64_t);
    COPY(row, from, disk, int64_t);
    COPY(row, from, maxdisk, int64_t);
}

static void remove_storage(struct config_status *status, const char *node, const char *storage)
{
    for (size_t i = status->storage_count; i > 0; i--)
        if (strcmp(status->storages[i - 1]->row.node, node) == 0 &&
            strcmp(status->storages[i - 1]->row.storage, storage) == 0)
            remove_storage_at(status, i - 1);
}

/* --- pushes
 * ------------------------------------------------------------------------------------------------- */

static struct config_sender *find_sender(struct config_status *status, const char *service, const char *node)
{
    for (size_t i = 0; i < status->sender_count; i++)
        if (strcmp(status->senders[i].service, service) == 0 && strcmp(status->senders[i].node, node) == 0)
            return &status->senders[i];
    if (status->sender_count == CONFIG_SENDERS_MAX)
        return NULL;
    struct config_sender *sender = &status->senders[status->sender_count++];
    (void)atl_copy(sender->service, sizeof sender->service, service);
    (void)atl_copy(sender->node, sizeof sender->node, node);
    return sender;
}

/* A full push replaces all earlier data of this sender. */
static void forget_sender(struct config_status *status, const struct config_sender *sender)
{
    if (strcmp(sender->service, "compute-agent") == 0) {
        for (size_t i = 0; i < status->guest_count; i++)
            if (strcmp(status->guests[i]->row.node, sender->node) == 0)
                forget_state(&status->guests[i]->row);
    }
    for (size_t i = status->storage_count; i > 0; i--) {
        const struct config_storage_row *row = status->storages[i - 1];
        if (strcmp(row->row.node, sender->node) == 0 && strcmp(row->source, sender->service) == 0)
            remove_storage_at(status, i - 1);
    }
}

/* Returns false if a push is missing before this one. Sets *ret_repeat for a duplicate or outdated push. */
static bool in_sequence(const struct config_sender *sender, const Atoll__Store__V1__PushRequest *push,
                        bool *ret_repeat)
{
    *ret_repeat = push->epoch < sender->epoch || (push->epoch == sender->epoch && sender->sequence != 0 &&
                                                  push->sequence <= sender->sequence);
    if (*ret_repeat || (push->has_full && push->full))
        return true;
    return push->epoch == sender->epoch && sender->sequence != 0 && push->sequence == sender->sequence + 1;
}

bool config_status_push(struct config_status *status, const char *service,
                        const Atoll__Store__V1__PushRequest *push, atl_ns now)
{
    config_status_node(status, push->node);
    struct config_node_row *node = find_node(status, push->node);
    struct config_sender *sender = find_sender(status, service, push->node);
    if (node == NULL || sender == NULL)
        return true; /* the tables are full: a full push would not help */
    bool repeat = false;
    if (!in_sequence(sender, push, &repeat))
        return false;
    if (repeat)
        return true;
    if (sender->stale && !(push->has_full && push->full))
        return false;
    if (push->has_full && push->full) {
        sender->owes_guest = false;
        forget_sender(status, sender);
        config_status_set_warnings(sender, push);
        config_status_set_networks(sender, push);
    }
    sender->epoch = push->epoch;
    sender->sequence = push->sequence;
    sender->pushed_at = now;
    sender->stale = false;
    if (push->node_status != NULL && node->presence != CONFIG_LOST)
        update_node(node, push->node_status);
    for (size_t i = 0; i < push->n_guest; i++)
        update_guest(status, push->node, push->guest[i]);
    for (size_t i = 0; i < push->n_gone_guest; i++) {
        struct config_guest_row *gone = find_guest(status, push->gone_guest[i]);
        if (gone != NULL && strcmp(gone->row.node, push->node) == 0)
            forget_state(&gone->row);
    }
    for (size_t i = 0; i < push->n_storage; i++)
        update_storage(status, service, push->node, push->storage[i]);
    for (size_t i = 0; i < push->n_gone_storage; i++)
        remove_storage(status, push->node, push->gone_storage[i]);
    for (size_t i = 0; i < push->n_task; i++)
        config_status_update_task(status, push->task[i]);
    return !sender->owes_guest;
}

static void ask_for_guests(struct config_status *status, const char *node)
{
    for (size_t i = 0; i < status->sender_count; i++) {
        struct config_sender *sender = &status->senders[i];
        if (strcmp(sender->node, node) == 0 && strcmp(sender->service, "compute-agent") == 0)
            sender->owes_guest = true;
    }
}

/* If the tree lags, a status comes before its guest's file and is dropped. The agent sends only changes. */
static void look_for_missed_guests(struct config_status *status)
{
    if (!status->awaits_guests)
        return;
    status->awaits_guests = false;
    for (size_t i = 0; i < status->guest_count; i++) {
        struct config_guest_row *guest = status->guests[i];
        if (guest->ticks_left > 0 && --guest->ticks_left == 0)
            ask_for_guests(status, guest->row.node);
        status->awaits_guests |= guest->ticks_left > 0;
    }
}

void config_status_tick(struct config_status *status, atl_ns now)
{
    look_for_missed_guests(status);
    for (size_t i = 0; i < status->sender_count; i++) {
        struct config_sender *sender = &status->senders[i];
        if (sender->stale || now - sender->pushed_at < CONFIG_STATUS_STALE)
            continue;
        sender->stale = true;
        struct config_node_row *node = find_node(status, sender->node);
        if (strcmp(sender->service, "compute-agent") == 0 && node != NULL) {
            if (node->presence != CONFIG_LOST)
                forget_state(&node->row);
            node->online = false;
            forget_sender(status, sender);
        }
        for (size_t k = 0; k < status->storage_count; k++)
            if (strcmp(status->storages[k]->row.node, sender->node) == 0 &&
                strcmp(status->storages[k]->source, sender->service) == 0)
                forget_state(&status->storages[k]->row);
    }
}

/* --- reading
 * ------------------------------------------------------------------------------------------------ */

struct config_guest_row *const *config_status_guests(const struct config_status *status, size_t *ret_count)
{
    *ret_count = status->guest_count;
    return status->guests;
}

const struct config_guest_row *config_status_find_guest(const struct config_status *status, uint32_t vmid)
{
    return find_guest(status, vmid);
}

struct config_storage_row *const *config_status_storages(const struct config_status *status,
                                                         size_t *ret_count)
{
    *ret_count = status->storage_count;
    return status->storages;
}

struct config_node_row *const *config_status_nodes(const struct config_status *status, size_t *ret_count)
{
    *ret_count = status->node_count;
    return status->nodes;
}

struct config_task_row *const *config_status_tasks(const struct config_status *status, size_t *ret_count)
{
    *ret_count = status->task_count;
    return status->tasks;
}
