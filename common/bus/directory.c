/* The table of nodes and keys, and the copy of it on disk. */
#include "bus/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/store/v1/directory.msg.h"
#include "io/fs.h"
#include "io/log.h"
#include "pure/base/array.h"
#include "pure/formats/ip.h"

constexpr int LISTENERS_MAX = 4;
constexpr int FIRST_PORT = 8100;

struct listener {
    atl_directory_fn *fn;
    void *user;
};

struct atl_directory {
    struct atl_directory_node *nodes[ATL_DIRECTORY_NODES]; /* sorted by name */
    size_t count;
    struct listener listeners[LISTENERS_MAX];
    size_t listener_count;
    char *path;           /* path of the copy on disk, or NULL */
    bool is_error_logged; /* a write error was logged */
};

struct atl_directory *atl_directory_new(void)
{
    return atl_new0(struct atl_directory);
}

void atl_directory_free(struct atl_directory **pointer)
{
    struct atl_directory *directory = *pointer;
    *pointer = NULL;
    if (directory == NULL)
        return;
    for (size_t i = 0; i < directory->count; i++)
        free(directory->nodes[i]);
    free(directory->path);
    free(directory);
}

/* --- looking up --- */

/* Returns the node's index, or the index at which to insert it. */
static size_t find_index(const struct atl_directory *directory, const char *node)
{
    return ATL_SEEK(at, directory->count, strcmp(directory->nodes[at]->node, node) < 0);
}

const struct atl_directory_node *atl_directory_node(const struct atl_directory *directory, const char *node)
{
    size_t at = find_index(directory, node);
    bool exists = at < directory->count && strcmp(directory->nodes[at]->node, node) == 0;
    return exists ? directory->nodes[at] : NULL;
}

const uint8_t *atl_directory_key(const struct atl_directory *directory, const char *service, const char *node)
{
    const struct atl_directory_node *record = atl_directory_node(directory, node);
    for (size_t i = 0; record != NULL && i < record->key_count; i++)
        if (strcmp(record->keys[i].service, service) == 0)
            return record->keys[i].public_key;
    return NULL;
}

bool atl_directory_owner(const struct atl_directory *directory, const uint8_t key[ATL_BUS_KEY_SIZE],
                         const char **ret_service, const char **ret_node)
{
    unsigned int owners = 0;
    for (size_t i = 0; i < directory->count; i++) {
        const struct atl_directory_node *node = directory->nodes[i];
        for (size_t k = 0; k < node->key_count; k++) {
            if (memcmp(node->keys[k].public_key, key, ATL_BUS_KEY_SIZE) != 0)
                continue;
            owners++;
            *ret_service = node->keys[k].service;
            *ret_node = node->node;
        }
    }
    return owners == 1;
}

size_t atl_directory_count(const struct atl_directory *directory)
{
    return directory->count;
}

const struct atl_directory_node *atl_directory_at(const struct atl_directory *directory, size_t index)
{
    atl_assert(index < directory->count);
    return directory->nodes[index];
}

uint16_t atl_directory_port(const char *service)
{
    static const char *const services[] = {"config-store", "compute-agent", "storage-agent", "sdn-agent",
                                           "ha-crm",       "ha-lrm",        "backup-agent",  "api-gateway"};
    for (size_t i = 0; i < ATL_COUNT(services); i++)
        if (strcmp(services[i], service) == 0)
            return (uint16_t)(FIRST_PORT + 2 * i);
    return 0;
}

/* --- updating --- */

/* Names become parts of user ids and of paths: "compute-agent", "pve1". */
static bool is_valid_name(const char *text)
{
    size_t length = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_");
    return length > 0 && text[length] == '\0';
}

static bool add_key(struct atl_directory_node *node, const Atoll__Store__V1__ServiceKey *key)
{
    if (node->key_count == ATL_DIRECTORY_KEYS || key->public_key.len != ATL_BUS_KEY_SIZE ||
        !is_valid_name(key->service) ||
        strcmp(key->service, "cli") == 0) /* the CLI may connect over ipc only */
        return false;
    for (size_t i = 0; i < node->key_count; i++)
        if (strcmp(node->keys[i].service, key->service) == 0)
            return false;
    struct atl_directory_key *own = &node->keys[node->key_count++];
    memcpy(own->public_key, key->public_key.data, ATL_BUS_KEY_SIZE);
    return atl_copy(own->service, sizeof own->service, key->service);
}

/* Returns NULL for an invalid record. */
static struct atl_directory_node *read_record(const char *name, const void *bytes, size_t size)
{
    if (bytes == NULL || size > ATL_DIRECTORY_RECORD || !is_valid_name(name))
        return NULL;
    Atoll__Store__V1__DirectoryNode *record =
        atoll__store__v1__directory_node__unpack(NULL, size, (const uint8_t *)bytes);
    if (record == NULL)
        return NULL;
    struct atl_directory_node *node = atl_new0(struct atl_directory_node);
    node->protocol_minor = record->protocol_minor;
    node->associate = record->has_associate && record->associate;
    bool good = atl_copy(node->node, sizeof node->node, name) &&
                atl_copy(node->address, sizeof node->address, record->address) &&
                atl_ip_is_valid(node->address);
    for (size_t i = 0; i < record->n_key && good; i++)
        good = add_key(node, record->key[i]);
    atoll__store__v1__directory_node__free_unpacked(record, NULL);
    if (!good) {
        free(node);
        return NULL;
    }
    return node;
}

static void remove_node(struct atl_directory *directory, size_t at)
{
    free(directory->nodes[at]);
    directory->count--;
    memmove(&directory->nodes[at], &directory->nodes[at + 1],
            (directory->count - at) * sizeof(struct atl_directory_node *));
}

static void insert_node(struct atl_directory *directory, size_t at, struct atl_directory_node *node)
{
    memmove(&directory->nodes[at + 1], &directory->nodes[at],
            (directory->count - at) * sizeof(struct atl_directory_node *));
    directory->nodes[at] = node;
    directory->count++;
}

static bool same_record(const struct atl_directory_node *a, const struct atl_directory_node *b)
{
    bool same = strcmp(a->address, b->address) == 0 && a->protocol_minor == b->protocol_minor &&
                a->associate == b->associate && a->key_count == b->key_count;
    for (size_t i = 0; i < a->key_count && same; i++)
        same = strcmp(a->keys[i].service, b->keys[i].service) == 0 &&
               memcmp(a->keys[i].public_key, b->keys[i].public_key, ATL_BUS_KEY_SIZE) == 0;
    return same;
}

/* Returns true if the directory changed. Takes ownership of `node`, which may be NULL. */
static bool replace_node(struct atl_directory *directory, const char *name, struct atl_directory_node *node)
{
    size_t at = find_index(directory, name);
    bool exists = at < directory->count && strcmp(directory->nodes[at]->node, name) == 0;
    bool same = exists && node != NULL && same_record(directory->nodes[at], node);
    bool full = !exists && directory->count == ATL_DIRECTORY_NODES;
    if (same || full || (!exists && node == NULL)) {
        if (full && node != NULL)
            atl_log(ATL_ERROR, "directory-full", "the directory is limited to %d nodes, ignoring %s",
                    ATL_DIRECTORY_NODES, name);
        free(node);
        return false;
    }
    if (exists)
        remove_node(directory, at);
    if (node != NULL)
        insert_node(directory, at, node);
    return true;
}

static void notify_listeners(const struct atl_directory *directory)
{
    for (size_t i = 0; i < directory->listener_count; i++)
        directory->listeners[i].fn(directory->listeners[i].user);
}

static void save_copy(struct atl_directory *directory);

void atl_directory_update(struct atl_directory *directory, const char *node, const void *bytes, size_t size)
{
    struct atl_directory_node *record = read_record(node, bytes, size);
    if (bytes != NULL && record == NULL)
        atl_log(ATL_WARNING, "directory-record-bad", "ignored an invalid node record in the directory");
    if (!replace_node(directory, node, record))
        return;
    save_copy(directory);
    notify_listeners(directory);
}

void atl_directory_on_change(struct atl_directory *directory, atl_directory_fn *fn, void *user)
{
    atl_assert(directory->listener_count < LISTENERS_MAX);
    directory->listeners[directory->listener_count++] = (struct listener){.fn = fn, .user = user};
}

void atl_directory_remove_listener(struct atl_directory *directory, atl_directory_fn *fn, const void *user)
{
    for (size_t i = 0; i < directory->listener_count; i++) {
        if (directory->listeners[i].fn != fn || directory->listeners[i].user != user)
            continue;
        directory->listeners[i] = directory->listeners[--directory->listener_count];
        return;
    }
}

/* --- the copy on disk: per node its name, the size of its record in two bytes, and the record --- */

static void pack_record(const struct atl_directory_node *node, uint8_t packed[ATL_DIRECTORY_RECORD],
                        size_t *ret_size)
{
    struct atl_directory_node own = *node; /* protobuf-c has no const texts */
    auto record = pb_store_directory_node();
    Atoll__Store__V1__ServiceKey keys[ATL_DIRECTORY_KEYS];
    Atoll__Store__V1__ServiceKey *pointers[ATL_DIRECTORY_KEYS];
    record.address = own.address;
    pb_store_directory_node_set_protocol_minor(&record, own.protocol_minor);
    record.has_associate = own.associate;
    record.associate = own.associate;
    for (size_t i = 0; i < own.key_count; i++) {
        keys[i] = pb_store_service_key();
        keys[i].service = own.keys[i].service;
        keys[i].public_key = (ProtobufCBinaryData){.len = ATL_BUS_KEY_SIZE, .data = own.keys[i].public_key};
        pointers[i] = &keys[i];
    }
    record.n_key = own.key_count;
    record.key = pointers;
    size_t size = atoll__store__v1__directory_node__get_packed_size(&record);
    atl_assert(size <= ATL_DIRECTORY_RECORD);
    *ret_size = atoll__store__v1__directory_node__pack(&record, packed);
}

static void pack_copy(const struct atl_directory *directory, struct atl_buf *out)
{
    for (size_t i = 0; i < directory->count; i++) {
        const struct atl_directory_node *node = directory->nodes[i];
        uint8_t packed[ATL_DIRECTORY_RECORD];
        size_t size = 0;
        pack_record(node, packed, &size);
        uint8_t length[2] = {(uint8_t)(size >> 8), (uint8_t)size};
        atl_buf_add(out, node->node, sizeof node->node);
        atl_buf_add(out, length, sizeof length);
        atl_buf_add(out, packed, size);
    }
}

static void save_copy(struct atl_directory *directory)
{
    if (directory->path == NULL)
        return;
    ATL_BUF_AT_EXIT struct atl_buf copy = {0};
    pack_copy(directory, &copy);
    const struct atl_fs_replace_options options = {.mode = 0600, .sync = true};
    bool written = atl_fs_replace(directory->path, copy.data, copy.length, &options, NULL) == ATL_OK;
    if (!written && !directory->is_error_logged)
        atl_log(ATL_WARNING, "directory-not-kept", "cannot save the directory to %s: %s", directory->path,
                strerror(errno));
    directory->is_error_logged = !written;
}

/* Returns false if the file is damaged at this position. */
static bool load_record(struct atl_directory *directory, FILE *file, bool *ret_end)
{
    char name[sizeof directory->nodes[0]->node];
    uint8_t length[2];
    uint8_t packed[ATL_DIRECTORY_RECORD];
    size_t got = fread(name, 1, sizeof name, file);
    *ret_end = got == 0;
    if (got == 0)
        return true;
    if (got != sizeof name || name[sizeof name - 1] != '\0' ||
        fread(length, 1, sizeof length, file) != sizeof length)
        return false;
    size_t size = (size_t)length[0] << 8 | length[1];
    if (size > sizeof packed || fread(packed, 1, size, file) != size)
        return false;
    struct atl_directory_node *node = read_record(name, packed, size);
    bool good = node != NULL;
    (void)replace_node(directory, name, node); /* the caller notifies the listeners once */
    return good;
}

void atl_directory_persist(struct atl_directory *directory, const char *path)
{
    atl_assert(directory->path == NULL);
    directory->path = atl_strdup(path);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        if (errno != ENOENT)
            atl_log(ATL_WARNING, "directory-not-read", "cannot read %s, starting without it: %s", path,
                    strerror(errno));
        return;
    }
    bool end = false;
    while (!end && load_record(directory, file, &end))
        continue;
    if (!end)
        atl_log(ATL_WARNING, "directory-damaged", "%s is damaged, ignoring the rest of the file", path);
    (void)fclose(file); /* it was read only */
    notify_listeners(directory);
}
