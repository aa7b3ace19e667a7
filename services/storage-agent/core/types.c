/* The storage types, and validated changes to storage.cfg. */
#include "core/types.h"

#include <string.h>

#include "atoll/storage/v1/storage.msg.h"
#include "backup/format/snapshot.h"
#include "core/prune.h"
#include "pure/formats/lines.h"
#include "pure/formats/utf8.h"
#include "pure/storage/storage_types.h"
#include "pure/storage/wipe_rate.h"

#define BIT(x) (1U << (x))

bool storage_path_ok(const char *path)
{
    return path[0] == '/' && strlen(path) < STORAGE_PATH_MAX / 2 && storage_folder_ok(path + 1);
}

static bool is_listed(const char *const *list, const char *name)
{
    for (; *list != NULL; list++) {
        if (strcmp(*list, name) == 0)
            return true;
    }
    return false;
}

static const ProtobufCMessage *base_of(const Atoll__Storage__V1__Config *config)
{
    return &config->base;
}

/* Rejects settings that the storage type does not support. */
static void check_keys(const struct atl_storage_type *type, const Atoll__Storage__V1__Config *config,
                       struct atl_errors *errors)
{
    const struct atl_message *table = &atl_msg_storage_v1_Config;
    for (uint32_t i = 0; i < table->count; i++) {
        const char *name = table->fields[i].name;
        if (atl_message_given(table, base_of(config), name) && !is_listed(type->keys, name))
            atl_errors_add(errors, name,
                           ATL_CODED("storage-lacks-setting", "a storage of type '%s' has no such setting"),
                           type->name);
    }
}

static void check_content(const struct atl_storage_type *type, const char *content, struct atl_arena *arena,
                          struct atl_errors *errors)
{
    const char *wrong = NULL;
    uint32_t bits = storage_content_bits(content, &wrong, arena);
    if (wrong != NULL)
        atl_errors_add(errors, "content", "'%s' is not a content type", wrong);
    else if (bits == 0)
        atl_errors_add(errors, "content",
                       ATL_CODED("content-required", "name at least one content type, or 'none'"));
    else if ((bits & BIT(STORAGE_NO_CONTENT)) != 0 && bits != BIT(STORAGE_NO_CONTENT))
        atl_errors_add(errors, "content", "'none' cannot be combined with other content types");
    for (uint32_t i = 0; i < STORAGE_CONTENTS; i++) {
        if ((bits & BIT(i) & ~storage_contents_of(type->contents)) != 0)
            atl_errors_add(errors, "content",
                           ATL_CODED("type-content", "storage type '%s' does not support content type '%s'"),
                           type->name, storage_content_to_text(i));
    }
}

const char *storage_type_obstacle(const struct atl_storage_type *type,
                                  const Atoll__Storage__V1__Config *config, const char **ret_key)
{
    *ret_key = "shared";
    if (config->shared && type->why_unshared != NULL)
        return type->why_unshared;
    *ret_key = "iscsiprovider";
    if (config->iscsiprovider != NULL && strcasecmp(config->iscsiprovider, "LIO") != 0)
        return "only LIO is supported";
    return NULL;
}

static void check_values(const struct atl_storage_type *type, const Atoll__Storage__V1__Config *config,
                         struct atl_arena *arena, struct atl_errors *errors)
{
    const char *key = NULL;
    const char *obstacle = storage_type_obstacle(type, config, &key);
    if (obstacle != NULL)
        atl_errors_add(errors, key, "%s", obstacle);
    check_keys(type, config, errors);
    if (config->content != NULL)
        check_content(type, config->content, arena, errors);
    if (config->path != NULL && storage_path_plain(config->path, arena) == NULL)
        atl_errors_add(errors, "path",
                       "give an absolute path below '/' of less than 200 bytes, without '.' or '..'");
    const char *dirs[STORAGE_CONTENTS] = {0};
    if (config->content_dirs != NULL && !storage_dirs_read(config->content_dirs, dirs, arena))
        atl_errors_add(errors, "content-dirs",
                       "give CONTENT=FOLDER,... with folders below the storage's path");
    enum storage_format format;
    if (config->format != NULL && (!storage_format_from_text(config->format, &format) ||
                                   (storage_formats_of(type->formats) & BIT(format)) == 0))
        atl_errors_add(errors, "format",
                       ATL_CODED("type-format", "storage type '%s' cannot create volumes of format '%s'"),
                       type->name, config->format);
    if (config->namespace_ != NULL && strcmp(config->namespace_, "/") != 0 &&
        !atl_pbs_namespace_valid(config->namespace_))
        atl_errors_add(errors, "namespace",
                       "give up to seven names of letters, digits and _.-, separated by slashes");
    if (config->datastore != NULL && !atl_pbs_name_valid(config->datastore))
        atl_errors_add(errors, "datastore",
                       ATL_CODED("name-letters", "a name has only letters, digits and _.-"));
    uint64_t rate = 0;
    if (!atl_wipe_rate_from_text(config->saferemove_throughput, &rate))
        atl_errors_add(errors, "saferemove_throughput", "give bytes per second, such as 104857600 or 100M");
    struct atl_retention retention;
    struct atl_error error = {0};
    if (atl_retention_parse(storage_retention_text(config, NULL, arena), &retention, &error) != ATL_OK)
        atl_errors_add_as(errors, "prune-backups", error.text, error.coding);
    const char *mountpoint = NULL;
    bool clear = config->is_mountpoint == NULL ||
                 storage_mountpoint_read(config->is_mountpoint, NULL, arena, &mountpoint);
    if (!clear || (mountpoint != NULL && storage_path_plain(mountpoint, arena) == NULL))
        atl_errors_add(errors, "is_mountpoint", "give yes, no or an absolute path");
}

/* Returns the number of the first line after the header that has the key, or that of the header. */
static uint32_t line_of(const char *text, uint32_t header, const char *search_key)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_lines lines = {.rest = atl_arena_strdup(&arena, text)};
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        char *key = NULL;
        char *value = NULL;
        (void)atl_text_pair(line, &key, &value);
        if (lines.number > header && atl_text_resembles(key, search_key))
            return lines.number;
    }
    return header;
}

void storage_config_check(const struct storage_config *config, struct atl_warnings *warnings)
{
    struct atl_errors *errors = atl_arena_new(warnings->arena, struct atl_errors);
    for (size_t i = 0; i < config->count && warnings->dropped == 0; i++) {
        const struct storage_definition *storage = &config->storages[i];
        if (storage->type == NULL || storage->entry->config == NULL)
            continue;
        errors->count = 0;
        check_values(storage->type, storage->entry->config, warnings->arena, errors);
        if (storage->entry->config->nowritecache && is_listed(storage->type->keys, "nowritecache"))
            atl_errors_add(errors, "nowritecache", "it has no effect; set the property sync of the dataset");
        for (size_t k = 0; k < errors->count; k++) {
            const char *key = errors->items[k].field;
            atl_warnings_add(warnings, line_of(config->text, config->file.items[i].line, key), key, "%s",
                             errors->items[k].text);
        }
    }
}

/* Fails if a check has found faults. Otherwise writes the file. */
static enum atl_code write_if_valid(const struct atl_objects *file, const struct storage_change *change)
{
    if (change->errors->count > 0)
        return atl_fail(change->err, ATL_E_INVALID, change->errors->items[0].field,
                        "Parameter verification failed.");
    atl_objects_write(file, change->ret_text);
    return ATL_OK;
}

enum atl_code storage_config_add(const struct storage_config *config,
                                 const Atoll__Storage__V1__CreateRequest *request, struct atl_arena *arena,
                                 const struct storage_change *change)
{
    const struct atl_storage_type *type = atl_storage_type_find(request->type);
    struct atl_objects file = config->file;
    struct atl_change addition = {
        .verb = ATL_POST, .table = &atl_msg_storage_v1_CreateRequest, .input = &request->base};
    file.arena = arena;
    ATL_TRY(atl_objects_change(&file, &addition, change->err));
    if (config->count >= STORAGE_STORAGES_MAX)
        return atl_fail(change->err, ATL_E_INVALID, "storage",
                        "a cluster can have at most %d storages; remove one first", STORAGE_STORAGES_MAX);
    if (type == NULL)
        return atl_fail(change->err, ATL_E_UNIMPLEMENTED, "type", "storage type '%s' is not implemented",
                        request->type);

    const Atoll__Storage__V1__Config *settings = ((const Atoll__Storage__V1__Entry *)addition.after)->config;
    for (const char *const *key = type->fixed; *key != NULL; key++) {
        if (!atl_message_given(&atl_msg_storage_v1_Config, base_of(settings), *key))
            atl_errors_add(change->errors, *key,
                           ATL_CODED("missing", "property is missing and it is not optional"));
    }
    check_values(type, settings, arena, change->errors);
    return write_if_valid(&file, change);
}

/* Checks an update against the settings that the storage's type has, and those that it fixes. */
static void check_update(const struct atl_storage_type *type,
                         const Atoll__Storage__V1__UpdateRequest *request, struct atl_arena *arena,
                         struct atl_errors *errors)
{
    if (request->config != NULL) {
        for (const char *const *key = type->fixed; *key != NULL; key++) {
            if (atl_message_given(&atl_msg_storage_v1_Config, base_of(request->config), *key))
                atl_errors_add(errors, *key,
                               ATL_CODED("fixed-setting", "can't change value of fixed parameter '%s'"),
                               *key);
        }
        check_values(type, request->config, arena, errors);
    }

    const struct atl_list names = atl_list_from_text(request->delete_, arena);
    for (size_t i = 0; i < names.count; i++) {
        const struct atl_deletion deletion = {.name = names.items[i],
                                              .is_known = is_listed(type->keys, names.items[i]),
                                              .is_required = is_listed(type->fixed, names.items[i])};
        struct atl_error error;
        if (atl_deletion_check(deletion, &error) != ATL_OK)
            atl_errors_add_as(errors, error.field, error.text, error.coding);
    }
}

enum atl_code storage_config_change(const struct storage_config *config,
                                    const Atoll__Storage__V1__UpdateRequest *request, struct atl_arena *arena,
                                    const struct storage_change *change)
{
    const struct storage_definition *storage = NULL;
    ATL_TRY(storage_config_require(config, request->storage, &storage, change->err));
    ATL_TRY(atl_digest_check(config->file.digest, request->digest, change->err));
    if (storage->type == NULL)
        return atl_fail(change->err, ATL_E_UNIMPLEMENTED, NULL, "storage type '%s' is not implemented",
                        storage->type_name);
    check_update(storage->type, request, arena, change->errors);

    struct atl_objects file = config->file;
    struct atl_change update = {
        .verb = ATL_PUT, .table = &atl_msg_storage_v1_UpdateRequest, .input = &request->base};
    file.arena = arena;
    if (change->errors->count == 0)
        ATL_TRY(atl_objects_change(&file, &update, change->err));
    return write_if_valid(&file, change);
}

enum atl_code storage_config_remove(const struct storage_config *config, const char *id,
                                    const struct storage_change *change)
{
    const struct storage_definition *storage = NULL;
    ATL_TRY(storage_config_require(config, id, &storage, change->err));

    struct atl_objects file = config->file;
    atl_objects_remove(&file, &file.items[storage - config->storages]);
    atl_objects_write(&file, change->ret_text);
    return ATL_OK;
}
