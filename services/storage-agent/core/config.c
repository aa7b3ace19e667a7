/* Parses and interprets storage.cfg. */
#include "core/config.h"

#include <stdio.h>
#include <string.h>

#include "atoll/storage/v1/storage.msg.h"
#include "core/chain.h"
#include "core/types.h"
#include "pure/base/array.h"
#include "pure/formats/lines.h"
#include "pure/guest/import_lock.h"
#include "pure/storage/storage_types.h"

static const struct atl_collection storages = {.path = "storage.cfg",
                                               .table = &atl_msg_storage_v1_Entry,
                                               .noun = "storage ID",
                                               .id_field = "storage",
                                               .exists = "already defined"};

/* The default folder of each content type, as API users expect it. */
static const char *const usual_dirs[STORAGE_CONTENTS] = {
    [STORAGE_IMAGES] = "images",    [STORAGE_ROOTDIR] = "private", [STORAGE_VZTMPL] = "template/cache",
    [STORAGE_ISO] = "template/iso", [STORAGE_BACKUP] = "dump",     [STORAGE_SNIPPETS] = "snippets",
    [STORAGE_IMPORT] = "import",
};

uint32_t storage_content_bits(const char *list, const char **ret_wrong, struct atl_arena *arena)
{
    uint32_t bits = 0;
    *ret_wrong = NULL;
    for (const char *at = list; *at != '\0';) {
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        enum storage_content content;
        if (length == 0)
            break;
        if (storage_content_from_text(at, length, &content))
            bits |= 1U << content;
        else if (*ret_wrong == NULL)
            *ret_wrong = atl_arena_strndup(arena, at, length);
        at += length;
    }
    return bits;
}

uint32_t storage_contents_of(const char *list)
{
    const char *wrong = NULL;
    return storage_content_bits(list, &wrong,
                                NULL); /* the table has no wrong word, which would need an arena */
}

uint32_t storage_formats_of(const char *list)
{
    uint32_t bits = 0;
    for (const char *at = list ?: ""; *at != '\0'; at += strspn(at, ",")) {
        char word[16] = "";
        enum storage_format format = STORAGE_RAW;
        const size_t length = strcspn(at, ",");
        atl_assert(length < sizeof word);
        memcpy(word, at, length);
        const bool is_known = storage_format_from_text(word, &format);
        atl_assert(is_known);
        bits |= 1U << format;
        at += length;
    }
    return bits;
}

static const char *content_list(uint32_t bits, struct atl_arena *arena)
{
    const char *text = "";
    for (uint32_t i = 0; i < STORAGE_CONTENTS; i++) {
        if ((bits & 1U << i) != 0)
            text =
                atl_arena_format(arena, "%s%s%s", text, *text == '\0' ? "" : ",", storage_content_to_text(i));
    }
    return *text == '\0' ? "none" : text;
}

bool storage_folder_ok(const char *folder)
{
    if (folder[0] == '\0' || folder[0] == '/' || strlen(folder) >= STORAGE_FILE_MAX)
        return false;
    for (const char *at = folder; *at != '\0';) {
        size_t length = strcspn(at, "/");
        bool dots = (length == 1 && at[0] == '.') || (length == 2 && at[0] == '.' && at[1] == '.');
        if (length == 0 || dots)
            return false;
        for (size_t i = 0; i < length; i++) {
            if ((unsigned char)at[i] < 0x20 || at[i] == 0x7f || at[i] == ',' || at[i] == ';')
                return false;
        }
        at += length;
        if (*at == '/' && *++at == '\0')
            return false;
    }
    return true;
}

/* Parses "iso=my/images,vztmpl=other" and skips invalid entries. */
bool storage_dirs_read(const char *text, const char *dirs[STORAGE_CONTENTS], struct atl_arena *arena)
{
    bool all = true;
    for (const char *at = text; *at != '\0';) {
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        if (length == 0)
            break;
        const char *equals = memchr(at, '=', length);
        enum storage_content content;
        bool good = equals != NULL && storage_content_from_text(at, (size_t)(equals - at), &content) &&
                    usual_dirs[content] != NULL;
        const char *folder =
            good ? atl_arena_strndup(arena, equals + 1, length - (size_t)(equals + 1 - at)) : "";
        good = good && storage_folder_ok(folder);
        if (good)
            dirs[content] = folder;
        all = all && good;
        at += length;
    }
    return all;
}

static enum storage_preallocation preallocation_of(const char *text)
{
    static const char *const texts[] = {"off", "metadata", "falloc", "full"};
    for (size_t i = 0; text != NULL && i < ATL_COUNT(texts); i++) {
        if (strcmp(texts[i], text) == 0)
            return (enum storage_preallocation)i;
    }
    return STORAGE_PREALLOCATE_METADATA;
}

const char *storage_path_plain(const char *path, struct atl_arena *arena)
{
    if (path == NULL)
        return NULL;
    char *plain = atl_arena_strdup(arena, path);
    char *to = plain;
    for (; *path != '\0'; path++) {
        if (*path != '/' || (path[1] != '/' && path[1] != '\0'))
            *to++ = *path;
    }
    *to = '\0';
    return storage_path_ok(plain) ? plain : NULL;
}

bool storage_mountpoint_read(const char *text, const char *path, struct atl_arena *arena,
                             const char **ret_path)
{
    static const char *const words[][2] = {{"1", "0"}, {"yes", "no"}, {"on", "off"}, {"true", "false"}};
    char *copy = atl_arena_strdup(arena, text);
    char *key = NULL;
    (void)atl_text_cut_comment(copy);
    if (copy[0] == '=' || copy[0] == ':') /* the codec leaves the separator in free text */
        (void)atl_text_pair(copy, &key, &copy);
    const char *value = atl_text_unquote(copy);
    for (size_t i = 0; i < ATL_COUNT(words); i++) {
        bool yes = strcasecmp(words[i][0], value) == 0;
        if (yes || strcasecmp(words[i][1], value) == 0) {
            *ret_path = yes ? path : NULL;
            return true;
        }
    }
    if (value[0] == '/')
        *ret_path = value;
    return value[0] == '/';
}

static void choose_formats(struct storage_definition *storage, const Atoll__Storage__V1__Config *config)
{
    const struct atl_storage_type *type = storage->type;
    storage->default_format = STORAGE_RAW;
    storage->formats = type != NULL ? storage_formats_of(type->formats) : 0;
    if (config->snapshot_as_volume_chain && storage_type_has_chains(storage->type_name))
        storage->formats |= 1U << STORAGE_QCOW2;
    if (config->snapshot_as_volume_chain && (storage->formats & 1U << STORAGE_QCOW2) != 0)
        storage->default_format = STORAGE_QCOW2;
    if (config->format != NULL)
        (void)storage_format_from_text(config->format, &storage->default_format);
}

static void apply_settings(struct storage_definition *storage, const Atoll__Storage__V1__Config *config,
                           struct atl_arena *arena)
{
    const struct atl_storage_type *type = storage->type;
    const char *wrong = NULL;
    storage->path = storage_path_plain(config->path, arena);
    storage->contents = config->content != NULL ? storage_content_bits(config->content, &wrong, arena)
                        : type != NULL          ? storage_contents_of(type->default_contents)
                                                : 0;
    if (type != NULL)
        storage->contents &= storage_contents_of(type->contents);
    storage->content_text = config->content ?: content_list(storage->contents, arena);
    storage->shared =
        atl_storage_type_of(storage->type_name)->is_shared || (config->has_shared && config->shared);
    storage->disabled = config->has_disable && config->disable;
    bool may_create = !config->has_mkdir || config->mkdir;
    storage->create_base = config->has_create_base_path ? config->create_base_path : may_create;
    storage->create_subdirs = config->has_create_subdirs ? config->create_subdirs : may_create;
    if (config->is_mountpoint != NULL)
        (void)storage_mountpoint_read(config->is_mountpoint, storage->path, arena, &storage->mountpoint);
    storage->notices_mount = config->is_mountpoint == NULL && storage_access_of(storage) != STORAGE_MOUNTED;
    if (storage_access_of(storage) == STORAGE_MOUNTED) {
        if (config->path == NULL)
            storage->path = atl_arena_format(arena, "/mnt/pve/%s", storage->id);
        storage->mountpoint = storage->path;
        storage->create_base = false;
    }
    storage->preallocation = preallocation_of(config->preallocation);
    choose_formats(storage, config);
    storage->nodes = config->nodes;
    for (size_t i = 0; i < STORAGE_CONTENTS; i++)
        storage->dirs[i] = usual_dirs[i];
    if (config->content_dirs != NULL)
        (void)storage_dirs_read(config->content_dirs, storage->dirs, arena);
}

const Atoll__Storage__V1__Config *storage_settings(const struct storage_definition *storage)
{
    static const Atoll__Storage__V1__Config no_settings = ATOLL__STORAGE__V1__CONFIG__INIT;
    return storage->entry->config ?: &no_settings;
}

enum atl_code storage_config_read(const char *text, size_t length, struct atl_arena *arena,
                                  struct storage_config *ret_config, struct atl_error *err)
{
    struct storage_config config = {.file = {.collection = &storages, .arena = arena},
                                    .keyring = atl_arena_new(arena, struct storage_keyring)};
    ATL_TRY(atl_objects_read(&config.file, text, length, err));

    config.count = config.file.count;
    config.storages = atl_arena_array(arena, struct storage_definition, config.count + 1);
    for (size_t i = 0; i < config.count; i++) {
        const Atoll__Storage__V1__Entry *entry = (const void *)config.file.items[i].message;
        struct storage_definition *storage = &config.storages[i];
        storage->entry = entry;
        storage->secrets.keyring = config.keyring;
        storage->id = entry->storage ?: "";
        storage->type_name = entry->type ?: "";
        storage->type = atl_storage_type_find(storage->type_name);
        apply_settings(storage, storage_settings(storage), arena);
    }
    for (size_t i = 0; i < config.count; i++) {
        const char *base = storage_settings(&config.storages[i])->base_;
        if (base != NULL)
            config.storages[i].below =
                storage_config_find(&config, atl_arena_strndup(arena, base, strcspn(base, ":")));
    }
    config.text = atl_text_decode(text ?: "", length, arena, NULL);
    *ret_config = config;
    return ATL_OK;
}

const struct storage_definition *storage_config_find(const struct storage_config *config, const char *id)
{
    return ATL_FIND(config->storages, config->count, id, id);
}

enum atl_code storage_config_require(const struct storage_config *config, const char *id,
                                     const struct storage_definition **ret_storage, struct atl_error *err)
{
    const struct storage_definition *storage = storage_config_find(config, id);
    if (storage == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, ATL_CODED("no-such-storage", "storage '%s' does not exist"),
                        id);
    *ret_storage = storage;
    return ATL_OK;
}

enum storage_access storage_access_of(const struct storage_definition *storage)
{
    const enum atl_storage_kind kind = storage->type != NULL ? storage->type->kind : ATL_STORAGE_UNKNOWN;
    if (kind == ATL_STORAGE_SHARE)
        return STORAGE_MOUNTED;
    if (kind == ATL_STORAGE_SUBVOLUMES)
        return STORAGE_SUBVOLUMES;
    return atl_storage_kind_has_devices(kind) ? STORAGE_DEVICES : STORAGE_DIRECT;
}

bool storage_manages(const struct storage_definition *storage, const struct storage_volume *volume)
{
    if (storage_access_of(storage) != STORAGE_SUBVOLUMES)
        return volume->is_plain;
    return volume->format == STORAGE_SUBVOL ||
           (volume->format == STORAGE_RAW && volume->content == STORAGE_IMAGES);
}

const char *storage_stream_of(const struct storage_definition *storage, const struct storage_volume *volume)
{
    return storage_manages(storage, volume) ? atl_storage_type_of(storage->type_name)->stream : NULL;
}

bool storage_is_on_node(const struct storage_definition *storage, const char *node)
{
    if (storage->nodes == NULL)
        return true;
    size_t size = strlen(node);
    for (const char *at = storage->nodes; *at != '\0';) {
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        if (length == size && size > 0 && memcmp(at, node, size) == 0)
            return true;
        at += length;
    }
    return false;
}

bool storage_supports_content(const struct storage_definition *storage, enum storage_content content)
{
    return (storage->contents & 1U << content) != 0;
}

uint64_t storage_bandwidth_limit(const struct storage_definition *storage, enum storage_transfer transfer,
                                 uint64_t limit_bytes_s)
{
    if (storage == NULL || storage->entry->config == NULL || storage->entry->config->bwlimit == NULL)
        return limit_bytes_s;
    const Atoll__Storage__V1__Bwlimit *limits = storage->entry->config->bwlimit;
    double kib_s = limits->has_default_ ? limits->default_ : 0;
    if (transfer == STORAGE_CLONING && limits->has_clone)
        kib_s = limits->clone;
    if (transfer == STORAGE_MIGRATING && limits->has_migration)
        kib_s = limits->migration;
    if (transfer == STORAGE_RESTORING && limits->has_restore)
        kib_s = limits->restore;
    if (!(kib_s > 0 && kib_s < UINT32_MAX))
        return limit_bytes_s;
    uint64_t own = kib_s < 1 ? 1024 : (uint64_t)(kib_s * 1024);
    return limit_bytes_s == 0 || own < limit_bytes_s ? own : limit_bytes_s;
}

enum atl_code storage_check_may_delete(const struct storage_definition *storage, struct atl_error *err)
{
    if (!storage->entry->imported)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    "nothing is deleted from the imported storage '%s'; " ATL_IMPORT_ADVICE, storage->id);
}

enum atl_code storage_check_usable(const struct storage_definition *storage, const char *node,
                                   enum storage_content content, const char *field, struct atl_error *err)
{
    if (storage->disabled)
        return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("storage-disabled", "storage '%s' is disabled"),
                        storage->id);
    if (!storage_is_on_node(storage, node))
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("storage-not-on-node", "storage '%s' is not available on node '%s'"),
                        storage->id, node);
    if (storage->type == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "storage '%s': there is no driver for type '%s'",
                        storage->id, storage->type_name);
    const char *key = NULL;
    const char *obstacle = storage_type_obstacle(storage->type, storage_settings(storage), &key);
    if (obstacle != NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "storage '%s': %s", storage->id, obstacle);
    if (content != STORAGE_CONTENTS && !storage_supports_content(storage, content))
        return atl_fail(err, ATL_E_INVALID, field,
                        ATL_CODED("storage-content", "storage '%s' does not support content type '%s'"),
                        storage->id, storage_content_to_text(content));
    return ATL_OK;
}

Atoll__Storage__V1__Entry *storage_api_entry(const struct storage_definition *storage, const char *digest,
                                             struct atl_arena *arena)
{
    auto entry = pb_storage_entry_new(arena);
    auto config = pb_storage_config_new(arena);
    *entry = *storage->entry;
    if (entry->config != NULL)
        *config = *entry->config;
    config->content = atl_arena_strdup(arena, storage->content_text);
    pb_storage_config_set_shared(config, storage->shared);
    if (storage_access_of(storage) == STORAGE_MOUNTED && config->path == NULL)
        pb_storage_config_copy_path(config, arena, storage->path);
    entry->config = config;
    entry->digest = atl_arena_strdup(arena, digest);
    return entry;
}
