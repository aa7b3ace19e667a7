/* Reads what a Ceph cluster says about its images and its monitors. */
#include "core/rbd.h"

#include <json-c/json.h>
#include <string.h>

#include "atoll/storage/v1/worker.msg.h"
#include "pure/formats/json_read.h"

constexpr int WARNING_PERCENT = 80;

const char *const worker_rbd_header_keys[WORKER_RBD_HEADER_KEYS] = {"size", "create_timestamp", "parent"};

/* --- headers: numbers are little-endian, and a text follows its length --- */

struct reader {
    const uint8_t *at;
    size_t left;
    bool is_short;
};

static uint64_t read_number(struct reader *reader, size_t bytes)
{
    uint64_t value = 0;
    reader->is_short = reader->is_short || reader->left < bytes;
    if (reader->is_short)
        return 0;
    for (size_t i = 0; i < bytes; i++)
        value |= (uint64_t)reader->at[i] << (8 * i);
    reader->at += bytes;
    reader->left -= bytes;
    return value;
}

static char *read_text(struct reader *reader, struct atl_arena *arena)
{
    const size_t length = read_number(reader, 4);
    reader->is_short = reader->is_short || reader->left < length;
    if (reader->is_short)
        return NULL;
    reader->at += length;
    reader->left -= length;
    return atl_arena_strndup(arena, (const char *)reader->at - length, length);
}

/* Version 2 has added the namespace. */
static bool read_parent(struct worker_rbd_header *header, struct reader *reader, struct atl_arena *arena)
{
    const uint64_t version = read_number(reader, 1);
    (void)read_number(reader, 5); /* the oldest version that can read it, and the length */
    header->parent_pool = (int64_t)read_number(reader, 8);
    if (version == 2)
        (void)read_text(reader, arena);
    header->parent_id = read_text(reader, arena);
    return (version == 1 || version == 2) && !reader->is_short;
}

bool worker_rbd_header_read(struct worker_rbd_header *header, const char *key, const uint8_t *value,
                            size_t size, struct atl_arena *arena)
{
    struct reader reader = {.at = value, .left = size};
    if (strcmp(key, "parent") == 0)
        return read_parent(header, &reader, arena);
    if (strcmp(key, "size") == 0) {
        header->size_bytes = read_number(&reader, 8);
        header->has_size = true;
    } else {
        header->ctime = (int64_t)read_number(&reader, 4); /* the nanoseconds follow */
    }
    return size == 8;
}

char *worker_rbd_text_read(const uint8_t *value, size_t size, struct atl_arena *arena)
{
    return read_text(&(struct reader){.at = value, .left = size}, arena);
}

/* The snapshots of groups and mirrors begin with a dot. A deleted one with clones is named by a UUID. */
char *worker_rbd_snapshot_read(const uint8_t *value, size_t size, struct atl_arena *arena)
{
    constexpr int UUID_LENGTH = 36;
    struct reader reader = {.at = value, .left = size};
    (void)read_number(&reader, 6); /* two versions and the length */
    (void)read_number(&reader, 8); /* the id */
    char *name = read_text(&reader, arena);
    return name == NULL || name[0] == '.' || name[0] == '\0' || strlen(name) == UUID_LENGTH ? NULL : name;
}

/* --- monitors --- */

bool worker_krbd_word_ok(const char *text)
{
    for (const char *at = text; *at != '\0'; at++)
        if ((unsigned char)*at <= ' ' || (unsigned char)*at >= 0x7f || *at == ',')
            return false;
    return text[0] != '\0';
}

static const char *get_word(struct json_object *object, const char *key)
{
    const char *text = json_object_get_string(json_object_object_get(object, key));
    return text != NULL && worker_krbd_word_ok(text) ? text : "";
}

static const char *find_address(struct json_object *monitor, const char *protocol)
{
    struct json_object *list =
        json_object_object_get(json_object_object_get(monitor, "public_addrs"), "addrvec");
    for (size_t i = 0; i < atl_json_length(list); i++)
        if (strcmp(get_word(json_object_array_get_idx(list, i), "type"), protocol) == 0)
            return get_word(json_object_array_get_idx(list, i), "addr");
    return "";
}

static const char *join_addresses(struct json_object *monitors, const char *protocol, struct atl_arena *arena)
{
    constexpr int MONITORS_MAX = 31; /* of the kernel */
    const char *list = NULL;
    for (size_t i = 0; i < atl_json_length(monitors) && i < MONITORS_MAX; i++) {
        const char *address = find_address(json_object_array_get_idx(monitors, i), protocol);
        if (address[0] == '\0')
            return NULL;
        list = atl_arena_format(arena, "%s%s%s", i > 0 ? list : "", i > 0 ? "," : "", address);
    }
    return list;
}

bool worker_monitors_read(const char *json, struct atl_arena *arena, struct worker_monitors *ret_monitors)
{
    struct json_object *root = json_tokener_parse(json);
    struct json_object *list = json_object_object_get(root, "mons");
    struct worker_monitors monitors = {.fsid = atl_arena_strdup(arena, get_word(root, "fsid")),
                                       .addresses = join_addresses(list, "v2", arena)};
    monitors.is_v2 = monitors.addresses != NULL;
    if (!monitors.is_v2)
        monitors.addresses = join_addresses(list, "v1", arena);
    json_object_put(root);
    if (monitors.addresses == NULL || monitors.fsid[0] == '\0')
        return false;
    *ret_monitors = monitors;
    return true;
}

/* --- pools --- */

Atoll__Storage__V1__WorkerStatus *worker_rbd_judge(const struct worker_rbd_usage *usage,
                                                   struct atl_arena *arena)
{
    auto status = pb_storage_worker_status_new(arena);
    const uint64_t allowed =
        usage->quota_bytes > usage->stored_bytes ? usage->quota_bytes - usage->stored_bytes : 0;
    const bool is_limited = usage->quota_bytes != 0 && allowed < usage->avail_bytes;
    const uint64_t avail_bytes = is_limited ? allowed : usage->avail_bytes;
    const uint64_t total_bytes = usage->stored_bytes + avail_bytes;
    pb_storage_worker_status_set_used_bytes(status, usage->stored_bytes);
    pb_storage_worker_status_set_avail_bytes(status, avail_bytes);
    pb_storage_worker_status_set_total_bytes(status, total_bytes);
    const double percent = total_bytes > 0 ? 100.0 * (double)usage->stored_bytes / (double)total_bytes : 0;
    if (percent <= WARNING_PERCENT)
        return status;
    const char *remedy = is_limited ? "raise its quota" : "add an OSD";
    status->warnings = atl_arena_new(arena, char *);
    status->warnings[status->n_warnings++] =
        avail_bytes == 0
            ? atl_arena_format(arena, "the pool is full, so the writes of its guests wait; %s", remedy)
            : atl_arena_format(arena, "the pool is %.0f %% full; %s", percent, remedy);
    return status;
}

bool worker_rbd_is_full(const char *json, const char *pool)
{
    constexpr int FLAG_FULL = 1 << 1; /* for a quota and for a full OSD */
    ATL_JSON_AT_EXIT json_object *pools = json_tokener_parse(json);
    return (atl_json_number(atl_json_find(pools, "pool_name", pool), "flags") & FLAG_FULL) != 0;
}

/* --- clients --- */

const char *worker_ceph_host(const char *address, struct atl_arena *arena)
{
    static const char *const prefixes[] = {"v1:", "v2:", "any:", "[v1:", "[v2:", "[any:"};
    for (size_t i = 0; i < ATL_COUNT(prefixes); i++)
        if (strncmp(address, prefixes[i], strlen(prefixes[i])) == 0)
            address += strlen(prefixes[i]);
    if (address[0] == '[')
        return atl_arena_strndup(arena, address + 1, strcspn(address + 1, "]"));
    return atl_arena_strndup(arena, address, strcspn(address, ":"));
}

const char *worker_ceph_find_node(const struct worker_ceph_node *nodes, size_t count, const char *host)
{
    const char *found = NULL;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(nodes[i].host, host) != 0)
            continue;
        if (found != NULL)
            return NULL;
        found = nodes[i].name;
    }
    return found;
}
