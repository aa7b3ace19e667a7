/* Reads, writes and accesses the configuration file of a VM. */
#include "core/vm/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/domxml.h"
#include "pure/base/array.h"

static Atoll__Qemu__V1__File *file_empty(struct atl_arena *arena)
{
    auto file = pb_qemu_file_new(arena);
    return file;
}

static void file_complete(Atoll__Qemu__V1__File *file, struct atl_arena *arena)
{
    if (file->config == NULL) {
        file->config = pb_qemu_config_new(arena);
    }
    if (file->state == NULL) {
        file->state = pb_qemu_state_new(arena);
    }
}

void compute_file_new(struct atl_arena *arena, struct compute_file *ret_file)
{
    struct compute_file file = {.arena = arena, .count = 1, .pending_delete = ""};
    file.sections = atl_arena_new(arena, struct atl_section);
    file.main = file_empty(arena);
    file_complete(file.main, arena);
    file.pending = file_empty(arena);
    file_complete(file.pending, arena);
    file.sections[0] = (struct atl_section){.name = "", .message = &file.main->base};
    *ret_file = file;
}

enum atl_code compute_file_read(const char *text, size_t size, struct atl_arena *arena,
                                struct compute_file *ret_file, struct atl_error *err)
{
    struct compute_file file;
    compute_file_new(arena, &file);
    struct atl_section *sections = NULL;
    size_t count = 0;
    enum atl_code code = atl_guest_decode(&atl_msg_qemu_v1_File, text, size, arena, &sections, &count, NULL);
    if (code != ATL_OK)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot parse the guest configuration");
    if (count > 0) {
        file.sections = sections;
        file.count = count;
        file.main = (Atoll__Qemu__V1__File *)sections[0].message;
        file_complete(file.main, arena);
    }
    for (size_t i = 1; i < count; i++) {
        if (strcmp(sections[i].name, "PENDING") != 0)
            continue;
        file.pending = (Atoll__Qemu__V1__File *)sections[i].message;
        file_complete(file.pending, arena);
        const char *list = atl_section_remove(&sections[i], "delete");
        file.pending_delete = list ?: "";
    }
    *ret_file = file;
    return ATL_OK;
}

/* Builds the pending section and keeps lines from newer versions. Its message is NULL if it is empty. */
static struct atl_section build_pending_section(const struct compute_file *file)
{
    struct atl_section section = {.name = NULL};
    size_t settings = 0;
    for (size_t i = 1; i < file->count; i++)
        if (strcmp(file->sections[i].name, "PENDING") == 0)
            section = file->sections[i];
    (void)compute_settings(file->pending->config, file->arena, &settings);
    if (file->pending_delete[0] != '\0')
        atl_section_add(&section, "delete", file->pending_delete, file->arena);
    section.name = "PENDING";
    section.message = settings > 0 || section.unknown_count > 0 ? &file->pending->base : NULL;
    return section;
}

void compute_file_write(const struct compute_file *file, struct atl_buf *out)
{
    struct atl_section *sections = atl_arena_array(file->arena, struct atl_section, file->count + 1);
    const struct atl_section pending = build_pending_section(file);
    size_t count = 0;
    if (file->main->state->lock == NULL)
        file->main->journal = NULL;
    sections[count++] = file->sections[0];
    if (pending.message != NULL)
        sections[count++] = pending;
    for (size_t i = 1; i < file->count; i++)
        if (strcmp(file->sections[i].name, "PENDING") != 0)
            sections[count++] = file->sections[i];
    atl_guest_encode(&atl_msg_qemu_v1_File, sections, count, out);
}

/* --- single settings --------------------------------------------------------------------------------------
 */

struct compute_setting *compute_settings(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                                         size_t *ret_count)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    atl_params_encode(&atl_msg_qemu_v1_Config, &config->base, arena, &params, &count);
    struct compute_setting *list = atl_arena_array(arena, struct compute_setting, count + 1);
    for (size_t i = 0; i < count; i++)
        list[i] = (struct compute_setting){.name = params[i].name, .value = params[i].value};
    *ret_count = count;
    return list;
}

enum atl_code compute_setting_set(Atoll__Qemu__V1__Config *config, const char *name, const char *value,
                                  struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_param param = {.name = name, .value = value};
    ProtobufCMessage *one = NULL;
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    enum atl_code code = atl_params_decode(&atl_msg_qemu_v1_Config, &param, 1, arena, &one, errors);
    if (code != ATL_OK)
        return atl_fail(err, code, name, "%s", errors->count > 0 ? errors->items[0].text : "invalid value");
    atl_message_merge(&atl_msg_qemu_v1_Config, &config->base, one, arena);
    return ATL_OK;
}

const char *compute_setting_get(const Atoll__Qemu__V1__Config *config, const char *name,
                                struct atl_arena *arena)
{
    return atl_message_text(&atl_msg_qemu_v1_Config, &config->base, name, arena);
}

bool compute_setting_given(const Atoll__Qemu__V1__Config *config, const char *name)
{
    return atl_message_given(&atl_msg_qemu_v1_Config, &config->base, name);
}

void compute_setting_clear(Atoll__Qemu__V1__Config *config, const char *name)
{
    (void)atl_message_clear(&atl_msg_qemu_v1_Config, &config->base, name); /* may be unset */
}

Atoll__Qemu__V1__Config *compute_config_next(const struct compute_file *file, struct atl_arena *arena)
{
    auto next = pb_qemu_config_new(arena);
    atl_message_merge(&atl_msg_qemu_v1_Config, &next->base, &file->main->config->base, arena);
    for (const char *at = file->pending_delete; *at != '\0';) {
        size_t length = strcspn(at, ",; ");
        if (length > 0)
            compute_setting_clear(next, atl_arena_strndup(arena, at, length));
        at += length;
        at += strspn(at, ",; ");
    }
    atl_message_merge(&atl_msg_qemu_v1_Config, &next->base, &file->pending->config->base, arena);
    return next;
}

/* --- lists of names ---------------------------------------------------------------------------------------
 */

bool compute_list_has(const char *list, const char *name)
{
    size_t name_length = strlen(name);
    for (const char *at = list; *at != '\0';) {
        size_t length = strcspn(at, ",; ");
        if (length == name_length && strncmp(at, name, length) == 0)
            return true;
        at += length;
        at += strspn(at, ",; ");
    }
    return false;
}

const char *compute_list_add(const char *list, const char *name, struct atl_arena *arena)
{
    if (compute_list_has(list, name))
        return list;
    return list[0] == '\0' ? atl_arena_strdup(arena, name) : atl_arena_format(arena, "%s,%s", list, name);
}

const char *compute_list_remove(const char *list, const char *name, struct atl_arena *arena)
{
    if (!compute_list_has(list, name))
        return list;
    const char *result = "";
    for (const char *at = list; *at != '\0';) {
        size_t length = strcspn(at, ",; ");
        const char *word = atl_arena_strndup(arena, at, length);
        if (length > 0 && strcmp(word, name) != 0)
            result = compute_list_add(result, word, arena);
        at += length;
        at += strspn(at, ",; ");
    }
    return result;
}

/* --- volumes ----------------------------------------------------------------------------------------------
 */

const Atoll__Qemu__V1__Drive *compute_main_disk(const Atoll__Qemu__V1__Config *config,
                                                struct atl_arena *arena)
{
    const char *names[COMPUTE_BOOT_MAX];
    size_t count = compute_boot_order(config, arena, names);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Qemu__V1__Drive *drive = compute_drive_find(config, names[i]);
        if (drive != NULL && !compute_drive_is_cdrom(drive))
            return drive;
    }
    const struct compute_drive *drives = compute_drives(config, arena, &count);
    for (size_t i = 0; i < count; i++)
        if (!compute_drive_is_cdrom(drives[i].drive))
            return drives[i].drive;
    return NULL;
}
