/* The ledger of a bucket; see ledger.h. */
#include "core/s3/ledger.h"

#include <stdlib.h>
#include <string.h>

#include "core/s3/layout.h"
#include "pure/base/number.h"

void backup_s3_ledger_done(struct backup_s3_ledger *ledger)
{
    atl_arena_done(&ledger->arena);
    *ledger = (struct backup_s3_ledger){0};
}

static struct backup_s3_object *read_line(const char *line, size_t length, struct atl_arena *arena)
{
    struct backup_s3_object *object = atl_arena_new(arena, struct backup_s3_object);
    char *rest = atl_arena_strndup(arena, line, length);
    struct backup_s3_name name;
    uint64_t trust = 0;
    object->key = strsep(&rest, " ");
    object->id = strsep(&rest, " ");
    object->tag = strsep(&rest, " ");
    const char *size = strsep(&rest, " ");
    const char *until = strsep(&rest, " ");
    if (rest == NULL || !atl_uint_from_text(size, &object->size) ||
        !atl_int_from_text(until, &object->locked_until) || !atl_uint_from_text(rest, &trust) ||
        trust > BACKUP_S3_BAD || backup_s3_read_key(object->key, &name) == BACKUP_S3_IS_FOREIGN)
        return NULL;
    object->trust = (enum backup_s3_trust)trust;
    return object;
}

static size_t measure_until(const char *text, size_t size, char end)
{
    const char *found = memchr(text, end, size);
    return found != NULL ? (size_t)(found - text) : size;
}

void backup_s3_ledger_read(struct backup_s3_ledger *ledger, const char *text, size_t size)
{
    for (size_t at = 0; at < size;) {
        const size_t length = measure_until(text + at, size - at, '\n');
        struct backup_s3_object *object = read_line(text + at, length, &ledger->arena);
        if (object != NULL)
            atl_map_put(&ledger->objects, object->key, object, &ledger->arena);
        at += length + 1;
    }
}

struct backup_s3_object *backup_s3_ledger_seek(const char *text, size_t size, const char *key,
                                               struct atl_arena *arena)
{
    for (size_t low = 0, high = size; low < high;) {
        size_t start = low + (high - low) / 2;
        while (start > low && text[start - 1] != '\n')
            start--;
        const char *line = text + start;
        const size_t length = measure_until(line, size - start, '\n');
        const int order = strcmp(atl_arena_strndup(arena, line, measure_until(line, length, ' ')), key);
        if (order == 0)
            return read_line(line, length, arena);
        if (order < 0)
            low = start + length + 1;
        else
            high = start;
    }
    return NULL;
}

static int compare_items(const void *a, const void *b)
{
    const struct atl_map_item *left = a;
    const struct atl_map_item *right = b;
    return strcmp(left->key, right->key);
}

/* The writer remembers a lost object, so that it never adopts a stranger's replacement. */
void backup_s3_ledger_write(const struct backup_s3_ledger *ledger, struct atl_buf *out)
{
    const size_t count = ledger->objects.count;
    if (count == 0)
        return;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_map_item *items = atl_arena_copy(&arena, ledger->objects.items, count * sizeof *items);
    qsort(items, count, sizeof *items, compare_items);
    for (size_t i = 0; i < count; i++) {
        const struct backup_s3_object *object = items[i].value;
        if (object->id != NULL && (object->is_present || !ledger->follows))
            atl_buf_printf(out, "%s %s %s %" PRIu64 " %" PRId64 " %d\n", object->key, object->id, object->tag,
                           object->size, object->locked_until, (int)object->trust);
    }
}

struct backup_s3_object *backup_s3_ledger_enter(struct backup_s3_ledger *ledger, const char *key)
{
    struct backup_s3_object *object = atl_map_get(&ledger->objects, key);
    if (object == NULL) {
        object = atl_arena_new(&ledger->arena, struct backup_s3_object);
        object->key = atl_arena_strdup(&ledger->arena, key);
        atl_map_put(&ledger->objects, object->key, object, &ledger->arena);
    }
    return object;
}

static void add_other(struct backup_s3_ledger *ledger, struct backup_s3_object *object, const char *id,
                      uint64_t size)
{
    struct backup_s3_other *other = atl_arena_new(&ledger->arena, struct backup_s3_other);
    *other = (struct backup_s3_other){object->others, atl_arena_strdup(&ledger->arena, id), size};
    object->others = other;
}

static void use_version(struct backup_s3_ledger *ledger, struct backup_s3_object *object,
                        const struct backup_s3_version *version, enum backup_s3_trust trust)
{
    object->id = atl_arena_strdup(&ledger->arena, version->id);
    object->tag = atl_arena_strdup(&ledger->arena, version->tag);
    object->size = version->size;
    object->locked_until = 0;
    object->trust = trust;
    object->is_listed = object->is_present = object->is_current = true;
}

static void note_change(struct backup_s3_ledger *ledger, int64_t time)
{
    if (ledger->change_count++ == 0 || time < ledger->first_change_time)
        ledger->first_change_time = time;
}

/* A version was replaced at the time of the version before it in the listing. */
static void count_changes(struct backup_s3_ledger *ledger, const struct backup_s3_object *object,
                          const struct backup_s3_version *version)
{
    if (version->is_marker) {
        note_change(ledger, version->time);
        return;
    }
    if (ledger->previous.key == object->key)
        note_change(ledger, ledger->previous.time);
    ledger->previous = (struct backup_s3_version){.key = object->key, .time = version->time};
}

void backup_s3_ledger_observe(struct backup_s3_ledger *ledger, const struct backup_s3_version *version)
{
    struct backup_s3_name name;
    const enum backup_s3_kind kind = backup_s3_read_key(version->key, &name);
    if (kind == BACKUP_S3_IS_FOREIGN)
        return;
    struct backup_s3_object *object = backup_s3_ledger_enter(ledger, version->key);
    const bool is_later = ledger->point_in_time != 0 && version->time > ledger->point_in_time;
    ledger->version_count++;
    if (!is_later && kind != BACKUP_S3_IS_PROBE)
        count_changes(ledger, object, version);
    if (is_later || version->is_marker) {
        add_other(ledger, object, version->id, version->size);
        return;
    }
    const bool is_newest = !object->is_listed;
    const bool has_same_data =
        object->id != NULL && object->size == version->size && strcmp(object->tag, version->tag) == 0;
    object->is_listed = true;
    if (has_same_data && strcmp(object->id, version->id) == 0) {
        object->is_present = true;
        object->is_current |= is_newest;
    } else if (is_newest && (ledger->follows || object->id == NULL || has_same_data)) {
        use_version(ledger, object, version, BACKUP_S3_FOUND);
    } else {
        add_other(ledger, object, version->id, version->size);
    }
}

void backup_s3_ledger_replace(struct backup_s3_ledger *ledger, struct backup_s3_object *object,
                              const struct backup_s3_version *version)
{
    if (strcmp(version->id, BACKUP_S3_NONE) == 0)
        object->others = NULL;
    else if (object->is_present && strcmp(object->id, version->id) != 0)
        add_other(ledger, object, object->id, object->size);
    use_version(ledger, object, version, BACKUP_S3_OWN);
}

uint64_t backup_s3_ledger_measure(const struct backup_s3_ledger *ledger, uint64_t *ret_count)
{
    uint64_t bytes = 0;
    *ret_count = 0;
    for (size_t i = 0; i < ledger->objects.count; i++) {
        const struct backup_s3_object *object = ledger->objects.items[i].value;
        *ret_count += object->is_listed;
        bytes += object->is_present ? object->size : 0;
        for (const struct backup_s3_other *other = object->others; other != NULL; other = other->next)
            bytes += other->size;
    }
    return bytes;
}

bool backup_s3_is_intact(const struct backup_s3_object *object)
{
    return object != NULL && object->is_current && object->trust != BACKUP_S3_BAD;
}
