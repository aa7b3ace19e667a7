/* Reads pxar archives, in sequence and by path. */
#include <stdlib.h>
#include <string.h>

#include "backup/format/posix_acl.h"
#include "backup/format/pxar.h"
#include "backup/format/pxar_records.h"
#include "pure/base/array.h"

constexpr int RECORD_MAX = 1 << 17;
constexpr int ATTRIBUTE_BYTES_MAX = 16 << 20;
constexpr int CHILDREN_MAX = 1 << 24;
#define OFFSET_MAX ((uint64_t)INT64_MAX)

struct atl_pxar_reader {
    struct atl_pxar_source archive;
    struct atl_pxar_source payload;
    uint64_t offset; /* of the next record */
    uint64_t end;    /* of the entry that _seek() found, or of the archive */
    bool has_header; /* the next two fields describe the record at `offset` */
    uint64_t type;
    uint64_t body_size;
    bool is_started;
    size_t depth;                       /* open folders */
    size_t lengths[ATL_PXAR_DEPTH_MAX]; /* of their paths */
    char path[ATL_PXAR_PATH_MAX];
    struct atl_pxar_entry entry;
    uint64_t content_offset;
    uint64_t content_left;
    struct atl_arena arena; /* of one entry */
};

/* The attributes of the entry being read. */
struct attributes {
    struct atl_pxar_xattr *xattrs;
    size_t count;
    size_t capacity;
    struct atl_posix_acl access;
    struct atl_posix_acl defaults;
};

static enum atl_code fail_damaged(const struct atl_pxar_reader *reader, const char *reason,
                                  struct atl_error *err)
{
    (void)atl_fail(err, ATL_E_INVALID, NULL, "the archive is damaged at '/%.200s' (byte %" PRIu64 "): %s",
                   reader->path, reader->offset, reason);
    return ATL_E_INVALID;
}

static bool lies_within(uint64_t offset, uint64_t size, uint64_t end)
{
    return offset <= end && size <= end - offset;
}

/* --- records --- */

static enum atl_code peek_record(struct atl_pxar_reader *reader, struct atl_error *err)
{
    uint8_t header[ATL_PXAR_HEADER_SIZE];
    if (reader->has_header)
        return ATL_OK;
    if (!lies_within(reader->offset, sizeof header, reader->end))
        return fail_damaged(reader, "it ends too early", err);
    ATL_TRY(reader->archive.read(reader->archive.user, reader->offset, header, sizeof header, err));
    const uint64_t size = pxar_get(header + 8, 8);
    if (size < sizeof header || !lies_within(reader->offset, size, reader->end))
        return fail_damaged(reader, "a record has a wrong length", err);
    reader->type = pxar_get(header, 8);
    reader->body_size = size - sizeof header;
    reader->has_header = true;
    return ATL_OK;
}

static void skip_record(struct atl_pxar_reader *reader)
{
    reader->offset += ATL_PXAR_HEADER_SIZE + reader->body_size;
    reader->has_header = false;
}

/* Returns the body of the next record in the arena, or NULL with an error. size 0: any size. */
static const uint8_t *take_record(struct atl_pxar_reader *reader, uint64_t type, size_t size,
                                  struct atl_error *err)
{
    if (peek_record(reader, err) != ATL_OK)
        return NULL;
    if (reader->type != type || reader->body_size > RECORD_MAX || (size != 0 && reader->body_size != size) ||
        reader->arena.used_bytes > ATTRIBUTE_BYTES_MAX) {
        (void)fail_damaged(reader, "a record has the wrong type or size", err);
        return NULL;
    }
    uint8_t *body = atl_arena_alloc(&reader->arena, reader->body_size + 1);
    if (reader->archive.read(reader->archive.user, reader->offset + ATL_PXAR_HEADER_SIZE, body,
                             reader->body_size, err) != ATL_OK)
        return NULL;
    skip_record(reader);
    return body;
}

/* Returns the text that follows the first `skip` bytes of the next record, or NULL with an error. */
static const char *take_text(struct atl_pxar_reader *reader, uint64_t type, size_t skip,
                             struct atl_error *err)
{
    const char *body = (const char *)take_record(reader, type, 0, err);
    if (body == NULL)
        return NULL;
    if (reader->body_size > skip + 1 && skip + strlen(body + skip) + 1 == reader->body_size)
        return body + skip;
    (void)fail_damaged(reader, "a name is empty or not terminated", err);
    return NULL;
}

/* --- attributes --- */

static const struct attribute_type {
    uint64_t type;
    size_t size;
} attribute_types[] = {
    {PXAR_XATTR, 0},
    {PXAR_FCAPS, 0},
    {PXAR_ACL_USER, 16},
    {PXAR_ACL_GROUP, 16},
    {PXAR_ACL_GROUP_OBJ, 8},
    {PXAR_ACL_DEFAULT, 32},
    {PXAR_ACL_DEFAULT_USER, 16},
    {PXAR_ACL_DEFAULT_GROUP, 16},
    {PXAR_QUOTA_PROJID, 8},
    {PXAR_STAMP, 16},
};

static const struct attribute_type *find_attribute_type(uint64_t type)
{
    for (size_t i = 0; i < ATL_COUNT(attribute_types); i++)
        if (attribute_types[i].type == type)
            return &attribute_types[i];
    return NULL;
}

static void add_xattr(struct attributes *found, struct atl_pxar_xattr xattr, struct atl_arena *arena)
{
    ATL_APPEND(arena, found->xattrs, found->count, &found->capacity, xattr);
}

static void add_acl_record(struct attributes *found, uint64_t type, const uint8_t *body,
                           struct atl_arena *arena)
{
    static const enum atl_posix_acl_tag base[] = {ATL_POSIX_ACL_OWNER, ATL_POSIX_ACL_OWNING_GROUP,
                                                  ATL_POSIX_ACL_OTHER, ATL_POSIX_ACL_MASK};
    if (type == PXAR_ACL_GROUP_OBJ) {
        atl_posix_acl_add(&found->access, ATL_POSIX_ACL_OWNING_GROUP, pxar_get(body, 8), 0, arena);
    } else if (type == PXAR_ACL_DEFAULT) {
        for (size_t i = 0; i < ATL_COUNT(base); i++)
            if (pxar_get(body + 8 * i, 8) != UINT64_MAX)
                atl_posix_acl_add(&found->defaults, base[i], pxar_get(body + 8 * i, 8), 0, arena);
    } else {
        bool is_access = type == PXAR_ACL_USER || type == PXAR_ACL_GROUP;
        bool is_user = type == PXAR_ACL_USER || type == PXAR_ACL_DEFAULT_USER;
        atl_posix_acl_add(is_access ? &found->access : &found->defaults,
                          is_user ? ATL_POSIX_ACL_USER : ATL_POSIX_ACL_GROUP, pxar_get(body + 8, 8),
                          pxar_get(body, 8), arena);
    }
}

static enum atl_code take_attribute(struct atl_pxar_reader *reader, const struct attribute_type *kind,
                                    struct attributes *found, struct atl_error *err)
{
    const uint8_t *body = take_record(reader, kind->type, kind->size, err);
    if (body == NULL)
        return err->code;
    const size_t size = reader->body_size;
    if (kind->type == PXAR_XATTR) {
        const size_t length = strlen((const char *)body);
        if (length == 0 || length == size)
            return fail_damaged(reader, "an extended attribute has no name", err);
        add_xattr(found, (struct atl_pxar_xattr){(const char *)body, body + length + 1, size - length - 1},
                  &reader->arena);
    } else if (kind->type == PXAR_FCAPS) {
        add_xattr(found, (struct atl_pxar_xattr){PXAR_CAPABILITY_XATTR, body, size}, &reader->arena);
    } else if (kind->type == PXAR_QUOTA_PROJID) {
        reader->entry.project = pxar_get(body, 8);
    } else if (kind->type == PXAR_STAMP) {
        reader->entry.stamp = (struct atl_key){.high = pxar_get(body, 8), .low = pxar_get(body + 8, 8)};
    } else {
        add_acl_record(found, kind->type, body, &reader->arena);
    }
    return ATL_OK;
}

/* The archive leaves out the rules that the mode holds. */
static void finish_attributes(struct atl_pxar_reader *reader, struct attributes *found)
{
    struct atl_arena *arena = &reader->arena;
    const uint32_t mode = reader->entry.mode;
    if (found->access.count > 0) {
        if (atl_posix_acl_find(&found->access, ATL_POSIX_ACL_OWNING_GROUP) == NULL)
            atl_posix_acl_add(&found->access, ATL_POSIX_ACL_OWNING_GROUP, mode >> 3, 0, arena);
        atl_posix_acl_add(&found->access, ATL_POSIX_ACL_OWNER, mode >> 6, 0, arena);
        atl_posix_acl_add(&found->access, ATL_POSIX_ACL_MASK, mode >> 3, 0, arena);
        atl_posix_acl_add(&found->access, ATL_POSIX_ACL_OTHER, mode, 0, arena);
        add_xattr(found, atl_posix_acl_encode(&found->access, ATL_POSIX_ACL_ACCESS, arena), arena);
    }
    if (found->defaults.count > 0)
        add_xattr(found, atl_posix_acl_encode(&found->defaults, ATL_POSIX_ACL_DEFAULT, arena), arena);
    reader->entry.xattrs = found->xattrs;
    reader->entry.xattr_count = found->count;
}

static enum atl_code take_attributes(struct atl_pxar_reader *reader, struct atl_error *err)
{
    struct attributes found = {0};
    while (reader->offset < reader->end) { /* a FIFO that _seek() found ends with its attributes */
        ATL_TRY(peek_record(reader, err));
        const struct attribute_type *kind = find_attribute_type(reader->type);
        if (kind == NULL)
            break;
        ATL_TRY(take_attribute(reader, kind, &found, err));
    }
    finish_attributes(reader, &found);
    return ATL_OK;
}

/* --- entries --- */

static enum atl_code take_payload(struct atl_pxar_reader *reader, struct atl_error *err)
{
    struct atl_pxar_entry *entry = &reader->entry;
    if (reader->has_header && reader->type == PXAR_PAYLOAD) {
        reader->content_offset = reader->offset + ATL_PXAR_HEADER_SIZE;
        reader->content_left = entry->size = reader->body_size;
        skip_record(reader);
        return ATL_OK;
    }
    const uint8_t *body = take_record(reader, PXAR_PAYLOAD_REF, 16, err);
    if (body == NULL)
        return err->code;
    entry->is_reference = true;
    entry->payload_offset = pxar_get(body, 8);
    entry->size = pxar_get(body + 8, 8);
    if (!lies_within(entry->payload_offset, entry->size, OFFSET_MAX))
        return fail_damaged(reader, "a file is too large", err);
    reader->content_offset = entry->payload_offset + ATL_PXAR_HEADER_SIZE;
    reader->content_left = entry->size;
    return ATL_OK;
}

static enum atl_code take_content(struct atl_pxar_reader *reader, struct atl_error *err)
{
    struct atl_pxar_entry *entry = &reader->entry;
    const uint8_t *body = NULL;
    switch (entry->kind) {
    case ATL_PXAR_FILE:
        return take_payload(reader, err);
    case ATL_PXAR_SYMLINK:
        entry->link = take_text(reader, PXAR_SYMLINK, 0, err);
        return entry->link != NULL ? ATL_OK : err->code;
    case ATL_PXAR_BLOCK:
    case ATL_PXAR_CHARACTER:
        body = take_record(reader, PXAR_DEVICE, 16, err);
        if (body == NULL)
            return err->code;
        entry->major = pxar_get(body, 8);
        entry->minor = pxar_get(body + 8, 8);
        return ATL_OK;
    case ATL_PXAR_FOLDER:
        if (reader->depth == ATL_PXAR_DEPTH_MAX)
            return fail_damaged(reader, "the folders are nested too deeply", err);
        reader->lengths[reader->depth++] = strlen(reader->path);
        return ATL_OK;
    case ATL_PXAR_FIFO:
    case ATL_PXAR_SOCKET:
        return ATL_OK;
    case ATL_PXAR_HARDLINK:
    default:
        return fail_damaged(reader, "the file type is unknown", err);
    }
}

static enum atl_code take_hardlink(struct atl_pxar_reader *reader, struct atl_error *err)
{
    const char *link = take_text(reader, PXAR_HARDLINK, 8, err);
    if (link == NULL)
        return err->code;
    reader->entry.link = link + strspn(link, "/");
    if (reader->entry.link[0] == '\0' || !atl_pxar_path_is_valid(reader->entry.link))
        return fail_damaged(reader, "the target of a hard link is invalid", err);
    return ATL_OK;
}

/* Reads the records that follow the name. */
static enum atl_code take_entry(struct atl_pxar_reader *reader, struct atl_error *err)
{
    struct atl_pxar_entry *entry = &reader->entry;
    atl_arena_reset(&reader->arena);
    *entry = (struct atl_pxar_entry){.path = reader->path};
    ATL_TRY(peek_record(reader, err));
    if (reader->type == PXAR_HARDLINK)
        return take_hardlink(reader, err);
    const uint8_t *body = take_record(reader, PXAR_ENTRY, PXAR_ENTRY_SIZE, err);
    if (body == NULL)
        return err->code;
    entry->kind = (enum atl_pxar_kind)(pxar_get(body, 2) >> PXAR_KIND_SHIFT);
    entry->mode = (uint32_t)pxar_get(body, 2) & 07777;
    entry->flags = pxar_get(body + 8, 8);
    entry->uid = (uint32_t)pxar_get(body + 16, 4);
    entry->gid = (uint32_t)pxar_get(body + 20, 4);
    entry->mtime_s = (int64_t)pxar_get(body + 24, 8);
    entry->mtime_ns = (uint32_t)pxar_get(body + 32, 4);
    if (entry->mtime_ns >= ATL_SECOND)
        return fail_damaged(reader, "the time is invalid", err);
    ATL_TRY(take_attributes(reader, err));
    return take_content(reader, err);
}

/* Reads a name and appends it to the first `length` bytes of the path. */
static enum atl_code take_name(struct atl_pxar_reader *reader, size_t length, struct atl_error *err)
{
    reader->path[length] = '\0';
    atl_arena_reset(&reader->arena);
    const char *name = take_text(reader, PXAR_FILENAME, 0, err);
    if (name == NULL)
        return err->code;
    if (strchr(name, '/') != NULL || !atl_pxar_path_is_valid(name) ||
        length + strlen(name) + 2 > sizeof reader->path)
        return fail_damaged(reader, "a file name is invalid", err);
    if (length > 0)
        reader->path[length++] = '/';
    memcpy(reader->path + length, name, strlen(name) + 1);
    return ATL_OK;
}

/* Moves to the ENTRY of the root. */
static enum atl_code skip_prelude(struct atl_pxar_reader *reader, struct atl_error *err)
{
    ATL_TRY(peek_record(reader, err));
    if (reader->type != PXAR_FORMAT_VERSION)
        return ATL_OK;
    const uint8_t *body = take_record(reader, PXAR_FORMAT_VERSION, 8, err);
    if (body == NULL)
        return err->code;
    if (pxar_get(body, 8) != 2)
        return fail_damaged(reader, "the format version is unknown", err);
    ATL_TRY(peek_record(reader, err));
    if (reader->type == PXAR_PRELUDE)
        skip_record(reader);
    return ATL_OK;
}

/* Reads the last item of the table, so that a stream cannot end inside it unnoticed. */
static enum atl_code take_goodbye(struct atl_pxar_reader *reader, struct atl_error *err)
{
    uint8_t tail[PXAR_ITEM_SIZE];
    if (reader->body_size == 0 || reader->body_size % PXAR_ITEM_SIZE != 0)
        return fail_damaged(reader, "the table of a folder has a wrong length", err);
    skip_record(reader);
    reader->depth--;
    ATL_TRY(reader->archive.read(reader->archive.user, reader->offset - sizeof tail, tail, sizeof tail, err));
    if (pxar_get(tail, 8) != PXAR_GOODBYE_TAIL)
        return fail_damaged(reader, "the table of a folder has no end mark", err);
    return ATL_OK;
}

/* Moves to the records of the next entry. The depth is then 0 if there is none. */
static enum atl_code find_next(struct atl_pxar_reader *reader, struct atl_error *err)
{
    while (reader->depth > 0) {
        ATL_TRY(peek_record(reader, err));
        if (reader->type != PXAR_GOODBYE)
            return take_name(reader, reader->lengths[reader->depth - 1], err);
        ATL_TRY(take_goodbye(reader, err));
    }
    return ATL_OK;
}

static enum atl_code pass_error(const struct atl_error *error, enum atl_code code, struct atl_error *err)
{
    if (code != ATL_OK && err != NULL)
        *err = *error;
    return code;
}

enum atl_code atl_pxar_next(struct atl_pxar_reader *reader, const struct atl_pxar_entry **ret_entry,
                            struct atl_error *err)
{
    struct atl_error error = {.code = ATL_E_INVALID};
    const bool is_first = !reader->is_started;
    enum atl_code code = ATL_OK;
    reader->is_started = true;
    reader->content_left = 0;
    if (!is_first)
        code = find_next(reader, &error);
    else if (reader->offset == 0)
        code = skip_prelude(reader, &error);
    const bool has_entry = is_first || reader->depth > 0;
    if (code == ATL_OK && has_entry)
        code = take_entry(reader, &error);
    if (code == ATL_OK && has_entry && reader->path[0] == '\0' && reader->entry.kind != ATL_PXAR_FOLDER)
        code = fail_damaged(reader, "the root is not a folder", &error);
    if (code == ATL_OK)
        *ret_entry = has_entry ? &reader->entry : NULL;
    return pass_error(&error, code, err);
}

static enum atl_code check_payload(struct atl_pxar_reader *reader, struct atl_error *err)
{
    const struct atl_pxar_entry *entry = &reader->entry;
    uint8_t expected[ATL_PXAR_HEADER_SIZE];
    uint8_t header[ATL_PXAR_HEADER_SIZE];
    if (reader->payload.read == NULL ||
        !lies_within(reader->content_offset, entry->size, reader->payload.size))
        return fail_damaged(reader, "the content of the file is missing", err);
    atl_pxar_payload_header(ATL_PXAR_PAYLOAD_FILE, entry->size, expected);
    ATL_TRY(reader->payload.read(reader->payload.user, entry->payload_offset, header, sizeof header, err));
    if (memcmp(header, expected, sizeof header) != 0)
        return fail_damaged(reader, "the payload stream has another file at this place", err);
    return ATL_OK;
}

uint64_t atl_pxar_payload_offset(const struct atl_pxar_reader *reader)
{
    return reader->content_offset + reader->content_left - reader->entry.size - ATL_PXAR_HEADER_SIZE;
}

enum atl_code atl_pxar_read(struct atl_pxar_reader *reader, void *bytes, size_t size, size_t *ret_size,
                            struct atl_error *err)
{
    const struct atl_pxar_source *source = reader->entry.is_reference ? &reader->payload : &reader->archive;
    const size_t count = reader->content_left < size ? reader->content_left : size;
    if (count > 0 && reader->entry.is_reference && reader->content_left == reader->entry.size)
        ATL_TRY(check_payload(reader, err));
    if (count > 0)
        ATL_TRY(source->read(source->user, reader->content_offset, bytes, count, err));
    reader->content_offset += count;
    reader->content_left -= count;
    *ret_size = count;
    return ATL_OK;
}

/* --- by path --- */

/* The table of the folder that the reader is at. */
struct table {
    uint64_t folder_start;
    uint64_t start;
    uint64_t count;
    size_t path_length;
};

static void move_to(struct atl_pxar_reader *reader, uint64_t offset, uint64_t end)
{
    reader->offset = offset;
    reader->end = end < OFFSET_MAX ? end : OFFSET_MAX;
    reader->has_header = reader->is_started = false;
    reader->depth = 0;
    reader->content_left = 0;
}

static enum atl_code open_table(struct atl_pxar_reader *reader, struct table *table, struct atl_error *err)
{
    const struct atl_pxar_entry *entry = NULL;
    uint8_t tail[PXAR_ITEM_SIZE];
    ATL_TRY(atl_pxar_next(reader, &entry, err));
    if (reader->entry.kind != ATL_PXAR_FOLDER)
        return atl_fail(err, ATL_E_ABSENT, NULL, "'/%.200s' is not a folder", reader->path);
    /* The folder's ENTRY lies before the end, and is larger than the item. */
    ATL_TRY(reader->archive.read(reader->archive.user, reader->end - sizeof tail, tail, sizeof tail, err));
    const uint64_t size = pxar_get(tail + 16, 8);
    if (pxar_get(tail, 8) != PXAR_GOODBYE_TAIL || size > reader->end - reader->offset ||
        size < ATL_PXAR_HEADER_SIZE + PXAR_ITEM_SIZE || size % PXAR_ITEM_SIZE != ATL_PXAR_HEADER_SIZE ||
        size / PXAR_ITEM_SIZE > CHILDREN_MAX)
        return fail_damaged(reader, "the table of a folder is invalid", err);
    *table = (struct table){.folder_start = reader->offset,
                            .start = reader->end - size,
                            .count = size / PXAR_ITEM_SIZE - 1,
                            .path_length = strlen(reader->path)};
    return ATL_OK;
}

static enum atl_code read_item(struct atl_pxar_reader *reader, const struct table *table, uint64_t index,
                               struct pxar_item *item, struct atl_error *err)
{
    uint8_t bytes[PXAR_ITEM_SIZE];
    ATL_TRY(reader->archive.read(reader->archive.user,
                                 table->start + ATL_PXAR_HEADER_SIZE + index * sizeof bytes, bytes,
                                 sizeof bytes, err));
    const uint64_t distance = pxar_get(bytes + 8, 8);
    const uint64_t size = pxar_get(bytes + 16, 8);
    if (distance > table->start - table->folder_start || size > distance)
        return fail_damaged(reader, "the table of a folder points outside the folder", err);
    *item = (struct pxar_item){.hash = pxar_get(bytes, 8), .start = table->start - distance, .size = size};
    return ATL_OK;
}

static enum atl_code enter_item(struct atl_pxar_reader *reader, const struct table *table,
                                const struct pxar_item *item, struct atl_error *err)
{
    move_to(reader, item->start, item->start + item->size);
    return take_name(reader, table->path_length, err);
}

/* Searches the subtree at `index`. Different names with equal hashes may lie on both sides of an item. */
static enum atl_code search_table(struct atl_pxar_reader *reader, const struct table *table, uint64_t index,
                                  const char *name, struct atl_error *err)
{
    const uint64_t hash = pxar_hash_name(name, strlen(name));
    struct pxar_item item = {0};
    if (index >= table->count)
        return ATL_E_ABSENT;
    ATL_TRY(read_item(reader, table, index, &item, err));
    if (hash != item.hash)
        return search_table(reader, table, 2 * index + (hash < item.hash ? 1 : 2), name, err);
    ATL_TRY(enter_item(reader, table, &item, err));
    if (strcmp(atl_pxar_path_name(reader->path), name) == 0)
        return ATL_OK;
    enum atl_code code = search_table(reader, table, 2 * index + 1, name, err);
    return code == ATL_E_ABSENT ? search_table(reader, table, 2 * index + 2, name, err) : code;
}

enum atl_code atl_pxar_seek(struct atl_pxar_reader *reader, const char *path, struct atl_error *err)
{
    struct atl_error error = {0};
    ATL_FREE_AT_EXIT char *copy = atl_strdup(path);
    char *rest = NULL;
    atl_assert(reader->archive.size != ATL_PXAR_STREAM);
    move_to(reader, 0, reader->archive.size);
    reader->path[0] = '\0';
    for (const char *name = strtok_r(copy, "/", &rest); name != NULL; name = strtok_r(NULL, "/", &rest)) {
        struct table table = {0};
        enum atl_code code = open_table(reader, &table, &error);
        if (code == ATL_OK)
            code = search_table(reader, &table, 0, name, &error);
        if (code == ATL_E_ABSENT && error.code == ATL_OK)
            return atl_fail(err, code, NULL, "the archive has no file '%.200s'", name);
        if (code != ATL_OK)
            return pass_error(&error, code, err);
    }
    return ATL_OK;
}

static int compare_starts(const void *left, const void *right)
{
    const struct pxar_item *a = left;
    const struct pxar_item *b = right;
    return ATL_COMPARE(a->start, b->start);
}

enum atl_code atl_pxar_list(struct atl_pxar_reader *reader, const char *path, atl_pxar_entry_fn *fn,
                            void *user, struct atl_error *err)
{
    struct atl_error error = {0};
    struct table table = {0};
    enum atl_code code = atl_pxar_seek(reader, path, &error);
    if (code == ATL_OK)
        code = open_table(reader, &table, &error);
    ATL_FREE_AT_EXIT struct pxar_item *items = atl_alloc0((table.count + 1) * sizeof *items);
    for (uint64_t i = 0; code == ATL_OK && i < table.count; i++)
        code = read_item(reader, &table, i, &items[i], &error);
    qsort(items, table.count, sizeof *items, compare_starts);
    for (uint64_t i = 0; code == ATL_OK && i < table.count; i++) {
        const struct atl_pxar_entry *entry = NULL;
        code = enter_item(reader, &table, &items[i], &error);
        if (code == ATL_OK)
            code = atl_pxar_next(reader, &entry, &error);
        if (code == ATL_OK)
            code = fn(entry, user, &error);
    }
    return pass_error(&error, code, err);
}

struct atl_pxar_reader *atl_pxar_reader_new(const struct atl_pxar_source *archive,
                                            const struct atl_pxar_source *payload)
{
    struct atl_pxar_reader *reader = atl_new0(struct atl_pxar_reader);
    reader->archive = *archive;
    if (payload != NULL)
        reader->payload = *payload;
    move_to(reader, 0, archive->size);
    return reader;
}

struct atl_pxar_reader *atl_pxar_reader_copy(const struct atl_pxar_reader *reader)
{
    return atl_pxar_reader_new(&reader->archive, &reader->payload);
}

void atl_pxar_reader_free(struct atl_pxar_reader **reader)
{
    if (*reader != NULL)
        atl_arena_done(&(*reader)->arena);
    free(ATL_STEAL(*reader));
}
