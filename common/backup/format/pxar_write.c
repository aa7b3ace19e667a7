/* Writes pxar archives. */
#include <stdlib.h>
#include <string.h>

#include "backup/format/posix_acl.h"
#include "backup/format/pxar.h"
#include "backup/format/pxar_records.h"
#include "pure/base/array.h"
#include "pure/base/buf.h"

struct folder {
    char *path;
    char *last_name;
    uint64_t start; /* its ENTRY */
    size_t first_item;
};

struct atl_pxar_writer {
    struct atl_pxar_sink sink;
    bool is_split;
    bool allows_unsorted;
    struct atl_buf out; /* records that the sink does not have yet */
    uint64_t written;
    uint64_t content_left;
    struct folder folders[ATL_PXAR_DEPTH_MAX];
    size_t depth;
    struct pxar_item *items; /* the children of all open folders */
    size_t item_count;
    size_t item_capacity;
    struct atl_key_table files; /* path -> start, for hard links */
    struct atl_arena arena;     /* of one entry */
};

bool atl_pxar_path_is_valid(const char *path)
{
    if (path[0] == '\0')
        return true;
    for (const char *at = path;; at++) {
        size_t length = strcspn(at, "/");
        if (length > ATL_PXAR_NAME_MAX || (length <= 2 && strspn(at, ".") == length))
            return false;
        at += length;
        if (*at == '\0')
            return at - path < ATL_PXAR_PATH_MAX;
    }
}

size_t atl_pxar_path_depth(const char *path)
{
    size_t depth = path[0] != '\0' ? 1 : 0;
    for (; *path != '\0'; path++)
        depth += *path == '/' ? 1 : 0;
    return depth;
}

const char *atl_pxar_path_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

struct atl_pxar_entry atl_pxar_entry_copy(const struct atl_pxar_entry *entry, struct atl_arena *arena)
{
    struct atl_pxar_entry copy = *entry;
    struct atl_pxar_xattr *xattrs = atl_arena_array(arena, struct atl_pxar_xattr, entry->xattr_count);
    for (size_t i = 0; i < entry->xattr_count; i++) {
        xattrs[i] = entry->xattrs[i];
        xattrs[i].name = atl_arena_strdup(arena, xattrs[i].name);
        xattrs[i].value = atl_arena_copy(arena, xattrs[i].value, xattrs[i].size);
    }
    copy.xattrs = xattrs;
    copy.path = atl_arena_strdup(arena, entry->path);
    copy.link = atl_arena_copy_text(arena, entry->link);
    return copy;
}

void atl_pxar_payload_header(enum atl_pxar_payload kind, uint64_t size,
                             uint8_t ret_header[ATL_PXAR_HEADER_SIZE])
{
    static const uint64_t types[] = {PXAR_PAYLOAD_START, PXAR_PAYLOAD, PXAR_PAYLOAD_TAIL};
    pxar_set(ret_header, types[kind], 8);
    pxar_set(ret_header + 8, ATL_PXAR_HEADER_SIZE + size, 8);
}

/* --- records --- */

static uint64_t position(const struct atl_pxar_writer *writer)
{
    return writer->written + writer->out.length;
}

static void put_number(struct atl_pxar_writer *writer, uint64_t value, size_t size)
{
    uint8_t bytes[8];
    pxar_set(bytes, value, size);
    atl_buf_add(&writer->out, bytes, size);
}

static void put_header(struct atl_pxar_writer *writer, uint64_t type, uint64_t size)
{
    put_number(writer, type, 8);
    put_number(writer, ATL_PXAR_HEADER_SIZE + size, 8);
}

static void put_numbers(struct atl_pxar_writer *writer, uint64_t type, const uint64_t *values, size_t count)
{
    put_header(writer, type, 8 * count);
    for (size_t i = 0; i < count; i++)
        put_number(writer, values[i], 8);
}

static void put_bytes(struct atl_pxar_writer *writer, uint64_t type, const void *bytes, size_t size)
{
    put_header(writer, type, size);
    atl_buf_add(&writer->out, bytes, size);
}

static enum atl_code flush_records(struct atl_pxar_writer *writer, struct atl_error *err)
{
    enum atl_code code = writer->sink.write(writer->sink.user, writer->out.data, writer->out.length, err);
    writer->written += writer->out.length;
    atl_buf_reset(&writer->out);
    return code;
}

/* --- attributes --- */

static void put_rules(struct atl_pxar_writer *writer, const struct atl_posix_acl *acl,
                      enum atl_posix_acl_tag tag, uint64_t type)
{
    for (size_t i = 0; i < acl->count; i++)
        if (acl->rules[i].tag == (uint32_t)tag)
            put_numbers(writer, type, (const uint64_t[]){acl->rules[i].id, acl->rules[i].permissions}, 2);
}

static uint64_t permissions_of(const struct atl_posix_acl *acl, enum atl_posix_acl_tag tag)
{
    const struct atl_posix_acl_rule *rule = atl_posix_acl_find(acl, tag);
    return rule != NULL ? rule->permissions : UINT64_MAX;
}

/* The mode holds the owner's and the others' permissions, and the mask if there is one. */
static void put_acls(struct atl_pxar_writer *writer, const struct atl_posix_acl *access,
                     const struct atl_posix_acl *defaults)
{
    put_rules(writer, access, ATL_POSIX_ACL_USER, PXAR_ACL_USER);
    put_rules(writer, access, ATL_POSIX_ACL_GROUP, PXAR_ACL_GROUP);
    if (atl_posix_acl_find(access, ATL_POSIX_ACL_MASK) != NULL)
        put_numbers(writer, PXAR_ACL_GROUP_OBJ,
                    (const uint64_t[]){permissions_of(access, ATL_POSIX_ACL_OWNING_GROUP)}, 1);
    const uint64_t base[] = {
        permissions_of(defaults, ATL_POSIX_ACL_OWNER), permissions_of(defaults, ATL_POSIX_ACL_OWNING_GROUP),
        permissions_of(defaults, ATL_POSIX_ACL_OTHER), permissions_of(defaults, ATL_POSIX_ACL_MASK)};
    if (defaults->count > 0)
        put_numbers(writer, PXAR_ACL_DEFAULT, base, ATL_COUNT(base));
    put_rules(writer, defaults, ATL_POSIX_ACL_USER, PXAR_ACL_DEFAULT_USER);
    put_rules(writer, defaults, ATL_POSIX_ACL_GROUP, PXAR_ACL_DEFAULT_GROUP);
}

static bool put_attributes(struct atl_pxar_writer *writer, const struct atl_pxar_entry *entry)
{
    struct atl_posix_acl access = {0};
    struct atl_posix_acl defaults = {0};
    const struct atl_pxar_xattr *capability = NULL;
    atl_arena_reset(&writer->arena);
    for (size_t i = 0; i < entry->xattr_count; i++) {
        const struct atl_pxar_xattr *xattr = &entry->xattrs[i];
        bool is_access = strcmp(xattr->name, ATL_POSIX_ACL_ACCESS) == 0;
        if (is_access || strcmp(xattr->name, ATL_POSIX_ACL_DEFAULT) == 0) {
            if (!atl_posix_acl_decode(xattr, &writer->arena, is_access ? &access : &defaults))
                return false;
        } else if (strcmp(xattr->name, PXAR_CAPABILITY_XATTR) == 0) {
            capability = xattr;
        } else {
            put_header(writer, PXAR_XATTR, strlen(xattr->name) + 1 + xattr->size);
            atl_buf_add(&writer->out, xattr->name, strlen(xattr->name) + 1);
            atl_buf_add(&writer->out, xattr->value, xattr->size);
        }
    }
    put_acls(writer, &access, &defaults);
    if (capability != NULL)
        put_bytes(writer, PXAR_FCAPS, capability->value, capability->size);
    if (entry->project != 0)
        put_numbers(writer, PXAR_QUOTA_PROJID, &entry->project, 1);
    if (atl_key_is_set(entry->stamp))
        put_numbers(writer, PXAR_STAMP, (const uint64_t[]){entry->stamp.high, entry->stamp.low}, 2);
    return true;
}

/* --- folders --- */

static int compare_items(const void *left, const void *right)
{
    const struct pxar_item *a = left;
    const struct pxar_item *b = right;
    if (a->hash != b->hash)
        return a->hash < b->hash ? -1 : 1;
    return ATL_COMPARE(a->start, b->start);
}

/* Fills the subtree at `index` with the next sorted items. */
static void fill_tree(struct pxar_item *tree, size_t count, size_t index, const struct pxar_item **sorted)
{
    if (index >= count)
        return;
    fill_tree(tree, count, 2 * index + 1, sorted);
    tree[index] = *(*sorted)++;
    fill_tree(tree, count, 2 * index + 2, sorted);
}

static void close_folder(struct atl_pxar_writer *writer)
{
    struct folder *folder = &writer->folders[--writer->depth];
    struct pxar_item *items = writer->items + folder->first_item;
    const struct pxar_item *sorted = items;
    const size_t count = writer->item_count - folder->first_item;
    const uint64_t start = position(writer);
    const uint64_t size = (count + 1) * PXAR_ITEM_SIZE;
    ATL_FREE_AT_EXIT struct pxar_item *tree = atl_alloc0((count + 1) * sizeof *tree);
    for (size_t i = 0; i < count; i++)
        items[i].size = (i + 1 < count ? items[i + 1].start : start) - items[i].start;
    qsort(items, count, sizeof *items, compare_items);
    fill_tree(tree, count, 0, &sorted);
    tree[count] = (struct pxar_item){
        .hash = PXAR_GOODBYE_TAIL, .start = folder->start, .size = ATL_PXAR_HEADER_SIZE + size};
    put_header(writer, PXAR_GOODBYE, size);
    for (size_t i = 0; i <= count; i++) {
        put_number(writer, tree[i].hash, 8);
        put_number(writer, start - tree[i].start, 8);
        put_number(writer, tree[i].size, 8);
    }
    writer->item_count = folder->first_item;
    free(folder->path);
    free(folder->last_name);
}

/* Closes the folders that have ended, and writes the name. Returns false if the entry is out of order. */
static bool put_name(struct atl_pxar_writer *writer, const char *path, uint64_t *ret_start)
{
    const size_t depth = atl_pxar_path_depth(path);
    const char *name = atl_pxar_path_name(path);
    if (depth > writer->depth)
        return false;
    while (writer->depth > depth)
        close_folder(writer);
    struct folder *parent = &writer->folders[depth - 1];
    const size_t length = strlen(parent->path);
    if ((size_t)(name - path) != length + (depth > 1 ? 1 : 0) || strncmp(path, parent->path, length) != 0 ||
        (!writer->allows_unsorted && parent->last_name != NULL && strcmp(parent->last_name, name) >= 0))
        return false;
    free(parent->last_name);
    parent->last_name = atl_strdup(name);
    if (writer->item_count == writer->item_capacity) {
        writer->item_capacity *= 2;
        writer->items = atl_realloc(writer->items, writer->item_capacity * sizeof *writer->items);
    }
    *ret_start = position(writer);
    writer->items[writer->item_count++] =
        (struct pxar_item){.hash = pxar_hash_name(name, strlen(name)), .start = *ret_start};
    put_bytes(writer, PXAR_FILENAME, name, strlen(name) + 1);
    return true;
}

/* --- entries --- */

static bool put_hardlink(struct atl_pxar_writer *writer, const char *target, uint64_t start)
{
    uint64_t target_start = 0;
    if (!atl_key_table_get(&writer->files, atl_key_of(target, strlen(target)), &target_start))
        return false;
    put_header(writer, PXAR_HARDLINK, 8 + strlen(target) + 1);
    put_number(writer, start - target_start, 8);
    atl_buf_add(&writer->out, target, strlen(target) + 1);
    return true;
}

static bool put_entry(struct atl_pxar_writer *writer, const struct atl_pxar_entry *entry, uint64_t start)
{
    if (entry->kind == ATL_PXAR_FOLDER)
        writer->folders[writer->depth++] = (struct folder){
            .path = atl_strdup(entry->path), .start = position(writer), .first_item = writer->item_count};
    put_header(writer, PXAR_ENTRY, PXAR_ENTRY_SIZE);
    put_number(writer, (uint64_t)entry->kind << PXAR_KIND_SHIFT | entry->mode, 8);
    put_number(writer, entry->flags, 8);
    put_number(writer, entry->uid, 4);
    put_number(writer, entry->gid, 4);
    put_number(writer, (uint64_t)entry->mtime_s, 8);
    put_number(writer, entry->mtime_ns, 8);
    if (!put_attributes(writer, entry))
        return false;
    if (entry->kind == ATL_PXAR_SYMLINK)
        put_bytes(writer, PXAR_SYMLINK, entry->link, strlen(entry->link) + 1);
    if (entry->kind == ATL_PXAR_BLOCK || entry->kind == ATL_PXAR_CHARACTER)
        put_numbers(writer, PXAR_DEVICE, (const uint64_t[]){entry->major, entry->minor}, 2);
    if (entry->kind != ATL_PXAR_FILE)
        return true;
    atl_key_table_put(&writer->files, atl_key_of(entry->path, strlen(entry->path)), start);
    writer->content_left = entry->is_reference ? 0 : entry->size;
    if (entry->is_reference)
        put_numbers(writer, PXAR_PAYLOAD_REF, (const uint64_t[]){entry->payload_offset, entry->size}, 2);
    else
        put_header(writer, PXAR_PAYLOAD, entry->size);
    return true;
}

enum atl_code atl_pxar_add(struct atl_pxar_writer *writer, const struct atl_pxar_entry *entry,
                           struct atl_error *err)
{
    uint64_t start = 0;
    const bool is_root = entry->path[0] == '\0';
    atl_assert(writer->content_left == 0);
    if (!atl_pxar_path_is_valid(entry->path) || atl_pxar_path_depth(entry->path) >= ATL_PXAR_DEPTH_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "the path '%.200s' is invalid or too long", entry->path);
    if (is_root ? writer->written != 0 || entry->kind != ATL_PXAR_FOLDER
                : !put_name(writer, entry->path, &start))
        return atl_fail(err, ATL_E_INVALID, NULL, "'/%.200s' is out of order", entry->path);
    if (is_root && writer->is_split)
        put_numbers(writer, PXAR_FORMAT_VERSION, (const uint64_t[]){2}, 1);
    if (entry->kind == ATL_PXAR_HARDLINK && !put_hardlink(writer, entry->link, start))
        return atl_fail(err, ATL_E_INVALID, NULL, "the hard link '/%.200s' has no target", entry->path);
    if (entry->kind != ATL_PXAR_HARDLINK && !put_entry(writer, entry, start))
        return atl_fail(err, ATL_E_INVALID, NULL, "'/%.200s' has an invalid ACL", entry->path);
    return flush_records(writer, err);
}

enum atl_code atl_pxar_write(struct atl_pxar_writer *writer, const void *bytes, size_t size,
                             struct atl_error *err)
{
    atl_assert(size <= writer->content_left);
    writer->content_left -= size;
    writer->written += size;
    return writer->sink.write(writer->sink.user, bytes, size, err);
}

enum atl_code atl_pxar_finish(struct atl_pxar_writer *writer, struct atl_error *err)
{
    atl_assert(writer->content_left == 0 && writer->depth > 0);
    while (writer->depth > 0)
        close_folder(writer);
    return flush_records(writer, err);
}

struct atl_pxar_writer *atl_pxar_writer_new(const struct atl_pxar_sink *sink, bool is_split)
{
    struct atl_pxar_writer *writer = atl_new0(struct atl_pxar_writer);
    writer->sink = *sink;
    writer->is_split = is_split;
    writer->item_capacity = 64;
    writer->items = atl_alloc0(writer->item_capacity * sizeof *writer->items);
    return writer;
}

void atl_pxar_writer_allow_unsorted(struct atl_pxar_writer *writer)
{
    writer->allows_unsorted = true;
}

void atl_pxar_writer_free(struct atl_pxar_writer **writer)
{
    ATL_FREE_AT_EXIT struct atl_pxar_writer *old = ATL_STEAL(*writer);
    if (old == NULL)
        return;
    for (size_t i = 0; i < old->depth; i++) {
        free(old->folders[i].path);
        free(old->folders[i].last_name);
    }
    free(old->items);
    atl_buf_done(&old->out);
    atl_key_table_done(&old->files);
    atl_arena_done(&old->arena);
}
