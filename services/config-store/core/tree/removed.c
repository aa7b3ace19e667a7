/* Finds the objects that a transaction removes, and everything that refers to them. */
#include "core/tree/removed.h"

#include <string.h>

#include "pure/access/seats.h"
#include "pure/base/array.h"
#include "pure/base/map.h"
#include "pure/base/text.h"
#include "pure/config/files.h"
#include "pure/config/firewall_file.h"

#define USERS    "user.cfg"
#define STORAGES "/storage/"

constexpr int NOTES_MAX = 20;
constexpr int SEARCHED_NAMES_MAX = 8;

struct text {
    const char *bytes;
    size_t size;
};

struct run {
    struct config_removal *removal;
    struct atl_arena *arena;
    struct atl_object_list gone; /* their references are not handled yet */
    struct atl_list acl_paths;
    struct atl_list own_files;
};

/* --- the transaction --- */

static struct config_op *find_last_op(const struct config_removal *removal, const char *path)
{
    for (size_t i = removal->op_count; i > 0; i--)
        if (strcmp(removal->ops[i - 1].path, path) == 0)
            return &removal->ops[i - 1];
    return NULL;
}

static struct text text_before(const struct config_removal *removal, const char *path)
{
    const struct config_file *file = config_tree_get(removal->tree, path);
    return file != NULL ? (struct text){(const char *)file->bytes, file->size} : (struct text){"", 0};
}

static struct text text_after(const struct config_removal *removal, const char *path)
{
    const struct config_op *op = find_last_op(removal, path);
    if (op == NULL || op->kind == CONFIG_RENAME)
        return text_before(removal, path);
    return op->kind == CONFIG_PUT && op->size > 0 ? (struct text){(const char *)op->bytes, op->size}
                                                  : (struct text){"", 0};
}

/* Returns false if the transaction is full. */
static bool add_op(struct config_removal *removal, struct config_op op)
{
    struct config_op *earlier = find_last_op(removal, op.path);
    if (earlier != NULL && earlier->kind == CONFIG_PUT && op.kind == CONFIG_PUT)
        *earlier = op;
    else if (removal->op_count < CONFIG_TXN_OPS_MAX)
        removal->ops[removal->op_count++] = op;
    else
        return false;
    return true;
}

static bool put_file(struct config_removal *removal, const char *path, const struct atl_buf *text)
{
    return add_op(removal,
                  (struct config_op){.kind = CONFIG_PUT,
                                     .path = atl_arena_strdup(removal->arena, path),
                                     .bytes = atl_arena_copy(removal->arena, text->data, text->length + 1),
                                     .size = text->length});
}

/* --- the objects that go --- */

static const char *key_of(enum atl_object_kind kind, const char *name, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%d %s", (int)kind, name);
}

static void add_belongings(struct run *run, const struct atl_object *object)
{
    if (object->acl_path != NULL)
        atl_list_add(&run->acl_paths, object->acl_path, run->arena);
    if (object->own_file != NULL)
        atl_list_add(&run->own_files, object->own_file, run->arena);
}

/* Returns false if the file is faulty. */
static bool add_objects(const char *path, struct text text, struct atl_object_list *objects,
                        struct atl_arena *arena)
{
    const struct atl_linked_file *file = atl_linked_file_read(path, text.bytes, text.size, arena);
    for (size_t i = 0; file != NULL && i < file->objects.count; i++)
        ATL_PUSH(arena, objects, file->objects.items[i]);
    return file != NULL;
}

/* Has the key and the path of permissions of each object. */
static struct atl_map index_objects(const struct atl_object_list *objects, struct atl_arena *arena)
{
    struct atl_map index = {0};
    for (size_t i = 0; i < objects->count; i++) {
        struct atl_object *object = &objects->items[i];
        atl_map_put(&index, key_of(object->kind, object->name, arena), object, arena);
        if (object->acl_path != NULL)
            atl_map_put(&index, object->acl_path, object, arena);
    }
    return index;
}

static bool has_object(const struct atl_map *index, const struct atl_object *object, struct atl_arena *arena)
{
    return atl_map_get(index, key_of(object->kind, object->name, arena)) != NULL;
}

/* Returns the applied copy of a file in sdn/ and the reverse, or NULL. */
static const char *twin_of(const char *path, struct atl_arena *arena)
{
    const char *applied = atl_text_after(path, ATL_APPLIED_SDN);
    if (applied != NULL)
        return atl_arena_format(arena, "sdn/%s", applied);
    const char *pending = atl_text_after(path, "sdn/");
    return pending != NULL ? atl_arena_format(arena, ATL_APPLIED_SDN "%s", pending) : NULL;
}

/* Most changes only add or edit objects, and keep their order. */
static bool keeps_all(const struct atl_object_list *old, const struct atl_object_list *new)
{
    size_t kept = 0;
    for (size_t i = 0; kept < old->count && i < new->count; i++) {
        const struct atl_object *before = &old->items[kept];
        const struct atl_object *after = &new->items[i];
        kept += before->kind == after->kind && atl_text_is(before->name, after->name) &&
                atl_text_is(before->acl_path, after->acl_path);
    }
    return kept == old->count;
}

static void compare_file(struct run *run, const char *path, struct text before)
{
    struct atl_object_list old = {0};
    struct atl_object_list new = {0};
    struct atl_object_list twins = {0};
    const char *twin = twin_of(path, run->arena);
    if (!add_objects(path, before, &old, run->arena) ||
        !add_objects(path, text_after(run->removal, path), &new, run->arena) || keeps_all(&old, &new) ||
        (twin != NULL && !add_objects(twin, text_after(run->removal, twin), &twins, run->arena)))
        return;

    const struct atl_map stays = index_objects(&new, run->arena);
    const struct atl_map in_twin = index_objects(&twins, run->arena);
    for (size_t i = 0; i < old.count; i++) {
        struct atl_object object = old.items[i];
        const bool is_in_file = has_object(&stays, &object, run->arena);
        const bool is_in_twin = has_object(&in_twin, &object, run->arena);
        /* A vnet that moves to another zone loses the permissions of its old path, but keeps its rules. */
        const struct atl_object lost = {.acl_path = object.acl_path,
                                        .own_file = is_in_file || is_in_twin ? NULL : object.own_file};
        if (atl_map_get(&stays, object.acl_path) == NULL && atl_map_get(&in_twin, object.acl_path) == NULL)
            add_belongings(run, &lost);

        const bool is_pending = is_in_twin && atl_text_begins(path, ATL_APPLIED_SDN);
        if (!is_in_file && !is_pending && !atl_object_is_builtin(object.kind, object.name))
            ATL_PUSH(run->arena, &run->gone, object);
    }
}

static bool is_compared(const char *path)
{
    const struct atl_file_kind *format = atl_link_format_of(path);
    /* A replication job ends with its guest, or long after the request for it. */
    return format != NULL && format->defines != ATL_OBJECT_NONE && strcmp(path, "replication.cfg") != 0;
}

/* --- their references --- */

struct round {
    struct atl_object_list gone;
    struct atl_map index;
    struct atl_users *users; /* of each object */
    uint64_t kinds;
};

/* Most files need not be parsed. */
static bool may_name_any(const struct round *round, struct text text)
{
    for (size_t i = 0; i < round->gone.count && i < SEARCHED_NAMES_MAX; i++)
        if (memmem(text.bytes, text.size, round->gone.items[i].name, strlen(round->gone.items[i].name)) !=
            NULL)
            return true;
    return round->gone.count > SEARCHED_NAMES_MAX;
}

/* A tenant who deletes a guest must not learn the ids of other tenants' guests. */
static const char *describe_user(const char *path, const struct atl_use *use, struct atl_arena *arena)
{
    if (use->to.mark->kind == ATL_OBJECT_GUEST && atl_fw_scope_of(path) == ATL_FW_GUEST)
        return "a firewall rule of another guest";
    return atl_use_describe(use, arena);
}

static void add_note(struct run *run, const char *path, const struct atl_use *use, bool is_forgotten)
{
    const struct atl_mark *mark = use->to.mark;
    const char *object = atl_arena_format(run->arena, "%s '%s'", atl_object_noun(mark->kind), use->to.name);
    const char *user = describe_user(path, use, run->arena);
    const char *note = NULL;
    if (use->by->is_removed)
        note = atl_arena_format(run->arena, "%s was removed with %s", user, object);
    else if (is_forgotten)
        note = atl_arena_format(run->arena, "%s no longer names %s", user, object);
    else if (mark->sets.field != NULL)
        note = atl_arena_format(run->arena, "%s names only %s, and now has %s=%s", user, object,
                                mark->sets.field, mark->sets.text);
    else
        note = atl_arena_format(run->arena, "%s still names %s", user, object);

    if (run->removal->notes.count < NOTES_MAX)
        atl_list_add(&run->removal->notes, note, run->arena);
}

static void follow_file(struct run *run, const struct round *round, const char *path, struct text text)
{
    ATL_BUF_AT_EXIT struct atl_buf changed = {0};
    struct atl_linked_file *file = atl_linked_file_read(path, text.bytes, text.size, run->arena);
    for (size_t i = 0; file != NULL && i < file->uses.count; i++) {
        const struct atl_use *use = &file->uses.items[i];
        const struct atl_object *object =
            atl_map_get(&round->index, key_of(use->to.mark->kind, use->to.name, run->arena));
        if (object != NULL && use->to.mark->on_removal == ATL_ON_REMOVAL_REFUSE)
            atl_users_add(&round->users[object - round->gone.items], use, run->arena);
        else if (object != NULL)
            add_note(run, path, use, atl_linked_file_forget(file, use));
    }
    if (file == NULL || !atl_linked_file_is_changed(file))
        return;

    /* The removal of a guest or a node must not fail here. `cluster check` lists what did not fit. */
    atl_linked_file_write(file, &changed);
    if (run->removal->op_count < CONFIG_TXN_OPS_MAX - 2 && put_file(run->removal, path, &changed) &&
        is_compared(path))
        compare_file(run, path, text);
}

static bool is_own_file(const struct round *round, const char *path)
{
    for (size_t i = 0; i < round->gone.count; i++)
        if (atl_text_is(round->gone.items[i].own_file, path))
            return true;
    return false;
}

static void follow_format(struct run *run, const struct round *round, const struct atl_file_kind *format,
                          const char *prefix)
{
    const struct config_tree *tree = run->removal->tree;
    for (size_t at = config_tree_seek(tree, prefix);
         at < tree->count && atl_text_begins(tree->files[at]->path, prefix); at++) {
        const char *path = tree->files[at]->path;
        if (atl_link_format_of(path) != format)
            continue;
        const struct text text = text_after(run->removal, path);
        if (may_name_any(round, text) && !is_own_file(round, path))
            follow_file(run, round, path, text);
    }
}

/* A later user of that name must not get the desktop. Its pool vacates the seats that do not fit here. */
static void vacate_seats(struct run *run, const struct round *round)
{
    const struct config_tree *tree = run->removal->tree;
    struct atl_map users = {0};
    for (size_t i = 0; i < round->gone.count; i++)
        if (round->gone.items[i].kind == ATL_OBJECT_USER)
            atl_map_put(&users, round->gone.items[i].name, &round->gone.items[i], run->arena);

    for (size_t at = config_tree_seek(tree, ATL_SEAT_RECORDS);
         users.count > 0 && at < tree->count && atl_text_begins(tree->files[at]->path, ATL_SEAT_RECORDS);
         at++) {
        const struct config_file *file = tree->files[at];
        const ProtobufCBinaryData record =
            atl_seat_vacate(&users, file->path, file->bytes, file->size, run->arena);
        if (record.data != NULL && run->removal->op_count < CONFIG_TXN_OPS_MAX - 2)
            (void)add_op(run->removal, (struct config_op){.kind = CONFIG_PUT,
                                                          .path = atl_arena_strdup(run->arena, file->path),
                                                          .bytes = record.data,
                                                          .size = record.len});
    }
}

/* Handles the references to run->gone, which then has the objects that went with them. */
static enum atl_code follow_references(struct run *run, bool may_refuse, struct atl_error *err)
{
    struct round round = {.gone = run->gone,
                          .index = index_objects(&run->gone, run->arena),
                          .users = atl_arena_array(run->arena, struct atl_users, run->gone.count)};
    run->gone = (struct atl_object_list){0};
    for (size_t i = 0; i < round.gone.count; i++)
        round.kinds |= UINT64_C(1) << round.gone.items[i].kind;

    for (const struct atl_file_kind *format = atl_file_kinds; format->path != NULL; format++) {
        if (strcmp(format->path, USERS) == 0 || (atl_link_format_names(format) & round.kinds) == 0)
            continue;
        const char *applied = twin_of(format->path, run->arena);
        follow_format(run, &round, format,
                      atl_arena_strndup(run->arena, format->path, strcspn(format->path, "*")));
        if (applied != NULL)
            follow_format(run, &round, format, applied);
    }

    vacate_seats(run, &round);

    for (size_t i = 0; may_refuse && i < round.gone.count; i++)
        ATL_TRY(atl_users_check(&round.users[i], round.gone.items[i].kind, round.gone.items[i].name, err));
    for (size_t i = 0; i < round.gone.count && run->removal->notes.count < NOTES_MAX; i++)
        if (round.users[i].count > 0)
            atl_list_add(&run->removal->notes,
                         atl_arena_format(run->arena, "%s '%s' is gone, but is still named by %s",
                                          atl_object_noun(round.gone.items[i].kind), round.gone.items[i].name,
                                          round.users[i].text),
                         run->arena);
    return ATL_OK;
}

/* --- their permissions and files --- */

static bool is_below_any(const char *path, const struct atl_list *paths)
{
    for (size_t i = 0; i < paths->count; i++) {
        const size_t length = strlen(paths->items[i]);
        if (strncmp(path, paths->items[i], length) == 0 && (path[length] == '\0' || path[length] == '/'))
            return true;
    }
    return false;
}

static bool leave_pools(struct atl_acl *acl, const char *storage)
{
    bool was_member = false;
    for (size_t i = 0; i < acl->pool_count; i++) {
        was_member |= atl_list_has(&acl->pools[i].storages, storage);
        atl_list_remove(&acl->pools[i].storages, storage);
    }
    return was_member;
}

/* Removes the rules on these paths and below them, and storages from their pools. False: there were none. */
static bool forget_paths(struct atl_acl *acl, const struct atl_list *paths)
{
    const size_t count = acl->rule_count;
    for (size_t i = count; i > 0; i--)
        if (is_below_any(acl->rules[i - 1].path, paths))
            (void)atl_acl_remove_rule(acl, &acl->rules[i - 1]); /* the rule exists */

    bool has_changed = acl->rule_count < count;
    for (size_t i = 0; i < paths->count; i++) {
        const char *storage = atl_text_after(paths->items[i], STORAGES);
        if (storage != NULL)
            has_changed |= leave_pools(acl, storage);
    }
    return has_changed;
}

static bool remove_belongings(struct run *run)
{
    ATL_BUF_AT_EXIT struct atl_buf changed = {0};
    for (size_t i = 0; i < run->own_files.count; i++) {
        const struct config_op op = {.kind = CONFIG_DELETE, .path = run->own_files.items[i]};
        if (text_after(run->removal, op.path).size > 0 && !add_op(run->removal, op))
            return false;
    }
    if (run->acl_paths.count == 0)
        return true;

    const struct text users = text_after(run->removal, USERS);
    struct atl_acl *acl = atl_acl_parse(users.bytes, users.size, run->arena, NULL);
    if (!forget_paths(acl, &run->acl_paths))
        return true;
    atl_acl_write(acl, &changed);
    return put_file(run->removal, USERS, &changed);
}

enum atl_code config_removal_complete(struct config_removal *removal, struct atl_error *err)
{
    struct run run = {.removal = removal, .arena = removal->arena, .gone = removal->gone};
    for (size_t i = 0; i < removal->gone.count; i++)
        add_belongings(&run, &removal->gone.items[i]);
    for (size_t i = 0; !removal->is_by_editor && i < removal->op_count; i++)
        if (is_compared(removal->ops[i].path))
            compare_file(&run, removal->ops[i].path, text_before(removal, removal->ops[i].path));

    /* Only the objects that the caller has named can refuse. Each round has removed a record, so this ends.
     */
    for (bool may_refuse = !removal->keeps_references; run.gone.count > 0; may_refuse = false)
        ATL_TRY(follow_references(&run, may_refuse, err));
    if (!remove_belongings(&run))
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "the change removes too many vnets with firewall rules; remove at most 80 at a time");
    return ATL_OK;
}
